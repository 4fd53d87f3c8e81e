//! The learner's side of ZAB's discovery and synchronization phases. Afterward the server is a
//! [`Follower`] or an [`Observer`].
//!
//! # Invariants
//! - The history is durable before `currentEpoch`, and both are durable before NEWLEADER is
//!   acknowledged (ZOOKEEPER-4643, 4646).
//! - NEWLEADER is acknowledged before any later proposal (ZOOKEEPER-4685).
//! - The leader's configuration is durable before `currentEpoch`, and is activated only at UPTODATE.
//! - Data gets the leader's id and fork only once it has become the leader's history.
//! - A voter never joins an epoch older than its `acceptedEpoch`.

mod follower;
mod give_up;
mod link;
mod master;
mod observer;

use alloc::sync::Arc;

use base::{Epoch, Zxid, mutant};

pub(crate) use self::follower::Follower;
pub(crate) use self::link::{LeaderLink, check_accepted_epoch};
use self::link::{
    PendingAcks, activate_upto, adopt_identity, check_changed_identity, check_identity, check_role,
    commit_upto, log_proposal,
};
pub(crate) use self::master::{MasterRotation, ObserverMaster};
pub(crate) use self::observer::Observer;
use crate::ahead::is_ahead;
use crate::config::QuorumConfig;
use crate::context::Context;
use crate::contract::{Effect, LeaderLostReason};
use crate::epochs::Offer;
use crate::history::{History, LogPosition};
use crate::identity::{IdentityReport, IdentityState};
use crate::packet::{FailoverStatus, LearnerInfo, Packet};

/// The learner's progress through the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// Has sent FOLLOWERINFO or OBSERVERINFO, and waits for LEADERINFO.
    AwaitingLeaderInfo,
    /// Making `acceptedEpoch` durable.
    SavingAcceptedEpoch,
    /// Has sent ACKEPOCH, and waits for DIFF, TRUNC or SNAP.
    AwaitingSync,
    /// Receiving the snapshot at this position.
    ReceivingSnapshot(LogPosition),
    /// Receiving the missing transactions, until NEWLEADER.
    ReceivingDiff,
    /// Making the history durable up to this zxid. Later proposals are not awaited, because a
    /// leader under load never stops sending.
    PersistingHistory(Zxid),
    /// Making `currentEpoch` durable.
    SavingCurrentEpoch,
    /// Has acknowledged NEWLEADER, and waits for UPTODATE.
    AwaitingUpToDate,
}

impl Phase {
    /// True if `next` may directly follow this phase.
    const fn leads_to(self, next: Phase) -> bool {
        matches!(
            (self, next),
            (Phase::AwaitingLeaderInfo, Phase::SavingAcceptedEpoch | Phase::AwaitingSync)
                | (Phase::SavingAcceptedEpoch, Phase::AwaitingSync)
                | (Phase::AwaitingSync, Phase::ReceivingSnapshot(_) | Phase::ReceivingDiff)
                | (Phase::ReceivingSnapshot(_), Phase::ReceivingDiff)
                | (Phase::ReceivingDiff, Phase::PersistingHistory(_))
                | (Phase::PersistingHistory(_), Phase::SavingCurrentEpoch)
                | (Phase::SavingCurrentEpoch, Phase::AwaitingUpToDate)
        )
    }

    /// True once the learner has the log prefix or snapshot that the leader's transactions
    /// continue.
    const fn accepts_transactions(self) -> bool {
        match self {
            Phase::AwaitingLeaderInfo
            | Phase::SavingAcceptedEpoch
            | Phase::AwaitingSync
            | Phase::ReceivingSnapshot(_) => false,
            Phase::ReceivingDiff
            | Phase::PersistingHistory(_)
            | Phase::SavingCurrentEpoch
            | Phase::AwaitingUpToDate => true,
        }
    }
}

/// What a learner becomes at UPTODATE.
pub(crate) enum Synced {
    Follower(Follower),
    Observer(Observer),
}

