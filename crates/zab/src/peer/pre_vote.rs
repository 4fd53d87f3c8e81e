//! A learner's reaction to a silent leader, under fast failover. As in Raft's pre-vote, it asks the
//! voters first, and keeps following meanwhile.
//!
//! # Invariant
//! A learner leaves its leader early only if a quorum of voters does not hear that leader. So one
//! slow or half-connected member causes no election, and keeps its own link until `syncLimit`.

use base::{ServerId, mutant};

use super::{Effect, ElectionCause, Peer};
use crate::election::ElectionContext;
use crate::failover::{HEARTBEATS, heartbeat_interval_ms};
use crate::link::LeaderLostReason;
use crate::packet::Packet;
use crate::vote::{Notification, State};

const SILENT: Option<ElectionCause> = Some(ElectionCause::LeaderLost(LeaderLostReason::Silent));

impl<P: Clone> Peer<P> {
    /// Runs the silence timer, once per heartbeat interval.
    pub(super) fn tick_silence(&mut self, now_ms: i64) {
        let Some(link) = self.role.serving_link_mut() else { return };
        let Some(timer) = link.silence.as_mut().filter(|timer| timer.due_ms <= now_ms) else {
            return;
        };
        timer.due_ms = now_ms + heartbeat_interval_ms(timer.timeout_ms);
        timer.ticks += 1;
        let (timer, link) = (*timer, *link);
        if timer.ticks > 1 {
            // The leader's pings may be unread or delayed, and it must still hear this server.
            self.effects.push_back(Effect::Send(link.leader, Packet::Pong(0)));
        }
        if link.leader != link.elected {
            // The voters know nothing about an observer master, and another one will do.
            if timer.has_expired() && timer.ticks > 2 * HEARTBEATS {
                self.start_election(now_ms, SILENT);
            }
            return;
        }
        let was_suspecting =
            core::mem::replace(&mut self.failover.is_suspecting, timer.has_expired());
        if timer.has_expired() || was_suspecting {
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.announce_leader(timer.has_expired(), ctx);
            self.drain_election(now_ms);
            self.count_pre_votes(now_ms);
        }
    }

    /// Records that the leader's packets are not being read, so its silence means nothing.
    pub(super) fn handle_backpressure(&mut self) {
        if let Some(timer) = self.role.serving_link_mut().and_then(|link| link.silence.as_mut()) {
            timer.is_unread = true;
        }
    }

    /// Records that a long packet is arriving, which delays the heartbeats behind it.
    pub(super) fn handle_receiving(&mut self, now_ms: i64, from: ServerId) {
        if let Some(leader) = self.role.leader_mut() {
            leader.handle_receiving(from, now_ms);
        } else if let Some(link) = self.role.serving_link_mut().filter(|link| link.leader == from)
            && let Some(timer) = &mut link.silence
        {
            // The next tick still sends a ping, because the leader's are not being answered.
            (timer.ticks, timer.is_unread) = (timer.ticks.min(1), false);
        }
    }

    /// Records whether a voter's notification shows that it does not hear this server's leader.
    pub(super) fn record_pre_vote(&mut self, now_ms: i64, from: ServerId, report: Notification) {
        let Some(link) = self.role.serving_link().filter(|link| link.silence.is_some()) else {
            return;
        };
        let is_same = (report.vote.leader, report.vote.epoch) == (link.elected, link.epoch);
        let has_left = match report.state {
            State::Looking => true,
            State::Suspecting => is_same,
            State::Following | State::Leading => !is_same && report.vote.epoch >= link.epoch,
            State::Observing => false,
        };
        if has_left && self.config.is_voter(from) {
            self.failover.suspecters.insert(from, now_ms);
            self.count_pre_votes(now_ms);
        } else {
            self.failover.suspecters.remove(&from);
        }
    }

    /// Starts an election if neither this server nor a quorum hears the leader.
    fn count_pre_votes(&mut self, now_ms: i64) {
        let Some(link) = self.role.serving_link().copied() else { return };
        let Some(timer) = link.silence.filter(|timer| timer.has_expired()) else { return };
        // A voter that still does not hear the leader repeats that at each heartbeat.
        let is_recent = |at_ms: &i64| now_ms - at_ms <= timer.timeout_ms / 2;
        let agrees =
            |voter| voter == self.me || self.failover.suspecters.get(&voter).is_some_and(is_recent);
        let has_quorum = self.config.is_election_quorum(agrees);
        mutant!(PreVoteSkipped, let has_quorum = true);
        if has_quorum {
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.handle_unreachable(link.elected, ctx);
            self.start_election(now_ms, SILENT);
        }
    }
}
