//! The two small files by which a member of an ensemble knows its place in history.

use std::io;
use std::path::Path;

use crate::directory::Layout;
use crate::disk::{Access, Disk};
use crate::error::Error;

/// One of them. Its content is the number as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EpochFile {
    /// The newest epoch that this server promised to follow.
    Accepted,
    /// The epoch in which it last synchronised.
    Current,
}

impl EpochFile {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            EpochFile::Accepted => "acceptedEpoch",
            EpochFile::Current => "currentEpoch",
        }
    }

    /// Java writes by way of a file of this name, too, and takes its content for current when it finds one.
    const fn tmp_name(self) -> &'static str {
        match self {
            EpochFile::Accepted => "acceptedEpoch.tmp",
            EpochFile::Current => "currentEpoch.tmp",
        }
    }

    /// What the file says; `None` if there is none, an error of the kind [`io::ErrorKind::InvalidData`] if it holds no number.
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

    /// Has the file say `epoch`, durably.
    ///
    /// # Errors
    /// When the disk refuses. The file says then what it said, or the new number.
    pub(crate) fn write(self, disk: &dyn Disk, layout: &Layout, epoch: i64) -> Result<(), Error> {
        let path = layout.snap_dir.join(self.name());
        write_atomically(disk, &layout.snap_dir.join(self.tmp_name()), &path, &epoch.to_string())
    }
}

/// Puts a file with this text in its place, durably, and never a part of it.
pub(crate) fn write_atomically(
    disk: &dyn Disk,
    unfinished: &Path,
    path: &Path,
    text: &str,
) -> Result<(), Error> {
    let file = disk.create(unfinished).map_err(Error::io("create", unfinished))?;
    file.write_at(text.as_bytes(), 0).map_err(Error::io("write", unfinished))?;
    file.sync_data().map_err(Error::io("sync", unfinished))?;
    disk.rename(unfinished, path).map_err(Error::io("rename", unfinished))?;
    let dir = path.parent().unwrap_or(path);
    disk.sync_dir(dir).map_err(Error::io("sync", dir))
}
