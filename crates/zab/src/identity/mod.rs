//! The identity of an ensemble, and the two rules for which server may follow which (C-150).
//!
//! Epochs and zxids order the histories of one ensemble, and say nothing about another's. So an
//! ensemble has a random id. The data of Java servers and of older releases has none.
//!
//! 1. Different committed ids never mix, and a clone admits no data without its id.
//! 2. Other data without an id votes as in Java. Where only one side has an id, the learner gets a
//!    snapshot unless its digest matches, but never one without user znodes in place of its own.
//!
//! # Invariant
//! An id excludes a server from other ensembles only once it is committed, and only while that
//! server has data.

mod fork;
mod state;
mod text;

use base::{Epoch, ServerId, Zxid, mutant};

pub use self::fork::Fork;
pub(crate) use self::state::IdentityState;
pub use self::text::IdentityError;
use crate::evidence::Evidence;
use crate::timing::LeaseSettings;

/// The id of an ensemble. It is shown as 16 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnsembleId(pub u64);

/// What a server knows about the ensemble that its data belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The ensemble's id.
    pub id: EnsembleId,
    /// True once a quorum has stored the id. Until then, a leader may replace it.
    pub is_committed: bool,
    /// True if an operator has given the id to a clone, whose original may have none. It ends when
    /// a Java server joins, because that passes the data on without the id.
    pub is_clone: bool,
}

impl Identity {
    /// True if data with these identities must never mix. `None` is data without an id.
    #[must_use]
    pub fn are_foreign(one: Option<Identity>, other: Option<Identity>) -> bool {
        if one.map(|it| it.id) == other.map(|it| it.id) {
            return false;
        }
        mutant!(ForeignIdAdmitted, return false);

        let both = [one, other];
        both.iter().all(|identity| identity.is_some_and(|it| it.is_committed))
            || both.iter().flatten().any(|identity| identity.is_clone)
    }
}

/// The identity that a server keeps beside its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StoredIdentity {
    /// The identity.
    pub identity: Identity,
    /// On a clone, the last epoch that the server has accepted. A later `currentEpoch` shows that a
    /// Java server has run on the files since.
    pub epoch: Epoch,
    /// The last fork of the history in the files.
    pub fork: Fork,
}

/// What the ensemble's secret means to a server. Only the caller has the secret itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SecretUse {
    /// The server knows of no such thing.
    Unknown,
    /// It works with servers that know none.
    Optional,
    /// Sessions depend on it, so the server helps to elect none that knows no secret.
    Required,
}

/// What a server tells others about its data. Java servers tell nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IdentityReport {
    /// `None` if the server has no id.
    pub identity: Option<Identity>,
    /// `None` for a server that keeps no identity, as a Java server does.
    pub fork: Option<Fork>,
    /// False if the server has no transaction, and so nothing to lose.
    pub has_data: bool,
    /// True if the tree has no znode of a user.
    pub is_blank: bool,
    /// True while the server loads its files. It reports nothing else then.
    pub is_loading: bool,
    /// Only in the notifications of a server without a leader.
    pub evidence: Option<Evidence>,
    /// Only from a leader, before its history: the last transaction of the learner's log that is in
    /// its own, if it knows that. [`Zxid::NONE`] if the learner may have another history.
    pub shared: Option<Zxid>,
    /// Only from a leader: true if voters without data have elected it. Even a short tail of a
    /// learner may then have been acknowledged.
    pub may_lack_writes: bool,
    /// True if the last digest from a leader has differed from the server's own.
    pub is_disputed: bool,
    /// True if the server can hold the ensemble's secret. Release 0.4.0 cannot.
    pub knows_secret: bool,
    /// As in [`InitialState::is_exempt`](crate::InitialState::is_exempt).
    pub is_exempt: bool,
    /// Only from a learner, and not from release 0.4.0.
    pub lease_settings: Option<LeaseSettings>,
}

impl IdentityReport {
    /// The id, committed or not.
    #[must_use]
    pub fn id(&self) -> Option<EnsembleId> {
        self.identity.as_ref().map(|identity| identity.id)
    }
}

/// True if the leader may continue or replace the learner's data. A server that knows no ids has a
/// default report.
pub(crate) fn may_follow(learner: &IdentityReport, leader: &IdentityReport) -> bool {
    if !learner.has_data {
        return true;
    }

    let would_erase = learner.id() != leader.id() && leader.is_blank && !learner.is_blank;
    !would_erase && !Identity::are_foreign(learner.identity, leader.identity)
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
    /// True if only this server has user znodes.
    pub is_blank: bool,
    /// True if the other server has a leader, and this one can have none without such servers.
    pub is_excluded: bool,
}
