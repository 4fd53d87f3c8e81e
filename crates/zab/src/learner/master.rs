//! Observer masters: followers that feed observers in the leader's place, and how an observer
//! chooses among them.
//!
//! A master takes no decision. It joins an observer to the epoch that it follows, and passes on
//! what the leader has committed.
//!
//! # Invariants
//! - An observer is sent only transactions that the master knows to be committed.
//! - An observer never truncates a transaction that the master has yet to learn of.

use base::{Epoch, Prng, ServerId, Zxid};

use super::link::LeaderLink;
use crate::ahead::is_ahead;
use crate::config::QuorumConfig;
use crate::context::Context;
use crate::contract::PeerFault;
use crate::history::History;
use crate::leader::{AckKind, LearnerSet, LearnerStatus, is_standalone_zxid};
use crate::packet::{FailoverStatus, LearnerInfo, Packet};

/// The observers of one follower.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ObserverMaster {
    observers: LearnerSet,
    /// When the next tick is due; `None` without observers.
    due_ms: Option<i64>,
}

impl ObserverMaster {
    pub(crate) fn observers(&self) -> impl Iterator<Item = LearnerStatus> {
        self.observers.statuses()
    }

    pub(crate) fn has_observers(&self) -> bool {
        self.due_ms.is_some()
    }

    pub(crate) fn due_ms(&self) -> Option<i64> {
        self.due_ms
    }

    /// Handles a packet from an observer. `link` leads to this server's leader.
    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: &Packet<P>,
        link: &LeaderLink,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        self.record_activity(from, ctx.now_ms);

        let result = match *packet {
            Packet::LearnerInfo(ref info) => self.admit(from, info, link.epoch, ctx),
            // The packet was sent before this server closed the link.
            _ if !self.observers.contains(from) => Ok(()),
            Packet::AckEpoch { current, last } => {
                self.synchronize(from, (current, last), link.epoch, history, ctx)
            }
            Packet::Ack(zxid) => self.handle_ack(from, zxid, link, history.committed(), ctx),
            Packet::Pong(ping_seq) => {
                self.observers.record_pong(from, ping_seq);
                Ok(())
            }
            Packet::Identity(ref report) => {
                self.observers.record_report(from, report.clone(), ctx);
                Ok(())
            }
            // Only a leader or a master sends these.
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
            | Packet::Ping(_) => Err(PeerFault::UnexpectedPacket),
        };

