//! What a server does while its disk [has stalled](crate::disk_monitor). It steps aside only where
//! that lets the others, or its own clients, go on sooner.
//!
//! # Invariants
//! - A server abstains only until its disk completes an operation. No epoch could be established
//!   with its help before that.
//! - An elected server yields at most once per `initLimit` without a leader, and only to a quorum
//!   that has not abstained. So an ensemble whose disks are all slow still gets a leader.

use super::Peer;
use super::role::Role;
use crate::contract::{Effect, ElectionCause, LeaderLostReason};

/// The shortest wait that counts as a stall under fast failover, in milliseconds.
const STALL_MS_MIN: i64 = 500;

/// The longest that a disk counts as slow after a stall has ended, in milliseconds.
const SLOW_MS_MAX: i64 = 2000;

impl<P: Clone> Peer<P> {
    /// True while its own disk keeps this server out of an ensemble that can go on without it.
    #[must_use]
    pub fn is_disk_stalled(&self) -> bool {
        self.disk.is_stalled()
            && self.role.epoch().is_none()
            && !matches!(self.role, Role::Leading(_))
            && self.is_dispensable()
    }

    /// The wait that counts as a stall. It ends before the failover timeout, so that a disk which
    /// hangs on a leader's last proposal is known before the pre-vote.
    fn stall_threshold_ms(&self) -> i64 {
        let limit_ms = self.timing.sync_ms.min(self.timing.init_ms).max(1);
        base::mutant!(StallUnnoticed, return limit_ms);
        let failover_ms = self.timing.failover_ms.filter(|_| self.is_failover_negotiated());
        failover_ms.map_or(limit_ms, |ms| (ms - ms / 6).max(STALL_MS_MIN).min(limit_ms))
    }

    /// Times the disk's work, after each input.
    pub(super) fn watch_disk(&mut self, now_ms: i64) {
        let is_busy = self.disk.is_busy(self.history.persisted() < self.history.last());
        match (is_busy, self.disk.due_ms()) {
            (true, None) => self.disk.start(now_ms, self.stall_threshold_ms()),
            (true, Some(_)) => self.disk.sample(now_ms),
            // The work was for a staged snapshot that has been dropped.
            (false, Some(_)) => self.record_disk_progress(now_ms),
            (false, None) => {}
        }
    }

    /// Saves `acceptedEpoch` again, unchanged, because an idle disk shows no stall.
    pub(super) fn probe_disk(&mut self, now_ms: i64) {
        if self.disk.start_probe(now_ms) {
            self.effects.push_back(Effect::ProbeDisk(self.epochs.accepted()));
        }
    }

    /// A disk that cannot save an epoch counts as slow: an election would stop this server, while
    /// its preallocated log may still have room.
    pub(super) fn handle_probe_failed(&mut self, now_ms: i64) {
        self.record_disk_progress(now_ms);
        self.disk.fail_probe(now_ms + SLOW_MS_MAX);
    }

    /// Records a completed disk operation. After a stall, the server votes again.
    pub(super) fn record_disk_progress(&mut self, now_ms: i64) {
        let was_stalled = self.disk.is_stalled();
        self.disk.stop(now_ms, SLOW_MS_MAX);
        if was_stalled && matches!(self.role, Role::Looking) {
            self.cast_vote(now_ms);
        }
    }

    /// Makes an elected server yield if it cannot save its epoch, and others can.
    pub(super) fn tick_stall(&mut self, now_ms: i64) {
        if self.disk.is_stalled() {
            self.try_with_role(now_ms, |role, _, ctx| {
                let Role::Leading(leader) = role else { return Ok(()) };
                leader.yield_or_wait(ctx).map_err(ElectionCause::SteppedDown)
            });
        }
    }

    /// Ends the role if the others commit without this server, and it can no longer serve its
    /// clients from memory.
    pub(super) fn handle_log_queue_full(&mut self, now_ms: i64) {
        let stalled_ms = self.disk.stalled_ms().unwrap_or(0);
        if self.role.failover_timeout_ms().is_none()
            || stalled_ms < 2 * self.stall_threshold_ms()
            || self.history.committed() <= self.history.persisted()
        {
            return;
        }
        self.try_with_role(now_ms, |role, history, ctx| {
            let leader =
                role.leader_mut().ok_or(ElectionCause::LeaderLost(LeaderLostReason::Silent))?;
            if now_ms >= ctx.failover.stall_backoff_until_ms || stalled_ms >= ctx.timing.sync_ms {
                leader.hand_over_after_stall(history.committed(), ctx);
            }
            Ok(())
        });
    }
}
