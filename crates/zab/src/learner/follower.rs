//! The broadcast phase of a follower: it logs and acknowledges proposals, and applies commits.
//!
//! # Invariants
//! - A follower acknowledges proposals in order, and only when they are durable.
//! - It commits on the leader's notice only what is durable here too.

use base::{ServerId, Zxid, mutant};

use super::link::{
    LeaderLink, PendingAcks, activate_upto, adopt_identity, commit_upto, log_proposal,
};
use super::master::ObserverMaster;
use crate::context::Context;
use crate::contract::{Effect, LeaderLostReason};
use crate::history::History;
use crate::packet::Packet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Follower {
    pub(crate) link: LeaderLink,
    pub(crate) master: ObserverMaster,
    pending_acks: PendingAcks,
    /// The zxid of the last [`Packet::Logged`].
    notice: Zxid,
}

impl Follower {
    /// Starts following, and acknowledges the durable proposals that arrived during
    /// synchronization.
    pub(crate) fn new<P: Clone>(
        link: LeaderLink,
        mut pending_acks: PendingAcks,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Follower {
        pending_acks.send_durable(&link, history, ctx);
        Follower { link, master: ObserverMaster::default(), pending_acks, notice: Zxid::ZERO }
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        self.link.record_packet(&packet, ctx);

        match packet {
            Packet::Proposal(zxid, txn) => {
                // The ACK waits for the fsync. Otherwise a crash could take a committed write.
                self.pending_acks.add(zxid);
                mutant!(AckedBeforeLogged, ctx.send(self.link.leader, Packet::Ack(zxid)));
                log_proposal(zxid, txn, history, ctx)
            }
            Packet::Commit(zxid) => self.commit(zxid, None, history, ctx),
            Packet::Logged(zxid) if zxid <= history.last() => {
                self.notice = zxid;
                self.commit_noticed(history, ctx);
                Ok(())
            }
            Packet::CommitAndActivate(zxid, successor) => {
                self.commit(zxid, Some(successor), history, ctx)
            }
            // A leader of release f674c75 sends INFORM to each learner that it does not list as a
            // voter.
            Packet::Inform(zxid, txn) => {
                log_proposal(zxid, txn, history, ctx)?;
                self.commit(zxid, None, history, ctx)
            }
            Packet::Ping(ping_seq) => {
                ctx.send(self.link.leader, Packet::Pong(ping_seq));
                self.master.relay_heartbeat(self.link.relayed_status(), ctx);
                Ok(())
            }
            Packet::Failover(status) => {
                self.link.set_failover(status, ctx);
                Ok(())
            }
            Packet::Identity(report) => {
                adopt_identity(&report, &self.link, history, ctx)?;
                self.master.announce_identity(ctx);
                Ok(())
            }
            Packet::TakeOver { after_stall } => {
                ctx.election.set_successor(true);
                if after_stall {
                    ctx.detector.stall.record_hand_over(ctx.now_ms);
                }
                Ok(())
            }
            Packet::LearnerInfo { .. }
            | Packet::AckEpoch { .. }
            | Packet::Ack(_)
            | Packet::Pong(_)
            | Packet::LeaderInfo(..)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::InformAndActivate(..)
            | Packet::NewLeader(..)
            | Packet::Rejected(_)
            | Packet::Logged(_)
            | Packet::UpToDate => Err(LeaderLostReason::ProtocolViolation),
        }
    }

    /// Commits, and informs the observers before a change of the configuration can end the role.
    fn commit<P: Clone>(
        &mut self,
        zxid: Zxid,
        successor: Option<ServerId>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        let since = history.committed();
        commit_upto(zxid, history, ctx)?;

        if self.master.has_observers() {
            // A Java observer activates a change only if INFORMANDACTIVATE names a leader.
            let pending = ctx.config.pending().map(|next| (next.version, self.link.leader));
            let change = successor.map(|successor| (zxid, successor)).or(pending);
            self.master.inform(since, change, history, ctx);
        }

        activate_upto(zxid, successor, &self.link, ctx)
    }

    /// Acknowledges the proposals that have become durable.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        // The ACK goes before any reply, so that the leader lags as little as possible.
        self.pending_acks.send_durable(&self.link, history, ctx);
        self.commit_noticed(history, ctx);
    }

    /// Commits the proposals that are durable both on the leader and here. A notice covers no change
    /// of the configuration, so there is none to activate.
    fn commit_noticed<P: Clone>(&self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        let upto = self.notice.min(history.persisted());
        mutant!(NoticeAloneCommits, let upto = self.notice);

        if upto > history.committed() {
            history.commit(upto);
            ctx.effects.push_back(Effect::Commit(upto));
        }
    }
}