        if let Err(fault) = result {
            // A follower that comes here has only an outdated election result.
            let is_follower = matches!(packet, Packet::LearnerInfo(info) if !info.is_observer);
            ctx.disconnect(from, (!is_follower).then_some(fault));
            self.remove(from);
        }
    }

    /// Answers the ACK of NEWLEADER with UPTODATE. A master's epoch is established already.
    fn handle_ack<P>(
        &mut self,
        from: ServerId,
        zxid: Zxid,
        link: &LeaderLink,
        committed: Zxid,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), PeerFault> {
        match self.observers.record_ack(from, zxid, link.epoch) {
            AckKind::NewLeader => {
                self.observers.announce_failover(link.relayed_status(), ctx);
                self.observers.activate(from, link.epoch, committed, ctx);
                Ok(())
            }
            // A Java observer also acknowledges UPTODATE.
            AckKind::Early | AckKind::Proposal => Ok(()),
            AckKind::Unexpected => Err(PeerFault::UnexpectedPacket),
        }
    }

    /// Handles OBSERVERINFO.
    fn admit<P>(
        &mut self,
        from: ServerId,
        info: &LearnerInfo,
        epoch: Epoch,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), PeerFault> {
        if !info.is_observer {
            return Err(PeerFault::UnexpectedPacket);
        }
        if from == ctx.me {
            return Err(PeerFault::DuplicateId);
        }
        if ctx.config.is_dynamic() && info.config_version > ctx.config.committed().version {
            return Err(PeerFault::AheadOfMaster);
        }
        if !self.observers.check_identity(from, info, ctx) {
            return Ok(());
        }

        self.observers.insert(from, info, ctx);
        self.due_ms.get_or_insert(ctx.now_ms + ctx.timing.tick_ms / 2);
        self.observers.send_leader_info(from, epoch, ctx);
        Ok(())
    }

    /// Handles ACKEPOCH: sends the committed history, unless the observer has seen more. It may
    /// have come from a master that is faster or has a newer leader (C-100).
    fn synchronize<P: Clone>(
        &mut self,
        from: ServerId,
        (current, last): (Option<Epoch>, Zxid),
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), PeerFault> {
        if !ctx.admits(from, self.observers.report(from), last, Some(epoch)) {
            return Err(PeerFault::ForeignEnsemble);
        }

        // A TRUNC would remove committed transactions that this master has yet to learn of.
        let end = history.committed().max(epoch.start_zxid());
        if is_ahead(current.unwrap_or(epoch), last, end) {
            return Err(PeerFault::AheadOfMaster);
        }

        self.observers.record_position(from, last, is_standalone_zxid(last), epoch);
        self.send_history(from, epoch, history, ctx);
        Ok(())
    }

    /// Sends an observer what follows its transfer.
    pub(crate) fn handle_transfer_sent<P: Clone>(
        &mut self,
        observer: ServerId,
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if self.observers.end_transfer(observer, ctx.now_ms) {
            self.send_history(observer, epoch, history, ctx);
        }
    }

    fn send_history<P: Clone>(
        &mut self,
        observer: ServerId,
        epoch: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let new_leader = Packet::NewLeader(epoch, Some(ctx.config.committed().clone()));
        self.observers.send_history(observer, (history.committed(), new_leader), history, ctx);
    }

    /// Passes on the transactions that have been committed after `since`. `change` is the zxid of a
    /// change of the configuration, with the leader of the new one.
    pub(crate) fn inform<P: Clone>(
        &mut self,
        since: Zxid,
        change: Option<(Zxid, ServerId)>,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        self.observers.send_commits(&history.between(since, history.committed()), change, ctx);
    }

    /// Passes on a change of the identity.
    pub(crate) fn announce_identity<P>(&mut self, ctx: &mut Context<'_, P>) {
        self.observers.announce_identity(ctx);
    }

    /// Relays the leader's failover status and, with fast failover, its heartbeat.
    pub(crate) fn relay_heartbeat<P>(&mut self, status: FailoverStatus, ctx: &mut Context<'_, P>) {
        self.observers.announce_failover(status, ctx);
        if status.timeout_ms > 0 {
            self.observers.send_pings(ctx);
        }
    }

    pub(crate) fn record_activity(&mut self, observer: ServerId, now_ms: i64) {
        self.observers.record_activity(observer, now_ms);
    }

    /// Forgets an observer whose link has ended.
    pub(crate) fn remove(&mut self, observer: ServerId) {
        self.observers.remove(observer);
        if self.observers.iter().next().is_none() {
            self.due_ms = None;
        }
    }

    /// Pings the observers, and drops those that have timed out.
    pub(crate) fn tick<P: Clone>(&mut self, history: &History<P>, ctx: &mut Context<'_, P>) {
        if self.due_ms.is_none_or(|due_ms| ctx.now_ms < due_ms) {
            return;
        }
        self.due_ms = Some(ctx.now_ms + ctx.timing.tick_ms / 2);

        for (observer, fault) in self.observers.check_timeouts(history.committed(), ctx) {
            ctx.disconnect(observer, Some(fault));
            self.remove(observer);
        }
        self.observers.send_pings(ctx);
    }
}

/// The order in which an observer tries the voters. It is random, so that observers spread over the
/// followers, and it needs no update when the voters change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct MasterRotation {
    seed: u64,
    /// The rank of the voter that was tried last.
    last: Option<(u64, ServerId)>,
}

impl MasterRotation {
    pub(crate) fn new(seed: u64) -> MasterRotation {
        MasterRotation { seed, last: None }
    }

    /// The next voter to try. The leader takes its turn only if `tries_leader`, or if there is no
    /// other voter (C-100).
    pub(crate) fn advance(
        &mut self,
        config: &QuorumConfig,
        leader: ServerId,
        tries_leader: bool,
    ) -> ServerId {
        let mixed = Prng::new(self.seed).bits();
        let rank = |voter: ServerId| (Prng::new(mixed ^ voter.0.cast_unsigned()).bits(), voter);
        let ranks = || config.quorum.voters().filter(|it| tries_leader || *it != leader).map(rank);

        let next = ranks().filter(|rank| Some(*rank) > self.last).min();
        self.last = next.or_else(|| ranks().min());
        self.last.map_or(leader, |(_, voter)| voter)
    }
}
