//! The broadcast phase of a follower: it logs and acknowledges proposals, and applies commits.
//!
//! # Invariants
//! - A follower acknowledges each proposal once, in order, and only when the proposal is durable.

use base::mutant;

use crate::history::History;
use crate::link::{
    LeaderLink, LeaderLostReason, PendingAcks, activate_upto, commit_upto, log_proposal,
};
use crate::packet::Packet;
use crate::peer::Context;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Follower {
    pub(crate) link: LeaderLink,
    pending_acks: PendingAcks,
}

impl Follower {
    /// Starts following, and acknowledges the durable proposals that arrived during
    /// synchronization.
    pub(crate) fn new<P: Clone>(
        link: LeaderLink,
        pending_acks: PendingAcks,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Follower {
        let mut follower = Follower { link, pending_acks };
        follower.handle_persisted(history, ctx);
        follower
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        self.link.due_ms = ctx.now_ms + ctx.timing.sync_ms;
        match packet {
            Packet::Proposal(zxid, txn) => {
                self.pending_acks.add(zxid);
                mutant!(AckedBeforeLogged, ctx.send(self.link.leader, Packet::Ack(zxid)));
                log_proposal(zxid, txn, history, ctx)
            }
            Packet::Commit(zxid) => {
                commit_upto(zxid, history, ctx)?;
                activate_upto(zxid, None, &self.link, ctx)
            }
            Packet::CommitAndActivate(zxid, successor) => {
                commit_upto(zxid, history, ctx)?;
                activate_upto(zxid, Some(successor), &self.link, ctx)
            }
            // A leader of release f674c75 sends INFORM to each learner that it does not list as a
            // voter.
            Packet::Inform(zxid, txn) => {
                log_proposal(zxid, txn, history, ctx)?;
                commit_upto(zxid, history, ctx)
            }
            Packet::Ping(ping_seq) => {
                ctx.send(self.link.leader, Packet::Pong(ping_seq));
                Ok(())
            }
            Packet::LearnerInfo { .. }
            | Packet::AckEpoch { .. }
            | Packet::Ack(_)
            | Packet::Pong(_)
            | Packet::LeaderInfo(_)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::InformAndActivate(..)
            | Packet::NewLeader(..)
            | Packet::Rejected(_)
            | Packet::UpToDate => Err(LeaderLostReason::ProtocolViolation),
        }
    }

    /// Acknowledges the proposals that have become durable.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        self.pending_acks.send_durable(self.link.leader, history, ctx);
    }
}
