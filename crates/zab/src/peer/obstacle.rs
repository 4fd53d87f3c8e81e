//! Why a server has no leader, for operators.

use base::{ServerId, Zxid};

use super::Peer;

/// What keeps a server from serving, other than voters that are down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The server is ahead of a leader that has a quorum.
    Quarantined,
    /// The server's data belongs to another ensemble than the running one.
    OtherEnsemble,
    /// The server has no database, and so no vote.
    NoDatabase,
    /// The server is empty, and this voter has data or is loading.
    AwaitsData(ServerId),
    /// This voter has another list of members.
    OtherList(ServerId),
}

impl<P: Clone> Peer<P> {
    /// The obstacle of a server that is not synchronizing or serving, if it has one.
    #[must_use]
    pub fn obstacle(&self) -> Option<Obstacle> {
        if self.syncs_with().is_some() || self.role.epoch().is_some() {
            None
        } else if self.is_quarantined {
            Some(Obstacle::Quarantined)
        } else if self.is_excluded() {
            Some(Obstacle::OtherEnsemble)
        } else if self.history.is_lost() {
            Some(Obstacle::NoDatabase)
        } else if let Some((voter, _)) = self.config.foreign_lists().next() {
            Some(Obstacle::OtherList(voter))
        } else {
            let is_empty = self.history.last() == Zxid::ZERO;
            self.find_voter_with_data().filter(|_| is_empty).map(Obstacle::AwaitsData)
        }
    }
}
