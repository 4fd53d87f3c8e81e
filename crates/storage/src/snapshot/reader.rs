//! Loads and verifies snapshots, from a file or from a leader. A read-ahead thread decodes while
//! the calling thread builds the tree.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, Ordering};

use base::{SessionId, Zxid};
use tree::{LoadError, Loader, Tree};
use wire::{Acl, Id, Text};

use super::compression::CompressedSource;
use super::field_reader::{FieldReader, ReadError, damaged};
use super::parts::{NodeBatch, Part, PartAt, Seen, send_part};
use super::{DIGEST_VERSION, END, MAGIC, SIGNATURE, SnapshotFile, VERSION};
use crate::disk::{Access, Disk, FileSource};
use crate::error::Error;
use crate::file_name::Compression;
use crate::read_ahead::{ReadAhead, read_ahead};

/// A loaded snapshot.
pub struct SnapshotContent {
    /// The tree as of the zxid in the file name. A fuzzy snapshot from Java may add parts of later
    /// transactions.
    pub tree: Tree,
    /// The recorded digest and its zxid, if the snapshot has one.
    pub digest: Option<(Zxid, u64)>,
    /// The last zxid recorded in the content. Only an administrator's restore uses it.
    pub last_zxid: Option<Zxid>,
    /// Nodes whose ACL the snapshot does not list. They [deny all access](tree::deny_all_acl)
    /// unless the log supplies the ACL.
    pub missing_acls: Vec<String>,
}

/// Length of `last zxid, seal`.
const ZXID_AND_SEAL: usize = 21;
/// An upper bound on the length of everything after the seal of the nodes.
const TRAILER_MAX: usize = 4096;

/// Loads a snapshot and verifies its checksums. `progress` receives the number of file bytes read.
///
/// # Errors
/// Returns [`Error::DamagedSnapshot`] if the content is corrupt or truncated, or [`Error::Io`] if
/// it cannot be read.
pub fn load_snapshot(
    disk: &dyn Disk,
    snapshot: &SnapshotFile,
    options: tree::Options,
    progress: &mut dyn FnMut(u64),
) -> Result<SnapshotContent, Error> {
    load(open(disk, snapshot)?, snapshot, options, progress, &|_| true)
}

/// Decides whether a load may read on. It receives the number of uncompressed bytes that were read
/// and are not in the tree yet.
pub type HasRoom<'a> = &'a (dyn Fn(u64) -> bool + Sync);

/// Like [`load_snapshot`], but asks `has_room` before each read.
///
/// # Errors
/// See [`load_snapshot`]. Without room, it is [`Error::Io`] of the kind `OutOfMemory`.
pub fn load_snapshot_within(
    disk: &dyn Disk,
    snapshot: &SnapshotFile,
    options: tree::Options,
    has_room: HasRoom<'_>,
) -> Result<SnapshotContent, Error> {
    load(open(disk, snapshot)?, snapshot, options, &mut |_| {}, has_room)
}

/// Like [`load_snapshot`], for the content of `snapshot` in a stream.
pub(crate) fn load_snapshot_stream(
    input: impl Read + Send,
    snapshot: &SnapshotFile,
    options: tree::Options,
) -> Result<SnapshotContent, Error> {
    load(input, snapshot, options, &mut |_| {}, &|_| true)
}

fn load(
    input: impl Read + Send,
    snapshot: &SnapshotFile,
    options: tree::Options,
    progress: &mut dyn FnMut(u64),
    has_room: HasRoom<'_>,
) -> Result<SnapshotContent, Error> {
    let mut loader = Loader::new(options);
    let (trailer, end) =
        read_file(input, snapshot, progress, has_room, |part| part.load(&mut loader))?;

    Ok(SnapshotContent {
        missing_acls: loader.missing_acls().to_vec(),
        tree: loader.finish(snapshot.zxid).map_err(load_error(snapshot, end))?,
        digest: trailer.digest,
        last_zxid: trailer.last_zxid,
    })
}

