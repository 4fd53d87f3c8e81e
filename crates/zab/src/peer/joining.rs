//! Feeds the detector's watch of a join, and acts on its [verdict](JoinVerdict).

use base::ServerId;

use super::Peer;
use super::role::Role;
use crate::contract::LeaderLostReason;
use crate::detector::JoinVerdict;

impl<P: Clone> Peer<P> {
    /// Starts or stops the timer, after each input.
    pub(super) fn watch_join(&mut self, now_ms: i64) {
        let is_joining =
            matches!(&self.role, Role::Learning(it) if it.link.leader == it.link.elected);
        let timeout_ms = self.detector.timeout.served_ms().filter(|_| is_joining);
        self.detector.join.update(timeout_ms, now_ms, &self.timing);
    }

    /// Records a packet or a notification.
    pub(super) fn record_heard(&mut self, from: ServerId) {
        if self.role.is_linked_to(from) {
            self.detector.join.record_heard();
        }
    }

    pub(super) fn tick_join(&mut self, now_ms: i64) {
        let Role::Learning(learner) = &self.role else { return };
        let leader = learner.link.elected;
        let has_other_quorum = self.is_dispensable(leader);

        match self.detector.join.tick(now_ms, self.failures, has_other_quorum) {
            JoinVerdict::Wait => {}
            JoinVerdict::Ask => self.election.ask_leader(),
            JoinVerdict::Leave => self.leave_leader(now_ms, leader, LeaderLostReason::Timeout),
        }
    }
}
