//! How a leader establishes its epoch, and admits learners to it: ZAB's discovery and
//! synchronization phases.
//!
//! 1. Once a quorum has connected, the leader picks an epoch higher than any that they have
//!    accepted.
//! 2. A quorum accepts the new epoch, and none of its members has a newer history than the leader.
//! 3. A quorum makes the leader's history durable, which commits all of it.
//!
//! A learner that connects later takes the same steps alone.
//!
//! # Invariants
//! - The leader announces an epoch only after its own `acceptedEpoch` is durable, and sends its
//!   history only after its `currentEpoch` is.
//! - The leader's log does not change until the epoch is established.

use alloc::vec::Vec;

use base::{Epoch, ServerId, Zxid, mutant};

use super::learners::LearnerProgress;
use super::{Leader, Phase, StepDownReason, has_quorum};
use crate::history::History;
use crate::packet::Packet;
use crate::peer::{Context, Effect, PeerFault};

/// A learner cannot plausibly be further ahead, because each accepted epoch needed a quorum.
/// Trusting such a claim could exhaust the epochs.
const EPOCHS_AHEAD_MAX: u32 = 1 << 16;

/// True if the zxid names a transaction of a standalone run. Equal zxids then do not imply equal
/// history.
pub(super) fn is_standalone_zxid(zxid: Zxid) -> bool {
    zxid.epoch() == Epoch::ZERO && zxid > Zxid::ZERO
}

impl Leader {
    /// Handles FOLLOWERINFO or OBSERVERINFO.
    pub(super) fn handle_learner_info<P: Clone>(
        &mut self,
        from: ServerId,
        accepted: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if from == ctx.me {
            self.drop_learner(from, Some(PeerFault::DuplicateId), ctx);
            return Ok(());
        }
        if accepted >= Epoch(self.epoch.0.saturating_add(EPOCHS_AHEAD_MAX)).min(Epoch::MAX) {
            self.drop_learner(from, Some(PeerFault::ImplausibleEpoch), ctx);
            return Ok(());
        }
        self.ahead.release(from);
        let vote = self.ahead.take_vote(from);
        let has_higher_epoch = accepted > self.epoch && ctx.config.is_voter(from);
        if has_higher_epoch && self.is_leading() {
            return self.handle_higher_epoch(from, vote, history, ctx);
        }
        self.learners.insert(from, accepted, ctx.now_ms);
        match self.phase {
            Phase::AwaitingLearners => self.choose_epoch(ctx),
            _ if has_higher_epoch => return Err(StepDownReason::HigherEpoch(from)),
            Phase::SavingAcceptedEpoch => {}
            Phase::AwaitingEpochAcks
            | Phase::SavingCurrentEpoch
            | Phase::Synchronizing
            | Phase::Leading => ctx.send(from, Packet::LeaderInfo(self.epoch)),
        }
        Ok(())
    }

    /// Once a quorum has connected, picks an epoch higher than any that its members have accepted.
    pub(crate) fn choose_epoch<P>(&mut self, ctx: &mut Context<'_, P>) {
        if self.phase == Phase::AwaitingLearners
            && has_quorum(true, |server| self.learners.contains(server), ctx)
        {
            let accepted = self.learners.iter().map(|(_, learner)| learner.accepted());
            let highest = accepted.fold(self.epoch, Epoch::max);
            self.epoch = highest.next();
            mutant!(EpochUsedAgain, self.epoch = highest);
            mutant!(OldEpochJoined, self.epoch = self.initial.epoch().next());
            self.enter(Phase::SavingAcceptedEpoch, ctx);
            ctx.save_accepted_epoch(self.epoch);
        }
    }

    /// Sends LEADERINFO, now that the leader's own `acceptedEpoch` is durable.
    pub(crate) fn handle_accepted_epoch_saved<P>(
        &mut self,
        epoch: Epoch,
        ctx: &mut Context<'_, P>,
    ) {
        if self.phase == Phase::SavingAcceptedEpoch && epoch == self.epoch {
            self.enter(Phase::AwaitingEpochAcks, ctx);
            for (server, _) in self.learners.iter() {
                ctx.send(server, Packet::LeaderInfo(epoch));
            }
            self.check_epoch_quorum(ctx);
        }
    }

