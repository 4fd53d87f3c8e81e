//! Serializes a tree: to a snapshot file, atomically by rename, or to a learner (SNAP).

use std::io::{self, Write};
use std::path::Path;

use base::mutant;
use simd_adler32::Adler32;
use tree::{NodeView, View};
use wire::{Acl, Record, Text};

use super::compression::CompressedSink;
use super::file_sink::FileSink;
use super::throttle::Throttle;
use super::tree_source::SnapshotSource;
use super::{DIGEST_VERSION, END, MAGIC, SIGNATURE, SnapshotFile, VERSION};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::{Compression, FileName};

/// Options for writing a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotOptions {
    /// The compression (`snapshot.compression.method`).
    pub compression: Compression,
    /// Whether the tree's digest is written (`digest.enabled`).
    pub digest: bool,
    /// Whether the last zxid is written at the end (`serializeLastProcessedZxid.enabled`), which
    /// servers before 3.9 do not read.
    pub last_zxid: bool,
}

impl Default for SnapshotOptions {
    fn default() -> SnapshotOptions {
        SnapshotOptions { compression: Compression::None, digest: true, last_zxid: true }
    }
}

/// The number of bytes that are serialized in one visit, during which the tree is locked.
const VISIT_BYTES: usize = 64 << 10;

/// Output is written in whole blocks of this size. The kernel then allocates its page cache in
/// large pieces, and no fsync writes a page that the next one must write again.
const BLOCK_BYTES: usize = 256 << 10;

/// Writes a snapshot of `source` into `dir`, and makes its content and name durable. Until it is
/// complete, the file has a temporary name that no server loads.
///
/// # Errors
/// Returns an error if the disk fails. No partial snapshot appears under a final name, and existing
/// snapshots are untouched.
pub fn write_snapshot(
    disk: &dyn Disk,
    dir: &Path,
    source: &mut dyn SnapshotSource,
    options: SnapshotOptions,
    throttle: &mut dyn Throttle,
) -> Result<SnapshotFile, Error> {
    write_snapshot_with_prefix(disk, dir, "", source, options, throttle)
}

/// Like `write_snapshot`, but puts `prefix` before the name, so that no server loads the file yet.
pub(crate) fn write_snapshot_with_prefix(
    disk: &dyn Disk,
    dir: &Path,
    prefix: &str,
    source: &mut dyn SnapshotSource,
    options: SnapshotOptions,
    throttle: &mut dyn Throttle,
) -> Result<SnapshotFile, Error> {
    let zxid = source.view().last_zxid();
    let name = FileName::Snapshot(zxid, options.compression);

    // The temporary name needs the prefix too: a staged and a local snapshot may have the same
    // zxid.
    let unfinished = dir.join(format!("{prefix}{}", name.unfinished_name()));
    let written = write_file(disk, &unfinished, source, options, throttle);
    if written.is_err() {
        // Free the space now. If this fails too, the next start removes the file.
        let _ = disk.remove(&unfinished);
    }
    let bytes = written?;
    assert_eq!(source.view().last_zxid(), zxid, "snapshot source changed its zxid");

    let path = dir.join(format!("{prefix}{name}"));
    disk.rename(&unfinished, &path).map_err(Error::io("rename", &unfinished))?;
    disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
    Ok(SnapshotFile { path, zxid, compression: options.compression, bytes })
}

fn write_file(
    disk: &dyn Disk,
    path: &Path,
    source: &mut dyn SnapshotSource,
    options: SnapshotOptions,
    throttle: &mut dyn Throttle,
) -> Result<u64, Error> {
    let file = disk.create(path).map_err(Error::io("create", path))?;
    let compressed = CompressedSink::new(FileSink::new(file, throttle), options.compression);
    let mut sink = Sink {
        out: compressed.map_err(Error::io("write", path))?,
        buffer: Vec::with_capacity(2 * BLOCK_BYTES),
        sum: Adler32::new(),
    };

    write_content(&mut sink, source, options).map_err(Error::io("write", path))?;
    assert!(sink.buffer.is_empty(), "snapshot finished with unwritten bytes");
    let file = sink.out.finish().map_err(Error::io("write", path))?;

    mutant!(SnapshotNotSynced, return Ok(file.position()));
    file.sync().map_err(Error::io("sync", path))?;
    Ok(file.position())
}

fn write_content(
    sink: &mut Sink<CompressedSink<'_>>,
    source: &mut dyn SnapshotSource,
    options: SnapshotOptions,
) -> io::Result<()> {
    sink.buffer.extend_from_slice(&MAGIC);
    sink.put(&VERSION);
    // The unused database id.
    sink.put(&-1i64);

    write_body(sink, source)?;
    sink.seal()?;

    write_trailer(sink, source.view(), options)
}

