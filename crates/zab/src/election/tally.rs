//! Counts the votes of an election.

use alloc::collections::BTreeMap;

use base::ServerId;

use crate::config::ConfigState;
use crate::vote::{Notification, State, Vote};

/// The counting server's own vote.
#[derive(Clone, Copy)]
pub(super) struct Ballot {
    pub(super) me: ServerId,
    pub(super) vote: Vote,
    pub(super) round: i64,
    pub(super) abstains: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Tally {
    /// Each voter's latest notification in this round (Java's `recvset`).
    received: BTreeMap<ServerId, Notification>,
    /// The latest notification of each server that has a leader, in any round (Java's
    /// `outofelection`).
    out_of_election: BTreeMap<ServerId, Notification>,
}

impl Tally {
    pub(super) fn record(&mut self, voter: ServerId, notification: Notification) {
        self.received.insert(voter, notification);
    }

    pub(super) fn withdraw(&mut self, voter: ServerId) {
        self.received.remove(&voter);
    }

    pub(super) fn clear_round(&mut self) {
        self.received.clear();
    }

    /// The voter's latest notification in this round.
    pub(super) fn get(&self, voter: ServerId) -> Option<&Notification> {
        self.received.get(&voter)
    }

    pub(super) fn votes(&self) -> impl Iterator<Item = Vote> {
        self.received.values().map(|notification| notification.vote)
    }

    /// True if the voter has cast this server's vote in the current round.
    pub(super) fn has_agreed(&self, own: Ballot, voter: ServerId) -> bool {
        let Some(other) = self.get(voter) else { return false };
        let mine = own.vote;

        // Once the candidate has established its epoch, a follower's vote carries that epoch.
        let has_joined = other.state == State::Following
            && mine.leader != own.me
            && other.vote.epoch > mine.epoch
            && Vote { epoch: mine.epoch, ..other.vote } == mine;
        other.round == own.round && (other.vote == mine || has_joined)
    }

    pub(super) fn has_quorum(&self, own: Ballot, config: &ConfigState) -> bool {
        own.vote != Vote::NONE && config.is_election_quorum(|voter| self.has_agreed(own, voter))
    }

    /// Records a notification from a server that has a leader. Returns true if a quorum follows
    /// that leader and the leader itself reports LEADING. This server counts toward the quorum only
    /// in the same round. Joining is always safe, so a quorum of the leader's own list is enough.
    pub(super) fn record_decided(
        &mut self,
        own: Ballot,
        from: ServerId,
        notification: Notification,
        config: &ConfigState,
    ) -> bool {
        let Notification { vote, round, state } = notification;

        // With an oracle, a leader may have no follower that could vouch for it.
        if config.is_oracle_active() && state == State::Leading && from == vote.leader {
            return true;
        }

        let leads = |votes: &BTreeMap<ServerId, Notification>| {
            if vote.leader == own.me {
                round == own.round
            } else {
                votes.get(&vote.leader).is_some_and(|leader| leader.state == State::Leading)
            }
        };

        if round == own.round {
            self.received.insert(from, notification);
            if self.is_chosen_in_round(own, vote, config) && leads(&self.received) {
                return true;
            }
        }

        self.out_of_election.insert(from, notification);
        self.is_followed_by_quorum(vote, config) && leads(&self.out_of_election)
    }

    /// True if a quorum votes for this candidate or follows it, in the counting server's round.
    /// That server counts whatever its own vote is, unless it abstains.
    fn is_chosen_in_round(&self, own: Ballot, vote: Vote, config: &ConfigState) -> bool {
        let follows = |other: &Notification| match other.state {
            State::Looking => other.vote == vote && other.round == own.round,
            State::Following | State::Leading | State::Observing | State::Suspecting => {
                other.vote.leader == vote.leader
            }
        };
        let supports = |server: ServerId| {
            if server == own.me { !own.abstains } else { self.get(server).is_some_and(follows) }
        };

        // Leading takes the joint quorum. A joiner that has missed the change follows too early.
        if vote.leader == own.me {
            config.is_election_quorum(supports)
        } else {
            config.config_of(vote.leader).quorum.is_met(supports)
        }
    }

    /// True if a quorum of other servers reports this leader and epoch, in whatever round.
    fn is_followed_by_quorum(&self, vote: Vote, config: &ConfigState) -> bool {
        let follows = |other: &Notification| {
            other.vote.leader == vote.leader && other.vote.epoch == vote.epoch
        };

        // This server hears no voter that only the leader's list has, such as one that is being
        // removed. It would otherwise stay out until the next election.
        let supports = |server| {
            !config.is_voter(server) || self.out_of_election.get(&server).is_some_and(follows)
        };
        config.config_of(vote.leader).quorum.is_met(supports)
    }
}
