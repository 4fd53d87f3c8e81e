//! The leader's side of ZAB, from its election until it steps down. This file holds the state, the
//! dispatch of packets and the timers.
//!
//! 1. [`discovery`]: a quorum accepts a new epoch, and then makes the leader's history durable,
//!    which commits all of it. [`witnesses`] says when a quorum is not enough.
//! 2. [`broadcast`]: a proposal is committed, in order, once a quorum has logged it. With a
//!    [`notice`], a follower finds that out itself.
//! 3. [`confirm`]: ping rounds prove that the leader still leads.
//! 4. [`reconfig`]: a committed change of the configuration is activated.
//! 5. [`heartbeat`] and [`succession`]: fast failover, and planned changes of the leader.
//! 6. [`identity`]: the ensemble gets an id.
//!
//! The leader decides, and [`learners`] tracks and feeds the individual learners.
//!
//! # Invariants
//! - The leader passes through each [`Phase`] once, in order.
//! - Every quorum decision is made by the rules of [`ConfigState`](crate::ConfigState).

mod broadcast;
mod confirm;
mod discovery;
mod heartbeat;
mod identity;
mod learners;
mod notice;
mod reconfig;
mod succession;
mod witnesses;

use alloc::collections::{BTreeMap, BTreeSet};

use base::{Epoch, ServerId, Zxid, mutant};

pub(crate) use self::discovery::EPOCHS_AHEAD_MAX;
pub(crate) use self::discovery::is_standalone_zxid;
pub use self::learners::LearnerStatus;
pub(crate) use self::learners::{AckKind, LearnerSet};
pub use self::succession::TransferError;
use crate::ahead::AheadLearners;
use crate::context::Context;
use crate::contract::{ElectionCause, PeerFault, StepDownReason};
use crate::detector::Heartbeat;
use crate::epochs::EpochState;
use crate::history::History;
use crate::packet::{Packet, PingSeq};

/// The leader's progress through the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Phase {
    /// Waiting for FOLLOWERINFO from a quorum.
    AwaitingLearners,
    /// Making its own `acceptedEpoch` durable.
    SavingAcceptedEpoch,
    /// Waiting for ACKEPOCH from a quorum.
    AwaitingEpochAcks,
    /// Making its own `currentEpoch` durable.
    SavingCurrentEpoch,
    /// Waiting for a quorum to acknowledge NEWLEADER.
    Synchronizing,
    Leading,
}

/// The state of an elected leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leader {
    phase: Phase,
    /// The epoch to lead. Until that is chosen, this server's `acceptedEpoch`.
    epoch: Epoch,
    learners: LearnerSet,
    ahead: AheadLearners,
    /// The other voters that have accepted the epoch. An entry stays even if the link is lost.
    epoch_acks: BTreeSet<ServerId>,
    /// Those of them that have joined an epoch and are intact, and so remember what they have
    /// acknowledged.
    witnesses: BTreeSet<ServerId>,
    /// True if one of them is empty, and an operator lets it stand in for a witness.
    has_exempt_voter: bool,
    /// The voters that have acknowledged NEWLEADER, on any link.
    synced_voters: BTreeSet<ServerId>,
    /// The last notice to each follower. An entry stays even if the link is lost.
    notices: BTreeMap<ServerId, Zxid>,
    /// The servers known to share this leader's epoch-0 history, if it has one.
    joined: BTreeSet<ServerId>,
    /// This server's `currentEpoch` when it was elected.
    previous_epoch: Epoch,
    /// The last zxid of the history with which the epoch starts.
    initial: Zxid,
    /// The last ping that a quorum has answered.
    confirmed: PingSeq,
    /// `None` unless fast failover is on.
    heartbeat: Option<Heartbeat>,
    /// The cause of the hand-over, if one is in progress.
    handing_over: Option<ElectionCause>,
    /// The named successor, and the first ping after the packet that names it.
    successor: Option<(ServerId, PingSeq)>,
    /// True once this server has proposed a configuration that it cannot lead.
    is_displaced: bool,
    /// The deadline of the current phase or, while leading, of the hand-over.
    phase_deadline_ms: i64,
    /// When the next tick is due.
    due_ms: i64,
}

