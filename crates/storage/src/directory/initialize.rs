//! The file `initialize`, with which an operator vouches for a server's files.
//!
//! Without data, it permits a new database. On a member, an empty one also lifts the rule of
//! witnesses (C-229), so it stays until the member's next established epoch.
//! `zkServer-initialize.sh` writes a line into it, because it also prepares replaced disks.

use std::path::PathBuf;

use super::DataDirectory;
use crate::disk::{Disk, Entry};
use crate::error::Error;
use crate::layout::Layout;
use crate::old_files::remove_if_exists;
use crate::recovery::is_empty_marker;

const MARKER: &str = "initialize";

impl Layout {
    /// Java looks for the marker only in `dataLogDir`, but its script creates it in `dataDir`. Both
    /// count here.
    pub(crate) fn find_initialize_markers(&self, disk: &dyn Disk) -> Result<Vec<PathBuf>, Error> {
        let is_marker = |entry: &Entry| entry.is_file && entry.name == MARKER;

        let mut markers = Vec::new();
        for dir in self.dirs().filter_map(|dir| dir.parent()) {
            if disk.list(dir).map_err(Error::io("list", dir))?.iter().any(is_marker) {
                markers.push(dir.join(MARKER));
            }
        }
        Ok(markers)
    }
}

impl DataDirectory {
    /// True if an empty marker exists.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn has_initialize_marker(&self) -> Result<bool, Error> {
        let markers = self.layout.find_initialize_markers(&*self.disk)?;
        Ok(markers.iter().any(|marker| is_empty_marker(&*self.disk, marker)))
    }

    /// Creates an empty marker, durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn create_initialize_marker(&self) -> Result<(), Error> {
        let Some(dir) = self.layout.snap_dir.parent() else { return Ok(()) };
        if self.has_initialize_marker()? {
            return Ok(());
        }

        let marker = dir.join(MARKER);
        remove_if_exists(&*self.disk, &marker)?;
        self.disk.create(&marker).map_err(Error::io("create", &marker))?;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Removes the marker, durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn remove_initialize_marker(&self) -> Result<(), Error> {
        for marker in self.layout.find_initialize_markers(&*self.disk)? {
            remove_if_exists(&*self.disk, &marker)?;

            let dir = marker.parent().unwrap_or(&marker);
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }
        Ok(())
    }
}