/// Reads the snapshot at `zxid` that a leader sends (SNAP). Returns the tree, and any bytes that
/// were read past the end of the snapshot.
///
/// # Errors
/// Returns an error if `input` fails or does not hold a valid snapshot.
pub fn receive_snapshot(
    input: impl Read + Send,
    zxid: Zxid,
    options: tree::Options,
) -> Result<(Tree, Vec<u8>), Error> {
    let origin = SnapshotFile {
        path: "the snapshot from the leader".into(),
        zxid,
        compression: Compression::None,
        bytes: 0,
    };

    let reading = |ahead: &ReadAhead<PartAt>| {
        let mut source = FieldReader::new(input);
        let read = read_body(&mut source, ahead).and_then(|()| check_signature(&mut source));
        read.map_err(|cause| read_error(cause, &origin, source.offset()))?;
        Ok::<(u64, Vec<u8>), Error>((source.offset(), source.into_unread()))
    };

    let mut loader = Loader::new(options);
    let (end, rest) = read_ahead(&origin.path, reading, |(offset, part)| {
        part.load(&mut loader).map_err(load_error(&origin, *offset))
    })??;

    let tree = loader.finish(zxid).map_err(load_error(&origin, end))?;
    Ok((tree, rest))
}

/// Reads a whole snapshot and verifies its checksums, without building the tree.
///
/// # Errors
/// See [`load_snapshot`].
pub(crate) fn verify_snapshot(disk: &dyn Disk, snapshot: &SnapshotFile) -> Result<(), Error> {
    verify_snapshot_stream(&mut open(disk, snapshot)?, snapshot, &mut |_| {}, &mut |_| {})
        .map(|_| ())
}

/// What the end of a snapshot records.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotEnd {
    /// The highest zxid in its name and trailer, up to which a fuzzy snapshot may hold parts of
    /// transactions.
    pub zxid: Zxid,
    /// The tree's digest. Without one, a fuzzy snapshot may reach beyond `zxid`.
    pub digest: Option<u64>,
}

