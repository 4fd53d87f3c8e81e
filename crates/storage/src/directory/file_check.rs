//! Checks that a running server still has the files that its next start needs (C-141).

use base::Zxid;

use super::DataDirectory;
use crate::file_name::FileName;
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
        if self.placement.check().is_err() || !matches!(self.own_files.count(), Some((1.., 0))) {
            return FileCheck::Replaced(path);
        }
        if durable > snapshot || missing.iter().any(|it| matches!(it, FileName::Snapshot(..))) {
            return FileCheck::Missing(path);
        }
        // The snapshot has everything, so a start must not take these logs for an unmounted disk.
        missing.into_iter().for_each(|log| self.own_files.forget(log));
        self.layout.record_newest_log(&*self.disk);
        FileCheck::Complete
    }
}
