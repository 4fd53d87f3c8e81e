//! Elections among voters that are empty, or whose files are damaged.
//!
//! # Invariants
//! - An empty voter supports no candidate while a reachable voter is loading, and founds no
//!   ensemble while one has data.
//! - A damaged voter counts for a leader only if all voters are present, those with intact data are
//!   no quorum, and that leader satisfies the [`Evidence`] of all.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Epoch, ServerId, Zxid};

use super::Peer;
use super::role::Role;
use crate::contract::Effect;
use crate::election::{EMPTY, ElectionContext, Hold};
use crate::epochs::{EpochState, Epochs};
use crate::evidence::Evidence;
use crate::vote::Vote;

impl<P: Clone> Peer<P> {
    /// True if this server leads, and the voters that were known to have intact data at the start
    /// of its epoch were no quorum. The others may have lost writes that it lacks.
    #[must_use]
    pub fn may_lack_writes(&self) -> bool {
        self.identity.as_ref().is_some_and(|state| state.may_lack_writes)
    }

    /// True if the voter's notifications have shown intact data. Otherwise it lacks data, or that is
    /// unknown: it still has a leader, or has not been heard.
    pub(super) fn has_intact_data(&self, voter: ServerId) -> bool {
        if self.last_report(voter) == Some(None) {
            return self.identity.as_ref().is_some_and(|state| state.candidates.contains(&voter));
        }
        self.evidence_of(voter).is_some_and(Evidence::has_intact_data)
    }

    pub(super) fn record_candidacy(&mut self, from: ServerId, vote: Vote) {
        let Some(state) = self.identity.as_mut().filter(|_| vote.leader == from) else { return };
        if vote.zxid > Zxid::ZERO {
            state.candidates.insert(from);
        } else {
            state.candidates.remove(&from);
        }
    }

    /// The evidence of a voter that has no leader, and is ready to take one.
    pub(super) fn evidence_of(&self, voter: ServerId) -> Option<Evidence> {
        if voter != self.me {
            return self.last_report(voter)??.evidence;
        }
        if self.role.epoch().is_some() || self.abstains() {
            return None;
        }

        let last = self.history.last();
        let own = self.identity.as_ref()?.own().filter(|it| it.is_committed && last > Zxid::ZERO);
        let ensemble = own.map(|own| own.id.0);
        let epoch = self.epochs.current();

        // A live copy that has been loaded still stands for the watermarks of the other copies.
        let durable = self.evidence.map_or(last, |it| it.durable.max(last));
        let intact = Evidence { ensemble, epoch, last, durable, remaining: last, is_intact: true };

        // The zxids of a standalone run prove nothing, so no history is known to cover them.
        let uncovered = |it| Evidence { last: Zxid::NONE, durable: Zxid(i64::MAX), ..it };
        match (self.history.is_lost(), self.has_standalone_writes) {
            (false, false) => Some(intact),
            (false, true) => None,
            (true, false) => self.evidence,
            (true, true) => self.evidence.map(uncovered),
        }
    }

    /// An established epoch outdates all evidence.
    pub(super) fn forget_evidence(&mut self) {
        self.evidence = None;
        self.has_standalone_writes = false;

        let Some(state) = &mut self.identity else { return };
        for report in state.reports.values_mut().flatten() {
            Arc::make_mut(report).evidence = None;
        }
    }

    /// Keeps an empty server from founding an ensemble without this voter. The claim outlasts the
    /// voter's restart, during which the servers that it has refused may be a quorum.
    pub(super) fn handle_data_claimed(&mut self, now_ms: i64, server: ServerId) {
        if self.config.is_voter(server) && self.claimed_data.insert(server) {
            self.update_least_history(now_ms);
        }
    }

    /// A reachable voter that has or has had data, or an absent one that is claimed to have some.
    pub(super) fn find_voter_with_data(&self) -> Option<ServerId> {
        self.config.voters().find(|voter| match self.last_report(*voter) {
            Some(report) => report.is_some_and(|report| {
                report.has_data || report.evidence.is_some_and(|it| it.durable > Zxid::ZERO)
            }),
            None => self.claimed_data.contains(voter),
        })
    }

