//! The `acceptedEpoch` and `currentEpoch` files of an ensemble member.

use std::io;
use std::path::Path;

use crate::disk::{Access, Disk};
use crate::error::Error;
use crate::layout::Layout;

/// An epoch file. It holds the epoch as decimal text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EpochFile {
    /// `acceptedEpoch`: the newest epoch that this server has accepted from a leader.
    Accepted,
    /// `currentEpoch`: the epoch of the last leader that this server synchronized with.
    Current,
}

impl EpochFile {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            EpochFile::Accepted => "acceptedEpoch",
            EpochFile::Current => "currentEpoch",
        }
    }

    /// The temporary name, which is also Java's. Java takes the content of a leftover temporary
    /// file as current.
    const fn tmp_name(self) -> &'static str {
        match self {
            EpochFile::Accepted => "acceptedEpoch.tmp",
            EpochFile::Current => "currentEpoch.tmp",
        }
    }

    /// Reads the epoch. Returns `None` if the file does not exist, and an
    /// [`io::ErrorKind::InvalidData`] error if it holds no number.
    pub(crate) fn read(self, disk: &dyn Disk, layout: &Layout) -> io::Result<Option<i64>> {
        let file = match disk.open(&layout.snap_dir.join(self.name()), Access::Read) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };

        let mut bytes = [0; 32];
        let read = file.read_at(&mut bytes, 0)?;
        let text = std::str::from_utf8(&bytes[..read]).unwrap_or_default();
        let number = text.lines().next().and_then(|line| line.trim().parse().ok());
        number.map(Some).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    /// Writes `epoch` atomically and durably.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The file then holds either the old or the new epoch.
    pub(crate) fn write(self, disk: &dyn Disk, layout: &Layout, epoch: i64) -> Result<(), Error> {
        let path = layout.snap_dir.join(self.name());
        write_atomically(disk, &layout.snap_dir.join(self.tmp_name()), &path, &epoch.to_string())
    }
}

/// Replaces the file at `path` with `text`, atomically and durably: writes the temporary file
/// `unfinished`, fsyncs it and renames it.
pub(crate) fn write_atomically(
    disk: &dyn Disk,
    unfinished: &Path,
    path: &Path,
    text: &str,
) -> Result<(), Error> {
    let file = disk.create(unfinished).map_err(Error::io("create", unfinished))?;
    file.write_at(text.as_bytes(), 0).map_err(Error::io("write", unfinished))?;
    file.sync_data().map_err(Error::io("sync", unfinished))?;

    // The fsync comes first, or a power cut could leave the final name on an empty file.
    disk.rename(unfinished, path).map_err(Error::io("rename", unfinished))?;
    let dir = path.parent().unwrap_or(path);
    disk.sync_dir(dir).map_err(Error::io("sync", dir))
}