/// Verifies the content of `snapshot` in a stream, and passes its items to `see`.
///
/// # Errors
/// See [`load_snapshot`].
pub fn verify_snapshot_stream(
    input: &mut (dyn Read + Send),
    snapshot: &SnapshotFile,
    progress: &mut dyn FnMut(u64),
    see: &mut dyn FnMut(Seen<'_>),
) -> Result<SnapshotEnd, Error> {
    let (trailer, _) = read_file(input, snapshot, progress, &|_| true, |part| {
        part.report(see);
        Ok(())
    })?;

    let recorded = trailer.digest.map(|(zxid, _)| zxid).max(trailer.last_zxid);
    let zxid = recorded.map_or(snapshot.zxid, |zxid| zxid.max(snapshot.zxid));
    Ok(SnapshotEnd { zxid, digest: trailer.digest.map(|(_, digest)| digest) })
}

/// Passes each ACL of `snapshot` to `see`. Reading ends before the znodes, and so verifies no
/// checksum.
///
/// # Errors
/// See [`load_snapshot`].
pub fn read_snapshot_acls(
    input: &mut dyn Read,
    snapshot: &SnapshotFile,
    see: &mut dyn FnMut(&[Acl<'static>]),
) -> Result<(), Error> {
    let decompressed = CompressedSource::new(input, snapshot.compression)
        .map_err(|cause| read_error(cause.into(), snapshot, 0))?;

    let mut source = FieldReader::new(decompressed);
    let read = read_header(&mut source).and_then(|()| {
        read_tables(&mut source, |_, part| {
            if let Part::Acl(_, list) = part {
                see(&list);
            }
            Ok(())
        })
    });
    read.map_err(|cause| read_error(cause, snapshot, source.offset()))
}

fn open(disk: &dyn Disk, snapshot: &SnapshotFile) -> Result<FileSource, Error> {
    let path = &snapshot.path;
    disk.open(path, Access::Read).map(FileSource::new).map_err(Error::io("open", path))
}

/// Reads a snapshot file and passes its parts to `consume`, in order. Returns the trailer and the
/// length of the content.
fn read_file(
    mut input: impl Read + Send,
    snapshot: &SnapshotFile,
    progress: &mut dyn FnMut(u64),
    has_room: HasRoom<'_>,
    mut consume: impl FnMut(&Part) -> Result<(), LoadError>,
) -> Result<(Trailer, u64), Error> {
    let file_bytes = AtomicU64::new(0);
    let counted = CountingReader { file: &mut input, read: &file_bytes };

    let consumed = AtomicU64::new(0);
    let may_read_at = |offset: u64| has_room(offset - consumed.load(Ordering::Relaxed));
    let reading = |ahead: &ReadAhead<PartAt>| read_parts(counted, snapshot, ahead, &may_read_at);

    read_ahead(&snapshot.path, reading, |(offset, part)| {
        progress(file_bytes.load(Ordering::Relaxed));
        consume(part).map_err(load_error(snapshot, *offset))?;
        consumed.store(*offset, Ordering::Relaxed);
        Ok(())
    })?
}

/// Reads to the end, or until the consumer stops.
fn read_parts(
    file: CountingReader<'_>,
    snapshot: &SnapshotFile,
    ahead: &ReadAhead<PartAt>,
    may_read_at: &dyn Fn(u64) -> bool,
) -> Result<(Trailer, u64), Error> {
    let decompressed = match CompressedSource::new(file, snapshot.compression) {
        Ok(decompressed) => decompressed,
        Err(e) => return Err(read_error(e.into(), snapshot, 0)),
    };

    let mut source =
        FieldReader::new(GuardedReader { input: decompressed, offset: 0, may_read_at });
    let content = read_content(&mut source, ahead);
    let end = source.offset();
    content.map(|trailer| (trailer, end)).map_err(|cause| read_error(cause, snapshot, end))
}

fn load_error(snapshot: &SnapshotFile, offset: u64) -> impl Fn(LoadError) -> Error {
    move |cause| read_error(ReadError::Damaged(cause.to_string()), snapshot, offset)
}

fn read_error(cause: ReadError, snapshot: &SnapshotFile, offset: u64) -> Error {
    let path = snapshot.path.clone();
    match cause {
        ReadError::Io(source) => Error::io("read", &path)(source),
        ReadError::Damaged(what) => Error::DamagedSnapshot { path, offset, what },
    }
}

/// Counts the bytes read from a file.
struct CountingReader<'a> {
    file: &'a mut (dyn Read + Send),
    read: &'a AtomicU64,
}

impl Read for CountingReader<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read_len = self.file.read(into)?;
        self.read.fetch_add(read_len as u64, Ordering::Relaxed);
        Ok(read_len)
    }
}

/// Ends a load that is out of memory. It reads the decompressed stream, because a few bytes of the
/// file can expand to any size.
struct GuardedReader<'a, R> {
    input: R,
    offset: u64,
    may_read_at: &'a dyn Fn(u64) -> bool,
}

impl<R: Read> Read for GuardedReader<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if !(self.may_read_at)(self.offset) {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let read_len = self.input.read(into)?;
        self.offset += read_len as u64;
        Ok(read_len)
    }
}

struct Trailer {
    digest: Option<(Zxid, u64)>,
    last_zxid: Option<Zxid>,
}

fn read_content<R: Read>(
    source: &mut FieldReader<R>,
    ahead: &ReadAhead<PartAt>,
) -> Result<Trailer, ReadError> {
    read_header(source)?;
    read_body(source, ahead)?;
    check_seal(source)?;
    read_trailer(source)
}

