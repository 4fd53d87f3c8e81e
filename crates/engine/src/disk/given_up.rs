//! Keeps a copy of the history that a member gives up for its leader's (C-228).
//!
//! | the leader lacks | copy | lasts until |
//! |---|---|---|
//! | nothing | none | |
//! | a tail that may have been in flight | that tail, as `truncated.*` | a purge |
//! | more, or it is unknown what | all files, as `replaced.*`, with a warning | an operator removes it |

use base::{Epoch, Zxid};
use node::zab::Overlap;
use storage::{Error, OldFiles, StagedSnapshot};

use super::DiskWorker;
use crate::shared::KeptHistory;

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

        let old_files = self.choose_old_files(overlap, staged.zxid());
        staged.install(epoch.into(), old_files)?;
        self.is_damaged = false;

        if old_files == OldFiles::Kept {
            self.report_kept(overlap);
        }
        Ok(())
    }

    /// What becomes of the current files, when a snapshot at this zxid replaces them.
    fn choose_old_files(&self, overlap: Overlap, snapshot: Zxid) -> OldFiles {
        let is_earlier_state = Zxid::ZERO < self.durable && self.durable < snapshot;
        let keeps_history = self.recovery.purge_history.is_some() && is_earlier_state;

        match overlap {
            // The files may be the last copy of acknowledged writes.
            Overlap::LostAfter(_) | Overlap::Unknown => OldFiles::Kept,
            Overlap::Contained | Overlap::InFlightAfter(_) if keeps_history => OldFiles::History,
            Overlap::Contained | Overlap::InFlightAfter(_) => OldFiles::Removed,
        }
    }

    fn report_kept(&self, overlap: Overlap) {
        self.find_kept_history();

        let last = self.durable;
        if let Overlap::LostAfter(after) = overlap {
            tracing::error!(
                %after, %last,
                "gave up transactions that the leader lacks, and that may have been acknowledged; \
                 the old files are kept as `replaced.*`"
            );
            if let Some(kept) = &mut *self.shared.kept_history.lock() {
                kept.lost_after = Some(after);
            }
        } else if last > Zxid::ZERO {
            tracing::warn!(
                %last,
                "gave up data that is not known to be part of the new history; the old files are \
                 kept as `replaced.*`"
            );
        }
    }

    /// Looks for `replaced.*` files, which `status` names for as long as they exist.
    pub(super) fn find_kept_history(&self) {
        let found = self.shared.directory.find_replaced();
        let mut kept = self.shared.kept_history.lock();
        let lost_after = kept.and_then(|kept| kept.lost_after);
        *kept = found.map(|files| KeptHistory { kept_ms: files.kept_ms, lost_after });
    }
}