    /// A reachable voter that is loading its files.
    pub(super) fn find_loader(&self) -> Option<ServerId> {
        let is_loading = |voter| self.last_report(voter).flatten().is_some_and(|it| it.is_loading);
        self.config.voters().find(|voter| is_loading(*voter))
    }

    /// Keeps an empty server from electing a history that is known not to be the newest.
    pub(super) fn update_least_history(&mut self, now_ms: i64) {
        let any_data = self.find_voter_with_data().map(|_| (Epoch::ZERO, Zxid(1)));
        let all = self.config.voters().filter_map(|voter| self.evidence_of(voter));
        let copies = all.filter(|it| it.is_live_copy()).map(|it| (it.epoch, it.last));
        let least = copies.chain(any_data).max().filter(|_| self.history.last() == Zxid::ZERO);

        let ctx = ElectionContext { now_ms, config: &self.config };
        self.election.set_least_history(least.unwrap_or(EMPTY), ctx);
    }

    /// Has an empty voter wait for the voters that may have better data than the present ones. It
    /// may have lost writes that it has acknowledged, so its vote stands for nothing (C-229).
    pub(super) fn update_empty_voter(&mut self, now_ms: i64) {
        let is_empty_voter = self.identity.is_some()
            && self.config.is_voter(self.me)
            && (self.epochs.current(), self.history.last()) == EMPTY;
        let is_absent = |voter| voter != self.me && self.last_report(voter).is_none();
        let hold = match self.find_loader() {
            Some(_) => Some(Hold::ForLoader),
            None => self.config.voters().any(is_absent).then_some(Hold::ForAbsent),
        };

        // Each change may decide the election, so one that restricts it comes first.
        let hold = hold.filter(|_| is_empty_voter);
        if hold.is_none() {
            self.update_least_history(now_ms);
        }
        self.election.set_hold(hold, ElectionContext { now_ms, config: &self.config });
        self.update_least_history(now_ms);
    }

    /// The voter that the evidence makes the leader. All voters come to the same result.
    fn find_leader_by_evidence(&self) -> Option<(ServerId, Evidence)> {
        // A voter without evidence may have had more than all the others.
        let evidence = |voter| Some((voter, self.evidence_of(voter)?));
        let all: Vec<_> = self.config.voters().map(evidence).collect::<Option<_>>()?;

        // Voters with intact data that are a quorum hold an ordinary election.
        if self.config.is_election_quorum(|voter| self.has_intact_data(voter)) {
            return None;
        }

        let is_fit = |(voter, own): &(ServerId, Evidence)| {
            self.config.may_lead(*voter, own.last)
                && own.may_lead(all.iter().map(|(_, other)| *other))
        };
        all.iter().copied().filter(is_fit).max_by_key(|(voter, own)| (own.is_intact, *voter))
    }

    /// Takes the leader that the evidence names. A live copy becomes an intact history first.
    pub(super) fn follow_evidence(&mut self, now_ms: i64) {
        if !matches!(self.role, Role::Looking) || !self.config.is_voter(self.me) {
            return;
        }
        let Some((leader, best)) = self.find_leader_by_evidence() else { return };

        if best.is_intact {
            let vote = Vote { epoch: best.epoch, zxid: best.last, leader };
            self.election.appoint(vote, ElectionContext { now_ms, config: &self.config });
            self.handle_elected(now_ms, leader);
        } else if leader == self.me {
            self.load_live_copy(best.last);

            // The vote carries the new evidence, from which the others draw the same conclusion.
            self.cast_vote(now_ms);
            self.follow_evidence(now_ms);
        }
    }

    /// Makes the live copy, whose log ends at `last`, this server's history.
    fn load_live_copy(&mut self, last: Zxid) {
        let stored = Epochs { accepted: self.epochs.accepted(), current: self.epochs.current() };
        self.epochs = EpochState::recover(stored, last.epoch());
        self.history.recover_upto(last);
        self.effects.push_back(Effect::LoadLiveCopy);
    }
}
