//! The membership of an ensemble.

use alloc::collections::BTreeSet;

use base::ServerId;

use crate::quorum::Quorum;

/// The voters and observers of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumConfig {
    /// The voters, and the rule for a quorum.
    pub quorum: Quorum,
    /// The servers that receive committed transactions and do not vote.
    pub observers: BTreeSet<ServerId>,
}

impl QuorumConfig {
    /// True if the server is a voter or an observer.
    #[must_use]
    pub fn contains(&self, server: ServerId) -> bool {
        self.quorum.is_voter(server) || self.observers.contains(&server)
    }
}
