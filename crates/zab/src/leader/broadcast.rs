//! ZAB's broadcast phase on the leader: proposals, acknowledgments and the commit rule. It ends
//! with a *hand-over* if the step-down is planned: the leader stops proposing, and steps down once
//! its proposals are committed. So the successor has its whole log, and pending writes get their
//! replies.
//!
//! # Invariants
//! - Proposals are committed in zxid order, each once a quorum has logged it. ACKs are cumulative.
//! - The leader counts toward a quorum like any other voter: only for what it has made durable.

use alloc::sync::Arc;

use base::{ServerId, Zxid, mutant};

use super::discovery::is_standalone_zxid;
use super::learners::{AckKind, LearnerProgress};
use super::reconfig::keeps_leader;
use super::{Leader, Phase, with_leader};
use crate::config::QuorumConfig;
use crate::context::Context;
use crate::contract::{Effect, ElectionCause, PeerFault, StepDownReason};
use crate::detector::Heartbeat;
use crate::history::{History, LogPosition};
use crate::timing::Timing;

/// The longest that a hand-over blocks new writes, in milliseconds, unless a tick is shorter or the
/// links are slow. A healthy quorum needs less.
const HAND_OVER_MS: i64 = 50;

impl Leader {
    /// Proposes a transaction, and returns its zxid. `next` is the configuration that it sets, if
    /// any. Returns `None` during a hand-over.
    pub(crate) fn propose<P: Clone>(
        &mut self,
        txn: P,
        next: Option<Arc<QuorumConfig>>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Option<Zxid> {
        assert!(self.is_leading(), "a leader cannot propose in {:?}", self.phase);

        let last = self.end(history);
        let txns_max = ctx.timing.epoch_txns_max;
        mutant!(
            ZxidCounterOverflows,
            let last = if last.counter() < txns_max { last } else { self.epoch.next().start_zxid() }
        );

        // The next zxid would belong to an epoch that no quorum has accepted (ZOOKEEPER-1277).
        // With fast failover, a hand-over keeps the clients connected (C-227).
        if last.counter() >= txns_max {
            let cause = ElectionCause::SteppedDown(StepDownReason::ZxidRollover);
            self.hand_over_to_best(cause, ctx);
        }

        if !self.may_grow_log() {
            return None;
        }

        let zxid = last.next();
        if let Some(next) = next {
            self.begin_change(zxid, next, ctx);
        }

        history.push(zxid, txn.clone());
        ctx.effects.push_back(Effect::Append(history.position(zxid), txn.clone()));
        self.learners.send_proposal(zxid, &txn, ctx);
        Some(zxid)
    }

    /// Adds the transactions to the history if [`Leader::propose`] would accept all of them, and
    /// returns the position of the last.
    pub(crate) fn propose_batch<P: Clone>(
        &self,
        txns: impl ExactSizeIterator<Item = P>,
        history: &mut History<P>,
        timing: &Timing,
    ) -> Option<LogPosition> {
        assert!(self.is_leading(), "a leader cannot propose in {:?}", self.phase);

        let mut last = self.end(history);
        let room = timing.epoch_txns_max.saturating_sub(last.counter());
        if txns.len() > room as usize || !self.may_grow_log() {
            return None;
        }

        for txn in txns {
            last = last.next();
            history.push(last, txn);
        }
        Some(history.position(last))
    }

    /// False once there is a successor, which must have this leader's whole log.
    fn may_grow_log(&self) -> bool {
        self.handing_over.is_none() && !self.is_displaced
    }

    pub(crate) fn proposal_receivers(&self) -> impl Iterator<Item = ServerId> {
        self.learners.proposal_receivers()
    }

    /// Makes `next` the pending configuration. That must be queued before the append of its
    /// transaction, or a restart could find the change in the log and ignore the joint quorum.
    fn begin_change<P>(&mut self, zxid: Zxid, next: Arc<QuorumConfig>, ctx: &mut Context<'_, P>) {
        assert!(ctx.config.pending().is_none(), "a second change is proposed");
        assert_eq!(next.version, zxid, "a configuration's version is its zxid");

        self.is_displaced = !keeps_leader(&next, ctx);
        ctx.save_pending(Some(next));
        mutant!(ActivatedWhenProposed, ctx.activate_upto(zxid));
    }

    /// Handles the ACK of NEWLEADER or of a proposal.
    pub(super) fn handle_ack<P: Clone>(
        &mut self,
        from: ServerId,
        zxid: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        match self.learners.record_ack(from, zxid, self.epoch) {
            AckKind::Unexpected => {
                self.drop_learner(from, Some(PeerFault::UnexpectedPacket), ctx);
                return;
            }
            AckKind::Early => return,
            AckKind::NewLeader => self.handle_new_leader_ack(from, history.committed(), ctx),
            AckKind::Proposal => {}
        }

        self.advance_commit(history, ctx);
    }

    /// Lets a learner serve that has made this leader's history durable, if the epoch is
    /// established.
    fn handle_new_leader_ack<P>(
        &mut self,
        from: ServerId,
        committed: Zxid,
        ctx: &mut Context<'_, P>,
    ) {
        // The learner's epoch-0 zxids now name this leader's transactions, also on its next link.
        if is_standalone_zxid(self.initial) {
            self.joined.insert(from);
        }
        if ctx.config.is_voter(from) {
            self.synced_voters.insert(from);
        }

        // A learner that has no failover status at UPTODATE takes fast failover to be off.
        if self.is_leading() {
            self.update_failover(ctx);
            self.update_identity(ctx);
        }

        // Until a quorum has the history, the next leader may truncate it, so no client may see it.
        let is_established = self.is_leading();
        mutant!(EpochNotAwaited, let is_established = true);
        if is_established {
            self.learners.activate(from, self.epoch, committed, ctx);
        }
    }

    /// Handles an advance of the leader's own durable position.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        self.advance_commit(history, ctx);
        self.send_notices(history, ctx);
    }

