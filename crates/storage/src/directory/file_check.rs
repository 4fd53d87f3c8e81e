//! Checks that a running server still has the files that its next start needs (C-141).

use std::path::{Path, PathBuf};

use base::Zxid;

use super::DataDirectory;
use crate::error::Error;
use crate::file_name::FileName;
use crate::old_files::remove_if_exists;
use crate::own_files::FileCheck;

impl DataDirectory {
    /// Takes the present logs and snapshots as the server's own, for [`Self::check_files`].
    pub fn adopt_files(&self) {
        self.own_files.adopt_all();
    }

    /// Checks the files that hold the transactions up to `durable`. No snapshot may be in progress.
    pub fn check_files(&self, durable: Zxid) -> FileCheck {
        let Some(snapshot) = self.snapshot_zxid() else { return FileCheck::Complete };
        let missing = self.own_files.missing(snapshot);
        let Some(path) = missing.last().map(|name| self.own_files.path(*name)) else {
            return FileCheck::Complete;
        };

        // A new snapshot would undo an operator's reset or restore.
        if self.may_be_replaced() {
            return FileCheck::Replaced(path);
        }

        let lacks_snapshot = missing.iter().any(|name| matches!(name, FileName::Snapshot(..)));
        if durable > snapshot || lacks_snapshot {
            return FileCheck::Missing(path);
        }

        // The snapshot has everything, so a start must not take these logs for an unmounted disk.
        for log in missing {
            self.own_files.forget(log);
        }
        self.layout.record_newest_log(&*self.disk);
        FileCheck::Complete
    }

    /// The needed logs that a job has emptied. A start would refuse them even beside a snapshot that
    /// has everything, so the caller must close the log and [remove](Self::remove_emptied_log) them.
    #[must_use]
    pub fn find_emptied_logs(&self) -> Vec<PathBuf> {
        let Some(snapshot) = self.snapshot_zxid() else { return Vec::new() };
        let mut logs = self.own_files.missing(snapshot);
        logs.retain(|name| matches!(name, FileName::Log(_)) && self.own_files.is_emptied(*name));
        if logs.is_empty() || self.may_be_replaced() {
            return Vec::new();
        }

        logs.into_iter().map(|name| self.own_files.path(name)).collect()
    }

    /// Removes one of [`Self::find_emptied_logs`], which is then missing like a deleted one.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn remove_emptied_log(&self, path: &Path) -> Result<(), Error> {
        remove_if_exists(&*self.disk, path)?;
        let dir = &self.layout.log_dir;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// True if an operator may be resetting or restoring the server.
    fn may_be_replaced(&self) -> bool {
        if self.placement.check().is_err() {
            return true;
        }

        // A reset leaves none of the server's files, and a restore brings others.
        self.own_files.count().is_none_or(|count| count.own == 0 || count.foreign > 0)
    }
}
