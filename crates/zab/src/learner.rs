//! A server on its way to a leader's history: discovery and synchronisation. Then it is a [`Follower`], or an [`Observer`].
//!
//! # Invariants
//! - What it says it holds is durable: the history before the epoch's number, and both before the acknowledgement
//!   (ZOOKEEPER-4643, 4646).
//! - It acknowledges the history before any proposal behind it (ZOOKEEPER-4685).
//! - It never goes back to an older epoch than it has promised to keep to.

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::ahead::is_ahead;
use crate::follower::Follower;
use crate::history::{History, LogPosition};
use crate::link::{LeaderLink, LeaderLostReason, PendingAcks, commit_upto, log_proposal};
use crate::observer::Observer;
use crate::packet::Packet;
use crate::peer::{Context, Effect};
use crate::role::Role;

/// How far it has come with its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// It has said that it wants to learn, and waits for the epoch.
    AwaitingLeaderInfo,
    /// Its promise to keep to the epoch is being made durable.
    SavingAcceptedEpoch,
    /// It waits to hear how its log becomes the leader's.
    AwaitingSync,
    /// The whole state is on its way.
    ReceivingSnapshot(LogPosition),
    /// It gets what it lacks.
    ReceivingDiff,
    /// It has all up to here, and makes that durable. What comes later does not have to be: a leader under load never pauses.
    PersistingHistory(Zxid),
    /// It makes durable that it takes part in the epoch.
    SavingCurrentEpoch,
    /// It waits until a quorum has come as far.
    AwaitingUpToDate,
}

impl Phase {
    /// Whether it knows how its log becomes the leader's, and has what the rest continues.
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

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Learner {
    pub(crate) link: LeaderLink,
    phase: Phase,
    /// What the leader has committed, and is applied as soon as the epoch is established.
    committed: Zxid,
    /// What it will have to acknowledge then, if it votes.
    pending_acks: PendingAcks,
    /// The epoch in which nothing that it holds is of use.
    needs_snapshot_in: Option<i64>,
}

impl Learner {
    /// The link to the leader is open: the first word is this server's.
    pub(crate) fn start<P>(
        leader: ServerId,
        needs_snapshot_in: Option<i64>,
        ctx: &mut Context<'_, P>,
    ) -> Learner {
        ctx.send(leader, Packet::LearnerInfo { accepted: ctx.epochs.accepted });
        Learner {
            link: LeaderLink { leader, epoch: 0, due_ms: ctx.now_ms + ctx.timing.init_ms },
            phase: Phase::AwaitingLeaderInfo,
            committed: Zxid::ZERO,
            pending_acks: PendingAcks::default(),
            needs_snapshot_in,
        }
    }

    fn epoch_start(&self) -> Zxid {
        Zxid(self.link.epoch << 32)
    }

    /// Returns what it has become, once the epoch is established.
    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<Option<Role>, LeaderLostReason> {
        self.extend_deadline(ctx);
        match (self.phase, packet) {
            (_, Packet::Ping(ping_seq)) => {
                // Before it has acknowledged the history, an answer would be taken for that.
                if self.phase == Phase::AwaitingUpToDate {
                    ctx.send(self.link.leader, Packet::Pong(ping_seq));
                }
            }
            (Phase::AwaitingLeaderInfo, Packet::LeaderInfo(epoch)) => {
                self.handle_leader_info(epoch, history, ctx)?
            }
            (Phase::AwaitingLeaderInfo | Phase::AwaitingSync, Packet::Rejected(end)) => {
                // The leader may have judged by a vote that this server cast for another.
                let is_ahead = is_ahead(ctx.epochs.current, history.last(), end);
                return Err(if is_ahead {
                    LeaderLostReason::Ahead(end)
                } else {
                    LeaderLostReason::Disconnected
                });
            }
            (Phase::AwaitingSync, Packet::Diff(_) | Packet::Trunc(_))
                if self.reported_zxid(history) == Zxid::NONE =>
            {
                return Err(LeaderLostReason::ProtocolViolation);
            }
            (Phase::AwaitingSync, Packet::Diff(commit_point)) => {
                self.phase = Phase::ReceivingDiff;
                if is_planted(Mutant::EpochBeforeHistory) {
                    ctx.save_current_epoch(self.link.epoch);
                }
                // Java's leaders name the begin of their epoch if nothing has been decided in it. What is missing has a word of its
                // own.
                self.committed = commit_point.min(history.last());
            }
            (Phase::AwaitingSync, Packet::Trunc(to)) => {
                // The begin of an epoch is no transaction, and as good a place.
                let is_valid_target = history.contains(to) || to.counter() == 0;
                if to < history.committed() || !is_valid_target {
                    return Err(LeaderLostReason::ProtocolViolation);
                }
                if to < history.base() {
                    return Err(LeaderLostReason::NeedsSnapshot);
                }
                self.phase = Phase::ReceivingDiff;
                self.committed = to.min(history.last());
                history.truncate(to, ctx.next_generation());
                ctx.effects.push_back(Effect::Truncate(history.position(to)));
            }
            (Phase::AwaitingSync, Packet::Snap(at)) => {
                let position = LogPosition { generation: ctx.next_generation(), zxid: at };
                self.phase = Phase::ReceivingSnapshot(position);
                history.discard_tree();
                ctx.effects.push_back(Effect::ReceiveSnapshot(position));
            }
            (Phase::ReceivingDiff, Packet::NewLeader(epoch))
                if epoch == self.link.epoch && self.committed <= history.last() =>
            {
                self.phase = Phase::PersistingHistory(history.last());
                if is_planted(Mutant::HistoryAckedEarly) {
                    ctx.send(self.link.leader, Packet::Ack(self.epoch_start()));
                }
                self.handle_persisted(history, ctx);
            }
            (Phase::AwaitingUpToDate, Packet::UpToDate) => {
                return self.finish_sync(history, ctx).map(Some);
            }
            (Phase::ReceivingDiff, Packet::Proposal(zxid, _))
                if !history.contains(zxid) && !history.continues_with(zxid) =>
            {
                return Err(LeaderLostReason::Gap);
            }
            (phase, Packet::Proposal(zxid, txn)) if phase.accepts_transactions() => {
                self.pending_acks.add(zxid);
                log_proposal(zxid, txn, history, ctx)?;
            }
            (phase, Packet::Commit(zxid)) if phase.accepts_transactions() => {
                self.commit(zxid, history, ctx)?;
            }
            (phase, Packet::Inform(zxid, txn)) if phase.accepts_transactions() => {
                log_proposal(zxid, txn, history, ctx)?;
                self.commit(zxid, history, ctx)?;
            }
            _ => return Err(LeaderLostReason::ProtocolViolation),
        }
        Ok(None)
    }

