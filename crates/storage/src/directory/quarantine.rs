//! The quarantine of a member, and what an operator can do with a stopped server's files.
//!
//! A member that is ahead of its ensemble writes `rookeeper.quarantine`. While that file exists,
//! the member neither votes nor follows. Its text is the reason, for people to read (C-047).

use std::io;
use std::path::{Path, PathBuf};

use super::DataDirectory;
use crate::disk::Access;
use crate::epochs::{EpochFile, write_atomically};
use crate::error::Error;
use crate::file_name::{ENSEMBLE_FILE, FileName, QUARANTINE_FILE};
use crate::log::{Watermark, find_end, list_logs};
use crate::old_files::{OldFiles, remove_if_exists};
use crate::recovery::find_unsynced_empty_logs;
use crate::snapshot::valid_snapshots;
use crate::staging::{STAGED_PREFIX, names};

/// The longest reason that is read back, in bytes.
const REASON_BYTES_MAX: usize = 1024;

impl DataDirectory {
    /// The reason for the quarantine while [`DataDirectory::archive_data`] is unfinished.
    pub const RESYNC_INTERRUPTED: &str = "`rookeeper recover resync` was interrupted";

    fn quarantine_path(&self) -> PathBuf {
        self.layout.snap_dir.join(QUARANTINE_FILE)
    }

    /// Records a quarantine, durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn quarantine(&self, reason: &str) -> Result<(), Error> {
        let tmp_path = self.layout.snap_dir.join(format!("{QUARANTINE_FILE}.tmp"));
        write_atomically(&*self.disk, &tmp_path, &self.quarantine_path(), &format!("{reason}\n"))
    }

    /// The reason for the quarantine, if there is one.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn quarantine_reason(&self) -> Result<Option<String>, Error> {
        let path = self.quarantine_path();
        let file = match self.disk.open(&path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(Error::io("open", &path))?,
        };

        let mut bytes = [0; REASON_BYTES_MAX];
        let read = file.read_at(&mut bytes, 0).map_err(Error::io("read", &path))?;
        Ok(Some(String::from_utf8_lossy(&bytes[..read]).trim().to_owned()))
    }

    /// Ends a quarantine and leaves the data as it is.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn lift_quarantine(&self) -> Result<(), Error> {
        remove_if_exists(&*self.disk, &self.quarantine_path())?;
        let dir = &self.layout.snap_dir;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Removes the durability watermarks, so that the next start accepts restored, older files. If
    /// there are none, it starts a new database.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn accept_restored_files(&self) -> Result<(), Error> {
        if !self.has_data_files()? {
            self.create_initialize_marker()?;
        }

        self.remove_unsynced_empty_logs()?;
        self.lower_current_epoch()?;
        self.keep_standalone_writes()?;
        self.layout.remove_watermarks(&*self.disk)
    }

    /// Removes the logs that a power cut has emptied. Their names would still show the loss.
    fn remove_unsynced_empty_logs(&self) -> Result<(), Error> {
        let disk = &*self.disk;
        let dir = &self.layout.log_dir;
        let logs = list_logs(disk, dir)?;
        let watermark = Watermark::read(disk, dir)?;

        for log in find_unsynced_empty_logs(disk, &self.layout, &logs, watermark)? {
            remove_if_exists(disk, &self.layout.log(*log))?;
        }
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Lowers `currentEpoch` to that of the last transaction in the files. Votes compare epochs
    /// first, so older files with a later epoch would win against a member that has more.
    fn lower_current_epoch(&self) -> Result<(), Error> {
        let disk = &*self.disk;
        let snapshot =
            valid_snapshots(disk, &self.layout.snap_dir, 1)?.first().map(|file| file.zxid);
        let log_end = list_logs(disk, &self.layout.log_dir)?.last().map(|name| {
            find_end(disk, &self.layout.log(*name)).ok().and_then(|end| end.last).unwrap_or(*name)
        });
        let Some(last) = snapshot.max(log_end) else { return Ok(()) };

        // An unreadable file is left for the next recovery to report.
        let epoch = i64::from(last.epoch().0);
        let current = EpochFile::Current.read(disk, &self.layout).ok().flatten();
        if current.is_some_and(|current| current > epoch) {
            EpochFile::Current.write(disk, &self.layout, epoch)?;
        }
        Ok(())
    }

    /// Renames all snapshots and logs and the ensemble's id to `replaced.*`, and ends any
    /// quarantine. The epoch files stay, so the member has no vote until it has a leader's snapshot
    /// (C-044). Returns the number of snapshots and logs.
    ///
    /// # Errors
    /// If the disk fails. The member is then quarantined, and the call can be repeated.
    pub fn archive_data(&self) -> Result<usize, Error> {
        // With half of its files gone, the member could otherwise vote with an older state.
        self.quarantine(Self::RESYNC_INTERRUPTED)?;

        let mut count = 0;
        for dir in self.layout.dirs() {
            count += self.archive_data_in(dir)?;
        }
        self.layout.remove_watermarks(&*self.disk)?;

        let dir = &self.layout.snap_dir;
        let all = names(&*self.disk, dir)?;
        OldFiles::Kept.dispose(&*self.disk, dir, ENSEMBLE_FILE, &all)?;
        self.forget_standalone_writes()?;

        self.lift_quarantine()?;
        Ok(count)
    }

    /// Renames the snapshots and logs in `dir`, durably, and returns their number.
    fn archive_data_in(&self, dir: &Path) -> Result<usize, Error> {
        let all = names(&*self.disk, dir)?;
        let is_data = |name: &&String| {
            FileName::parse(name).or(FileName::parse_history(name)).is_some()
                || name.starts_with(STAGED_PREFIX)
        };

        let mut count = 0;
        for name in all.iter().filter(is_data) {
            OldFiles::Kept.dispose(&*self.disk, dir, name, &all)?;
            count += 1;
        }

        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        Ok(count)
    }
}
