use alloc::collections::BTreeSet;

use base::ServerId;

use crate::quorum::Quorum;

/// All servers that belong together.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumConfig {
    /// Those who decide.
    pub quorum: Quorum,
    /// Those who learn what was decided.
    pub observers: BTreeSet<ServerId>,
}

impl QuorumConfig {
    /// Whether the server belongs to it.
    #[must_use]
    pub fn contains(&self, server: ServerId) -> bool {
        self.quorum.is_voter(server) || self.observers.contains(&server)
    }
}
