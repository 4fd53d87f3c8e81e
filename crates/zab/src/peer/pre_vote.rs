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
use crate::detector::{SilenceTimer, Stance};
use crate::election::ElectionContext;
use crate::packet::{KEEPALIVE, Packet};
use crate::vote::{Notification, State};

impl<P: Clone> Peer<P> {
    /// Runs the silence timer, once per heartbeat interval.
    pub(super) fn tick_silence(&mut self, now_ms: i64) {
        let Some(link) = self.role.serving_link_mut() else { return };
        let Some(timer) = link.silence.as_mut().filter(|timer| timer.due_ms() <= now_ms) else {
            return;
        };
        if timer.tick(now_ms) {
            self.effects.push_back(Effect::Send(link.leader, Packet::Pong(KEEPALIVE)));
        }

        let timer = *timer;
        if link.leader == link.elected {
            self.update_pre_vote(now_ms, timer);
            self.count_pre_votes(now_ms);
        } else if timer.has_expired() {
            // The voters know nothing about an observer master, and another one will do.
            self.start_election(now_ms, Some(ElectionCause::LeaderLost(LeaderLostReason::Silent)));
        }
    }

    /// Sends, repeats or retracts this server's pre-vote.
    fn update_pre_vote(&mut self, now_ms: i64, timer: SilenceTimer) {
        // With a slow disk, an election could take much longer than the leader stays silent.
        let is_voter = self.config.is_voter(self.me);
        if is_voter && timer.is_about_to_expire() {
            self.probe_disk();
        } else {
            self.detector.disk.forget_probe();
        }

        let is_slow = is_voter && !self.detector.disk.is_fast();
        let suspects = timer.has_expired() && !is_slow;
        if self.detector.pre_votes.set_suspecting(suspects, now_ms) {
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.announce_leader(suspects, ctx);
            self.drain_election(now_ms);
        }
    }

    /// Records that the leader's packets are not being read, so its silence means nothing.
    pub(super) fn handle_backpressure(&mut self) {
        if let Some(timer) = self.role.serving_link_mut().and_then(|link| link.silence.as_mut()) {
            timer.record_backpressure();
        }
    }

    /// Records that a long packet is arriving, which delays the heartbeats behind it.
    pub(super) fn handle_receiving(&mut self, now_ms: i64, from: ServerId) {
        if let Some(leader) = self.role.leader_mut() {
            leader.handle_receiving(from, now_ms);
        } else if let Some(link) = self.role.serving_link_mut().filter(|link| link.leader == from)
            && let Some(timer) = &mut link.silence
        {
            mutant!(LongPacketIsSilence, return);
            timer.record_data(now_ms);
        }
    }

    /// Records what a notification shows about its sender, and about this server's leader.
    pub(super) fn record_report(&mut self, now_ms: i64, from: ServerId, report: Notification) {
        // Every pre-vote is answered, if not by a pre-vote, so its sender can tell an outage.
        if report.state == State::Suspecting && !self.detector.pre_votes.is_suspecting() {
            self.election.answer_pre_vote(from);
        }

        if self.timing.failover_ms.is_none() || !self.config.is_voter(from) {
            return;
        }

        if report.is_abstention() {
            self.detector.stall.record_abstention(from, now_ms);
        }
        if report.state == State::Looking {
            self.detector.timeout.record_looking(from, report.round, now_ms, &self.timing);
        }

        let Some((epoch, timeout_ms)) = self.role.epoch().zip(self.role.failover_timeout_ms())
        else {
            return;
        };
        let leader = self.role.serving_link().map_or(self.me, |link| link.elected);
        let stance = Stance::toward(leader, epoch, report);
        self.detector.pre_votes.record(from, stance, now_ms, timeout_ms, &self.timing);

        self.count_pre_votes(now_ms);
        self.check_deserted(now_ms);
    }

    /// Starts an election if neither this server nor a quorum hears the leader.
    fn count_pre_votes(&mut self, now_ms: i64) {
        let Some(link) = self.role.serving_link().copied() else { return };
        let Some(timer) = link.silence.filter(|timer| timer.has_expired()) else { return };

        let agrees = |voter: ServerId| {
            if voter == self.me {
                self.detector.disk.is_fast()
            } else {
                self.detector.pre_votes.is_against(voter, now_ms, timer.timeout_ms())
            }
        };
        let has_quorum = self.config.is_election_quorum(agrees);
        mutant!(PreVoteSkipped, let has_quorum = true);

        // Without a quorum against the leader, the fault may be this server's own link.
        if has_quorum {
            self.detector.timeout.record_deposed(link.elected, now_ms - timer.silence_ms());
            self.leave_leader(now_ms, link.elected, LeaderLostReason::Silent);
        }
    }

    /// Makes a leader step down once it has evidence that its quorum is gone.
    pub(super) fn check_deserted(&mut self, now_ms: i64) {
        let is_replaceable = self.is_dispensable(self.me);
        self.try_with_role(now_ms, |role, _, ctx| {
            if role.leader().is_some_and(|leader| leader.is_deserted(is_replaceable, ctx)) {
                return Err(ElectionCause::SteppedDown(StepDownReason::QuorumLost));
            }
            Ok(())
        });
    }
}
