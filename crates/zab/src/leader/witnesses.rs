//! Keeps a stale candidate from leading with the help of an empty voter, which may have forgotten
//! what it has acknowledged (C-229).
//!
//! A *witness* is a voter that has joined an epoch, is intact, and whose ACKEPOCH has counted.
//!
//! # Invariant
//! A candidate that has joined an epoch leads only if the voters that are no witnesses form no
//! quorum, if the ACKEPOCH of every voter has counted, or if it is exempt.

use base::{Epoch, ServerId, Zxid, mutant};

use super::{Leader, Phase};
use crate::config::ConfigState;
use crate::context::Context;
use crate::identity::IdentityState;

impl Leader {
    /// Records what a counted ACKEPOCH shows of a voter.
    pub(super) fn record_witness(&mut self, voter: ServerId, current: Epoch, last: Zxid) {
        // Before the first epoch, copies of a standalone server's data vouch for each other.
        let has_history = current > Epoch::ZERO || self.is_founding() && last > Zxid::ZERO;
        if has_history && last != Zxid::NONE {
            self.witnesses.insert(voter);
        } else {
            self.witnesses.remove(&voter);
        }

        let is_exempt = self.learners.report(voter).is_some_and(|report| report.is_exempt);
        self.has_exempt_voter |= is_exempt && (current, last) == (Epoch::ZERO, Zxid::ZERO);
    }

    fn is_founding(&self) -> bool {
        self.previous_epoch == Epoch::ZERO
    }

    fn unwitnessed_voters(
        &self,
        me: ServerId,
        config: &ConfigState,
    ) -> impl Iterator<Item = ServerId> {
        config.unwitnessed_voters(move |voter| voter == me || self.witnesses.contains(&voter))
    }

    /// True if the voters that are no witnesses may have committed a write without this server.
    pub(super) fn lacks_witnesses<P>(&self, ctx: &Context<'_, P>) -> bool {
        self.unwitnessed_voters(ctx.me, ctx.config).next().is_some()
    }

    /// A voter whose ACKEPOCH this candidate needs, although a quorum has accepted its epoch.
    pub(crate) fn find_awaited_voter(
        &self,
        me: ServerId,
        config: &ConfigState,
        identity: Option<&IdentityState>,
    ) -> Option<ServerId> {
        let has_accepted = |voter| voter == me || self.epoch_acks.contains(&voter);
        let is_exempt = identity?.is_exempt || self.has_exempt_voter || self.is_founding();
        if is_exempt
            || self.phase != Phase::AwaitingEpochAcks
            || !config.is_epoch_quorum(has_accepted)
        {
            return None;
        }

        self.unwitnessed_voters(me, config).find(|voter| !has_accepted(*voter))
    }

    /// True for an empty learner that may have acknowledged writes before. It needs the history in
    /// one step: after a crash within a DIFF, it would pass for a witness.
    pub(super) fn may_be_wiped(&self, learner: ServerId, last: Zxid) -> bool {
        mutant!(EmptyVoterGetsDiff, return false);
        last == Zxid::ZERO && (!self.is_founding() || self.synced_voters.contains(&learner))
    }
}
