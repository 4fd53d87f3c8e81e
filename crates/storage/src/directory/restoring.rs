//! The marker of an unfinished `rookeeper restore`. While it exists, no server starts (C-140).

use super::DataDirectory;
use crate::error::Error;
use crate::file_name::RESTORING_FILE;
use crate::old_files::remove_if_exists;

impl DataDirectory {
    /// Writes the marker, durably.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn begin_restore(&self) -> Result<(), Error> {
        let dir = &self.layout.snap_dir;
        let path = dir.join(RESTORING_FILE);
        self.disk.create(&path).map_err(Error::io("create", &path))?;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Removes the marker, durably.
    ///
    /// # Errors
    /// Returns an error if the disk fails, or if the directories were moved.
    pub fn end_restore(&self) -> Result<(), Error> {
        self.placement.check()?;
        let dir = &self.layout.snap_dir;
        remove_if_exists(&*self.disk, &dir.join(RESTORING_FILE))?;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }
}
