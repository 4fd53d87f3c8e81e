//! How a leader establishes its epoch, and admits learners to it: ZAB's discovery and
//! synchronization phases.
//!
//! 1. Once a quorum has connected, the leader picks an epoch higher than any that they have
//!    accepted.
//! 2. A quorum accepts the new epoch, and none of its members has a newer history than the leader.
//! 3. A quorum makes the leader's history durable, which commits all of it.
//!
//! Each step needs a quorum of every configuration that may be in force
//! ([`ConfigState`](crate::ConfigState)). A learner that connects later takes the same steps alone.
//!
//! # Invariants
//! - The leader announces an epoch only after its own `acceptedEpoch` is durable, and sends its
//!   history only after its `currentEpoch` is.
//! - The leader's log does not change until the epoch is established, except by a restore.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Epoch, ServerId, Zxid, mutant};

use super::learners::LearnerProgress;
use super::{Leader, Phase, with_leader};
use crate::config::QuorumConfig;
use crate::context::Context;
use crate::contract::{Effect, PeerFault, StepDownReason};
use crate::history::{History, LogPosition};
use crate::packet::{LearnerInfo, Packet};

/// A learner cannot plausibly be further ahead, because each accepted epoch needed a quorum.
/// Trusting such a claim could exhaust the epochs.
pub(crate) const EPOCHS_AHEAD_MAX: u32 = 1 << 16;

/// True if the zxid names a transaction of a standalone run. Equal zxids then do not imply equal
/// history.
pub(crate) fn is_standalone_zxid(zxid: Zxid) -> bool {
    zxid.epoch() == Epoch::ZERO && zxid > Zxid::ZERO
}

/// True if the servers that agree can establish an epoch.
fn has_epoch_quorum<P>(
    leader_agrees: bool,
    learner_agrees: impl Fn(ServerId) -> bool,
    ctx: &Context<'_, P>,
) -> bool {
    ctx.config.is_epoch_quorum(with_leader(leader_agrees, learner_agrees, ctx))
}