/// Why a server cannot synchronize from its own data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SnapshotRequest {
    /// The epoch in which the server asks for a snapshot.
    pub(crate) epoch: Epoch,
    /// As in [`IdentityReport::shared`], from the attempt that has failed.
    pub(crate) shared: Zxid,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Learner {
    pub(crate) link: LeaderLink,
    phase: Phase,
    /// The leader's commit point. It is applied once the epoch is established.
    committed: Zxid,
    /// The commit point that DIFF has announced.
    diff_upto: Zxid,
    /// The proposals to acknowledge once the epoch is established, unless this server observes.
    pending_acks: PendingAcks,
    snapshot_request: Option<SnapshotRequest>,
    /// As in [`IdentityReport::shared`]. A leader's TRUNC shows it too.
    shared: Option<Zxid>,
    /// The longest tail that counts as routine under this leader.
    in_flight_max: u32,
    /// The leader's report, while this server's data has another fork, another id or none.
    deferred_identity: Option<Arc<IdentityReport>>,
    /// Where the log ended when a DIFF or TRUNC began.
    diff_start: Option<Zxid>,
    /// As `diff_start`, and kept if the DIFF can no longer be rejected.
    kept_upto: Zxid,
    /// True if this server may reject what follows for not fitting its tree.
    may_dispute: bool,
}

impl Learner {
    /// Starts discovery on a newly opened link, by sending FOLLOWERINFO or OBSERVERINFO.
    pub(crate) fn start<P: Clone>(
        link: LeaderLink,
        snapshot_request: Option<SnapshotRequest>,
        serves_observers: bool,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Learner {
        let is_observer = ctx.config.is_observer(ctx.me);
        let report = |state: &IdentityState| IdentityReport {
            lease_settings: state.lease_settings,
            ..state.report(history.last())
        };

        // An observer that has got a transaction ahead of the leader's commit point could move to
        // the leader, which would truncate it.
        mutant!(NoticeReachesObservers, let serves_observers = false);
        let takes_notices = ctx.identity.is_some() && !serves_observers;

        let info = LearnerInfo {
            takes_notices,
            is_observer,
            config_version: ctx.config.committed().version,
            supports_failover: ctx.timing.failover_ms.is_some(),
            identity: ctx.identity.as_ref().map(report).map(Arc::new),
            ..LearnerInfo::follower(ctx.epochs.last_used())
        };
        ctx.send(link.leader, Packet::LearnerInfo(info));

        // An open link does not show that the leader works, so a short deadline for connecting
        // holds until the first packet.
        let keeps_deadline = ctx.detector.timeout.end_connect();
        let due_ms = if keeps_deadline { link.due_ms } else { ctx.now_ms + ctx.timing.init_ms };

        Learner {
            link: LeaderLink { is_observer, due_ms, ..link },
            phase: Phase::AwaitingLeaderInfo,
            committed: Zxid::ZERO,
            diff_upto: Zxid::ZERO,
            pending_acks: PendingAcks::default(),
            snapshot_request,
            shared: None,
            in_flight_max: ctx.timing.in_flight_max,
            deferred_identity: None,
            diff_start: None,
            kept_upto: Zxid::ZERO,
            may_dispute: false,
        }
    }

    fn enter(&mut self, next: Phase) {
        assert!(self.phase.leads_to(next), "a learner cannot go from {:?} to {next:?}", self.phase);
        self.phase = next;
    }

    /// The acknowledgment of NEWLEADER.
    fn new_leader_ack<P>(&self) -> Packet<P> {
        Packet::Ack(self.link.epoch.start_zxid())
    }

    /// Handles a packet from the leader. Returns the next role once the epoch is established.
    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<Option<Synced>, LeaderLostReason> {
        self.extend_deadline(ctx);

        match (self.phase, packet) {
            (_, Packet::Ping(ping_seq)) => {
                // A Java leader would mistake an earlier reply for the ACK of NEWLEADER.
                if self.phase == Phase::AwaitingUpToDate {
                    ctx.send(self.link.leader, Packet::Pong(ping_seq));
                }
            }
            (_, Packet::Identity(report)) => self.handle_identity(report, history, ctx)?,
            (Phase::AwaitingLeaderInfo, Packet::LeaderInfo(epoch, _)) => {
                self.handle_leader_info(epoch, history, ctx)?
            }
            (Phase::AwaitingLeaderInfo | Phase::AwaitingSync, Packet::Rejected(end)) => {
                // The leader may have relied on a vote that this server cast for another candidate.
                let is_ahead = is_ahead(ctx.epochs.current(), history.last(), end);
                return Err(if is_ahead {
                    LeaderLostReason::Ahead(end)
                } else {
                    LeaderLostReason::Disconnected
                });
            }
            // This server has asked for a snapshot, so it has no log that the leader could
            // continue.
            (Phase::AwaitingSync, Packet::Diff(_) | Packet::Trunc(_))
                if self.reported_zxid(history) == Zxid::NONE =>
            {
                return Err(LeaderLostReason::ProtocolViolation);
            }
            (Phase::AwaitingSync, Packet::Diff(upto)) => self.handle_diff(upto, history, ctx),
            (Phase::AwaitingSync, Packet::Trunc(to)) => self.handle_trunc(to, history, ctx)?,
            (Phase::AwaitingSync, Packet::Snap(at)) if at >= Zxid::ZERO => {
                self.handle_snap(at, history, ctx);
            }
            (Phase::ReceivingDiff, Packet::NewLeader(epoch, config))
                if epoch == self.link.epoch && self.committed <= history.last() =>
            {
                self.handle_new_leader(config, history, ctx)?;
            }
            (Phase::AwaitingUpToDate, Packet::Failover(status)) => {
                self.link.set_failover(status, ctx);
            }
            (Phase::AwaitingUpToDate, Packet::UpToDate) => {
                return self.finish_sync(history, ctx).map(Some);
            }
            (phase, packet) if phase.accepts_transactions() => {
                self.receive_transaction(packet, history, ctx)?;
            }
            _ => return Err(LeaderLostReason::ProtocolViolation),
        }
        Ok(None)
    }

    /// Handles a proposal or a commit. The leader may have named its successor by now
    /// (ZOOKEEPER-2172).
    fn receive_transaction<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        let (zxid, txn, successor) = match packet {
            Packet::Proposal(zxid, txn) => return self.handle_proposal(zxid, txn, history, ctx),
            Packet::Commit(zxid) => (zxid, None, None),
            Packet::CommitAndActivate(zxid, successor) => (zxid, None, Some(successor)),
            Packet::Inform(zxid, txn) => (zxid, Some(txn), None),
            Packet::InformAndActivate(zxid, successor, txn) => (zxid, Some(txn), Some(successor)),
            Packet::LearnerInfo(_)
            | Packet::AckEpoch { .. }
            | Packet::Ack(_)
            | Packet::Pong(_)
            | Packet::LeaderInfo(..)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::NewLeader(..)
            | Packet::UpToDate
            | Packet::Logged(_)
            | Packet::Ping(_)
            | Packet::Failover(_)
            | Packet::TakeOver { .. }
            | Packet::Identity(_)
            | Packet::Rejected(_) => return Err(LeaderLostReason::ProtocolViolation),
        };

        if let Some(txn) = txn {
            log_proposal(zxid, txn, history, ctx)?;
        }

        // Nothing is applied yet: if this leader finds no quorum, the next one may truncate the
        // transaction (ZOOKEEPER-1549).
        self.record_commit(zxid, history)?;
        mutant!(UncommittedApplied, commit_upto(self.committed, history, ctx)?);

        // A plain COMMIT activates nothing yet, because its leader may not be established.
        let is_pending = ctx.config.pending().is_some_and(|pending| pending.version == zxid);
        if successor.is_some() && is_pending {
            activate_upto(zxid, successor, &self.link, ctx)?;
        }
        Ok(())
    }

