//! Keeps a copy of the history that a member gives up for its leader's (C-228).
//!
//! | the leader lacks | copy | lasts until |
//! |---|---|---|
//! | nothing | none | |
//! | a tail that may have been in flight | that tail, as `truncated.*` | a purge |
//! | commits, by a TRUNC | that tail, as `replaced.*`, with an alarm | an operator removes it |
//! | more | all files, as `replaced.*`, with an alarm | an operator removes it |
//! | unknown, with a reason for doubt | all files, as `replaced.*` | an operator removes it |
//! | unknown | all files, as `replaced.routine-N.*` | it is neither the oldest nor the newest |

use std::path::PathBuf;

use base::{Epoch, Zxid};
use node::zab::Overlap;
use storage::{Error, OldFiles, StagedSnapshot};

use super::DiskWorker;

/// A truncated tail that reaches the commit point.
pub(super) struct LostTail {
    after: Zxid,
    committed: Zxid,
    /// The log entry at the commit point.
    entry: Option<Vec<u8>>,
    path: PathBuf,
}

impl DiskWorker {
    /// Saves the log after `after` before it is truncated, and returns the file. It may be the last
    /// copy of acknowledged writes.
    pub(super) fn save_truncated(&mut self, after: Zxid) -> Result<Option<String>, Error> {
        let committed = self.committed;
        if committed <= after {
            return Ok(self.save_tail(after));
        }

        let entry = self.shared.directory.read_log_entry(committed)?;
        let saved = self.shared.directory.save_lost_tail(after)?;
        self.lost_tail = saved.clone().map(|path| LostTail { after, committed, entry, path });
        Ok(saved.map(|path| path.display().to_string()))
    }

    /// Raises the alarm for truncated commits, unless the leader has sent them again. Java
    /// truncates a learner to what it has applied, which lags behind its commits under load.
    pub(super) fn check_lost_tail(&mut self) -> Result<(), Error> {
        let Some(LostTail { after, committed, entry, path }) = self.lost_tail.take() else {
            return Ok(());
        };

        let directory = &self.shared.directory;
        if entry.is_some() && directory.read_log_entry(committed)? == entry {
            directory.remove_lost_tail(after, &path)?;
        } else {
            tracing::error!(
                %after, %committed, path = %path.display(),
                "gave up transactions that the leader lacks, although they were committed; they \
                 are kept in that file"
            );
        }

        self.update_kept_history();
        Ok(())
    }

    /// Saves the log after `after`, and returns the file. A routine tail must not keep a member
    /// with a full disk from joining, so a failure is only logged.
    fn save_tail(&self, after: Zxid) -> Option<String> {
        let saved = self.shared.directory.save_tail(after).unwrap_or_else(|error| {
            tracing::warn!(%after, %error, "failed to save uncommitted transactions; giving them up");
            None
        });
        saved.map(|path| path.display().to_string())
    }

    /// Installs a snapshot in place of the current files. No log file may be open.
    pub(super) fn replace_files(
        &mut self,
        staged: StagedSnapshot,
        epoch: Epoch,
    ) -> Result<(), Error> {
        // The zxids of a standalone run name other transactions than the leader's.
        let is_unrelated = self.is_damaged || self.recovery.is_member && self.has_standalone_writes;
        let mut overlap = if is_unrelated { Overlap::Unknown } else { self.overlap };
        if let Overlap::InFlightAfter(after) = overlap
            && after < self.committed
        {
            overlap = Overlap::LostAfter(after);
        }
        if let Overlap::InFlightAfter(to) = overlap {
            let saved = self.save_tail(to);
            tracing::info!(%to, saved, "the leader's snapshot replaces uncommitted transactions");
        }

        let old_files = self.choose_old_files(overlap, staged.zxid())?;
        staged.install(epoch.into(), old_files)?;
        self.is_damaged = false;

        self.log_kept(old_files);
        self.update_kept_history();
        Ok(())
    }

    /// What becomes of the current files, when a snapshot at this zxid replaces them.
    fn choose_old_files(&self, overlap: Overlap, snapshot: Zxid) -> Result<OldFiles, Error> {
        let is_earlier_state = Zxid::ZERO < self.durable && self.durable < snapshot;
        let keeps_history = self.recovery.purge_history.is_some() && is_earlier_state;

        Ok(match overlap {
            // The files may be the last copy of acknowledged writes.
            Overlap::LostAfter(after) => OldFiles::LostAfter(after),
            Overlap::Unknown => OldFiles::Kept,
            Overlap::Unreported => self.shared.directory.next_routine_copy()?,
            Overlap::Contained | Overlap::InFlightAfter(_) if keeps_history => OldFiles::History,
            Overlap::Contained | Overlap::InFlightAfter(_) => OldFiles::Removed,
        })
    }

    fn log_kept(&self, old_files: OldFiles) {
        let last = self.durable;
        match old_files {
            OldFiles::LostAfter(after) => tracing::error!(
                %after, %last,
                "gave up transactions that the leader lacks, and that may have been acknowledged; \
                 the old files are kept as `replaced.*`"
            ),
            OldFiles::Kept | OldFiles::Routine(_) if last > Zxid::ZERO => tracing::warn!(
                %last,
                "gave up data that is not known to be part of the new history; the old files are \
                 kept as `replaced.*`"
            ),
            OldFiles::Kept | OldFiles::Routine(_) | OldFiles::History | OldFiles::Removed => {}
        }
    }

    /// Purges the `replaced.*` files that need not stay, and records the others for `status`.
    pub(super) fn update_kept_history(&self) {
        let directory = &self.shared.directory;
        let purged = directory.purge_replaced(&mut |path| {
            tracing::info!(path = %path.display(), "purged replaced file");
        });
        if let Err(error) = purged {
            tracing::warn!(%error, "failed to purge replaced files; they remain");
        }

        // A directory that cannot be listed must not end an alarm.
        if let Ok(found) = directory.find_replaced() {
            *self.shared.kept_history.lock() = found;
        }
    }
}
