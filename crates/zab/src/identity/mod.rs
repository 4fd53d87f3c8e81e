//! The identity of an ensemble, and the rule for which server may follow which (C-150).
//!
//! Epochs and zxids order the histories of one ensemble, and say nothing about another's. So an
//! ensemble has a random id. Java servers and older releases have none, and their data must still
//! be recognized. So a newly founded ensemble also records the servers that have joined it: data
//! without an id on any other server is from somewhere else, unless its digest shows otherwise.
//!
//! # Invariants
//! - An id excludes a server from other ensembles only once it is committed, and only while that
//!   server has data.
//! - The [`Roster`] of an id only grows.
//! - In doubt a server belongs. An ensemble whose members cannot all be known admits any.

mod state;
mod text;

use alloc::collections::BTreeSet;

use base::{Epoch, ServerId, mutant};

pub(crate) use self::state::IdentityState;
pub use self::text::IdentityError;
use crate::evidence::Evidence;

/// More servers than a roster lists. Ids that come and go must not grow it without bound.
const ROSTER_MAX: usize = 256;

/// The id of an ensemble. It is shown as 16 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnsembleId(pub u64);

/// The servers that may hold an ensemble's data without its id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Roster {
    /// Only these servers have joined since the ensemble was founded.
    Only(BTreeSet<ServerId>),
    /// Any server: the data is older than the id, or a server that knows no ids may have led.
    Any,
}

impl Roster {
    fn contains(&self, server: ServerId) -> bool {
        match self {
            Roster::Only(servers) => servers.contains(&server),
            Roster::Any => true,
        }
    }

    fn merge(&mut self, other: &Roster) {
        match (&mut *self, other) {
            (Roster::Only(own), Roster::Only(others)) if own.union(others).count() < ROSTER_MAX => {
                own.extend(others);
            }
            _ => *self = Roster::Any,
        }
    }
}

/// What a server knows about the ensemble that its data belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The ensemble's id.
    pub id: EnsembleId,
    /// True once a quorum has stored the id. Until then, a leader may replace it.
    pub is_committed: bool,
    /// The servers that may hold the data without the id.
    pub roster: Roster,
    /// True if an operator has given the id to a clone. Its original shares its history and its
    /// server ids, so neither shows that a server belongs.
    pub is_clone: bool,
}

impl Identity {
    /// True if every server that has got the ensemble's data is on the roster, and has stored the id
    /// unless it knows no ids.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        self.roster != Roster::Any
    }

    /// True if a server's data without this id may be the ensemble's.
    fn admits(&self, server: Party<'_>) -> bool {
        self.roster.contains(server.id) && !(self.is_clone && self.is_sealed() && server.knows_ids)
    }
}

/// The identity that a server keeps beside its data.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StoredIdentity {
    /// The identity.
    pub identity: Identity,
    /// With [`Roster::Only`], the last epoch that the server has accepted. A later `currentEpoch`
    /// shows that a server that knows no ids has run on the files since.
    pub epoch: Epoch,
}

/// What a server tells others about its data. Java servers and older releases tell nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IdentityReport {
    /// `None` if the server has no id.
    pub identity: Option<Identity>,
    /// False if the server has no transaction, and so nothing to lose.
    pub has_data: bool,
    /// Set by a learner's caller: true if the tree has no znode of a user.
    pub is_blank: bool,
    /// True while the server loads its files. It reports nothing else then.
    pub is_loading: bool,
    /// Only in the notifications of a server without a leader.
    pub evidence: Option<Evidence>,
}

impl IdentityReport {
    /// True if the server has data, and no committed id that tells whose that is.
    #[must_use]
    pub fn is_unattributed(&self) -> bool {
        self.has_data && !self.identity.as_ref().is_some_and(|identity| identity.is_committed)
    }

    /// The id, committed or not.
    #[must_use]
    pub fn id(&self) -> Option<EnsembleId> {
        self.identity.as_ref().map(|identity| identity.id)
    }
}

/// One end of a link.
#[derive(Clone, Copy)]
pub(crate) struct Party<'a> {
    id: ServerId,
    knows_ids: bool,
    identity: Option<&'a Identity>,
}

impl<'a> Party<'a> {
    /// `report` is `None` if the server knows no ids.
    pub(crate) fn new(id: ServerId, report: Option<&'a IdentityReport>) -> Party<'a> {
        let identity = report.and_then(|report| report.identity.as_ref());
        Party { id, knows_ids: report.is_some(), identity }
    }
}

/// True if the leader may continue or replace the data of a learner that has some.
pub(crate) fn may_follow(learner: Party<'_>, leader: Party<'_>) -> bool {
    if learner.identity.map(|it| it.id) == leader.identity.map(|it| it.id) {
        return true;
    }
    let binding = learner.identity.filter(|identity| identity.is_committed);
    if binding.is_some() && leader.identity.is_some_and(|identity| identity.is_committed) {
        mutant!(ForeignIdAdmitted, return true);
        return false;
    }
    mutant!(FounderOverwritesData, return true);
    binding.is_none_or(|identity| identity.admits(leader))
        && leader.identity.is_none_or(|identity| identity.admits(learner))
}

/// Another server belongs to a different ensemble than this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ForeignServer {
    /// The other server.
    pub server: ServerId,
    /// The other server's id, if it has reported one.
    pub theirs: Option<EnsembleId>,
    /// This server's id, if it has one.
    pub ours: Option<EnsembleId>,
    /// True if the other server has a leader, and this one can have none without such servers.
    pub is_excluded: bool,
}