    /// Checks for a new quorum after the leader or a learner has made more of the log durable.
    pub(super) fn advance_commit<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        match self.phase {
            Phase::Synchronizing => self.try_establish(history, ctx),
            Phase::Leading => self.commit_acked(history, ctx),
            Phase::AwaitingLearners
            | Phase::SavingAcceptedEpoch
            | Phase::AwaitingEpochAcks
            | Phase::SavingCurrentEpoch => {}
        }
    }

    /// Commits the proposals that a quorum has logged.
    fn commit_acked<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        debug_assert!(self.is_leading(), "a leader cannot commit proposals in {:?}", self.phase);

        while let Some(upto) = self.next_commit_point(history, ctx) {
            let successor = self.successor(upto, ctx);
            let entries = history.between(history.committed(), upto);
            self.learners.send_commits(&entries, successor.map(|leader| (upto, leader)), ctx);

            if let Some(successor) = successor {
                self.activate(upto, successor, ctx);
            }
            history.commit(upto);
            ctx.effects.push_back(Effect::Commit(upto));
        }
    }

    /// The end of the proposals that can be committed in one step.
    fn next_commit_point<P: Clone>(
        &self,
        history: &History<P>,
        ctx: &Context<'_, P>,
    ) -> Option<Zxid> {
        // Each commit lets a follower forward another write, which a slow disk here must queue.
        let awaits_disk = ctx.detector.disk.is_behind && history.committed() > history.persisted();
        if awaits_disk && self.handing_over.is_none() {
            return None;
        }

        let is_logged = |zxid| self.is_logged_by_quorum(zxid, history, ctx);
        let first = history.first_uncommitted().filter(|first| is_logged(*first))?;

        // A change of the configuration has a packet of its own, and changes the commit rule.
        if ctx.config.pending().is_some() {
            return Some(first);
        }
        Some(history.last_meeting(first, is_logged))
    }

    pub(crate) fn sends_cumulative_commits(&self, to: ServerId) -> bool {
        self.learners.takes_cumulative_commits(to)
    }

    fn is_logged_by_quorum<P: Clone>(
        &self,
        zxid: Zxid,
        history: &History<P>,
        ctx: &Context<'_, P>,
    ) -> bool {
        self.meets_commit_rule(zxid, |server| self.has_logged(server, zxid, history, ctx.me), ctx)
    }

    /// The commit rule: true if the servers that have logged a proposal commit it.
    pub(super) fn meets_commit_rule<P>(
        &self,
        zxid: Zxid,
        has_logged: impl Fn(ServerId) -> bool + Copy,
        ctx: &Context<'_, P>,
    ) -> bool {
        let can_log = with_leader(true, self.learners.select(LearnerProgress::can_ack), ctx);
        ctx.config.is_commit_quorum(zxid, has_logged)
            && ctx.config.is_logged_in_foreign_lists(has_logged, can_log)
    }

    /// True if the server's log is known to be durable up to `zxid`.
    fn has_logged<P: Clone>(
        &self,
        server: ServerId,
        zxid: Zxid,
        history: &History<P>,
        me: ServerId,
    ) -> bool {
        mutant!(LeaderCommitsAlone, return history.persisted() >= zxid);
        if server == me {
            // The leader proposes before its own fsync, so a crash can still take its copy.
            mutant!(LeaderCountsEarly, return true);
            return history.persisted() >= zxid;
        }

        mutant!(AnyAckCounts, let zxid = Zxid::ZERO);
        self.learners.select(|learner| learner.has_acked(zxid))(server)
    }

    /// Starts a hand-over, unless one is in progress.
    pub(crate) fn hand_over(&mut self, cause: ElectionCause, now_ms: i64, timing: &Timing) {
        assert!(self.is_leading(), "a leader cannot hand over in {:?}", self.phase);

        if self.handing_over.is_none() {
            self.handing_over = Some(cause);
            let links_ms = self.heartbeat.map_or(0, Heartbeat::hand_over_ms);
            self.phase_deadline_ms = now_ms + HAND_OVER_MS.max(links_ms).min(timing.tick_ms);
        }
    }

    /// Returns the cause of the hand-over once all proposals are committed and the successor is
    /// informed, or its deadline has passed.
    pub(crate) fn finished_hand_over<P: Clone>(
        &self,
        history: &History<P>,
        now_ms: i64,
    ) -> Option<ElectionCause> {
        let is_done = || history.committed() >= history.last() && self.is_successor_informed();
        self.handing_over.filter(|_| is_done() || now_ms >= self.phase_deadline_ms)
    }
}
