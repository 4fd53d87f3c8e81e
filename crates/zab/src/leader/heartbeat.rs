//! The leader's side of [fast failover](crate::failover): frequent heartbeats, a timeout that
//! adapts to the links, and the evidence that it has lost its quorum.
//!
//! # Invariants
//! - Fast failover is on only while every voter is known to support it.
//! - The timeout is never below the configured one, unless `syncLimit` is, and never above that.
//! - Silence alone never makes a leader step down before `syncLimit`.

use base::{ServerId, Zxid};

use super::{Leader, has_quorum};
use crate::context::Context;
use crate::failover::{HEARTBEATS, Stance, heartbeat_interval_ms};
use crate::history::History;
use crate::packet::{FailoverStatus, PingSeq};

/// The timeout is at least this many times the recent peak of the quorum's round trip.
const ROUND_TRIP_FACTOR: i64 = 4;

/// The peak loses one part in this many at each heartbeat, so it halves in 30 timeouts.
const PEAK_DECAY: i64 = 256;

/// The backoff loses one part in this many at each heartbeat, so it halves in 240 timeouts.
const BACKOFF_DECAY: i64 = 2048;

/// The heartbeat of a leader with fast failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Heartbeat {
    pub(super) timeout_ms: i64,
    pub(super) due_ms: i64,
    /// The configured timeout.
    base_ms: i64,
    /// The ping whose round trip is being measured, and when it was sent.
    probe: Option<(PingSeq, i64)>,
    /// The longest recent round trip to a quorum, in microseconds.
    peak_us: i64,
    /// For how long, in whole heartbeats, no quorum has been heard.
    unheard_ms: i64,
    /// When a quorum has last answered a ping.
    confirmed_at_ms: i64,
    /// The backoff, as the learners are told it.
    backoff_ms: i64,
    /// The commit point at the last heartbeat, if proposals were pending.
    committed: Option<Zxid>,
    /// For how long a quorum has answered pings while those proposals stayed uncommitted.
    blocked_ms: i64,
}

impl Heartbeat {
    /// Completes the measurement, if a quorum has now answered its ping.
    pub(super) fn record_confirmed<P>(&mut self, confirmed: PingSeq, ctx: &mut Context<'_, P>) {
        let gap_ms = ctx.now_ms - core::mem::replace(&mut self.confirmed_at_ms, ctx.now_ms);
        ctx.failover.record_absence(gap_ms, ctx.timing);
        // Slow links delay all replies alike. A long gap between two is an outage instead.
        if gap_ms > self.base_ms {
            self.probe = None;
        }
        if let Some((_, sent_ms)) = self.probe.take_if(|(probe, _)| *probe <= confirmed) {
            self.peak_us = self.peak_us.max((ctx.now_ms - sent_ms) * 1000);
        }
    }

    /// Times the wait for the next commit. A quorum that answers later pings has received the
    /// proposals, so only its disks can be the cause.
    fn watch_commits<P: Clone>(&mut self, history: &History<P>, now_ms: i64) {
        let interval_ms = heartbeat_interval_ms(self.base_ms);
        let committed = Some(history.committed()).filter(|it| *it < history.last());
        if core::mem::replace(&mut self.committed, committed) != committed || committed.is_none() {
            self.blocked_ms = 0;
        } else if now_ms - self.confirmed_at_ms <= 2 * interval_ms {
            self.blocked_ms += interval_ms;
        }
    }

    fn is_isolated(self) -> bool {
        self.unheard_ms > 0 || self.blocked_ms > self.base_ms.max(2 * self.peak_us / 1000)
    }

    fn status(self, skipped_epochs: u8) -> FailoverStatus {
        FailoverStatus {
            skipped_epochs,
            backoff_ms: u16::try_from(self.backoff_ms).unwrap_or(u16::MAX),
            is_isolated: self.is_isolated(),
            ..FailoverStatus::with_timeout(Some(self.timeout_ms))
        }
    }

    /// How long a hand-over may need on these links: two round trips, within half the timeout.
    pub(super) fn hand_over_ms(self) -> i64 {
        (2 * self.peak_us / 1000).min(self.timeout_ms / 2)
    }

    /// Sets the timeout to a whole number of heartbeats, so that it seldom changes.
    fn adapt(&mut self, backoff_us: i64, sync_ms: i64) {
        let interval_ms = heartbeat_interval_ms(self.base_ms);
        self.peak_us -= self.peak_us / PEAK_DECAY;
        let needed_ms = (ROUND_TRIP_FACTOR * self.peak_us / 1000 / interval_ms + 1) * interval_ms;
        self.backoff_ms = backoff_us / 1000 / interval_ms * interval_ms;
        self.timeout_ms = needed_ms.max(self.backoff_ms).max(self.base_ms).min(sync_ms);
    }
}

