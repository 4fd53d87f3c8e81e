//! Confirmation of leadership by numbered ping rounds, as in Raft's ReadIndex. A learner that
//! answers a ping still followed this leader when the ping was sent, so replies from a quorum prove
//! that no other leader was established by then. `sync` waits for that proof, and so does the
//! rejection of a learner that is [ahead](crate::ahead). A `sync` that a voter forwards needs no
//! ping if that voter and the leader are a quorum.
//!
//! # Invariants
//! - The confirmed ping number only rises, and never passes the last ping sent.
//! - A learner is rejected only after a quorum has answered a later ping.

use base::{Capabilities, ServerId, Zxid, mutant};

use super::{Leader, has_quorum};
use crate::ahead::{Rejection, is_ahead};
use crate::config::ConfigState;
use crate::context::Context;
use crate::contract::{Effect, StepDownReason};
use crate::history::History;
use crate::packet::{Packet, PingSeq};
use crate::vote::Vote;

impl Leader {
    /// Starts a ping round, and returns its sequence number.
    pub(crate) fn confirm_leadership<P>(&mut self, ctx: &mut Context<'_, P>) -> PingSeq {
        assert!(self.is_leading(), "a leader cannot be confirmed in {:?}", self.phase);
        let ping_seq = self.learners.start_ping_round(ctx);

        // The leader alone may be a quorum.
        self.check_ping_quorum(ctx);
        ping_seq
    }

    /// True if this leader and one follower are a quorum.
    pub(crate) fn is_quorum_with(
        &self,
        follower: ServerId,
        me: ServerId,
        config: &ConfigState,
    ) -> bool {
        mutant!(SyncUnconfirmed, return true);

        // An oracle's authorization may have expired, and only a ping round checks that.
        let votes = self.learners.select(|it| !it.is_observer());
        self.is_leading()
            && !config.is_oracle_active()
            && config.is_quorum(|server| server == me || server == follower && votes(server))
    }

    pub(super) fn handle_pong<P>(
        &mut self,
        from: ServerId,
        ping_seq: PingSeq,
        ctx: &mut Context<'_, P>,
    ) {
        if self.learners.contains(from) {
            self.learners.record_pong(from, ping_seq);
            self.check_ping_quorum(ctx);
        }
    }

    /// Confirms the highest ping that a quorum has answered.
    pub(super) fn check_ping_quorum<P>(&mut self, ctx: &mut Context<'_, P>) {
        let last_ping = self.learners.last_ping();
        let confirmed = self.highest_answered_ping(ctx);
        mutant!(SyncUnconfirmed, let confirmed = last_ping);
        if confirmed <= self.confirmed {
            return;
        }

        assert!(
            confirmed <= last_ping,
            "ping {confirmed} is confirmed, but {last_ping} is the last sent"
        );
        self.confirmed = confirmed;

        if let Some(heartbeat) = &mut self.heartbeat {
            let gap_ms = heartbeat.record_confirmed(confirmed, ctx.now_ms);
            ctx.detector.timeout.record_absence(gap_ms, ctx.timing);
        }

        ctx.effects.push_back(Effect::Confirmed(confirmed));
        self.send_rejections(confirmed, ctx);
    }

    /// The highest ping that a quorum has answered, or 0. The leader has answered all of its own.
    fn highest_answered_ping<P>(&self, ctx: &Context<'_, P>) -> PingSeq {
        let is_answered = |ping_seq: &PingSeq| {
            let has_answered =
                self.learners.select(|it| !it.is_observer() && it.acked_ping() >= *ping_seq);
            has_quorum(true, has_answered, ctx)
        };

        let answered = self.learners.iter().map(|(_, learner)| learner.acked_ping());
        answered.chain([self.learners.last_ping()]).filter(is_answered).max().unwrap_or(0)
    }

    /// Sends the rejections that have waited for a quorum to answer this ping.
    fn send_rejections<P>(&mut self, confirmed: PingSeq, ctx: &mut Context<'_, P>) {
        for (learner, rejection) in self.ahead.take_confirmed(confirmed) {
            ctx.send(learner, Packet::Rejected(rejection.end));
            if rejection.awaits_epoch {
                // A Java server sees only this, logs that the epoch is too old, and leaves.
                ctx.send(learner, Packet::LeaderInfo(self.epoch, Capabilities::NONE));
            }
        }
    }

    /// Records the vote of a looking voter, or forgets it if the voter is unreachable.
    pub(crate) fn record_vote(&mut self, voter: ServerId, vote: Option<Vote>) {
        if let Some(vote) = vote {
            self.ahead.record_vote(voter, vote);
        } else {
            self.ahead.take_vote(voter);
        }
    }

    /// Handles a voter that has accepted a higher epoch than the established one. Its last vote
    /// shows whether it is ahead, or only needs a new epoch.
    pub(super) fn handle_higher_epoch<P: Clone>(
        &mut self,
        voter: ServerId,
        vote: Option<Vote>,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        let Some(vote) = vote else {
            // The voter will look for a leader again, and send its vote.
            self.drop_learner(voter, None, ctx);
            return Ok(());
        };

        mutant!(AheadMemberDeposes, return Err(StepDownReason::HigherEpoch(voter)));
        let end = self.end(history);
        if !is_ahead(vote.epoch, vote.zxid, end) {
            return Err(StepDownReason::HigherEpoch(voter));
        }

        // If this leader stepped down, the voter could win and replace the history that is served.
        self.reject(voter, end, true, ctx);
        Ok(())
    }

    /// Rejects a learner that is ahead, as soon as a quorum has confirmed this leader.
    pub(super) fn reject<P>(
        &mut self,
        learner: ServerId,
        end: Zxid,
        awaits_epoch: bool,
        ctx: &mut Context<'_, P>,
    ) {
        self.remove_learner(learner);

        // Only a new ping shows that this leader is not merely stale. The rejection is held first,
        // because a leader that is a quorum alone confirms that ping at once.
        let ping_seq = self.learners.last_ping() + 1;
        self.ahead.hold(learner, Rejection { ping_seq, end, awaits_epoch });
        self.confirm_leadership(ctx);
    }
}
