//! The state of fast failover: silence of the leader is detected by frequent heartbeats, instead of
//! after `syncLimit`.
//!
//! The leader turns it on once every voter has announced support, and tells its learners the
//! timeout ([`Packet::Failover`](crate::Packet::Failover)). Silence is counted in heartbeat
//! intervals that this process has lived through, so its own pause is not blamed on a peer.
//!
//! # Invariant
//! No timer here affects which transactions are committed. It only decides when a role ends.

use alloc::collections::{BTreeMap, BTreeSet};

use base::{Epoch, ServerId};

use crate::config::ConfigState;
use crate::packet::FailoverStatus;
use crate::peer::JoinTimer;
use crate::timing::Timing;
use crate::vote::{Notification, State};

/// The number of heartbeat intervals in the failover timeout.
pub(crate) const HEARTBEATS: i64 = 6;

/// An absence of more than this many configured timeouts is worth an election.
const SHORT_ABSENCE_TIMEOUTS: i64 = 4;

/// What a voter's notification shows about this server's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stance {
    /// The voter follows that leader, or cannot help to replace it.
    Neutral,
    Suspects,
    Looks,
    /// The voter has another leader, with this epoch in its vote.
    Moved(Epoch),
}

impl Stance {
    pub(crate) fn toward(leader: ServerId, epoch: Epoch, report: Notification) -> Stance {
        let vote = report.vote;
        let is_same = (vote.leader, vote.epoch) == (leader, epoch);
        match report.state {
            State::Looking if !report.is_abstention() => Stance::Looks,
            State::Suspecting if is_same => Stance::Suspects,
            State::Following | State::Leading if !is_same && vote.epoch >= epoch => {
                Stance::Moved(vote.epoch)
            }
            State::Looking
            | State::Suspecting
            | State::Following
            | State::Leading
            | State::Observing => Stance::Neutral,
        }
    }
}

/// A voter's last notification to a server that has a leader, or is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct VoterReport {
    pub(crate) stance: Stance,
    pub(crate) at_ms: i64,
    /// The voter's pre-vote counts from this time.
    pub(crate) counts_from_ms: i64,
}

/// What fast failover remembers across roles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FailoverState {
    /// The voters that are known to support it, from their own word or from a leader's.
    pub(crate) supporters: BTreeSet<ServerId>,
    pub(crate) reports: BTreeMap<ServerId, VoterReport>,
    /// When this server has sent its first pre-vote, until the retraction.
    pub(crate) suspects_since_ms: Option<i64>,
    /// When each voter has last abstained.
    pub(crate) abstentions: BTreeMap<ServerId, i64>,
    /// When this server has last yielded an election, if it has not served since.
    pub(crate) yielded_at_ms: Option<i64>,
    /// The silent leader that this server has left, and when it was last heard.
    pub(crate) deposed: Option<(ServerId, i64)>,
    /// The lower bound of the timeout after a short absence, in microseconds.
    pub(crate) backoff_us: i64,
    /// True if the leader has named this server as its successor, until the next role begins.
    pub(crate) is_successor: bool,
    /// The timeout of the role that has just ended, if it had fast failover.
    pub(crate) previous_timeout_ms: Option<i64>,
    /// The timeout of the last role that had a leader, if it had fast failover. Unlike
    /// `previous_timeout_ms`, it outlasts failed attempts to connect.
    pub(crate) served_timeout_ms: Option<i64>,
    /// When this server has last begun to connect to a leader.
    pub(crate) join_started_ms: i64,
    /// For `syncLimit` from this time, a joining learner runs the `join_timer`.
    pub(crate) watches_joins_from_ms: Option<i64>,
    pub(crate) join_timer: Option<JoinTimer>,
    /// Before this time, a short disk stall starts no hand-over.
    pub(crate) stall_backoff_until_ms: i64,
}

impl FailoverState {
    /// True if the other voters, and the rule for a quorum, allow fast failover.
    pub(crate) fn is_supported(&self, me: ServerId, config: &ConfigState) -> bool {
        config.voters().all(|voter| voter == me || self.supporters.contains(&voter))
            && !config.is_oracle_active()
    }

    /// Records the end of a role that had this timeout.
    pub(crate) fn end_role(&mut self, timeout_ms: Option<i64>, had_leader: bool, now_ms: i64) {
        self.reports.clear();
        (self.suspects_since_ms, self.previous_timeout_ms) = (None, timeout_ms);
        if had_leader {
            (self.served_timeout_ms, self.yielded_at_ms) = (timeout_ms, None);
            self.watches_joins_from_ms = timeout_ms.map(|_| now_ms);
        }
    }

    /// Forgets what a server that is now unreachable has reported.
    pub(crate) fn forget(&mut self, server: ServerId) {
        self.reports.remove(&server);
        self.abstentions.remove(&server);
    }

    pub(crate) fn has_abstained_since(&self, voter: ServerId, since_ms: i64) -> bool {
        self.abstentions.get(&voter).is_some_and(|at_ms| *at_ms >= since_ms)
    }

    /// Records that a leader was out of touch with its quorum, and has come back. If that was only
    /// a little longer than the configured timeout, the next such absence causes no election.
    pub(crate) fn record_absence(&mut self, absence_ms: i64, timing: &Timing) {
        let base_ms = timing.failover_ms.unwrap_or(0);
        let short_ms = SHORT_ABSENCE_TIMEOUTS * base_ms;
        if (base_ms..=short_ms).contains(&absence_ms) {
            let backoff_ms = (2 * absence_ms).min(short_ms + base_ms);
            self.backoff_us = self.backoff_us.max(backoff_ms * 1000);
        }
    }
}

/// After a hand-over because of a disk stall, neither server starts another for this long.
pub(crate) const STALL_BACKOFF_MS: i64 = 30_000;

/// A learner's timer for the silence of its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SilenceTimer {
    pub(crate) timeout_ms: i64,
    pub(crate) due_ms: i64,
    /// The number of times that the timer has fired since the leader's last packet.
    pub(crate) ticks: i64,
    /// True from backpressure until the next packet. The leader's silence then means nothing.
    pub(crate) is_unread: bool,
    /// True if part of a packet has arrived since the timer last fired.
    pub(crate) is_receiving: bool,
    /// True while the leader reports that it hears no quorum.
    is_isolated: bool,
}

impl SilenceTimer {
    /// Returns `None` for a timeout of 0, which turns fast failover off.
    pub(crate) fn start(status: FailoverStatus, now_ms: i64) -> Option<SilenceTimer> {
        let (timeout_ms, is_isolated) = (status.timeout_ms.into(), status.is_isolated);
        let due_ms = now_ms + heartbeat_interval_ms(timeout_ms);
        let timer = SilenceTimer {
            timeout_ms,
            due_ms,
            ticks: 0,
            is_unread: false,
            is_receiving: false,
            is_isolated,
        };
        (timeout_ms > 0).then_some(timer)
    }

    /// Records that data has arrived, which ends the silence beyond `ticks`.
    pub(crate) fn rewind_to(&mut self, ticks: i64) {
        self.is_unread = false;
        if !self.is_isolated {
            self.ticks = self.ticks.min(ticks);
        }
    }

    /// True once the leader has been silent for the whole timeout.
    pub(crate) fn has_expired(self) -> bool {
        self.ticks > HEARTBEATS && !self.is_unread
    }
}

pub(crate) fn heartbeat_interval_ms(timeout_ms: i64) -> i64 {
    (timeout_ms / HEARTBEATS).max(1)
}