impl Leader {
    /// Takes the next step, if its quorum is complete.
    pub(crate) fn recheck_quorums<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        match self.phase {
            Phase::AwaitingLearners => self.choose_epoch(ctx),
            Phase::AwaitingEpochAcks => self.check_epoch_quorum(history, ctx),
            Phase::Synchronizing | Phase::Leading => self.advance_commit(history, ctx),
            Phase::SavingAcceptedEpoch | Phase::SavingCurrentEpoch => {}
        }
    }

    fn established_epoch(&self) -> Option<Epoch> {
        self.is_leading().then_some(self.epoch)
    }

    /// True if a learner with this committed version may join. One that is sent a pending
    /// configuration must also know the configuration that it replaces.
    fn accepts_config<P>(&self, version: Zxid, ctx: &Context<'_, P>) -> bool {
        let own = ctx.config.committed().version;
        let may_be_older = self.is_leading() || ctx.config.pending().is_none();
        !ctx.config.is_dynamic() || version == own || version < own && may_be_older
    }

    /// Handles FOLLOWERINFO or OBSERVERINFO.
    pub(super) fn handle_learner_info<P: Clone>(
        &mut self,
        from: ServerId,
        info: &LearnerInfo,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if !self.admit_learner(from, info, ctx) {
            return Ok(());
        }

        // A rejection that is still held was meant for the learner's previous link.
        self.ahead.release(from);
        let vote = self.ahead.take_vote(from);

        // A voter rejects every epoch below its `acceptedEpoch`, so it could never join this one.
        let has_higher_epoch = info.accepted > self.epoch && ctx.config.is_voter(from);
        if has_higher_epoch && self.is_leading() {
            return self.handle_higher_epoch(from, vote, history, ctx);
        }

        self.learners.insert(from, info, ctx);
        match self.phase {
            Phase::AwaitingLearners => self.choose_epoch(ctx),
            _ if has_higher_epoch => return Err(StepDownReason::HigherEpoch(from)),
            Phase::SavingAcceptedEpoch => {}
            Phase::AwaitingEpochAcks
            | Phase::SavingCurrentEpoch
            | Phase::Synchronizing
            | Phase::Leading => self.learners.send_leader_info(from, self.epoch, ctx),
        }
        Ok(())
    }

    /// Returns true if a server that has connected may become a learner. Otherwise turns it away.
    fn admit_learner<P>(
        &mut self,
        from: ServerId,
        info: &LearnerInfo,
        ctx: &mut Context<'_, P>,
    ) -> bool {
        if from == ctx.me {
            self.drop_learner(from, Some(PeerFault::DuplicateId), ctx);
            return false;
        }

        // The checks below would compare another ensemble's epochs and versions with this one's.
        if !self.learners.check_identity(from, info, ctx) {
            return false;
        }

        let implausible = Epoch(self.epoch.0.saturating_add(EPOCHS_AHEAD_MAX)).min(Epoch::MAX);
        if info.accepted >= implausible {
            self.drop_learner(from, Some(PeerFault::ImplausibleEpoch), ctx);
            return false;
        }
        if !self.accepts_config(info.config_version, ctx) {
            self.drop_learner(from, Some(PeerFault::ConfigMismatch), ctx);
            return false;
        }

        // An observer promises nothing, so it must not count toward the epoch's quorums.
        let is_listed_voter = ctx.config.committed().is_voter(from)
            && ctx.config.pending().is_none_or(|pending| pending.is_voter(from));
        if info.is_observer && is_listed_voter && !self.is_leading() {
            self.drop_learner(from, None, ctx);
            return false;
        }
        true
    }

    /// Once a quorum has connected, picks an epoch higher than any that its members have accepted.
    fn choose_epoch<P>(&mut self, ctx: &mut Context<'_, P>) {
        debug_assert_eq!(self.phase, Phase::AwaitingLearners, "a leader chooses a second epoch");

        // Only a quorum is sure to have a member that has accepted the last established epoch.
        if !has_epoch_quorum(true, |server| self.learners.contains(server), ctx) {
            return;
        }

        let accepted = self.learners.iter().map(|(_, learner)| learner.accepted());
        let mut highest = accepted.fold(self.epoch, Epoch::max);
        if ctx.config.is_dynamic() {
            // Versions are zxids and must rise, even if the data is older than the
            // configuration files.
            highest = highest.max(ctx.config.latest_version().epoch());
        }

        // A snapshot to restore has its zxid already, and can be installed only in that epoch.
        let restored = ctx.restore.map(|restore| restore.zxid.epoch());
        self.epoch = ctx.config.epoch_after(highest, ctx.me).max(restored.unwrap_or_default());
        mutant!(EpochUsedAgain, self.epoch = highest);
        mutant!(OldEpochJoined, self.epoch = self.initial.epoch().next());

        self.enter(Phase::SavingAcceptedEpoch, ctx);
        ctx.save_accepted_epoch(self.epoch);
    }

    /// Handles a stall of the disk before LEADERINFO. Yields if the learners can elect another
    /// leader, and otherwise shows them that this one is alive.
    pub(crate) fn yield_or_wait<P>(&self, ctx: &mut Context<'_, P>) -> Result<(), StepDownReason> {
        if self.phase != Phase::SavingAcceptedEpoch {
            return Ok(());
        }

        // Yielding would cancel a restore. It is also limited, because if every server with a slow
        // disk yielded, none would lead.
        let is_fit = |server| {
            self.learners.contains(server)
                && !ctx.detector.stall.has_abstained(server, ctx.now_ms, ctx.timing)
        };
        if ctx.restore.is_none()
            && has_epoch_quorum(false, is_fit, ctx)
            && ctx.detector.stall.try_yield(ctx.now_ms, ctx.timing)
        {
            return Err(StepDownReason::DiskStalled);
        }

        // The identity extends a learner's deadline. No other packet may precede LEADERINFO.
        for (server, _) in self.learners.iter() {
            self.learners.send_identity(server, ctx);
        }
        Ok(())
    }

    /// Sends LEADERINFO, now that the leader's own `acceptedEpoch` is durable.
    pub(crate) fn handle_accepted_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The write may have been requested by an earlier role.
        if self.phase != Phase::SavingAcceptedEpoch || epoch != self.epoch {
            return;
        }
        self.enter(Phase::AwaitingEpochAcks, ctx);

        // This leader counts its own acceptance from now on, so no other leader may.
        ctx.epochs.record_used();
        for (server, _) in self.learners.iter() {
            self.learners.send_leader_info(server, epoch, ctx);
        }

        // The leader alone may be a quorum.
        self.check_epoch_quorum(history, ctx);
    }

    /// Handles ACKEPOCH, with the learner's `currentEpoch` and last zxid.
    pub(super) fn handle_ack_epoch<P: Clone>(
        &mut self,
        from: ServerId,
        (current, last): (Option<Epoch>, Zxid),
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if !self.learners.contains(from) {
            return Ok(());
        }
        if !ctx.admits(from, self.learners.report(from), last, self.established_epoch()) {
            self.drop_learner(from, Some(PeerFault::ForeignEnsemble), ctx);
            return Ok(());
        }

        // A learner is ahead only of a leader that is stale, or whose quorum has lost data. A
        // synchronization would replace writes that may have been acknowledged.
        let end = self.end(history);
        if self.is_leading() && last > end {
            self.reject(from, end, false, ctx);
            return Ok(());
        }

        self.record_position(from, current, last);
        if self.phase <= Phase::AwaitingEpochAcks && ctx.config.is_epoch_voter(from) {
            self.count_epoch_ack(from, current, last, ctx)?;
        }

        match self.phase {
            Phase::AwaitingLearners | Phase::SavingAcceptedEpoch => {
                self.drop_learner(from, Some(PeerFault::UnexpectedPacket), ctx)
            }
            Phase::AwaitingEpochAcks => self.check_epoch_quorum(history, ctx),
            Phase::SavingCurrentEpoch => {}
            Phase::Synchronizing | Phase::Leading => self.sync_learner(from, history, ctx),
        }
        Ok(())
    }

    /// Records where a learner's log ends, and whether that log is from its own standalone run.
    fn record_position(&mut self, learner: ServerId, current: Option<Epoch>, last: Zxid) {
        // Only the same `currentEpoch` proves a shared history: a leader saves its epoch before
        // any learner joins, and another epoch may have had another history.
        let shares_epoch = current == Some(self.previous_epoch) && current != Some(Epoch::ZERO);
        if is_standalone_zxid(last) && shares_epoch {
            self.joined.insert(learner);
        }

        let was_standalone = is_standalone_zxid(last) && !self.joined.contains(&learner);
        self.learners.record_position(learner, last, was_standalone, self.epoch);
        if self.may_be_wiped(learner, last) {
            self.learners.record_wiped(learner);
        }
    }

    /// Counts a voter's ACKEPOCH, unless it shows that this server must not lead this epoch.
    fn count_epoch_ack<P>(
        &mut self,
        voter: ServerId,
        current: Option<Epoch>,
        last: Zxid,
        ctx: &Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        // A voter without a database may have lost committed transactions, so it does not count,
        // unless its evidence shows that this server has them.
        if last == Zxid::NONE && !ctx.election.is_appointed() {
            return Ok(());
        }

        // The voter had accepted this epoch before. Unless that was for this leader, another one
        // may have counted it, so a new epoch is needed.
        let Some(current) = current else {
            let is_counted = self.epoch_acks.contains(&voter);
            return if is_counted { Ok(()) } else { Err(StepDownReason::HigherEpoch(voter)) };
        };

        // A joiner whose log ends before the change has nothing that only its quorum has committed.
        // A voter without weight is like a joiner.
        let is_joiner_before_change = !ctx.config.committed().quorum.may_lead(voter)
            && ctx.config.pending().is_some_and(|pending| last < pending.version);

        // A newer history may have commits that this server lacks, and would truncate. So that
        // voter does not count, and should lead if it can.
        let is_newer = (current, last) > (ctx.epochs.current(), self.initial);
        if is_newer && !is_joiner_before_change {
            let may_lead =
                ctx.config.committed().is_voter(voter) && ctx.config.may_lead(voter, last);
            return if may_lead { Err(StepDownReason::LogBehind(voter)) } else { Ok(()) };
        }

        self.epoch_acks.insert(voter);
        self.record_witness(voter, current, last);
        Ok(())
    }

    /// Ends discovery once a quorum has accepted the epoch. That shuts out earlier leaders.
    fn check_epoch_quorum<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        if !has_epoch_quorum(true, |server| self.epoch_acks.contains(&server), ctx)
            || self.find_awaited_voter(ctx.me, ctx.config, ctx.identity.as_ref()).is_some()
        {
            return;
        }
        self.enter(Phase::SavingCurrentEpoch, ctx);

        // The first leader gives the configuration a version.
        if ctx.config.latest_version() == Zxid::ZERO {
            let config = QuorumConfig::clone(ctx.config.committed());
            let version = self.epoch.start_zxid();
            ctx.save_pending(Some(Arc::new(QuorumConfig { version, ..config })));
        }

        // The write of `currentEpoch` installs a restored snapshot, so it comes last.
        self.record_fork(ctx);
        self.adopt_restore(history, ctx);
        self.found_ensemble(ctx);
        ctx.save_current_epoch(self.epoch);
    }

    /// Makes the snapshot of a restore the initial history, if it was staged for this epoch.
    fn adopt_restore<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        let Some(restore) = ctx.restore.take_if(|restore| restore.zxid.epoch() == self.epoch)
        else {
            return;
        };

        let snapshot = LogPosition { generation: ctx.next_generation(), zxid: restore.zxid };
        *history = history.after_snapshot(snapshot);
        self.initial = snapshot.zxid;
        ctx.effects.push_back(Effect::Restore(snapshot));
    }

    /// Starts synchronizing learners, now that the leader's `currentEpoch` is durable.
    pub(crate) fn handle_current_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The write may have been requested by an earlier role.
        if self.phase != Phase::SavingCurrentEpoch || epoch != self.epoch {
            return;
        }
        self.enter(Phase::Synchronizing, ctx);
        self.schedule_tick(ctx);

        let servers: Vec<ServerId> = self.learners.iter().map(|(server, _)| server).collect();
        for server in servers {
            self.sync_learner(server, history, ctx);
        }

        // The leader alone may be a quorum.
        self.try_establish(history, ctx);
    }

    /// Sends a learner this epoch's history, ending with NEWLEADER.
    fn sync_learner<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        assert_eq!(
            ctx.epochs.current(),
            self.epoch,
            "history is sent before currentEpoch is durable"
        );

        // The leader may have got an id since it admitted the learner.
        let last = self.learners.iter().find(|(id, _)| *id == server).and_then(|(_, it)| it.last());
        let last = last.unwrap_or(Zxid::ZERO);
        let report = self.learners.report(server);
        if !ctx.admits(server, report, last, self.established_epoch()) {
            self.drop_learner(server, Some(PeerFault::ForeignEnsemble), ctx);
            return;
        }

        // Before the epoch is established, its whole initial history is sent as committed.
        let committed = if self.is_leading() { history.committed() } else { self.initial };
        let commit_point = self.commit_point_for(server, last, committed);

        // Java learners activate this configuration at UPTODATE, so it is never a change that is
        // proposed in this epoch and not yet committed.
        let pending = ctx.config.pending().filter(|_| !self.is_leading());
        let config = pending.unwrap_or(ctx.config.committed()).clone();

        let new_leader = Packet::NewLeader(self.epoch, Some(config));
        self.learners.send_history(server, (commit_point, new_leader), history, ctx);
    }

    /// Sends a learner what follows its transfer.
    pub(crate) fn handle_transfer_sent<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if self.learners.end_transfer(server, ctx.now_ms) {
            self.sync_learner(server, history, ctx);
        }
    }

    /// Records that a learner's synchronization has advanced. Extends the phase deadline if a
    /// quorum is synchronized or still making progress.
    pub(crate) fn handle_sync_progress<P>(&mut self, server: ServerId, ctx: &Context<'_, P>) {
        self.learners.record_activity(server, ctx.now_ms);

        let since_ms = ctx.now_ms - ctx.timing.init_ms;
        let progresses = self.learners.select(|it| it.is_synced() || it.was_seen_since(since_ms));
        if self.phase == Phase::Synchronizing && has_epoch_quorum(true, progresses, ctx) {
            self.phase_deadline_ms = ctx.now_ms + ctx.timing.init_ms;
        }
    }

    /// Establishes the epoch once a quorum has the initial history, which commits all of it.
    pub(super) fn try_establish<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The leader counts like any other voter: only once its own copy of the history is durable.
        let is_durable = history.persisted() >= self.initial;
        if !has_epoch_quorum(is_durable, self.learners.select(LearnerProgress::is_synced), ctx) {
            return;
        }
        assert_eq!(
            history.last(),
            self.initial,
            "the log changed before the epoch was established"
        );

        self.enter(Phase::Leading, ctx);
        self.schedule_tick(ctx);

        self.complete_pending_change(ctx);
        history.commit(self.initial);
        ctx.effects.push_back(Effect::Commit(self.initial));
        ctx.effects.push_back(Effect::Established(self.epoch));

        // A learner that has no failover status at UPTODATE takes fast failover to be off.
        self.update_failover(ctx);
        self.update_identity(ctx);
        self.learners.activate_synced(ctx);
    }
}