    /// Logs a proposal. Its ACK must not precede that of NEWLEADER (ZOOKEEPER-4685).
    fn handle_proposal<P: Clone>(
        &mut self,
        zxid: Zxid,
        txn: P,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        // A Java leader's DIFF can have a gap (ZOOKEEPER-4925). With this reason, the next attempt
        // asks for a snapshot and not for the same DIFF.
        let is_gap = !history.contains(zxid) && !history.continues_with(zxid);
        if is_gap && self.phase == Phase::ReceivingDiff {
            return Err(LeaderLostReason::Gap);
        }

        self.pending_acks.add(zxid);
        log_proposal(zxid, txn, history, ctx)
    }

    /// Handles NEWLEADER. Its configuration replaces a change that an earlier leader left pending.
    fn handle_new_leader<P: Clone>(
        &mut self,
        config: Option<Arc<QuorumConfig>>,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        // A change that this leader has proposed itself may still commit.
        let is_in_flight = ctx.config.pending().is_some_and(|pending| {
            let version = pending.version;
            version > self.link.epoch.start_zxid()
                && config.as_ref().is_some_and(|config| config.version < version)
        });
        if !is_in_flight {
            ctx.save_pending(config);
        }
        check_accepted_epoch(&self.link, ctx)?;

        // The leader commits the history on the ACKs of NEWLEADER, so that ACK waits for the disk
        // (ZOOKEEPER-4646). The history may be durable already.
        self.enter(Phase::PersistingHistory(history.last()));
        mutant!(HistoryAckedEarly, ctx.send(self.link.leader, self.new_leader_ack()));
        self.handle_persisted(history, ctx);
        Ok(())
    }

