//! Lists the snapshot files in a directory, with Java's quick validity check.

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use super::snappy;
use crate::disk::{Access, Disk};
use crate::error::Error;
use crate::file_name::{Compression, FileName};

/// A snapshot file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotFile {
    /// The path of the file.
    pub path: PathBuf,
    /// The last transaction that it contains, according to its name.
    pub zxid: Zxid,
    /// The compression of its content.
    pub compression: Compression,
    /// The file's length in bytes.
    pub bytes: u64,
}

/// A file with a snapshot's name.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub(crate) file: SnapshotFile,
    /// Whether it passes Java's quick check, or why it could not be read.
    check: Result<bool, Error>,
}

impl Candidate {
    /// True if it was read and failed the quick check. An unreadable file may well be intact.
    pub(crate) fn is_invalid(&self) -> bool {
        matches!(self.check, Ok(false))
    }

    /// Why the file could not be read.
    pub(crate) fn error(&self) -> Option<&Error> {
        self.check.as_ref().err()
    }

    /// The file or the error from reading it, unless it is invalid.
    pub(crate) fn into_valid(self) -> Option<Result<SnapshotFile, Error>> {
        self.check.map(|has_passed| has_passed.then_some(self.file)).transpose()
    }
}

/// Returns up to `limit` snapshots that pass the quick check, newest first. Their content may still
/// be corrupt.
///
/// # Errors
/// Returns an error if the directory cannot be read, or a file that might be among the results.
pub fn valid_snapshots(
    disk: &dyn Disk,
    dir: &Path,
    limit: usize,
) -> Result<Vec<SnapshotFile>, Error> {
    candidates(disk, dir)?.into_iter().filter_map(Candidate::into_valid).take(limit).collect()
}

/// All files with a snapshot's name, newest first.
///
/// An unreadable file is among them. Like Java, a server runs beside one that it does not need.
pub(crate) fn candidates(disk: &dyn Disk, dir: &Path) -> Result<Vec<Candidate>, Error> {
    let entries = disk.list(dir).map_err(Error::io("list", dir))?;
    let mut found = Vec::new();
    for entry in entries.iter().filter(|entry| entry.is_file) {
        if let Some(FileName::Snapshot(zxid, compression)) = FileName::parse(&entry.name) {
            let path = dir.join(&entry.name);
            let mut file = SnapshotFile { path, zxid, compression, bytes: 0 };
            match probe(disk, &mut file) {
                // Purged since the listing.
                Err(Error::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
                check => found.push(Candidate { file, check }),
            }
        }
    }

    found.sort_by(|a, b| {
        let newest_first = b.file.zxid.cmp(&a.file.zxid);
        newest_first.then(a.file.compression.cmp(&b.file.compression))
    });
    Ok(found)
}

/// Sets the snapshot's length, and runs Java's quick check: an uncompressed file must end with a
/// seal, and a compressed one must start with its magic number.
fn probe(disk: &dyn Disk, snapshot: &mut SnapshotFile) -> Result<bool, Error> {
    let path = &snapshot.path;
    let file = disk.open(path, Access::Read).map_err(Error::io("open", path))?;
    snapshot.bytes = file.length().map_err(Error::io("read", path))?;

    let (at, expected): (u64, &[u8]) = match snapshot.compression {
        Compression::None => (snapshot.bytes.saturating_sub(5), b"\0\0\0\x01/"),
        Compression::Gzip => (0, b"\x1f\x8b"),
        Compression::Snappy => (0, &snappy::MAGIC),
    };
    let mut edge = [0; 8];
    let edge = &mut edge[..expected.len()];
    let read = file.read_at(edge, at).map_err(Error::io("read", path))?;

    let long_enough = snapshot.compression != Compression::None || snapshot.bytes >= 10;
    Ok(long_enough && read == edge.len() && edge == expected)
}
