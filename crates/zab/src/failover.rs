//! The state of fast failover: silence of the leader is detected by frequent heartbeats, instead of
//! after `syncLimit`.
//!
//! The leader turns it on once every voter has announced support, and tells its learners the
//! timeout ([`Packet::Failover`](crate::Packet::Failover)). Silence is counted in heartbeat
//! intervals that this process has lived through, so its own pause is not blamed on a peer.
//!
//! # Invariant
//! Nothing here affects which transactions are committed. It only decides when a role ends.

use alloc::collections::{BTreeMap, BTreeSet};

use base::ServerId;

/// The number of heartbeat intervals in the failover timeout.
pub(crate) const HEARTBEATS: i64 = 6;

/// What fast failover remembers across roles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FailoverState {
    /// The voters that are known to support it, from their own word or from a leader's.
    pub(crate) supporters: BTreeSet<ServerId>,
    /// When each voter last reported that it does not hear this server's leader.
    pub(crate) suspecters: BTreeMap<ServerId, i64>,
    /// True from this server's pre-vote until its retraction.
    pub(crate) is_suspecting: bool,
    /// True if the leader has named this server as its successor, until the next role begins.
    pub(crate) is_successor: bool,
    /// The timeout of the role that has just ended, if it had fast failover.
    pub(crate) previous_timeout_ms: Option<i64>,
    /// The timeout of the last role that had a leader, if it had fast failover. Unlike
    /// `previous_timeout_ms`, it outlasts failed attempts to connect.
    pub(crate) served_timeout_ms: Option<i64>,
    /// Before this time, a short disk stall starts no hand-over.
    pub(crate) stall_backoff_until_ms: i64,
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
}

impl SilenceTimer {
    /// Returns `None` for a timeout of 0, which turns fast failover off.
    pub(crate) fn start(timeout_ms: i64, now_ms: i64) -> Option<SilenceTimer> {
        let due_ms = now_ms + heartbeat_interval_ms(timeout_ms);
        (timeout_ms > 0).then_some(SilenceTimer { timeout_ms, due_ms, ticks: 0, is_unread: false })
    }

    /// True once the leader has been silent for the whole timeout.
    pub(crate) fn has_expired(self) -> bool {
        self.ticks > HEARTBEATS && !self.is_unread
    }
}

pub(crate) fn heartbeat_interval_ms(timeout_ms: i64) -> i64 {
    (timeout_ms / HEARTBEATS).max(1)
}