    fn handle_leader_info<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        let accepted = ctx.epochs.accepted;
        let goes_back = is_planted(Mutant::OldEpochJoined);
        // An observer's promise counts for nobody's leadership, and binds it to nothing.
        if epoch < accepted && ctx.is_voter() && !goes_back {
            return Err(LeaderLostReason::OldEpoch(epoch));
        }
        self.link.epoch = epoch;
        if epoch > accepted || goes_back || is_planted(Mutant::EpochUsedAgain) {
            self.phase = Phase::SavingAcceptedEpoch;
            ctx.save_accepted_epoch(epoch);
        } else {
            // Given before, perhaps to another: it says nothing of this leader.
            self.phase = Phase::AwaitingSync;
            ctx.send(
                self.link.leader,
                Packet::AckEpoch { current: None, last: self.reported_zxid(history) },
            );
        }
        Ok(())
    }

    pub(crate) fn handle_accepted_epoch_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if self.phase == Phase::SavingAcceptedEpoch && epoch == self.link.epoch {
            self.phase = Phase::AwaitingSync;
            let last = self.reported_zxid(history);
            // Java's leaders give way to whoever took part in a later epoch, even if it has nothing left of that.
            let current = if last == Zxid::NONE { 0 } else { ctx.epochs.current };
            ctx.send(self.link.leader, Packet::AckEpoch { current: Some(current), last });
        }
    }

    /// What it says that it holds. In a new epoch that is the truth, whatever was before: it counts for who may lead.
    fn reported_zxid<P: Clone>(&self, history: &History<P>) -> Zxid {
        if self.needs_snapshot_in == Some(self.link.epoch) { Zxid::NONE } else { history.last() }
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

    /// Whether this is the state that is on its way.
    pub(crate) fn awaits_snapshot(&self, snapshot: LogPosition) -> bool {
        self.phase == Phase::ReceivingSnapshot(snapshot)
    }

    /// The leader has said something, or more of that state has come.
    pub(crate) fn extend_deadline<P>(&mut self, ctx: &Context<'_, P>) {
        self.link.due_ms = ctx.now_ms + ctx.timing.init_ms;
    }

    /// The whole state has come.
    pub(crate) fn handle_snapshot_received(&mut self, snapshot: LogPosition) {
        self.phase = Phase::ReceivingDiff;
        self.committed = snapshot.zxid;
    }

    fn commit<P: Clone>(
        &mut self,
        zxid: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        if zxid > history.last() {
            return Err(LeaderLostReason::ProtocolViolation);
        }
        self.committed = self.committed.max(zxid);
        if self.phase == Phase::ReceivingDiff {
            self.pending_acks.drop_upto(zxid);
        }
        if is_planted(Mutant::UndecidedShown) {
            commit_upto(self.committed, history, ctx)?;
        }
        Ok(())
    }

    /// Once the history is whole and durable, so may be the epoch's number.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let Phase::PersistingHistory(end) = self.phase else { return };
        if is_planted(Mutant::ProposalsAckedFirst) && ctx.is_voter() {
            self.pending_acks.send_upto(history.persisted(), self.link.leader, ctx);
        }
        if history.persisted() >= end {
            self.phase = Phase::SavingCurrentEpoch;
            ctx.save_current_epoch(self.link.epoch);
        }
    }

    pub(crate) fn handle_current_epoch_saved<P>(&mut self, epoch: i64, ctx: &mut Context<'_, P>) {
        if self.phase == Phase::SavingCurrentEpoch && epoch == self.link.epoch {
            self.phase = Phase::AwaitingUpToDate;
            ctx.send(self.link.leader, Packet::Ack(self.epoch_start()));
        }
    }

    /// A quorum holds the epoch's history, which is committed with that.
    fn finish_sync<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<Role, LeaderLostReason> {
        commit_upto(self.committed, history, ctx)?;
        ctx.effects.push_back(Effect::Established(self.link.epoch));
        let link = LeaderLink { due_ms: ctx.now_ms + ctx.timing.sync_ms, ..self.link };
        let pending_acks = core::mem::take(&mut self.pending_acks);
        Ok(match ctx.is_voter() {
            true => Role::Following(Follower::new(link, pending_acks, history, ctx)),
            false => Role::Observing(Observer { link }),
        })
    }
}
