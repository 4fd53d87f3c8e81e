//! How much of a member's log is known to be committed. The log's watermark stores that, so that
//! after a restart the member still tells lost writes from proposals that were in flight (C-228).
//!
//! # Invariant
//! The commit point may lag, but never names a transaction that is not committed.

use super::DiskWorker;

impl DiskWorker {
    /// Raises the commit point to what the tree has applied, unless that would mean a wait.
    pub(super) fn update_commit_point(&mut self) {
        if !self.recovery.is_member || !self.may_snapshot() || self.committed >= self.durable {
            return;
        }
        let Some(applied) = self.shared.replica.try_read().map(|it| it.tree.last_zxid()) else {
            return;
        };

        // The tree leaves the history of the files only after a disk operation was queued.
        if !self.shared.disk_queue.lock().has_ops() {
            self.committed = self.committed.max(applied.min(self.durable));
            self.log.record_committed(self.committed);
        }
    }
}
