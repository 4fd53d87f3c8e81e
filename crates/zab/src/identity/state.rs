//! One server's identity, and each way in which it changes.
//!
//! # Invariant
//! Only [`IdentityState::follow`] and [`IdentityState::forget`] replace a committed id, and only
//! on a server without data.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid, mutant};

use super::{EnsembleId, ForeignServer, Identity, IdentityReport, Roster, StoredIdentity};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct IdentityState {
    own: Option<Identity>,
    /// The id that this server proposes if the ensemble has none.
    spare: EnsembleId,
    /// What the disk holds once it has caught up.
    stored: Option<StoredIdentity>,
    /// The id that is known to be durable.
    durable: Option<EnsembleId>,
    /// The report in each reachable server's last notification. It is empty for a server that knows
    /// no ids.
    pub(crate) reports: BTreeMap<ServerId, Option<Arc<IdentityReport>>>,
    /// The last conflict with each server, and whether it was passed on for the log.
    pub(crate) conflicts: BTreeMap<ServerId, (ForeignServer, bool)>,
    /// The ensemble whose leader has found that this server's data is not its own.
    pub(crate) refused_by: Option<EnsembleId>,
}

impl IdentityState {
    /// `current` is the server's `currentEpoch`.
    pub(crate) fn new(
        stored: Option<StoredIdentity>,
        spare: EnsembleId,
        current: Epoch,
    ) -> IdentityState {
        let own = stored.as_ref().map(|stored| stored.identity.clone());
        let has_missed_epochs = stored.as_ref().is_some_and(|stored| stored.epoch < current);
        let durable = own.as_ref().map(|own| own.id);
        let (reports, conflicts, refused_by) = Default::default();
        let mut state =
            IdentityState { own, spare, stored, durable, reports, conflicts, refused_by };
        if has_missed_epochs {
            state.add_to_roster(&Roster::Any);
        }
        state
    }

    pub(crate) fn own(&self) -> Option<&Identity> {
        self.own.as_ref()
    }

    /// This server's report, if its log ends at `last`. Damaged files still belong to their id.
    pub(crate) fn report(&self, last: Zxid) -> IdentityReport {
        let has_data = last > Zxid::ZERO || last == Zxid::NONE && self.own.is_some();
        IdentityReport { identity: self.own.clone(), has_data, ..IdentityReport::default() }
    }

    /// Proposes a new id, unless the server has one.
    pub(crate) fn propose(&mut self, roster: Roster) {
        let is_committed = false;
        mutant!(IdBindsEarly, let is_committed = true);
        self.own.get_or_insert(Identity { id: self.spare, is_committed, roster, is_clone: false });
    }

    /// True if this server's id is durable.
    pub(crate) fn is_durable(&self) -> bool {
        self.durable == self.own.as_ref().map(|own| own.id)
    }

    pub(crate) fn commit(&mut self) {
        if let Some(own) = &mut self.own {
            own.is_committed = true;
        }
    }

    pub(crate) fn add_to_roster(&mut self, servers: &Roster) {
        if let Some(own) = &mut self.own {
            own.roster.merge(servers);
        }
    }

    /// Adds what another server knows about the same id.
    pub(crate) fn merge(&mut self, report: &IdentityReport) {
        if let Some((own, other)) = self.own.as_mut().zip(report.identity.as_ref())
            && own.id == other.id
        {
            own.is_committed |= other.is_committed;
            own.is_clone |= other.is_clone;
            own.roster.merge(&other.roster);
        }
    }

    /// Takes the identity of a leader that this server may follow.
    pub(crate) fn follow(&mut self, leader: &IdentityReport, last: Zxid) {
        let is_bound = self.report(last).has_data && self.own().is_some_and(|it| it.is_committed);
        if is_bound || self.own().map(|own| own.id) == leader.id() {
            self.merge(leader);
        } else {
            self.own.clone_from(&leader.identity);
        }
    }

    /// Takes the id of a learner that may follow this leader, if that has the better claim. The
    /// leader's data may have spread without an id, so any server may hold it.
    pub(crate) fn inherit(&mut self, learner: &IdentityReport) {
        self.merge(learner);
        let Some(theirs) = learner.identity.as_ref().filter(|_| learner.has_data) else { return };
        if self.own().is_none_or(|own| theirs.is_committed && !own.is_committed) {
            self.own = Some(Identity { roster: Roster::Any, ..theirs.clone() });
        }
    }

    /// True if only the digest can tell whether a server with this report has this ensemble's data:
    /// a copy of a member's files has no id either.
    pub(crate) fn needs_proof_from(&self, report: &IdentityReport) -> bool {
        let is_asking = |own: &Identity| own.is_sealed() && !own.is_clone;
        report.is_unattributed()
            && self.own().is_some_and(|own| is_asking(own) && report.id() != Some(own.id))
    }

    /// True if this server, whose log ends at `last`, may ask the ensemble of a server with this
    /// report to check its digest.
    pub(crate) fn may_offer_proof(&self, report: &IdentityReport, last: Zxid) -> bool {
        let is_asking = |theirs: &Identity| !theirs.is_clone && self.refused_by != Some(theirs.id);
        self.report(last).is_unattributed() && report.identity.as_ref().is_some_and(is_asking)
    }

    /// Drops the id of a server without data.
    pub(crate) fn forget(&mut self) {
        self.own = None;
    }

    /// Returns what to store, if that has changed. `accepted` is the server's `acceptedEpoch`.
    pub(crate) fn take_change(&mut self, accepted: Epoch) -> Option<&Option<StoredIdentity>> {
        let next = self.own.clone().map(|identity| {
            let epoch = if identity.is_sealed() { accepted } else { Epoch::ZERO };
            StoredIdentity { identity, epoch }
        });
        (core::mem::replace(&mut self.stored, next) != self.stored).then_some(&self.stored)
    }

    /// Records the id that has become durable.
    pub(crate) fn handle_saved(&mut self, id: Option<EnsembleId>) {
        self.durable = id;
    }
}