impl Leader {
    /// The failover timeout, if fast failover is on.
    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        self.heartbeat.map(|heartbeat| heartbeat.timeout_ms)
    }

    /// The number of epochs between this leader's last `currentEpoch` and its own. A quorum would
    /// have saved any of them that was established, and would not have supported this leader.
    pub(crate) fn skipped_epochs(&self) -> u8 {
        u8::try_from(self.epoch.0.saturating_sub(self.previous_epoch.0 + 1)).unwrap_or(u8::MAX)
    }

    /// Turns fast failover on or off, and tells the learners of any change.
    pub(super) fn update_failover<P>(&mut self, ctx: &mut Context<'_, P>) {
        let Some(base_ms) = ctx.timing.failover_ms else { return };
        for (server, learner) in self.learners.iter() {
            if learner.supports_failover() {
                ctx.failover.supporters.insert(server);
            } else {
                ctx.failover.supporters.remove(&server);
            }
        }
        ctx.failover.supporters.retain(|server| ctx.config.is_voter(*server));
        if ctx.failover.is_supported(ctx.me, ctx.config) {
            let base_ms = base_ms.min(ctx.timing.sync_ms);
            // What made the last leader raise its timeout probably still holds.
            let previous_ms = ctx.failover.previous_timeout_ms.filter(|ms| *ms > base_ms);
            let previous_ms = previous_ms.unwrap_or(0).min(ctx.timing.sync_ms);
            self.heartbeat.get_or_insert(Heartbeat {
                timeout_ms: base_ms.max(previous_ms),
                due_ms: ctx.now_ms + heartbeat_interval_ms(base_ms),
                base_ms,
                probe: None,
                peak_us: previous_ms * 1000 / ROUND_TRIP_FACTOR,
                unheard_ms: 0,
                confirmed_at_ms: ctx.now_ms,
                backoff_ms: ctx.failover.backoff_us / 1000,
                committed: None,
                blocked_ms: 0,
            });
        } else {
            self.heartbeat = None;
        }
        let status = self.heartbeat.map(|it| it.status(self.skipped_epochs())).unwrap_or_default();
        self.learners.announce_failover(status, ctx);
    }

    pub(crate) fn handle_receiving(&mut self, from: ServerId, now_ms: i64) {
        if self.heartbeat.is_some() {
            self.learners.record_activity(from, now_ms);
        }
    }

    /// Returns a test of whether a follower has sent something within two of its heartbeats.
    fn heard(&self, heartbeat: Heartbeat, now_ms: i64) -> impl Fn(ServerId) -> bool {
        let since_ms = now_ms - 2 * heartbeat.timeout_ms / HEARTBEATS;
        self.learners.select(move |it| !it.is_observer() && it.was_seen_since(since_ms))
    }

    /// Sends the next heartbeat, if it is due.
    pub(super) fn tick_heartbeat<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let Some(mut heartbeat) = self.heartbeat.filter(|it| it.due_ms <= ctx.now_ms) else {
            return;
        };
        let interval_ms = heartbeat_interval_ms(heartbeat.base_ms);
        heartbeat.due_ms = ctx.now_ms + interval_ms;
        heartbeat.watch_commits(history, ctx.now_ms);
        // With a stalled disk, the leader commits only what a quorum of its followers has logged.
        if has_quorum(!ctx.disk.is_stalled(), self.heard(heartbeat, ctx.now_ms), ctx) {
            heartbeat.unheard_ms = 0;
        } else {
            heartbeat.unheard_ms += interval_ms;
        }
        // An isolated leader keeps its timeout, because a new status restarts the learners' timers.
        if !heartbeat.is_isolated() {
            ctx.failover.backoff_us -= ctx.failover.backoff_us / BACKOFF_DECAY;
            heartbeat.adapt(ctx.failover.backoff_us, ctx.timing.sync_ms);
        }
        heartbeat.probe.get_or_insert((self.learners.last_ping() + 1, ctx.now_ms));
        self.heartbeat = Some(heartbeat);
        self.confirm_leadership(ctx);
        self.update_failover(ctx);
    }

    /// True if closed links or the voters' reports show that this leader has lost its quorum, and
    /// that there is an election or a leader to join. `is_replaceable` says whether the voters that
    /// seem to be up are a quorum without it.
    pub(crate) fn is_deserted<P>(&self, is_replaceable: bool, ctx: &Context<'_, P>) -> bool {
        let Some(heartbeat) = self.heartbeat.filter(|_| self.handing_over.is_none()) else {
            return false;
        };
        // A report is outdated if the voter has used its link since.
        let stance = |voter| {
            let report = ctx.failover.reports.get(&voter)?;
            let is_back = self.learners.select(|it| it.was_seen_since(report.at_ms + 1))(voter);
            (!is_back).then_some(report.stance)
        };
        let has_left = |voter| matches!(stance(voter), Some(Stance::Looks | Stance::Moved(_)));
        if !has_quorum(true, |server| self.learners.contains(server), ctx) {
            // Otherwise a follower may only be reconnecting for a snapshot.
            return is_replaceable || ctx.config.voters().any(has_left);
        }
        let is_heard = self.heard(heartbeat, ctx.now_ms);
        let is_ahead = |voter| matches!(stance(voter), Some(Stance::Moved(it)) if it > self.epoch);
        heartbeat.unheard_ms > 0 && ctx.config.voters().any(is_ahead)
            || heartbeat.unheard_ms > heartbeat.base_ms / 2
                && !has_quorum(true, &is_heard, ctx)
                && has_quorum(true, |voter| is_heard(voter) || has_left(voter), ctx)
    }
}
