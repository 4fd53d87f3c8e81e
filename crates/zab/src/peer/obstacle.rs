//! Why a server has no leader, for operators.
//!
//! # Invariant
//! An obstacle names a voter as the source of data only if that has intact user znodes. A remedy
//! that sets this server's files aside may so never take the last copy.

use base::{ServerId, Zxid};

use super::Peer;
use super::role::Role;
use crate::evidence::Evidence;
use crate::identity::may_follow;

/// What keeps a server from serving, other than voters that are down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The server is ahead of a leader that has a quorum. Names a voter with intact data, if any.
    Quarantined(Option<ServerId>),
    /// The server's data is not the running ensemble's. Names a voter with intact data, if any.
    OtherEnsemble(Option<ServerId>),
    /// The server is empty, and `db.autocreate=false` gives it no vote. Names a voter that has or
    /// has had data, if any.
    Uninitialized(Option<ServerId>),
    /// The server's files are damaged, so it has no vote.
    NoDatabase,
    /// The server's files are damaged, all voters are present, and none has the lost entries.
    DataLost(Repair),
    /// This voter has no database.
    DamagedVoter(ServerId),
    /// This voter's data and the server's must not mix.
    OtherData(ServerId),
    /// The server is empty, and this voter has data.
    AwaitsData(ServerId),
    /// The server is empty, and this voter is loading its files.
    AwaitsLoader(ServerId),
    /// A voter is empty, so this one may have the only copy of acknowledged writes.
    AwaitsWitness(ServerId),
    /// This voter has another list of members.
    OtherList(ServerId),
}

/// How a damaged voter can get its vote back, so that the best data of all voters is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repair {
    /// It votes with what remains of its files. This damaged voter has the most left, so it must
    /// take part in the election.
    AcceptRemains(ServerId),
    /// Its files cannot be loaded or must not vote, so it takes the intact data of this voter.
    Resync(ServerId),
    /// Its files cannot be loaded or must not vote, and this damaged voter has the most left.
    AwaitRepair(ServerId),
    /// No voter has data that can be loaded.
    Restore,
}

impl<P: Clone> Peer<P> {
    /// The obstacle of a server that is not synchronizing or serving, if it has one.
    #[must_use]
    pub fn obstacle(&self) -> Option<Obstacle> {
        if self.syncs_with().is_some() || self.role.epoch().is_some() {
            None
        } else if self.is_quarantined {
            Some(Obstacle::Quarantined(self.find_intact_voter()))
        } else if self.is_excluded() {
            Some(Obstacle::OtherEnsemble(self.find_intact_voter()))
        } else if self.history.is_lost() {
            Some(self.obstacle_without_database())
        } else {
            self.obstacle_among_voters()
        }
    }

    /// The obstacle of a server that has a vote.
    fn obstacle_among_voters(&self) -> Option<Obstacle> {
        let find = |is_cause: fn(&Self, ServerId) -> bool| {
            self.config.voters().find(|voter| is_cause(self, *voter))
        };
        let witness = if let Role::Leading(leader) = &self.role {
            leader.find_awaited_voter(self.me, &self.config, self.identity.as_ref())
        } else {
            self.find_awaited_witness()
        };

        // A damaged voter has remedies of its own. One that only another list names may not exist.
        let witness = witness.filter(|it| self.config.is_voter(*it) && !self.is_damaged(*it));
        let witness = witness.map(Obstacle::AwaitsWitness);
        if let Some((voter, _)) = self.config.foreign_lists().next() {
            witness.or(Some(Obstacle::OtherList(voter)))
        } else if self.history.last() == Zxid::ZERO {
            let loader = self.find_loader().map(Obstacle::AwaitsLoader);
            loader.or(witness).or(self.find_voter_with_data().map(Obstacle::AwaitsData))
        } else {
            let other = find(Self::conflicts_with).map(Obstacle::OtherData);
            other.or(witness).or(find(Self::is_damaged).map(Obstacle::DamagedVoter))
        }
    }

    fn obstacle_without_database(&self) -> Obstacle {
        let Some(own) = self.evidence else {
            return Obstacle::Uninitialized(self.find_voter_with_data().or(self.find_loader()));
        };

        // A voter that is down or loading may have everything, and so may one that knows no ids.
        let is_present = |voter| voter == self.me || self.last_report(voter).is_some();
        let has_all = self.config.voters().all(is_present) && self.find_loader().is_none();
        let has_data = |voter| {
            let Some(report) = self.last_report(voter) else { return false };
            !self.is_damaged(voter) && report.is_none_or(|report| report.has_data)
        };
        if !has_all || self.config.is_election_quorum(has_data) {
            return Obstacle::NoDatabase;
        }

        Obstacle::DataLost(self.choose_repair(own))
    }

    /// The repair for a damaged server with this evidence, once all voters are present.
    fn choose_repair(&self, own: Evidence) -> Repair {
        // With its files accepted, the sessions of its standalone run could outvote newer data.
        if self.has_standalone_writes
            && let Some(repair) = self.defer_to_newer_data(own)
        {
            return repair;
        }

        let damaged = self.config.voters().filter(|voter| self.is_damaged(*voter));
        let remains = damaged.filter_map(|voter| Some((self.evidence_of(voter)?.remaining, voter)));
        let best = remains.max().filter(|(zxid, _)| *zxid > Zxid::ZERO).map(|(_, voter)| voter);

        let is_loadable = own.remaining != Zxid::NONE;
        match (best, self.find_intact_voter()) {
            (Some(best), _) if is_loadable => Repair::AcceptRemains(best),
            (Some(best), _) => Repair::AwaitRepair(best),
            (None, Some(intact)) => Repair::Resync(intact),
            (None, None) => Repair::Restore,
        }
    }

    /// The repair that takes the data of the voter with the most left, if that has more than `own`.
    fn defer_to_newer_data(&self, own: Evidence) -> Option<Repair> {
        let newer = self.config.voters().filter_map(|voter| {
            let other = self.evidence_of(voter).filter(|it| it.ensemble == own.ensemble)?;
            (other.remaining > own.remaining.max(Zxid::ZERO)).then_some((other.remaining, voter))
        });

        let (_, best) = newer.max()?;
        if self.is_damaged(best) {
            return Some(Repair::AwaitRepair(best));
        }
        self.has_intact_znodes(best).then_some(Repair::Resync(best))
    }

    fn is_damaged(&self, voter: ServerId) -> bool {
        self.evidence_of(voter).is_some_and(|it| !it.is_intact)
    }

    fn find_intact_voter(&self) -> Option<ServerId> {
        self.config.voters().find(|voter| self.has_intact_znodes(*voter))
    }

    /// True for another reachable voter that has a vote and user znodes. Those that know no ids tell
    /// neither, and count as intact.
    fn has_intact_znodes(&self, voter: ServerId) -> bool {
        let Some(report) = self.last_report(voter) else { return false };
        let has_znodes = report.is_none_or(|report| report.has_data && !report.is_blank);
        has_znodes && !self.is_damaged(voter)
    }

    /// True if a reachable voter may not follow this server, or the reverse.
    fn conflicts_with(&self, voter: ServerId) -> bool {
        let Some((own, report)) = self.identity_report().zip(self.last_report(voter)) else {
            return false;
        };
        let other = report.unwrap_or_default();

        // An ensemble that has just been founded has an id and a leader, but no data.
        let is_founded = other.id().is_some() && other.evidence.is_none();
        let has_intact_data = (other.has_data || is_founded) && !self.is_damaged(voter);
        has_intact_data && !(may_follow(&own, &other) && may_follow(&other, &own))
    }
}
