//! `rookeeper.standalone`, an empty file that marks a member's data on which a standalone server
//! has written. Those writes continue the member's epoch, so only the marker tells them from
//! transactions that were never committed. Java ignores the file.

use std::io;

use super::DataDirectory;
use crate::disk::Access;
use crate::error::Error;
use crate::staging::remove_if_exists;

pub(crate) const STANDALONE_FILE: &str = "rookeeper.standalone";

impl DataDirectory {
    /// True if a standalone server has written since the member last joined an epoch.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn has_standalone_writes(&self) -> Result<bool, Error> {
        let path = self.layout.snap_dir.join(STANDALONE_FILE);
        match self.disk.open(&path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(true),
            opened => opened.map(|_| true).map_err(Error::io("open", &path)),
        }
    }

    /// Creates or removes the marker, durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn set_standalone_writes(&self, has_writes: bool) -> Result<(), Error> {
        self.placement.check()?;
        let dir = &self.layout.snap_dir;
        let path = dir.join(STANDALONE_FILE);
        match has_writes {
            true => drop(self.disk.create(&path).map_err(Error::io("create", &path))?),
            false => remove_if_exists(&*self.disk, &path)?,
        }
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }
}