    /// True once the leader's transactions continue this server's log or a received snapshot.
    pub(crate) fn accepts_transactions(&self) -> bool {
        self.phase.accepts_transactions()
    }

    /// True once NEWLEADER has arrived.
    pub(crate) fn has_new_leader(&self) -> bool {
        self.phase.accepts_transactions() && self.phase != Phase::ReceivingDiff
    }

    fn handle_diff<P: Clone>(
        &mut self,
        commit_point: Zxid,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        self.enter(Phase::ReceivingDiff);
        mutant!(EpochBeforeHistory, ctx.save_current_epoch(self.link.epoch));

        // A Java leader sends the start of its epoch if nothing is committed in it yet.
        // Missing transactions come with their own COMMIT.
        self.committed = commit_point.min(history.last());
        self.diff_upto = commit_point;
        self.begin_diff(history.last(), ctx);
    }

    fn handle_snap<P: Clone>(
        &mut self,
        at: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let position = LogPosition { generation: ctx.next_generation(), zxid: at };
        self.enter(Phase::ReceivingSnapshot(position));

        history.discard_tree();
        ctx.effects.push_back(Effect::ReceiveSnapshot(position));
    }

    fn handle_trunc<P: Clone>(
        &mut self,
        to: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        // A TRUNC may also remove uncommitted transactions that the leader then proposes again. The
        // shared zxid is recorded first, because a refusal passes it on to the next attempt.
        let shared = self.shared.map_or(to, |shared| shared.max(to));
        self.shared = Some(shared);
        self.check_trunc(to, shared, history, ctx)?;

        self.enter(Phase::ReceivingDiff);
        history.truncate(to, ctx.next_generation());

        // The log now ends before `to` if that is the start of an epoch.
        self.committed = history.last();
        self.begin_diff(history.last(), ctx);
        ctx.effects.push_back(Effect::Truncate(history.position(self.committed)));
        Ok(())
    }

    /// Checks that the log may be truncated after `to`. The leader lacks what follows `shared`.
    fn check_trunc<P: Clone>(
        &self,
        to: Zxid,
        shared: Zxid,
        history: &History<P>,
        ctx: &Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        // A master may merely lag, and so may a deposed leader. Only the leader's word proves a loss.
        let removes_commits = to < history.committed();
        let is_from_leader = self.link.leader == self.link.elected;
        let is_current = self.link.epoch >= ctx.epochs.current() || ctx.config.is_oracle_active();
        if removes_commits && is_from_leader && is_current {
            return Err(LeaderLostReason::CommitsLost);
        }

        // The start of an epoch is not a transaction, but is a valid target up to the leader's.
        let is_epoch_start = to.counter() == 0 && to.epoch() <= self.link.epoch;
        let is_valid_target = history.contains(to) || is_epoch_start;
        if removes_commits || !is_valid_target {
            return Err(LeaderLostReason::ProtocolViolation);
        }

        // A snapshot lets this server keep its whole tree, if it gives up more than a routine tail.
        let is_routine = history.after(shared).count() as u64 <= self.in_flight_max.into();
        if to < history.base() || !is_routine {
            return Err(LeaderLostReason::NeedsSnapshot);
        }
        Ok(())
    }

    /// Checks the leader's identity before any file changes. It is stored only once the leader has
    /// passed discovery, since a stale leader may propose another id than the committed one.
    fn handle_identity<P: Clone>(
        &mut self,
        report: Arc<IdentityReport>,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        self.link.knows_ids = true;
        self.shared = report.shared.or(self.shared);

        // Even a short tail may have been acknowledged then, so none is routine under this leader.
        // A server without an id may merely have forgotten the fork.
        let has_missed_fork = ctx.identity.as_ref().is_some_and(|state| {
            state.id().is_some() && state.id() == report.id() && state.split_from(&report).is_some()
        });
        if report.may_lack_writes || has_missed_fork {
            self.in_flight_max = 0;
        }

        let may_differ = ctx.identity.as_ref().is_some_and(|state| {
            state.report(history.last()).has_data && state.differs_from(&report)
        });
        let must_defer =
            self.deferred_identity.is_some() || may_differ && self.phase == Phase::AwaitingSync;

        match self.phase {
            Phase::AwaitingLeaderInfo => check_identity(Some(&report), &self.link, history, ctx),
            Phase::SavingAcceptedEpoch => Err(LeaderLostReason::ProtocolViolation),
            // With the id, the old data would look like the ensemble's after an interrupted sync.
            Phase::AwaitingSync
            | Phase::ReceivingSnapshot(_)
            | Phase::ReceivingDiff
            | Phase::PersistingHistory(_)
            | Phase::SavingCurrentEpoch
                if must_defer =>
            {
                check_changed_identity(&report, &self.link, history, ctx)?;
                self.deferred_identity = Some(report);
                Ok(())
            }
            Phase::AwaitingSync
            | Phase::ReceivingSnapshot(_)
            | Phase::ReceivingDiff
            | Phase::PersistingHistory(_)
            | Phase::SavingCurrentEpoch
            | Phase::AwaitingUpToDate => adopt_identity(&report, &self.link, history, ctx),
        }
    }

