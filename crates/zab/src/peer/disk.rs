//! Completed disk operations: appends, epoch files and staged snapshots.
//!
//! # Invariants
//! - Completions are cumulative. One for an earlier log generation reaches no role
//!   (ZOOKEEPER-4712).
//! - `currentEpoch` takes a new value only once that is durable, and never falls.
//! - The previous history is kept until a received snapshot is installed.

use base::{Epoch, ServerId};

use super::Peer;
use super::role::Role;
use crate::history::LogPosition;
use crate::overlap::Overlap;

impl<P: Clone> Peer<P> {
    pub(super) fn handle_persisted(&mut self, now_ms: i64, position: LogPosition) {
        // The previous history comes back if the snapshot is not installed, so it must not miss the
        // completion of its last appends.
        if let Some(replaced) = &mut self.replaced {
            replaced.persist(position);
        }

        let is_of_this_log = self.history.persist(position);
        self.record_disk_progress(now_ms);
        if is_of_this_log {
            self.with_role(now_ms, Role::handle_persisted);
        }
    }

    pub(super) fn handle_accepted_epoch_saved(&mut self, now_ms: i64, epoch: Epoch) {
        assert!(
            epoch <= self.epochs.accepted(),
            "acceptedEpoch {epoch} was saved without a request"
        );

        self.detector.disk.end_epoch_write();
        self.record_disk_progress(now_ms);

        self.with_role(now_ms, |role, history, ctx| {
            role.handle_accepted_epoch_saved(epoch, history, ctx)
        });
    }

    pub(super) fn handle_current_epoch_saved(&mut self, now_ms: i64, epoch: Epoch) {
        self.epochs.record_current(epoch);
        self.detector.disk.end_epoch_write();
        self.record_disk_progress(now_ms);

        self.with_role(now_ms, |role, history, ctx| {
            role.handle_current_epoch_saved(epoch, history, ctx)
        });
    }

    pub(super) fn handle_snapshot_progress(&mut self, now_ms: i64) {
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Learning(learner) = role {
                learner.extend_deadline(ctx);
            }
        });
    }

    pub(super) fn handle_snapshot_received(&mut self, snapshot: LogPosition) {
        if let Role::Learning(learner) = &mut self.role
            && learner.awaits_snapshot(snapshot)
        {
            learner.handle_snapshot_received(snapshot);
            self.snapshot_request = None;

            let new_history = self.history.after_snapshot(snapshot);
            assert!(self.replaced.is_none(), "a second snapshot is staged over the first");
            self.replaced = Some(core::mem::replace(&mut self.history, new_history));
        }
    }

    /// How the history that the received snapshot replaces compares with the leader's. Call this
    /// right after [`Input::SnapshotReceived`](crate::Input::SnapshotReceived).
    #[must_use]
    pub fn replaced_overlap(&self) -> Overlap {
        let (Role::Learning(learner), Some(replaced)) = (&self.role, &self.replaced) else {
            return Overlap::Unknown;
        };
        learner.compare(replaced, self.history.last())
    }

    pub(super) fn handle_transfer_progress(&mut self, now_ms: i64, server: ServerId) {
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Leading(leader) = role {
                leader.handle_sync_progress(server, ctx);
            } else if let Role::Following(follower) = role {
                follower.master.record_activity(server, now_ms);
            }
        });
    }

    pub(super) fn handle_transfer_sent(&mut self, now_ms: i64, server: ServerId) {
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Leading(leader) = role {
                leader.handle_transfer_sent(server, history, ctx);
            } else if let Role::Following(follower) = role {
                follower.master.handle_transfer_sent(server, follower.link.epoch, history, ctx);
            }
        });
    }

    pub(super) fn handle_history_full(&mut self, now_ms: i64) {
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Learning(learner) = role {
                learner.commit_early(history, ctx);
            }
        });
    }
}
