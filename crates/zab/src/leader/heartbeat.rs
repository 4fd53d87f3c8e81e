//! The leader's side of [fast failover](crate::failover): frequent heartbeats, a timeout that
//! adapts to the links, and the checks of its quorum and its disk.
//!
//! # Invariants
//! - Fast failover is on only while every voter is known to support it.
//! - The timeout is never below the configured one, unless `syncLimit` is, and never above that.

use base::ServerId;

use super::{Leader, StepDownReason, has_quorum};
use crate::failover::{HEARTBEATS, STALL_BACKOFF_MS, heartbeat_interval_ms};
use crate::history::History;
use crate::packet::PingSeq;
use crate::peer::{Context, ElectionCause};

/// The timeout is at least this many times the recent peak of the quorum's round trip.
const ROUND_TRIP_FACTOR: i64 = 4;

/// The peak loses one part in this many at each heartbeat, so it halves in 30 timeouts.
const PEAK_DECAY: i64 = 256;

/// A leader whose log has stalled for this long hands over, in milliseconds.
const DISK_STALL_MS: i64 = 2000;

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
}

impl Heartbeat {
    /// Completes the measurement, if a quorum has now answered its ping.
    pub(super) fn record_confirmed(&mut self, confirmed: PingSeq, now_ms: i64) {
        if let Some((_, sent_ms)) = self.probe.take_if(|(probe, _)| *probe <= confirmed) {
            self.peak_us = self.peak_us.max((now_ms - sent_ms) * 1000);
        }
    }

    /// How long a hand-over may need on these links: two round trips, within half the timeout.
    pub(super) fn hand_over_ms(self) -> i64 {
        (2 * self.peak_us / 1000).min(self.timeout_ms / 2)
    }

    /// Sets the timeout to a whole number of heartbeats, so that it seldom changes.
    fn adapt(&mut self, sync_ms: i64) {
        let interval_ms = heartbeat_interval_ms(self.base_ms);
        self.peak_us -= self.peak_us / PEAK_DECAY;
        let needed_ms = (ROUND_TRIP_FACTOR * self.peak_us / 1000 / interval_ms + 1) * interval_ms;
        self.timeout_ms = needed_ms.max(self.base_ms).min(sync_ms);
    }
}

impl Leader {
    /// The failover timeout, if fast failover is on.
    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        self.heartbeat.map(|heartbeat| heartbeat.timeout_ms)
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
        let supports =
            |voter: ServerId| voter == ctx.me || ctx.failover.supporters.contains(&voter);
        if ctx.config.voters().all(supports) && !ctx.config.is_oracle_active() {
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
            });
        } else {
            self.heartbeat = None;
        }
        self.learners.announce_failover(self.failover_timeout_ms(), ctx);
    }

    pub(crate) fn handle_receiving(&mut self, from: ServerId, now_ms: i64) {
        if self.heartbeat.is_some() {
            self.learners.record_activity(from, now_ms);
        }
    }

    /// Sends the next heartbeat if it is due, and steps down if the quorum is silent.
    pub(super) fn tick_heartbeat<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        let Some(mut heartbeat) = self.heartbeat.filter(|it| it.due_ms <= ctx.now_ms) else {
            return Ok(());
        };
        let interval_ms = heartbeat_interval_ms(heartbeat.base_ms);
        heartbeat.due_ms = ctx.now_ms + interval_ms;
        let since_ms = ctx.now_ms - 2 * heartbeat.timeout_ms / HEARTBEATS;
        let is_heard = self.learners.select(|it| !it.is_observer() && it.was_seen_since(since_ms));
        let is_followed = has_quorum(true, is_heard, ctx);
        heartbeat.unheard_ms = if is_followed { 0 } else { heartbeat.unheard_ms + interval_ms };
        // Stepping down early helps only if the others can elect a leader without this server.
        if heartbeat.unheard_ms > heartbeat.timeout_ms && has_quorum(false, |_| true, ctx) {
            return Err(StepDownReason::QuorumLost);
        }
        heartbeat.adapt(ctx.timing.sync_ms);
        heartbeat.probe.get_or_insert((self.learners.last_ping() + 1, ctx.now_ms));
        self.heartbeat = Some(heartbeat);
        self.confirm_leadership(ctx);
        self.update_failover(ctx);
        self.check_disk_stall(history, ctx);
        Ok(())
    }

    /// Hands over if the local log has stalled while the others have committed without it.
    fn check_disk_stall<P: Clone>(&mut self, history: &History<P>, ctx: &mut Context<'_, P>) {
        self.disk_timer.update(history.persisted(), history.last(), ctx.now_ms);
        let Some(awaited) = self.disk_timer.awaited_for(DISK_STALL_MS, ctx.now_ms) else { return };
        let has_logged =
            |server: &ServerId| self.learners.select(|it| it.has_acked(awaited))(*server);
        if ctx.now_ms >= ctx.failover.stall_backoff_until_ms
            && history.committed() >= awaited
            && let Some(successor) = self.best_successor(ctx).filter(has_logged)
        {
            ctx.failover.stall_backoff_until_ms = ctx.now_ms + STALL_BACKOFF_MS;
            let cause = ElectionCause::SteppedDown(StepDownReason::DiskStalled);
            self.hand_over_to(Some(successor), cause, ctx);
        }
    }
}
