//! The copies that a member keeps of history that it gives up, and what shows where epochs have
//! ended (C-228).

use std::path::PathBuf;

use base::Zxid;

use super::DataDirectory;
use crate::disk::Access;
use crate::error::Error;
use crate::log::{LogReader, list_logs, save_tail};
use crate::staging::{REPLACED_PREFIX, names};

/// The `replaced.*` files of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplacedFiles {
    /// When the newest of them was set aside, in milliseconds since 1970, if that is known.
    pub kept_ms: Option<i64>,
}

impl DataDirectory {
    /// Copies the log after `after` to a `truncated.*` file, durably. Returns its path, or `None` if
    /// the log has no such entries.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The log is unchanged.
    pub fn save_tail(&self, after: Zxid) -> Result<Option<PathBuf>, Error> {
        save_tail(&*self.disk, &self.layout.log_dir, after)
    }

    /// Returns `None` if no `replaced.*` file can be found.
    #[must_use]
    pub fn find_replaced(&self) -> Option<ReplacedFiles> {
        let times = self.layout.dirs().flat_map(|dir| {
            let mut found = names(&*self.disk, dir).unwrap_or_default();
            found.retain(|name| name.starts_with(REPLACED_PREFIX));
            let changed_ms =
                |name| self.disk.open(&dir.join(name), Access::Read).ok()?.changed_ms();
            found.into_iter().map(changed_ms)
        });
        times.max().map(|kept_ms| ReplacedFiles { kept_ms })
    }

    /// The last transactions of epochs, as far as the headers of readable logs name them.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read.
    pub fn read_epoch_ends(&self) -> Result<Vec<Zxid>, Error> {
        let read_end = |name: Zxid| {
            let before = LogReader::open(&*self.disk, &self.layout.log(name)).ok()?.prev_zxid();
            (before > Zxid::ZERO && before.epoch() < name.epoch()).then_some(before)
        };

        let logs = list_logs(&*self.disk, &self.layout.log_dir)?;
        Ok(logs.into_iter().filter_map(read_end).collect())
    }
}
