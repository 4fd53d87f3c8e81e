//! How a leader gives its ensemble an id, and commits it.
//!
//! - The leader of the very first epoch *founds* the ensemble. Each empty learner stores the id
//!   before its `currentEpoch`, so every later leader has it, as it has the epoch's history.
//! - Data without an id may have one on a member that is down. So the leader takes any id that a
//!   learner has, and proposes a new one only once every member has joined without one.
//!
//! # Invariant
//! An id is committed only once it is durable on a quorum.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Epoch, ServerId, Zxid};

use super::{Leader, has_quorum};
use crate::context::Context;
use crate::identity::{IdentityReport, IdentityState};

impl Leader {
    /// Founds the ensemble if no member of the epoch's quorum has ever had a leader.
    pub(super) fn found_ensemble<P>(&self, ctx: &mut Context<'_, P>) {
        if self.previous_epoch == Epoch::ZERO && self.initial.epoch() == Epoch::ZERO {
            ctx.change_identity(|state| {
                state.propose();
                // If this attempt fails, the others are still empty, and this server is not.
                state.is_exempt = true;
            });
        }
    }

    /// Records a fork if this leader may lack acknowledged writes, or is about to drop them for a
    /// restore.
    pub(super) fn record_fork<P>(&self, ctx: &mut Context<'_, P>) {
        let may_lack_writes = self.initial > Zxid::ZERO && self.lacks_witnesses(ctx);
        let is_restore = ctx.restore.is_some_and(|restore| restore.zxid.epoch() == self.epoch);

        if is_restore || may_lack_writes {
            ctx.change_identity(|state| {
                state.may_lack_writes = may_lack_writes;
                state.record_fork(self.initial, self.epoch);
            });
        }
    }

    /// Proposes or commits the id, if the learners' reports allow that.
    pub(crate) fn update_identity<P>(&mut self, ctx: &mut Context<'_, P>) {
        let Some(state) = ctx.identity.as_ref().filter(|_| self.is_leading()) else { return };

        if let Some(own) = state.own() {
            let has_stored = |server| {
                self.learners
                    .synced_report(server)
                    .is_some_and(|report| report.id() == Some(own.id))
            };
            if !own.is_committed && has_quorum(state.is_durable(), has_stored, ctx) {
                ctx.change_identity(IdentityState::commit);
            }
        } else if let Some(observers) = self.remaining_reports(state, ctx) {
            propose_id(&observers, ctx);
        }

        self.learners.announce_identity(ctx);
    }

    /// The reports of the observers that this leader does not feed. `None` until every member has
    /// reported, because one that is down may have an id already.
    fn remaining_reports<P>(
        &self,
        state: &IdentityState,
        ctx: &Context<'_, P>,
    ) -> Option<Vec<Arc<IdentityReport>>> {
        let has_joined = |server: ServerId| self.learners.synced_report(server).is_some();
        if !ctx.config.voters().all(|voter| voter == ctx.me || has_joined(voter)) {
            return None;
        }

        // Of an observer that a follower serves, the leader has only the notifications.
        let observers = ctx.config.committed().observers.iter();
        let remaining = observers.filter(|observer| !has_joined(**observer));
        remaining.map(|observer| state.reports.get(observer)?.clone()).collect()
    }
}

/// Takes the id of an observer that belongs, or else proposes a new one.
fn propose_id<P>(observers: &[Arc<IdentityReport>], ctx: &mut Context<'_, P>) {
    for report in observers {
        if ctx.may_lead(Some(report), Zxid::ZERO) {
            ctx.change_identity(|state| state.inherit(report));
        }
    }

    ctx.change_identity(IdentityState::propose);
}