/// Reads sessions, ACLs and nodes: the part that snapshot files and SNAP transfers share.
fn read_body<R: Read>(
    source: &mut FieldReader<R>,
    ahead: &ReadAhead<PartAt>,
) -> Result<(), ReadError> {
    read_tables(source, |source, part| send_part(ahead, source, part))?;

    let mut has_more = true;
    while has_more {
        let mut nodes = NodeBatch::new();
        while has_more && !nodes.is_full() {
            has_more = nodes.read(source)?;
        }
        send_part(ahead, source, Part::NodeBatch(nodes))?;
    }
    Ok(())
}

/// Reads the sessions and the ACLs.
fn read_tables<R: Read>(
    source: &mut FieldReader<R>,
    mut consume: impl FnMut(&FieldReader<R>, Part) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    for _ in 0..source.int()? {
        let session = SessionId(source.long()?);
        let timeout_ms = source.int()?;
        consume(source, Part::Session(session, timeout_ms))?;
    }

    for _ in 0..source.int()? {
        let id = source.long()?;
        let list = read_acl(source)?;
        consume(source, Part::Acl(id, list))?;
    }
    Ok(())
}

fn read_header<R: Read>(source: &mut FieldReader<R>) -> Result<(), ReadError> {
    if source.array::<4>()? != MAGIC {
        return damaged("the file does not start with ZKSN");
    }
    if source.int()? != VERSION {
        return damaged("the version is not 2");
    }

    // The unused database id.
    source.long().map(|_| ())
}

fn read_acl<R: Read>(source: &mut FieldReader<R>) -> Result<Vec<Acl<'static>>, ReadError> {
    let count = source.int()?;
    let mut list = Vec::new();
    for _ in 0..count {
        let perms = source.int()?;
        let scheme = owned(source.text()?);
        let id = owned(source.text()?);
        list.push(Acl { perms, id: Id { scheme, id } });
    }
    Ok(list)
}

fn owned(text: Option<Text<'_>>) -> Option<Text<'static>> {
    text.map(|text| Text::Owned(text.into_owned()))
}

/// Both items of the trailer are optional. Only the number of remaining bytes shows which are
/// present.
fn read_trailer<R: Read>(source: &mut FieldReader<R>) -> Result<Trailer, ReadError> {
    let mut trailer = Trailer { digest: None, last_zxid: None };
    let left = source.remaining(TRAILER_MAX)?;
    if left != 0 && left != ZXID_AND_SEAL {
        trailer.digest = read_digest(source)?;
        check_seal(source)?;
    }

    if source.remaining(TRAILER_MAX)? == ZXID_AND_SEAL {
        trailer.last_zxid = Some(Zxid(source.long()?));
        check_seal(source)?;
    }

    match source.remaining(TRAILER_MAX)? {
        0 => Ok(trailer),
        _ => damaged("trailing bytes after the end"),
    }
}

fn read_digest<R: Read>(source: &mut FieldReader<R>) -> Result<Option<(Zxid, u64)>, ReadError> {
    let zxid = Zxid(source.long()?);
    match source.int()? {
        DIGEST_VERSION => {
            let digest = source.long()?.cast_unsigned();
            // Zxid 0 means that no digest had been computed yet.
            Ok((zxid != Zxid::ZERO).then_some((zxid, digest)))
        }
        // Before version 2, the digest was hex text from a different algorithm.
        old if old < DIGEST_VERSION => source.text().map(|_| None),
        _ => source.long().map(|_| None),
    }
}

fn check_signature<R: Read>(source: &mut FieldReader<R>) -> Result<(), ReadError> {
    match source.text()?.as_deref() {
        Some(SIGNATURE) => Ok(()),
        _ => damaged("its signature is missing"),
    }
}

fn check_seal<R: Read>(source: &mut FieldReader<R>) -> Result<(), ReadError> {
    let sum = i64::from(source.checksum());
    if source.long()? != sum {
        return damaged("the content fails its checksum");
    }

    match source.text()?.as_deref() {
        Some(END) => Ok(()),
        _ => damaged("a checksum lacks its terminator"),
    }
}
