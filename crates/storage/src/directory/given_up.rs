//! The copies that a member keeps of history that it gives up, and what its logs show of
//! another member's history (C-228).

use std::path::{Path, PathBuf};

use base::{Epoch, Zxid};

use super::DataDirectory;
use crate::disk::Access;
use crate::error::Error;
use crate::log::{LogReader, LogStep, list_logs, read_commit_point, save_tail};
use crate::old_files::{
    OldFiles, Replaced, find_unused_name, loss_marker, mark_loss, remove_if_exists,
};
use crate::staging::names;

/// The `replaced.*` files of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplacedFiles {
    /// When the newest of them was set aside, in milliseconds since 1970, if that is known.
    pub kept_ms: Option<i64>,
    /// Set if they have writes after this zxid that the ensemble is known to lack.
    pub lost_after: Option<Zxid>,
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

    /// The last transaction that an earlier run has recorded as committed, or 0.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn read_commit_point(&self) -> Result<Zxid, Error> {
        read_commit_point(&*self.disk, &self.layout.log_dir)
    }

    /// Like [`DataDirectory::save_tail`], for a tail with commits: the copy is named `replaced.*`,
    /// and is marked as a loss.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The log is unchanged.
    pub fn save_lost_tail(&self, after: Zxid) -> Result<Option<PathBuf>, Error> {
        let Some(saved) = self.save_tail(after)? else { return Ok(None) };

        let dir = &self.layout.log_dir;
        let name = saved.file_name().unwrap_or_default().to_string_lossy();
        let kept = dir.join(find_unused_name(&name, &names(&*self.disk, dir)?));
        self.disk.rename(&saved, &kept).map_err(Error::io("rename", &saved))?;

        mark_loss(&*self.disk, dir, after)?;
        Ok(Some(kept))
    }

    /// Undoes [`DataDirectory::save_lost_tail`], because the log has those commits again.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn remove_lost_tail(&self, after: Zxid, kept: &Path) -> Result<(), Error> {
        remove_if_exists(&*self.disk, &loss_marker(&self.layout.log_dir, after))?;
        remove_if_exists(&*self.disk, kept)
    }

    fn list_replaced(&self) -> Result<Vec<(PathBuf, Replaced)>, Error> {
        let mut found = Vec::new();
        for dir in self.layout.dirs() {
            let classify = |name: String| Some((dir.join(&name), Replaced::parse(&name)?));
            found.extend(names(&*self.disk, dir)?.into_iter().filter_map(classify));
        }
        Ok(found)
    }

    /// Returns `None` if there is no `replaced.*` file.
    ///
    /// # Errors
    /// Returns an error if a directory cannot be read.
    pub fn find_replaced(&self) -> Result<Option<ReplacedFiles>, Error> {
        let files = self.list_replaced()?;
        let lost_after = files.iter().filter_map(|(_, kind)| kind.lost_after()).min();

        let changed_ms = |path| self.disk.open(path, Access::Read).ok()?.changed_ms();
        let newest = files.iter().map(|(path, _)| changed_ms(path)).max();
        Ok(newest.map(|kept_ms| ReplacedFiles { kept_ms, lost_after }))
    }

    /// How to keep the current files as the newest routine copy.
    ///
    /// # Errors
    /// Returns an error if a directory cannot be read.
    pub fn next_routine_copy(&self) -> Result<OldFiles, Error> {
        let newest =
            self.list_replaced()?.iter().filter_map(|(_, kind)| kind.routine_number()).max();
        Ok(newest.unwrap_or(0).checked_add(1).map_or(OldFiles::Kept, OldFiles::Routine))
    }

    /// Removes the routine copies between the oldest and the newest, and the marker of a loss whose
    /// copy an operator has removed.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn purge_replaced(&self, on_removed: &mut dyn FnMut(&Path)) -> Result<(), Error> {
        let files = self.list_replaced()?;
        let numbers = files.iter().filter_map(|(_, kind)| kind.routine_number());
        let retained = [numbers.clone().min(), numbers.max()];
        let has_kept = files.iter().any(|(_, kind)| *kind == Replaced::Kept);

        for (path, kind) in &files {
            let is_needed = match kind {
                Replaced::Kept | Replaced::LossMarker(_) => has_kept,
                Replaced::Routine(number) => retained.contains(&Some(*number)),
            };
            if !is_needed {
                remove_if_exists(&*self.disk, path)?;
                on_removed(path);
            }
        }
        Ok(())
    }

    /// The log entry with this zxid, if a log still has it.
    ///
    /// # Errors
    /// Returns an error if that log cannot be read.
    pub fn read_log_entry(&self, zxid: Zxid) -> Result<Option<Vec<u8>>, Error> {
        let logs = list_logs(&*self.disk, &self.layout.log_dir)?;
        let Some(name) = logs.into_iter().rfind(|name| *name <= zxid) else { return Ok(None) };

        let mut reader = LogReader::open(&*self.disk, &self.layout.log(name))?;
        while let LogStep::Entry(entry) = reader.step()? {
            if entry.zxid() >= Some(zxid) {
                return Ok((entry.zxid() == Some(zxid)).then(|| entry.payload.to_vec()));
            }
        }
        Ok(None)
    }

    /// The last transactions of epochs, each with the epoch of the next one, as far as the headers
    /// of readable logs name them.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read.
    pub fn read_epoch_ends(&self) -> Result<Vec<(Zxid, Epoch)>, Error> {
        let read_end = |name: Zxid| {
            let before = LogReader::open(&*self.disk, &self.layout.log(name)).ok()?.prev_zxid();
            (before > Zxid::ZERO && before.epoch() < name.epoch()).then_some((before, name.epoch()))
        };

        let logs = list_logs(&*self.disk, &self.layout.log_dir)?;
        Ok(logs.into_iter().filter_map(read_end).collect())
    }
}
