//! Which servers can reach each other when the membership changes.
//!
//! A server dials only the addresses in its own committed and pending list. An election connection
//! then carries votes in both directions, until one of its ends stops.

use base::ServerId;
use node::encode_notification;
use node::zab::Notification;

use super::Simulation;
use super::peers::{PeerEvent, number};
use crate::model::members::Ports;
use crate::process::MembershipMode;

impl Simulation {
    /// True if one of `from`'s lists has the port on which `to` listens.
    pub(super) fn can_dial(&self, from: usize, to: usize, port: fn(Ports) -> u16) -> bool {
        let lists = self.hosts[from].lists.iter().flat_map(|lists| lists.both());
        let mut known = lists.filter_map(|list| list.members.get(&to));
        self.mode == MembershipMode::Fixed
            || known.any(|member| port(member.ports) == port(self.hosts[to].ports))
    }

    /// True if votes can travel between two servers without a new connection.
    pub(super) fn has_election_link(&self, one: usize, other: usize) -> bool {
        match self.mode {
            MembershipMode::Fixed => self.hosts[other].process.is_some(),
            _ => self.peers.election_links.contains(&(one.min(other), one.max(other))),
        }
    }

    /// Sends a vote, on a new connection if there is none.
    pub(super) fn notify(&mut self, from: usize, to: ServerId, vote: Notification) {
        let last_heard = self.peers.last_voters.get(&(from, to)).copied();
        let to =
            last_heard.filter(|host| self.has_election_link(from, *host)).unwrap_or(number(to));
        self.peers.votes.insert((from, to), vote);
        if self.has_election_link(from, to) {
            self.send_vote(from, to);
        } else if self.hosts[to].process.is_some()
            && self.can_dial(from, to, |it| it.election)
            && self.admit_caller(from, to)
            && self.admit_caller(to, from)
        {
            self.peers.election_links.insert((from.min(to), from.max(to)));
            self.send_vote(from, to);
            self.resend_vote(to, from);
        } else {
            self.schedule_unreachable(to, from);
        }
    }

    /// Sends the last vote that `from` had for `to`, with the configuration that it has now.
    fn send_vote(&mut self, from: usize, to: usize) {
        let process = self.hosts[from].process.as_ref();
        let membership = process.and_then(|process| process.membership.as_ref());
        if let Some((vote, membership)) = self.peers.votes.get(&(from, to)).zip(membership) {
            let identity = process.and_then(|process| process.identity_report());
            let message = Box::new(encode_notification(*vote, membership, identity.as_ref()));
            self.send_to_peer(from, to, PeerEvent::Vote(from, self.hosts[to].generation, message));
        }
    }

    /// Repeats the last vote on a new connection. A paused process only answers when it resumes.
    fn resend_vote(&mut self, from: usize, to: usize) {
        if self.hosts[from].paused_until_us <= self.now_us {
            self.send_vote(from, to);
        }
    }

    /// Resends the peers' current votes to a server that has just started. With addresses, that
    /// happens when a connection is made.
    pub(super) fn resend_votes(&mut self, server: usize) {
        if self.mode == MembershipMode::Fixed {
            (0..self.hosts.len()).for_each(|from| self.resend_vote(from, server));
        }
    }

    /// Ends the election connections of a server that stops, and notifies their other ends.
    pub(super) fn close_election_links(&mut self, server: usize) {
        self.peers.votes.retain(|(from, _), _| *from != server);
        for other in (0..self.hosts.len()).filter(|other| *other != server) {
            if self.peers.election_links.remove(&(server.min(other), server.max(other))) {
                self.send_to_peer(server, other, PeerEvent::Unreachable(server));
            } else if self.mode == MembershipMode::Fixed && self.hosts[other].process.is_some() {
                self.schedule_unreachable(server, other);
            }
        }
    }
}