fn write_trailer(
    sink: &mut Sink<CompressedSink<'_>>,
    view: &View,
    options: SnapshotOptions,
) -> io::Result<()> {
    if options.digest {
        // Before the first transaction there is no digest. Java writes 0 and skips the comparison.
        let is_empty = view.last_zxid() == base::Zxid::ZERO;
        let digest = if is_empty { 0 } else { view.digest() };
        sink.put(&view.last_zxid());
        sink.put(&DIGEST_VERSION);
        sink.put(&digest.cast_signed());
        sink.seal()?;
    }

    if options.last_zxid {
        sink.put(&view.last_zxid());
        sink.seal()?;
    }
    Ok(())
}

/// Writes sessions, ACLs and nodes: the part that snapshot files and SNAP transfers share.
fn write_body<W: Write>(sink: &mut Sink<W>, source: &mut dyn SnapshotSource) -> io::Result<()> {
    write_sessions(sink, source.view())?;
    write_acls(sink, source.view())?;

    // The tree is locked during a visit, so the output is written only between visits.
    let mut has_more = true;
    while has_more {
        let end = sink.buffer.len() + VISIT_BYTES;
        has_more = source.visit(&mut |node| {
            write_node(sink, &node);
            sink.buffer.len() < end
        });
        sink.drain_blocks()?;
    }

    // With its end marker, a part of the tree would pass for a whole snapshot.
    if !source.is_complete() {
        return Err(io::Error::other(
            "snapshot canceled: the tree was replaced, or the snapshot is no longer needed",
        ));
    }
    sink.put(&Text::from(END));
    Ok(())
}

/// Writes a snapshot in the format in which a leader sends it to a learner (SNAP).
///
/// # Errors
/// Returns an error if `out` fails, or if `source` ends early.
pub fn send_snapshot(source: &mut dyn SnapshotSource, out: &mut dyn Write) -> io::Result<()> {
    let mut sink = Sink { out, buffer: Vec::with_capacity(2 * BLOCK_BYTES), sum: Adler32::new() };
    write_body(&mut sink, source)?;
    sink.put(&Text::from(SIGNATURE));
    sink.drain()
}

fn write_sessions<W: Write>(sink: &mut Sink<W>, view: &View) -> io::Result<()> {
    let sessions = view.sessions();
    sink.put(&count(sessions.len())?);
    for (session, timeout_ms) in sessions {
        sink.put(&session);
        sink.put(&timeout_ms);
        sink.drain_blocks()?;
    }
    Ok(())
}

fn write_acls<W: Write>(sink: &mut Sink<W>, view: &View) -> io::Result<()> {
    let acls = view.acls();
    sink.put(&count(acls.len())?);
    for (id, list) in acls {
        sink.put(&id);
        write_acl(sink, list)?;
        sink.drain_blocks()?;
    }
    Ok(())
}

fn write_acl<W: Write>(sink: &mut Sink<W>, list: &[Acl<'static>]) -> io::Result<()> {
    sink.put(&count(list.len())?);
    for acl in list {
        sink.put(acl);
    }
    Ok(())
}

fn write_node<W: Write>(sink: &mut Sink<W>, node: &NodeView<'_>) {
    sink.put(&Text::from(node.path));
    sink.put(&node.data);
    sink.put(&node.acl_id);
    sink.put(&node.stat);
}

fn count(items: usize) -> io::Result<i32> {
    i32::try_from(items).map_err(io::Error::other)
}

/// Buffers and checksums the output, and writes it in large blocks.
struct Sink<W> {
    out: W,
    buffer: Vec<u8>,
    sum: Adler32,
}

impl<W: Write> Sink<W> {
    fn put<'a>(&mut self, record: &impl Record<'a>) {
        record.write(&mut self.buffer);
    }

    fn seal(&mut self) -> io::Result<()> {
        // The checksum covers only the bytes that have left the buffer.
        self.drain()?;
        let sum = i64::from(self.sum.finish());

        self.put(&sum);
        self.put(&Text::from(END));
        self.drain()
    }

    fn drain_blocks(&mut self) -> io::Result<()> {
        match self.buffer.len() / BLOCK_BYTES {
            0 => Ok(()),
            blocks => self.drain_front(blocks * BLOCK_BYTES),
        }
    }

    fn drain(&mut self) -> io::Result<()> {
        self.drain_front(self.buffer.len())
    }

    fn drain_front(&mut self, bytes: usize) -> io::Result<()> {
        let front = self.buffer.drain(..bytes);
        self.sum.write(front.as_slice());
        self.out.write_all(front.as_slice())
    }
}
