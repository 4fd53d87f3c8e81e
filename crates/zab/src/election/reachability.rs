//! The election rules that Java lacks. An election never waits for a voter that is known to be down.
//! Under fast failover, a server also votes only for a candidate that it could follow.
//!
//! For example, server 3 has the longest log, but reaches only server 2 of five. Java's servers adopt
//! the vote that 2 relays, elect 3, and wait `initLimit` for it. Here the others ignore that vote.

use alloc::collections::BTreeSet;

use base::ServerId;

use super::tally::Tally;
use crate::config::ConfigState;
use crate::vote::{Notification, State, Vote};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reachability {
    /// Voters that are unreachable or abstain.
    lost: BTreeSet<ServerId>,
    /// False for Java's rules.
    ignores_relayed_votes: bool,
}

impl Reachability {
    pub(super) fn set_ignores_relayed_votes(&mut self, ignores: bool) {
        self.ignores_relayed_votes = ignores;
    }

    pub(super) fn set_lost(&mut self, server: ServerId, is_lost: bool, config: &ConfigState) {
        if !is_lost {
            self.lost.remove(&server);
        } else if config.is_voter(server) {
            // Any id may connect, so the set must not grow with the other servers.
            self.lost.insert(server);
        }
    }

    pub(super) fn is_lost(&self, voter: ServerId) -> bool {
        self.lost.contains(&voter)
    }

    /// True if this server may adopt the vote in a notification: its candidate is the sender, or has
    /// been heard in this round.
    pub(super) fn hears_candidate(
        &self,
        from: ServerId,
        notification: Notification,
        round: i64,
        tally: &Tally,
    ) -> bool {
        let candidate = notification.vote.leader;
        if !self.ignores_relayed_votes || candidate == from {
            return true;
        }

        notification.round == round && tally.get(candidate).is_some() && !self.is_lost(candidate)
    }

    /// The candidate to leave out after an attempt to join it has `failed`.
    pub(super) fn shunned_after(&self, failed: Option<ServerId>) -> Option<ServerId> {
        failed.filter(|_| self.ignores_relayed_votes)
    }

    /// True if an undecided round should end: a quorum takes part in it, apart from this server's
    /// candidate. With Java's rules, such a quorum comes to agree.
    pub(super) fn is_split(
        &self,
        me: ServerId,
        vote: Vote,
        tally: &Tally,
        config: &ConfigState,
    ) -> bool {
        let takes_part = |voter| {
            (voter == me || voter != vote.leader)
                && tally.get(voter).is_some_and(|it| it.state == State::Looking)
        };
        self.ignores_relayed_votes && takes_part(me) && config.is_election_quorum(takes_part)
    }
}

/// The candidate to leave out after a split round: the best one, since too few voters hear it.
pub(super) fn shunned_after_split(me: ServerId, vote: Vote, tally: &Tally) -> Option<ServerId> {
    (vote.leader != me && tally.votes().all(|other| other <= vote)).then_some(vote.leader)
}