    /// Handles ACKEPOCH, with the learner's `currentEpoch` and last zxid.
    pub(super) fn handle_ack_epoch<P: Clone>(
        &mut self,
        from: ServerId,
        (current, last): (Option<Epoch>, Zxid),
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if !self.learners.contains(from) {
            return Ok(());
        }
        let end = self.end(history);
        if self.is_leading() && last > end {
            self.reject(from, end, false, ctx);
            return Ok(());
        }
        // Only the same `currentEpoch` proves a shared history: a leader saves its epoch before
        // any learner joins, and another epoch may have had another history.
        let shares_epoch = current == Some(self.previous_epoch) && current != Some(Epoch::ZERO);
        if is_standalone_zxid(last) && shares_epoch {
            self.joined.insert(from);
        }
        let was_standalone = is_standalone_zxid(last) && !self.joined.contains(&from);
        self.learners.record_position(from, last, was_standalone);
        if self.phase <= Phase::AwaitingEpochAcks && ctx.config.is_voter(from) {
            self.count_epoch_ack(from, current, last, ctx)?;
        }
        match self.phase {
            Phase::AwaitingLearners | Phase::SavingAcceptedEpoch => {
                self.drop_learner(from, Some(PeerFault::UnexpectedPacket), ctx)
            }
            Phase::AwaitingEpochAcks => self.check_epoch_quorum(ctx),
            Phase::SavingCurrentEpoch => {}
            Phase::Synchronizing | Phase::Leading => self.sync_learner(from, history, ctx),
        }
        Ok(())
    }

    /// Counts a voter's ACKEPOCH, unless it shows that this server must not lead this epoch.
    fn count_epoch_ack<P>(
        &mut self,
        voter: ServerId,
        current: Option<Epoch>,
        last: Zxid,
        ctx: &Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        let mine = (ctx.epochs.current, self.initial);
        match current {
            // A voter without a database may have lost committed transactions, so it does not
            // count.
            _ if last == Zxid::NONE => {}
            // The voter is eligible and has a newer history.
            Some(epoch) if (epoch, last) > mine && ctx.config.quorum.may_lead(voter) => {
                return Err(StepDownReason::LogBehind(voter));
            }
            Some(_) => drop(self.epoch_acks.insert(voter)),
            // The voter may have accepted this epoch from another leader, so a new epoch is needed.
            None if !self.epoch_acks.contains(&voter) => {
                return Err(StepDownReason::HigherEpoch(voter));
            }
            None => {}
        }
        Ok(())
    }

    fn check_epoch_quorum<P>(&mut self, ctx: &mut Context<'_, P>) {
        if has_quorum(true, |server| self.epoch_acks.contains(&server), ctx) {
            self.enter(Phase::SavingCurrentEpoch, ctx);
            ctx.save_current_epoch(self.epoch);
        }
    }

    /// Starts synchronizing learners, now that the leader's `currentEpoch` is durable.
    pub(crate) fn handle_current_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if self.phase == Phase::SavingCurrentEpoch && epoch == self.epoch {
            self.enter(Phase::Synchronizing, ctx);
            self.schedule_tick(ctx);
            let servers: Vec<ServerId> = self.learners.iter().map(|(server, _)| server).collect();
            for server in servers {
                self.sync_learner(server, history, ctx);
            }
            self.try_establish(history, ctx);
        }
    }

    /// Sends a learner this epoch's history, ending with NEWLEADER.
    fn sync_learner<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        assert_eq!(
            ctx.epochs.current, self.epoch,
            "history is sent before currentEpoch is durable"
        );
        // Before the epoch is established, its whole initial history is sent as committed.
        let commit_point = if self.is_leading() { history.committed() } else { self.initial };
        if self.learners.send_history(server, commit_point, history, ctx) {
            ctx.send(server, Packet::NewLeader(self.epoch));
        }
    }

    /// Records that a learner's synchronization has advanced. Extends the phase deadline if a
    /// quorum is synchronized or still making progress.
    pub(crate) fn handle_sync_progress<P>(&mut self, server: ServerId, ctx: &Context<'_, P>) {
        self.learners.record_activity(server, ctx.now_ms);
        let since_ms = ctx.now_ms - ctx.timing.init_ms;
        let progresses = self.learners.select(|it| it.is_synced() || it.was_seen_since(since_ms));
        if self.phase == Phase::Synchronizing && has_quorum(true, progresses, ctx) {
            self.phase_deadline_ms = ctx.now_ms + ctx.timing.init_ms;
        }
    }

    /// Establishes the epoch once a quorum has the initial history, which commits all of it.
    pub(super) fn try_establish<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let is_durable = history.persisted() >= self.initial;
        if !has_quorum(is_durable, self.learners.select(LearnerProgress::is_synced), ctx) {
            return;
        }
        assert_eq!(
            history.last(),
            self.initial,
            "the log changed before the epoch was established"
        );
        self.enter(Phase::Leading, ctx);
        self.schedule_tick(ctx);
        history.commit(self.initial);
        ctx.effects.push_back(Effect::Commit(self.initial));
        ctx.effects.push_back(Effect::Established(self.epoch));
        self.learners.activate_synced(ctx);
    }
}
