//! What a server does while its disk has stalled. It steps aside only where
//! that lets the others, or its own clients, go on sooner.
//!
//! # Invariants
//! - A server abstains only until its disk completes an operation. No epoch could be established
//!   with its help before that.
//! - An elected server yields at most once per `initLimit` without a leader, and only to a quorum
//!   that has not abstained. So an ensemble whose disks are all slow still gets a leader.

use super::Peer;
use super::role::Role;
use crate::contract::{Effect, ElectionCause, LeaderLostReason, StepDownReason};
use crate::detector::stall_threshold_ms;

/// How long a disk that writes wait for may complete nothing, without fast failover. A member
/// that yields then disconnects clients, so a disk that is slow but moves must not make it.
const WRITES_WAIT_MS_MAX: i64 = 3000;

impl<P: Clone> Peer<P> {
    /// True while its own disk keeps this server out of an ensemble that can go on without it.
    #[must_use]
    pub fn is_disk_stalled(&self) -> bool {
        self.detector.disk.is_stalled()
            && self.role.epoch().is_none()
            && !matches!(self.role, Role::Leading(_))
            && self.is_dispensable(self.me)
    }

    /// Sets whether the appends that wait for the disk take too much memory. A leader then commits
    /// no more until it has logged its last commit, which slows down the writers on all members.
    pub fn set_log_behind(&mut self, is_behind: bool) {
        self.detector.disk.is_behind = is_behind;
    }

    fn stall_threshold_ms(&self) -> i64 {
        stall_threshold_ms(self.is_failover_negotiated(), &self.timing)
    }

    /// Times the disk's work, after each input.
    pub(super) fn watch_disk(&mut self, now_ms: i64) {
        let is_busy = self.detector.disk.is_busy(self.history.persisted() < self.history.last());
        match (is_busy, self.detector.disk.due_ms()) {
            (true, None) => self.detector.disk.start(now_ms, self.stall_threshold_ms()),
            (true, Some(_)) => self.detector.disk.sample(now_ms),
            // The work was for a staged snapshot that has been dropped.
            (false, Some(_)) => self.record_disk_progress(now_ms),
            (false, None) => {}
        }
    }

    /// Saves `acceptedEpoch` again, unchanged, because an idle disk shows no stall.
    pub(super) fn probe_disk(&mut self) {
        if self.detector.disk.start_probe() {
            self.effects.push_back(Effect::ProbeDisk(self.epochs.accepted()));
        }
    }

    /// A disk that cannot save an epoch counts as slow: an election would stop this server, while
    /// its preallocated log may still have room.
    pub(super) fn handle_probe_failed(&mut self, now_ms: i64) {
        self.record_disk_progress(now_ms);
        self.detector.disk.fail_probe();
    }

    /// An election waits for whole epoch files, so other fsyncs count only while the server serves.
    pub(super) fn handle_disk_progress(&mut self, now_ms: i64) {
        if self.role.epoch().is_some() {
            self.record_disk_progress(now_ms);
        }
    }

    /// Records a completed disk operation. After a stall, the server votes again.
    pub(super) fn record_disk_progress(&mut self, now_ms: i64) {
        let was_stalled = self.detector.disk.is_stalled();
        self.detector.disk.stop(now_ms);
        if was_stalled && matches!(self.role, Role::Looking) {
            self.cast_vote(now_ms);
        }
    }

    /// Makes an elected server yield if it cannot save its epoch, and others can.
    pub(super) fn tick_stall(&mut self, now_ms: i64) {
        if self.detector.disk.is_stalled() {
            self.try_with_role(now_ms, |role, _, ctx| {
                let Role::Leading(leader) = role else { return Ok(()) };
                leader.yield_or_wait(ctx).map_err(ElectionCause::SteppedDown)
            });
        }
    }

    /// Ends the role if the others commit without this server, and it can no longer serve its
    /// clients from memory.
    pub(super) fn handle_log_queue_full(&mut self, now_ms: i64) {
        // Only a commit beyond this server's durable log shows that the others' disks are better.
        if self.history.committed() <= self.history.persisted() {
            return;
        }

        if self.role.failover_timeout_ms().is_none() {
            self.yield_if_writes_wait(now_ms);
            return;
        }

        let stalled_ms = self.detector.disk.stalled_ms().unwrap_or(0);
        if stalled_ms < 2 * self.stall_threshold_ms() {
            return;
        }
        self.try_with_role(now_ms, |role, history, ctx| {
            let Some(leader) = role.leader_mut() else {
                return Err(ElectionCause::LeaderLost(LeaderLostReason::DiskStalled));
            };
            if ctx.detector.stall.may_hand_over(stalled_ms, now_ms, ctx.timing) {
                leader.hand_over_after_stall(history.committed(), ctx);
            }
            Ok(())
        });
    }

    /// Without fast failover, ends the role of a member for whose disk writes wait. Those of a
    /// learner's clients do once its log queue is full, and all do once the leader is far behind.
    fn yield_if_writes_wait(&mut self, now_ms: i64) {
        let cause = if self.role.serving_link().is_some() {
            ElectionCause::LeaderLost(LeaderLostReason::DiskStalled)
        } else if self.role.leader().is_some() && self.detector.disk.is_behind {
            ElectionCause::SteppedDown(StepDownReason::DiskStalled)
        } else {
            return;
        };

        // The stall also makes this server abstain. It could otherwise be elected.
        self.detector.disk.lower_threshold(WRITES_WAIT_MS_MAX);
        if self.detector.disk.is_stalled() {
            self.start_election(now_ms, Some(cause));
        }
    }
}