/// True if a quorum agrees. The leader counts like any other voter, and only if `leader_agrees`.
fn has_quorum<P>(
    leader_agrees: bool,
    learner_agrees: impl Fn(ServerId) -> bool,
    ctx: &Context<'_, P>,
) -> bool {
    ctx.config.is_quorum(with_leader(leader_agrees, learner_agrees, ctx))
}

/// Extends a test of the learners to all servers, with this result for the leader.
fn with_leader<P, F: Fn(ServerId) -> bool>(
    leader_agrees: bool,
    learner_agrees: F,
    ctx: &Context<'_, P>,
) -> impl Fn(ServerId) -> bool + use<P, F> {
    let me = ctx.me;
    move |server| if server == me { leader_agrees } else { learner_agrees(server) }
}

impl Leader {
    pub(crate) fn new(epochs: &EpochState, initial: Zxid, due_ms: i64) -> Leader {
        Leader {
            phase: Phase::AwaitingLearners,
            epoch: epochs.last_used(),
            learners: LearnerSet::default(),
            ahead: AheadLearners::default(),
            epoch_acks: BTreeSet::new(),
            witnesses: BTreeSet::new(),
            has_exempt_voter: false,
            synced_voters: BTreeSet::new(),
            notices: BTreeMap::new(),
            joined: BTreeSet::new(),
            previous_epoch: epochs.current(),
            initial,
            confirmed: 0,
            heartbeat: None,
            handing_over: None,
            successor: None,
            is_displaced: false,
            phase_deadline_ms: due_ms,
            due_ms,
        }
    }

    pub(crate) fn is_leading(&self) -> bool {
        self.phase == Phase::Leading
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The connected learners.
    pub(crate) fn learners(&self) -> impl Iterator<Item = LearnerStatus> {
        self.learners.statuses()
    }

    pub(crate) fn due_ms(&self) -> i64 {
        let due_ms = self.heartbeat.map_or(self.due_ms, |it| it.due_ms().min(self.due_ms));
        if self.handing_over.is_some() { due_ms.min(self.phase_deadline_ms) } else { due_ms }
    }

    /// The last zxid, or the start of the epoch if that has no transaction yet.
    pub(crate) fn end<P: Clone>(&self, history: &History<P>) -> Zxid {
        history.last().max(self.epoch.start_zxid())
    }

    /// Enters the next phase, which has `initLimit` to complete.
    fn enter<P>(&mut self, phase: Phase, ctx: &Context<'_, P>) {
        assert!(
            phase as u8 == self.phase as u8 + 1,
            "a leader cannot go from {:?} to {phase:?}",
            self.phase
        );

        self.phase = phase;
        self.phase_deadline_ms = ctx.now_ms + ctx.timing.init_ms;
        self.due_ms = self.phase_deadline_ms;
    }

    /// Schedules the next tick, half a `tickTime` from now.
    fn schedule_tick<P>(&mut self, ctx: &Context<'_, P>) {
        self.due_ms = ctx.now_ms + ctx.timing.tick_ms / 2;
    }

    /// Handles a packet from a learner.
    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        self.learners.record_activity(from, ctx.now_ms);

        match packet {
            Packet::LearnerInfo(info) => self.handle_learner_info(from, &info, history, ctx)?,
            Packet::AckEpoch { current, last } => {
                self.handle_ack_epoch(from, (current, last), history, ctx)?;
            }
            Packet::Ack(zxid) => self.handle_ack(from, zxid, history, ctx),
            Packet::Pong(ping_seq) => {
                self.handle_pong(from, ping_seq, ctx);
                // After a pause, the caller delays its ticks until it has read its sockets.
                self.tick_heartbeat(ctx);
            }
            Packet::Identity(report) => {
                self.learners.record_report(from, report, ctx);
                self.update_identity(ctx);
            }
            // Only a leader sends these.
            Packet::LeaderInfo(..)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::Proposal(..)
            | Packet::Commit(_)
            | Packet::Logged(_)
            | Packet::Inform(..)
            | Packet::CommitAndActivate(..)
            | Packet::InformAndActivate(..)
            | Packet::NewLeader(..)
            | Packet::UpToDate
            | Packet::Rejected(_)
            | Packet::Failover(_)
            | Packet::TakeOver { .. }
            | Packet::Ping(_) => self.drop_learner(from, Some(PeerFault::UnexpectedPacket), ctx),
        }
        Ok(())
    }

