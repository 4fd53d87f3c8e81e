//! A planned change of the leader under fast failover: the leader names its successor, and then
//! hands over.
//!
//! The successor has the leader's whole log, because nothing is proposed after the packet that
//! names it. It raises its vote by one zxid, and so wins the election in one round. If it fails
//! meanwhile, the election is an ordinary one.

use base::{ServerId, Zxid};

use super::Leader;
use crate::context::Context;
use crate::contract::{ElectionCause, StepDownReason};
use crate::packet::Packet;

/// Why the leadership cannot be transferred to a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferError {
    /// Fast failover is off.
    Unsupported,
    /// The server is not a voter that may lead.
    NotEligible,
    /// The server is not a synchronized follower, or another change is in progress.
    NotReady,
}

impl Leader {
    /// Checks that `server` could take over now.
    pub(crate) fn check_successor<P>(
        &self,
        server: ServerId,
        ctx: &Context<'_, P>,
    ) -> Result<(), TransferError> {
        let timeout_ms = self.failover_timeout_ms().ok_or(TransferError::Unsupported)?;
        if !ctx.config.committed().quorum.may_lead(server) || ctx.config.needs_new_hosts(server) {
            return Err(TransferError::NotEligible);
        }

        let is_ready = self.learners.select(|learner| {
            learner.supports_failover()
                && learner.can_ack()
                && learner.was_seen_since(ctx.now_ms - timeout_ms)
        });
        let is_idle = self.handing_over.is_none() && ctx.config.pending().is_none();
        if is_idle && is_ready(server) { Ok(()) } else { Err(TransferError::NotReady) }
    }

    /// The follower that could take over and has the most of the log on disk.
    fn best_successor<P>(&self, ctx: &Context<'_, P>) -> Option<ServerId> {
        let fit = self.learners.iter().filter(|(it, _)| self.check_successor(*it, ctx).is_ok());
        fit.max_by_key(|(server, learner)| (learner.acked(), *server)).map(|(server, _)| server)
    }

    /// False while a named successor may not know that yet.
    pub(super) fn is_successor_informed(&self) -> bool {
        self.successor
            .is_none_or(|(server, ping)| self.learners.select(|it| it.acked_ping() >= ping)(server))
    }

    /// Starts a hand-over to the best successor, if there is one.
    pub(crate) fn hand_over_to_best<P>(&mut self, cause: ElectionCause, ctx: &mut Context<'_, P>) {
        self.hand_over_to(self.best_successor(ctx), cause, ctx);
    }

    /// Starts a hand-over because of a stalled disk, if a successor has logged all commits.
    pub(crate) fn hand_over_after_stall<P>(&mut self, committed: Zxid, ctx: &mut Context<'_, P>) {
        let Some(successor) = self.best_successor(ctx) else { return };

        // A successor that has not logged the commits may have no better disk.
        if !self.learners.select(|learner| learner.has_acked(committed))(successor) {
            return;
        }

        ctx.detector.stall.record_hand_over(ctx.now_ms);
        let cause = ElectionCause::SteppedDown(StepDownReason::DiskStalled);
        self.hand_over_to(Some(successor), cause, ctx);
    }

    /// Starts a hand-over. A successor must have passed [`Leader::check_successor`].
    pub(crate) fn hand_over_to<P>(
        &mut self,
        successor: Option<ServerId>,
        cause: ElectionCause,
        ctx: &mut Context<'_, P>,
    ) {
        if let Some(successor) = successor {
            let after_stall = cause == ElectionCause::SteppedDown(StepDownReason::DiskStalled);
            ctx.send(successor, Packet::TakeOver { after_stall });
            // Closing the link could lose the packet, so the hand-over waits for this ping's reply.
            self.successor = Some((successor, self.confirm_leadership(ctx)));
        }

        self.hand_over(cause, ctx.now_ms, ctx.timing);
    }
}
