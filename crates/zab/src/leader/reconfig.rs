//! The leader's part in a change of the configuration: it activates the change, and names a
//! successor if it cannot lead the new configuration.
//!
//! # Invariants
//! - A leader that a change displaces proposes nothing after that change. So each voter that has
//!   logged the change has the leader's whole log, and can succeed it.
//! - A leader commits nothing under a configuration in which it may not lead.

use base::{ServerId, Zxid};

use super::Leader;
use crate::config::QuorumConfig;
use crate::context::Context;
use crate::contract::{ElectionCause, StepDownReason};

/// True if this server can go on leading under `next`, at the address that its learners know.
pub(super) fn keeps_leader<P>(next: &QuorumConfig, ctx: &Context<'_, P>) -> bool {
    let addresses = ctx.config.committed().addresses.get(&ctx.me).zip(next.addresses.get(&ctx.me));
    next.quorum.may_lead(ctx.me)
        && addresses.is_none_or(|(old, new)| old.has_same_quorum_ports(new))
}

impl Leader {
    /// True if the server is connected as a follower, with or without a vote, and synchronized.
    pub(crate) fn has_synced_follower(&self, server: ServerId) -> bool {
        self.learners.select(|it| it.is_synced() && !it.is_observer())(server)
    }

    /// The leader of the new configuration (Java's "designated leader"), if `zxid` is the pending
    /// change. A quorum of that configuration must have logged it.
    pub(super) fn successor<P>(&self, zxid: Zxid, ctx: &Context<'_, P>) -> Option<ServerId> {
        let next = ctx.config.pending().filter(|pending| pending.version == zxid)?;
        if keeps_leader(next, ctx) {
            return Some(ctx.me);
        }

        // Nothing was proposed after the change, so a voter that has logged it has the whole log.
        let has_logged = self.learners.select(|learner| learner.has_acked(zxid));
        let candidates = next.quorum.voters().filter(|voter| next.quorum.may_lead(*voter));

        // Without another candidate, this server is a quorum alone, at a new address.
        Some(candidates.filter(|voter| has_logged(*voter)).last().unwrap_or(ctx.me))
    }

    /// Activates the change at `zxid`, and hands over if it displaces this leader. That takes a new
    /// epoch even if the leader succeeds itself, because it has dropped proposals.
    pub(super) fn activate<P>(
        &mut self,
        zxid: Zxid,
        successor: ServerId,
        ctx: &mut Context<'_, P>,
    ) {
        ctx.activate_upto(zxid);
        if self.is_displaced {
            let reason = StepDownReason::Reconfigured(successor);
            self.handing_over = Some(ElectionCause::SteppedDown(reason));
        }
    }

    /// Activates a change that an earlier leader left pending, now that both of its quorums have
    /// acknowledged NEWLEADER.
    pub(super) fn complete_pending_change<P>(&mut self, ctx: &mut Context<'_, P>) {
        ctx.activate_upto(self.epoch.start_zxid());
        if !ctx.config.committed().quorum.may_lead(ctx.me) {
            self.hand_over(ElectionCause::NewConfig, ctx.now_ms, ctx.timing);
        }
    }
}
