//! Detects an elected leader that falls silent before this server has joined its epoch.
//!
//! The quorum link is idle while either side waits for its disk, so the learner asks on the election
//! link, with a pre-vote. It does so for `syncLimit` after it has served with fast failover, since
//! ZooKeeper may have had no election in that time. If a voter suspects the leader, it also does so
//! for the first `syncLimit` of the join. A longer synchronization is too costly to give up.

use base::ServerId;

use super::Peer;
use super::role::Role;
use crate::contract::{ElectionCause, LeaderLostReason};
use crate::election::ElectionContext;

/// The leader is left after this many half timeouts of silence, plus one per failed attempt.
const SILENT_TICKS_MAX: u32 = 3;

/// A synchronizing learner's timer for the silence of its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct JoinTimer {
    pub(super) due_ms: i64,
    interval_ms: i64,
    /// The number of times that the timer has fired since the leader was last heard.
    ticks: u32,
}

impl<P: Clone> Peer<P> {
    /// Starts or stops the timer, after each input.
    pub(super) fn watch_join(&mut self, now_ms: i64) {
        let is_joining = matches!(&self.role, Role::Learning(it) if it.link.leader == it.link.elected)
            && self.failover.watches_joins_from_ms > Some(now_ms - self.timing.sync_ms);
        let timeout_ms =
            self.failover.served_timeout_ms.or(self.timing.failover_ms).filter(|_| is_joining);
        self.failover.join_timer = timeout_ms.map(|timeout_ms| {
            let interval_ms = (timeout_ms / 2).max(1);
            let new = JoinTimer { due_ms: now_ms + interval_ms, interval_ms, ticks: 0 };
            self.failover.join_timer.unwrap_or(new)
        });
    }

    /// Handles another voter's pre-vote against `leader`, whose quorum may need this server.
    pub(super) fn watch_suspected_leader(&mut self, leader: ServerId) {
        if matches!(&self.role, Role::Learning(learner) if learner.link.elected == leader) {
            self.failover.watches_joins_from_ms = Some(self.failover.join_started_ms);
        }
    }

    /// Records a packet or a notification.
    pub(super) fn record_heard(&mut self, from: ServerId) {
        if let Some(timer) = &mut self.failover.join_timer
            && self.role.is_linked_to(from)
        {
            timer.ticks = 0;
        }
    }

    /// Asks the leader for a sign of life, or leaves it if the others can elect another.
    pub(super) fn tick_join(&mut self, now_ms: i64) {
        let Role::Learning(learner) = &self.role else { return };
        let Some(timer) = self.failover.join_timer.as_mut().filter(|it| it.due_ms <= now_ms) else {
            return;
        };
        (timer.due_ms, timer.ticks) = (now_ms + timer.interval_ms, timer.ticks + 1);
        let leader = learner.link.elected;
        let may_vote = |voter| voter != leader && !self.election.is_lost(voter);
        if timer.ticks > SILENT_TICKS_MAX + self.failures
            && self.config.is_election_quorum(may_vote)
        {
            let ctx = ElectionContext { now_ms, config: &self.config };
            self.election.handle_unreachable(leader, ctx);
            self.start_election(now_ms, Some(ElectionCause::LeaderLost(LeaderLostReason::Timeout)));
        } else {
            self.election.ask_leader();
        }
    }
}
