//! A learner's reaction to a silent leader, under fast failover. As in Raft's pre-vote, it asks the
//! voters first, and keeps following meanwhile. The leader reads the same reports of the voters.
//!
//! # Invariant
//! A learner leaves its leader early only if a quorum of voters does not hear that leader, and
//! could establish another. So one slow or half-connected member causes no election, and keeps its
//! own link until `syncLimit`.

use base::{ServerId, mutant};

use super::Peer;
use crate::contract::{Effect, ElectionCause, LeaderLostReason, StepDownReason};
use crate::election::ElectionContext;
use crate::failover::{HEARTBEATS, Stance, VoterReport, heartbeat_interval_ms};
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
        let is_receiving = core::mem::take(&mut timer.is_receiving);
        let (timer, link) = (*timer, *link);
        if timer.ticks > 1 && (timer.is_unread || is_receiving) {
            // The leader's pings are unread or delayed, and it must still hear this server. It must
            // not count on a server that receives nothing.
            self.effects.push_back(Effect::Send(link.leader, Packet::Pong(0)));
        }
        if link.leader != link.elected {
            // The voters know nothing about an observer master, and another one will do.
            if timer.has_expired() && timer.ticks > 2 * HEARTBEATS {
                self.start_election(now_ms, SILENT);
            }
            return;
        }
        // With a slow disk, an election could take much longer than the leader stays silent.
        let is_voter = self.config.is_voter(self.me);
        if is_voter && timer.ticks >= HEARTBEATS && !timer.is_unread {
            self.probe_disk(now_ms);
        } else {
            self.disk.forget_probe();
        }
        let is_slow = is_voter && !self.disk.is_fast();
        let (suspects, since_ms) =
            (timer.has_expired() && !is_slow, self.failover.suspects_since_ms);
        self.failover.suspects_since_ms = suspects.then_some(since_ms.unwrap_or(now_ms));
        if suspects || since_ms.is_some() {
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.announce_leader(suspects, ctx);
            self.drain_election(now_ms);
        }
        self.count_pre_votes(now_ms);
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
            timer.rewind_to(1);
            timer.is_receiving = true;
        }
    }

    /// Records what a notification shows about its sender, and about this server's leader.
    pub(super) fn record_report(&mut self, now_ms: i64, from: ServerId, report: Notification) {
        // Every pre-vote is answered, if not by a pre-vote, so its sender can tell an outage.
        if report.state == State::Suspecting && self.failover.suspects_since_ms.is_none() {
            self.election.answer_pre_vote(from);
        }
        if self.timing.failover_ms.is_none() || !self.config.is_voter(from) {
            return;
        }
        if report.is_abstention() {
            self.failover.abstentions.insert(from, now_ms);
        }
        if report.state == State::Suspecting {
            self.watch_suspected_leader(report.vote.leader);
        }
        // A server that has restarted begins with round 1.
        if report.state == State::Looking
            && let Some((_, heard_ms)) = self.failover.deposed.take_if(|(old, _)| *old == from)
            && report.round > 1
        {
            self.failover.record_absence(now_ms - heard_ms, &self.timing);
        }
        let Some((epoch, timeout_ms)) = self.role.epoch().zip(self.role.failover_timeout_ms())
        else {
            return;
        };
        let leader = self.role.serving_link().map_or(self.me, |link| link.elected);
        let stance = Stance::toward(leader, epoch, report);
        let counts_from_ms = self.pre_vote_counts_from_ms(now_ms, from, timeout_ms);
        self.failover.reports.insert(from, VoterReport { stance, at_ms: now_ms, counts_from_ms });
        self.count_pre_votes(now_ms);
        self.check_deserted(now_ms);
    }

    /// A voter that answers late was cut off from this server too, so the fault may have been the
    /// network's. TCP doubles its delay with each retransmission, so the leader's link may need as
    /// long again as the outage has lasted.
    fn pre_vote_counts_from_ms(&self, now_ms: i64, voter: ServerId, timeout_ms: i64) -> i64 {
        let Some(since_ms) = self.failover.suspects_since_ms else { return now_ms };
        let last = self.failover.reports.get(&voter).filter(|last| last.at_ms >= since_ms);
        let gap_ms = now_ms - last.map_or(since_ms, |last| last.at_ms);
        let (outage_ms, margin_ms) = (timeout_ms + gap_ms, self.timing.failover_ms.unwrap_or(0));
        let delay_ms = if gap_ms > timeout_ms / 2 { outage_ms + margin_ms } else { 0 };
        (now_ms + delay_ms).max(last.map_or(now_ms, |last| last.counts_from_ms))
    }

    /// Starts an election if neither this server nor a quorum hears the leader.
    fn count_pre_votes(&mut self, now_ms: i64) {
        let Some(link) = self.role.serving_link().copied() else { return };
        let Some(timer) = link.silence.filter(|timer| timer.has_expired()) else { return };
        let is_against = |report: &VoterReport| {
            // Pre-votes, and so their answers, are repeated at each heartbeat.
            let is_recent = now_ms - report.at_ms <= timer.timeout_ms / 2;
            match report.stance {
                Stance::Neutral => false,
                Stance::Suspects => is_recent && now_ms >= report.counts_from_ms,
                Stance::Looks => is_recent,
                Stance::Moved(_) => true,
            }
        };
        let agrees = |voter| match voter == self.me {
            true => self.disk.is_fast(),
            false => self.failover.reports.get(&voter).is_some_and(is_against),
        };
        let has_quorum = self.config.is_election_quorum(agrees);
        mutant!(PreVoteSkipped, let has_quorum = true);
        if has_quorum {
            let silence_ms = timer.ticks * heartbeat_interval_ms(timer.timeout_ms);
            self.failover.deposed = Some((link.elected, now_ms - silence_ms));
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.handle_unreachable(link.elected, ctx);
            self.start_election(now_ms, SILENT);
        }
    }

    /// Makes a leader step down once it has evidence that its quorum is gone.
    pub(super) fn check_deserted(&mut self, now_ms: i64) {
        let is_replaceable = self.is_dispensable();
        self.try_with_role(now_ms, |role, _, ctx| {
            match role.leader().is_some_and(|leader| leader.is_deserted(is_replaceable, ctx)) {
                true => Err(ElectionCause::SteppedDown(StepDownReason::QuorumLost)),
                false => Ok(()),
            }
        });
    }
}