    /// A leader that knows no ids passes its data to any server, and that data has no id.
    fn accept_leader_without_ids<P: Clone>(
        &self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        check_identity(None, &self.link, history, ctx)?;
        if history.last() == Zxid::ZERO {
            ctx.change_identity(IdentityState::forget);
        }
        Ok(())
    }

    fn handle_leader_info<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        let offer = ctx.epochs.classify(epoch);
        // An acceptance is offered again to one leader only, whatever the outcome.
        ctx.epochs.record_used();

        // A voter has promised to reject older epochs, which is what shuts out a deposed leader. A
        // non-voter's `acceptedEpoch` counts toward no quorum, so it may join one.
        let breaks_promise = offer == Offer::Older && ctx.config.committed().is_voter(ctx.me);
        // An epoch above the maximum is negative on the wire, and so older than any other.
        if breaks_promise || epoch > Epoch::MAX {
            return Err(LeaderLostReason::OldEpoch(epoch));
        }
        if !self.link.knows_ids {
            self.accept_leader_without_ids(history, ctx)?;
        }

        self.link.epoch = epoch;
        // A request for a snapshot hides the real last zxid, which the leader of a new epoch needs.
        self.snapshot_request.take_if(|request| request.epoch != epoch);
        self.shared = self.snapshot_request.map(|request| request.shared);

