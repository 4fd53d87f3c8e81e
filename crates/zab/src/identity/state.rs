//! One server's identity, and each way in which it changes.
//!
//! # Invariant
//! Only [`IdentityState::follow`] and [`IdentityState::forget`] replace a committed id, and only
//! on a server without data.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid, mutant};

use super::{EnsembleId, ForeignServer, Fork, Identity, IdentityReport, SecretUse, StoredIdentity};
use crate::timing::LeaseSettings;
use crate::vote::Notification;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct IdentityState {
    own: Option<Identity>,
    /// It is stored with the id, so a server without one forgets it when it stops.
    fork: Fork,
    /// The id that this server proposes if the ensemble has none.
    spare: EnsembleId,
    /// What the disk holds once it has caught up.
    stored: Option<StoredIdentity>,
    /// The id that is known to be durable.
    durable: Option<EnsembleId>,
    /// The report in each reachable server's last notification. It is empty for a server that knows
    /// no ids.
    pub(crate) reports: BTreeMap<ServerId, Option<Arc<IdentityReport>>>,
    /// The last notification of each reachable voter. A Java server shows its data only so.
    pub(crate) notifications: BTreeMap<ServerId, Notification>,
    /// The last conflict with each server, and whether it was passed on for the log.
    pub(crate) conflicts: BTreeMap<ServerId, (ForeignServer, bool)>,
    /// True if this server's tree has no znode of a user.
    pub(crate) is_blank: bool,
    /// As in [`IdentityReport::is_disputed`].
    pub(crate) is_disputed: bool,
    /// As in [`IdentityReport::may_lack_writes`], while this server leads.
    pub(crate) may_lack_writes: bool,
    pub(crate) secret_use: SecretUse,
    /// As in [`IdentityReport::is_exempt`].
    pub(crate) is_exempt: bool,
    pub(crate) lease_settings: Option<LeaseSettings>,
}

impl IdentityState {
    /// `current` is the server's `currentEpoch`.
    pub(crate) fn new(
        stored: Option<StoredIdentity>,
        spare: EnsembleId,
        current: Epoch,
        is_exempt: bool,
    ) -> IdentityState {
        let mut state = IdentityState {
            own: stored.map(|stored| stored.identity),
            fork: stored.map(|stored| stored.fork).unwrap_or_default(),
            spare,
            stored,
            durable: stored.map(|stored| stored.identity.id),
            reports: BTreeMap::new(),
            notifications: BTreeMap::new(),
            conflicts: BTreeMap::new(),
            is_blank: false,
            is_disputed: false,
            may_lack_writes: false,
            secret_use: SecretUse::Unknown,
            is_exempt,
            lease_settings: None,
        };

        // A clone stores each epoch that it accepts. Only Java joins one without doing so.
        let has_run_java = stored.is_some_and(|stored| stored.epoch < current);
        if has_run_java {
            state.end_clone();
        }
        state
    }

    pub(crate) fn own(&self) -> Option<Identity> {
        self.own
    }

    pub(crate) fn id(&self) -> Option<EnsembleId> {
        self.own.map(|own| own.id)
    }

    pub(crate) fn fork(&self) -> Fork {
        self.fork
    }

    /// Records that absent members may continue this history differently after this zxid.
    pub(crate) fn record_fork(&mut self, after: Zxid, epoch: Epoch) {
        // The spare id is random for each start, and a server leads each epoch only once.
        self.fork = self.fork.next(self.spare.0 ^ u64::from(epoch.0), after);
    }

    /// See [`Fork::split_from`]. A server that reports no fork counts as having this one's.
    pub(crate) fn split_from(&self, report: &IdentityReport) -> Option<Zxid> {
        self.fork.split_from(report.fork?)
    }

    /// True if the reporting server has another id or fork, so that equal zxids prove nothing.
    pub(crate) fn differs_from(&self, report: &IdentityReport) -> bool {
        self.id() != report.id() || self.split_from(report).is_some()
    }

    /// This server's report, if its log ends at `last`. Damaged files still belong to their id.
    pub(crate) fn report(&self, last: Zxid) -> IdentityReport {
        IdentityReport {
            identity: self.own,
            fork: Some(self.fork),
            has_data: last > Zxid::ZERO || last == Zxid::NONE && self.own.is_some(),
            // Damaged files may have had any znodes.
            is_blank: last == Zxid::ZERO || self.is_blank && last != Zxid::NONE,
            is_disputed: self.is_disputed,
            knows_secret: self.secret_use != SecretUse::Unknown,
            is_exempt: self.is_exempt,
            ..IdentityReport::default()
        }
    }

    /// Proposes a new id, unless the server has one.
    pub(crate) fn propose(&mut self) {
        // Until a quorum has stored the id, the next leader may propose another. A committed id
        // would then keep this server out of its own ensemble.
        let is_committed = false;
        mutant!(IdBindsEarly, let is_committed = true);
        self.own.get_or_insert(Identity { id: self.spare, is_committed, is_clone: false });
    }

    /// True if this server's id is durable.
    pub(crate) fn is_durable(&self) -> bool {
        self.durable == self.id()
    }

    pub(crate) fn commit(&mut self) {
        if let Some(own) = &mut self.own {
            own.is_committed = true;
        }
    }

    /// Makes a clone an ordinary ensemble, because a Java server has got its data.
    pub(crate) fn end_clone(&mut self) {
        if let Some(own) = &mut self.own {
            own.is_clone = false;
        }
    }

    /// Adds what another server knows about the same id.
    pub(crate) fn merge(&mut self, report: &IdentityReport) {
        if let Some((own, other)) = self.own.as_mut().zip(report.identity)
            && own.id == other.id
        {
            own.is_committed |= other.is_committed;
            own.is_clone &= other.is_clone;
        }
    }

    /// Takes the identity of a leader that this server may follow.
    pub(crate) fn follow(&mut self, leader: &IdentityReport, last: Zxid) {
        self.fork = leader.fork.unwrap_or(self.fork);

        let is_bound = self.report(last).has_data && self.own.is_some_and(|it| it.is_committed);
        if is_bound || self.id() == leader.id() {
            self.merge(leader);
        } else {
            self.own = leader.identity;
        }
    }

    /// Takes the id of a learner that may follow this leader, if that has the better claim.
    pub(crate) fn inherit(&mut self, learner: &IdentityReport) {
        self.merge(learner);

        let Some(theirs) = learner.identity.filter(|_| learner.has_data) else { return };
        if self.own.is_none_or(|own| theirs.is_committed && !own.is_committed) {
            self.own = Some(theirs);
        }
    }

    /// Drops the id of a server without data.
    pub(crate) fn forget(&mut self) {
        self.own = None;
    }

    /// Returns what to store, if that has changed. `accepted` is the server's `acceptedEpoch`.
    pub(crate) fn take_change(&mut self, accepted: Epoch) -> Option<Option<StoredIdentity>> {
        let next = self.own.map(|identity| {
            let epoch = if identity.is_clone { accepted } else { Epoch::ZERO };
            StoredIdentity { identity, epoch, fork: self.fork }
        });

        let previous = core::mem::replace(&mut self.stored, next);
        (previous != next).then_some(next)
    }

    /// Records the id that has become durable.
    pub(crate) fn handle_saved(&mut self, id: Option<EnsembleId>) {
        self.durable = id;
    }
}
