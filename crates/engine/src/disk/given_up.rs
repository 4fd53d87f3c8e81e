//! Keeps a copy of the history that a member gives up for its leader's (C-228).
//!
//! | the leader lacks | copy | lasts until |
//! |---|---|---|
//! | nothing | none | |
//! | a tail that may have been in flight | that tail, as `truncated.*` | a purge |
//! | more | all files, as `replaced.*`, with an alarm | an operator removes it |
//! | unknown, with a reason for doubt | all files, as `replaced.*` | an operator removes it |
//! | unknown | all files, as `replaced.routine-N.*` | it is neither the oldest nor the newest |

use base::{Epoch, Zxid};
use node::zab::Overlap;
use storage::{Error, OldFiles, StagedSnapshot};

use super::DiskWorker;

impl DiskWorker {
    /// Saves the log after `after`, and returns the file. A routine tail must not keep a member
    /// with a full disk from joining, so a failure is only logged.
    pub(super) fn save_tail(&self, after: Zxid) -> Option<String> {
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
        let overlap = if is_unrelated { Overlap::Unknown } else { self.overlap };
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
