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
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) file: SnapshotFile,
    /// True if it passes Java's quick check: an uncompressed file must end with a seal, and a
    /// compressed one must start with its magic number.
    pub(crate) looks_valid: bool,
}

/// Returns up to `limit` snapshots that pass the quick check, newest first. Their content may still
/// be corrupt.
///
/// # Errors
/// Returns an error if the directory or a file cannot be read.
pub fn valid_snapshots(
    disk: &dyn Disk,
    dir: &Path,
    limit: usize,
) -> Result<Vec<SnapshotFile>, Error> {
    let valid = candidates(disk, dir)?.into_iter().filter(|c| c.looks_valid);
    Ok(valid.map(|c| c.file).take(limit).collect())
}

/// All files with a snapshot's name, newest first.
pub(crate) fn candidates(disk: &dyn Disk, dir: &Path) -> Result<Vec<Candidate>, Error> {
    let entries = disk.list(dir).map_err(Error::io("list", dir))?;
    let mut found = Vec::new();
    for entry in entries.iter().filter(|entry| entry.is_file) {
        if let Some(FileName::Snapshot(zxid, compression)) = FileName::parse(&entry.name) {
            let path = dir.join(&entry.name);
            match probe(disk, path, zxid, compression) {
                // Purged since the listing.
                Err(Error::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
                probed => found.push(probed?),
            }
        }
    }

    found.sort_by(|a, b| {
        let newest_first = b.file.zxid.cmp(&a.file.zxid);
        newest_first.then(a.file.compression.cmp(&b.file.compression))
    });
    Ok(found)
}

fn probe(
    disk: &dyn Disk,
    path: PathBuf,
    zxid: Zxid,
    compression: Compression,
) -> Result<Candidate, Error> {
    let file = disk.open(&path, Access::Read).map_err(Error::io("open", &path))?;
    let bytes = file.length().map_err(Error::io("read", &path))?;

    let (at, expected): (u64, &[u8]) = match compression {
        Compression::None => (bytes.saturating_sub(5), b"\0\0\0\x01/"),
        Compression::Gzip => (0, b"\x1f\x8b"),
        Compression::Snappy => (0, &snappy::MAGIC),
    };
    let mut edge = [0; 8];
    let edge = &mut edge[..expected.len()];
    let read = file.read_at(edge, at).map_err(Error::io("read", &path))?;

    let long_enough = compression != Compression::None || bytes >= 10;
    Ok(Candidate {
        looks_valid: long_enough && read == edge.len() && edge == expected,
        file: SnapshotFile { path, zxid, compression, bytes },
    })
}