        if offer == Offer::Usable {
            // ACKEPOCH waits for the disk, or a restart would forget the promise.
            self.enter(Phase::SavingAcceptedEpoch);
            ctx.save_accepted_epoch(epoch);
        } else {
            // The epoch was accepted before, possibly from another leader, so this ACKEPOCH must
            // not count.
            self.enter(Phase::AwaitingSync);
            let last = self.reported_zxid(history);
            ctx.send(self.link.leader, Packet::AckEpoch { current: None, last });
        }
        Ok(())
    }

    pub(crate) fn handle_accepted_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The write may have been requested by an earlier role.
        if self.phase != Phase::SavingAcceptedEpoch || epoch != self.link.epoch {
            return;
        }
        self.enter(Phase::AwaitingSync);

        // This leader will count the acceptance, so no other leader may.
        ctx.epochs.record_used();

        // A Java leader steps down for a learner with a later `currentEpoch`, even one without
        // a database.
        let last = self.reported_zxid(history);
        let current = if last == Zxid::NONE { Epoch::ZERO } else { ctx.epochs.current() };
        ctx.send(self.link.leader, Packet::AckEpoch { current: Some(current), last });
    }

    /// The last zxid to report in ACKEPOCH; `Zxid::NONE` requests a snapshot. In a new epoch it is
    /// always the real one, because it decides which server may lead.
    fn reported_zxid<P: Clone>(&self, history: &History<P>) -> Zxid {
        if self.requests_snapshot() { Zxid::NONE } else { history.last() }
    }

    /// True if this server asks for a snapshot. That is known once LEADERINFO has arrived.
    pub(crate) fn requests_snapshot(&self) -> bool {
        self.snapshot_request.is_some()
    }

    /// True from the leader's DIFF, TRUNC or SNAP until NEWLEADER is acknowledged.
    pub(crate) fn is_syncing(&self) -> bool {
        match self.phase {
            Phase::ReceivingSnapshot(_)
            | Phase::ReceivingDiff
            | Phase::PersistingHistory(_)
            | Phase::SavingCurrentEpoch => true,
            Phase::AwaitingLeaderInfo
            | Phase::SavingAcceptedEpoch
            | Phase::AwaitingSync
            | Phase::AwaitingUpToDate => false,
        }
    }

    /// True if this is the snapshot that is being received.
    pub(crate) fn awaits_snapshot(&self, snapshot: LogPosition) -> bool {
        self.phase == Phase::ReceivingSnapshot(snapshot)
    }

    /// Restarts the `initLimit` timeout, after a packet or part of a snapshot has arrived.
    pub(crate) fn extend_deadline<P>(&mut self, ctx: &Context<'_, P>) {
        self.link.due_ms = ctx.now_ms + ctx.timing.init_ms;
    }

    /// Continues with the transactions after the snapshot.
    pub(crate) fn handle_snapshot_received(&mut self, snapshot: LogPosition) {
        self.enter(Phase::ReceivingDiff);
        self.committed = snapshot.zxid;
    }

    /// Records the leader's commit point, without applying it.
    fn record_commit<P: Clone>(
        &mut self,
        zxid: Zxid,
        history: &History<P>,
    ) -> Result<(), LeaderLostReason> {
        if zxid > history.last() {
            return Err(LeaderLostReason::ProtocolViolation);
        }

        self.committed = self.committed.max(zxid);
        if self.phase == Phase::ReceivingDiff {
            self.pending_acks.drop_upto(zxid);
        }
        Ok(())
    }

    /// Commits before NEWLEADER, if the leader has committed a transaction of its own epoch. That
    /// proves the epoch to be established, and so all of its history to be committed.
    pub(crate) fn commit_early<P: Clone>(
        &self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let is_established = self.committed.max(self.diff_upto) > self.link.epoch.start_zxid();

        // The leader may rely on the log that it has left in place, as after a notice.
        let is_durable = history.persisted() >= self.kept_upto;
        mutant!(KeptLogCountsEarly, let is_durable = true);

        if self.phase == Phase::ReceivingDiff
            && is_established
            && is_durable
            && self.committed > history.applied()
        {
            history.commit(self.committed);
            ctx.effects.push_back(Effect::Commit(self.committed));
        }
    }

    /// Saves `currentEpoch` once the whole history is durable.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let Phase::PersistingHistory(end) = self.phase else { return };
        mutant!(
            ProposalsAckedFirst,
            if ctx.is_voter() {
                self.pending_acks.send_durable(&self.link, history, ctx)
            }
        );

        // With the new epoch and only a part of its history, this server could win an election
        // after a crash, and truncate committed transactions (ZOOKEEPER-4643).
        if history.persisted() >= end {
            self.enter(Phase::SavingCurrentEpoch);
            ctx.save_current_epoch(self.link.epoch);
        }
    }

    pub(crate) fn handle_current_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The write may have been requested by an earlier role.
        if self.phase != Phase::SavingCurrentEpoch || epoch != self.link.epoch {
            return;
        }
        self.enter(Phase::AwaitingUpToDate);

        // The files now hold the leader's history, so they may carry its id.
        if let Some(report) = self.deferred_identity.take() {
            ctx.change_identity(|state| state.follow(&report, history.last()));
        }

        ctx.send(self.link.leader, self.new_leader_ack());
    }

    /// Handles UPTODATE: a quorum has the epoch's history, so it is committed.
    fn finish_sync<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<Synced, LeaderLostReason> {
        let epoch = self.link.epoch;
        assert!(ctx.epochs.current() >= epoch, "epoch {epoch} is served before it is durable");
        debug_assert!(self.deferred_identity.is_none(), "a learner serves without its leader's id");

        commit_upto(self.committed, history, ctx)?;

        // A Java leader names a change in NEWLEADER even while that is only proposed.
        ctx.activate_upto(self.committed.max(epoch.start_zxid()));
        check_role(self.link.elected, &self.link, ctx)?;
        ctx.effects.push_back(Effect::Established(epoch));

        let mut link = LeaderLink { due_ms: ctx.now_ms + ctx.timing.sync_ms, ..self.link };
        // A leader with fast failover has sent its status by now. Under any other, what the
        // previous leader has announced no longer holds.
        if link.silence.is_none() {
            link.set_failover(FailoverStatus::default(), ctx);
        }

        if link.is_observer {
            return Ok(Synced::Observer(Observer { link }));
        }
        let pending_acks = core::mem::take(&mut self.pending_acks);
        Ok(Synced::Follower(Follower::new(link, pending_acks, history, ctx)))
    }
}
