//! The broadcast phase of an observer. It receives only committed transactions, and no commit waits
//! for its disk.

use super::link::{LeaderLink, activate_upto, adopt_identity, commit_upto, log_proposal};
use crate::context::Context;
use crate::contract::LeaderLostReason;
use crate::history::History;
use crate::packet::Packet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Observer {
    pub(crate) link: LeaderLink,
}

impl Observer {
    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), LeaderLostReason> {
        self.link.record_packet(&packet, ctx);

        match packet {
            Packet::Inform(zxid, txn) => {
                log_proposal(zxid, txn, history, ctx)?;
                commit_upto(zxid, history, ctx)?;
                activate_upto(zxid, None, &self.link, ctx)
            }
            Packet::InformAndActivate(zxid, successor, txn) => {
                log_proposal(zxid, txn, history, ctx)?;
                commit_upto(zxid, history, ctx)?;
                activate_upto(zxid, Some(successor), &self.link, ctx)
            }
            Packet::Ping(ping_seq) => {
                ctx.send(self.link.leader, Packet::Pong(ping_seq));
                Ok(())
            }
            Packet::Failover(status) => {
                self.link.set_failover(status, ctx);
                Ok(())
            }
            Packet::Identity(report) => adopt_identity(&report, &self.link, history, ctx),
            // These are meant for voters. Java observers ignore them too.
            Packet::Proposal(..) | Packet::Commit(_) | Packet::CommitAndActivate(..) => Ok(()),
            Packet::LearnerInfo { .. }
            | Packet::AckEpoch { .. }
            | Packet::Ack(_)
            | Packet::Pong(_)
            | Packet::LeaderInfo(..)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::NewLeader(..)
            | Packet::Rejected(_)
            | Packet::Logged(_)
            | Packet::TakeOver { .. }
            | Packet::UpToDate => Err(LeaderLostReason::ProtocolViolation),
        }
    }
}
