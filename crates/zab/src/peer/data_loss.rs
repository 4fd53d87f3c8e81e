//! Elections among voters whose files are damaged.
//!
//! # Invariant
//! A damaged voter counts for a leader only if all voters are present, those with intact data are
//! no quorum, and that leader satisfies the [`Evidence`] of all.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{ServerId, Zxid};

use super::Peer;
use super::role::Role;
use crate::contract::Effect;
use crate::election::ElectionContext;
use crate::epochs::{EpochState, Epochs};
use crate::evidence::Evidence;
use crate::vote::Vote;

impl<P: Clone> Peer<P> {
    /// True if this server leads, and the voters that were no witnesses at the start of its epoch
    /// were a quorum. They may have lost writes that it lacks.
    #[must_use]
    pub fn may_lack_writes(&self) -> bool {
        self.identity.as_ref().is_some_and(|state| state.may_lack_writes)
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
        state.notifications.clear();
        for report in state.reports.values_mut().flatten() {
            Arc::make_mut(report).evidence = None;
        }
    }

    /// The voter that the evidence makes the leader. All voters come to the same result.
    fn find_leader_by_evidence(&self) -> Option<(ServerId, Evidence)> {
        // A voter without evidence may have had more than all the others.
        let evidence = |voter| Some((voter, self.evidence_of(voter)?));
        let all: Vec<_> = self.config.voters().map(evidence).collect::<Option<_>>()?;

        // Voters with intact data that are a quorum hold an ordinary election.
        let has_intact_data =
            |voter| self.evidence_of(voter).is_some_and(Evidence::has_intact_data);
        if self.config.is_election_quorum(has_intact_data) {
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
