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
    /// The server has no database, all voters are present, and none has all that it has had.
    DataLost,
    /// This voter has no database.
    DamagedVoter(ServerId),
    /// This voter's data and the server's are not known to be of one ensemble.
    OtherData(ServerId),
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
            let has_all = self.config.voters().all(|voter| self.evidence_of(voter).is_some());
            Some(if has_all && !self.can_elect() {
                Obstacle::DataLost
            } else {
                Obstacle::NoDatabase
            })
        } else if let Some((voter, _)) = self.config.foreign_lists().next() {
            Some(Obstacle::OtherList(voter))
        } else if self.history.last() == Zxid::ZERO {
            self.find_voter_with_data().map(Obstacle::AwaitsData)
        } else {
            self.config.voters().find_map(|voter| self.obstacle_at(voter))
        }
    }

    /// Why a reachable voter forms no quorum with this server, which has data.
    fn obstacle_at(&self, voter: ServerId) -> Option<Obstacle> {
        let (own, report) = (self.identity_report()?, self.last_report(voter)??);
        if report.evidence.is_some_and(|it| !it.is_intact) {
            return Some(Obstacle::DamagedVoter(voter));
        }
        let is_other = report.id() != own.id() && (report.has_data || report.id().is_some());
        is_other.then_some(Obstacle::OtherData(voter))
    }
}
