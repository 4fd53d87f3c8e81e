//! The leader's side of fast failover: it feeds its [`Heartbeat`], tells the learners the result,
//! and weighs the evidence that it has lost its quorum.
//!
//! # Invariants
//! - Fast failover is on only while every voter is known to support it.
//! - Silence alone never makes a leader step down before `syncLimit`.

use base::ServerId;

use super::{Leader, has_quorum};
use crate::context::Context;
use crate::detector::{Heartbeat, Stance};
use crate::packet::PingSeq;

impl Leader {
    /// The failover timeout, if fast failover is on.
    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        self.heartbeat.map(Heartbeat::timeout_ms)
    }

    pub(crate) fn working_ms(&self) -> Option<i64> {
        self.heartbeat?.working_ms()
    }

    /// The lowest number that the next heartbeat can have, and when it is due.
    pub(crate) fn next_heartbeat(&self) -> Option<(PingSeq, i64)> {
        Some((self.learners.last_ping() + 1, self.heartbeat?.due_ms()))
    }

    /// True if fast failover is on, and a quorum was heard at the last heartbeat.
    pub(crate) fn hears_quorum(&self) -> bool {
        self.heartbeat.is_some_and(|heartbeat| !heartbeat.is_isolated())
    }

    /// The number of epochs between this leader's last `currentEpoch` and its own. A quorum would
    /// have saved any of them that was established, and would not have supported this leader.
    pub(crate) fn skipped_epochs(&self) -> u8 {
        u8::try_from(self.epoch.0.saturating_sub(self.previous_epoch.0 + 1)).unwrap_or(u8::MAX)
    }

    /// Turns fast failover on or off, and tells the learners of any change.
    pub(super) fn update_failover<P>(&mut self, ctx: &mut Context<'_, P>) {
        let Some(base_ms) = ctx.timing.failover_ms else { return };
        let learners = self.learners.iter().map(|(server, it)| (server, it.supports_failover()));
        ctx.detector.support.record_learners(learners, ctx.config);

        if !ctx.detector.support.is_complete(ctx.me, ctx.config) {
            self.heartbeat = None;
        } else if self.heartbeat.is_none() {
            let timeout = &ctx.detector.timeout;
            self.heartbeat =
                Some(Heartbeat::start(base_ms, ctx.timing.sync_ms, timeout, ctx.now_ms));
        }

        let status = self.heartbeat.map(|it| it.status(self.skipped_epochs())).unwrap_or_default();
        self.learners.announce_failover(status, ctx);
    }

    pub(crate) fn handle_receiving(&mut self, from: ServerId, now_ms: i64) {
        if self.heartbeat.is_some() {
            self.learners.record_activity(from, now_ms);
        }
    }

    /// Returns a test of whether a follower has been heard recently.
    fn heard(&self, heartbeat: Heartbeat, now_ms: i64) -> impl Fn(ServerId) -> bool {
        let since_ms = heartbeat.heard_since_ms(now_ms);
        self.learners.select(move |it| !it.is_observer() && it.was_seen_since(since_ms))
    }

    /// Sends a heartbeat if one is due, and then returns the time of the next.
    pub(super) fn tick_heartbeat<P>(&mut self, ctx: &mut Context<'_, P>) -> Option<i64> {
        let mut heartbeat = self.heartbeat.filter(|it| it.due_ms() <= ctx.now_ms)?;

        // With a stalled disk, the leader commits only what a quorum of its followers has logged.
        let hears_quorum =
            has_quorum(!ctx.detector.disk.is_stalled(), self.heard(heartbeat, ctx.now_ms), ctx);
        heartbeat.tick(hears_quorum, ctx.now_ms);
        heartbeat.adapt(&mut ctx.detector.timeout, ctx.timing.sync_ms);
        heartbeat.time_ping(self.learners.last_ping() + 1, ctx.now_ms);
        self.heartbeat = Some(heartbeat);

        self.learners.watch_lag();
        self.confirm_leadership(ctx);
        self.update_failover(ctx);
        Some(heartbeat.due_ms())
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
            let (stance, at_ms) = ctx.detector.pre_votes.last_stance(voter)?;
            let is_back = self.learners.select(|it| it.was_seen_since(at_ms + 1))(voter);
            (!is_back).then_some(stance)
        };
        let has_left = |voter| matches!(stance(voter), Some(Stance::Looks | Stance::Moved(_)));

        // Closed links alone are no evidence: a follower may be reconnecting for a snapshot.
        if !has_quorum(true, |server| self.learners.contains(server), ctx) {
            return is_replaceable || ctx.config.voters().any(has_left);
        }

        let has_later_leader =
            |voter| matches!(stance(voter), Some(Stance::Moved(epoch)) if epoch > self.epoch);
        if heartbeat.is_isolated() && ctx.config.voters().any(has_later_leader) {
            return true;
        }

        // Stepping down helps only if the voters that have left would complete a quorum.
        let is_heard = self.heard(heartbeat, ctx.now_ms);
        heartbeat.is_long_isolated()
            && !has_quorum(true, &is_heard, ctx)
            && has_quorum(true, |voter| is_heard(voter) || has_left(voter), ctx)
    }
}