    /// True if the server is a synchronized follower that has sent something since that time.
    pub(crate) fn has_live_follower(&self, server: ServerId, since_ms: i64) -> bool {
        self.has_synced_follower(server)
            && self.learners.select(|learner| learner.was_seen_since(since_ms))(server)
    }

    /// Repeats each decision that waits for a quorum, after the rule for one has changed.
    pub(crate) fn recount<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        self.recheck_quorums(history, ctx);
        if self.is_leading() {
            self.check_ping_quorum(ctx);
        }
    }

    /// Forgets a learner whose link has ended.
    pub(crate) fn remove_learner(&mut self, server: ServerId) {
        self.learners.remove(server);
        self.ahead.release(server);
    }

    /// Closes a learner's link, and forgets the learner.
    fn drop_learner<P>(
        &mut self,
        server: ServerId,
        fault: Option<PeerFault>,
        ctx: &mut Context<'_, P>,
    ) {
        ctx.disconnect(server, fault);
        self.remove_learner(server);
    }

    /// Runs the timers. Until the epoch is established, they enforce the phase deadline.
    pub(crate) fn tick<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        // The tick comes early to join a heartbeat, which saves every member a wake-up.
        let next_heartbeat_ms = self.tick_heartbeat(ctx);
        if next_heartbeat_ms.unwrap_or(ctx.now_ms) < self.due_ms {
            return Ok(());
        }

        match self.phase {
            Phase::Leading => {
                self.check_liveness(ctx)?;
                self.update_failover(ctx);
                self.update_identity(ctx);
                for (server, fault) in self.learners.check_timeouts(history.last(), ctx) {
                    self.drop_learner(server, Some(fault), ctx);
                }
            }
            // The pings keep learners that are already synchronized from timing out.
            Phase::Synchronizing if ctx.now_ms < self.phase_deadline_ms => {}
            // These phases wait only for the local disk.
            Phase::SavingAcceptedEpoch | Phase::SavingCurrentEpoch => {
                return Err(StepDownReason::DiskStalled);
            }
            Phase::AwaitingLearners | Phase::AwaitingEpochAcks | Phase::Synchronizing => {
                return Err(StepDownReason::QuorumLost);
            }
        }

        self.schedule_tick(ctx);
        if next_heartbeat_ms.is_none() {
            self.learners.send_pings(ctx);
        }
        Ok(())
    }

    /// Steps down if no quorum responds. Without fast failover, also steps down if the leader's
    /// disk stalls and the others can do without it.
    fn check_liveness<P>(&self, ctx: &Context<'_, P>) -> Result<(), StepDownReason> {
        let since_ms = ctx.now_ms - ctx.timing.sync_ms;
        let responds = self
            .learners
            .select(|it| it.is_synced() && !it.is_observer() && it.was_seen_since(since_ms));

        // The others may have a new leader by now, while this one's clients read an outdated tree.
        let is_followed = has_quorum(true, &responds, ctx);
        mutant!(LeaderIgnoresQuorumLoss, let is_followed = true);
        if !is_followed {
            return Err(StepDownReason::QuorumLost);
        }

        let is_stalled = self.heartbeat.is_none() && ctx.detector.disk.is_stalled();
        if is_stalled && has_quorum(false, &responds, ctx) {
            return Err(StepDownReason::DiskStalled);
        }
        Ok(())
    }
}
