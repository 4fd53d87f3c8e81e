//! The configured timeouts.

/// The protocol's timeouts, in milliseconds, and its limits on transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The base time unit (`tickTime`).
    pub tick_ms: i64,
    /// The timeout for each step of discovery and synchronization (`initLimit` ticks).
    pub init_ms: i64,
    /// The timeout between a leader and a synchronized learner (`syncLimit` ticks).
    pub sync_ms: i64,
    /// The timeout for a silent leader if all voters support fast failover. `None` if this server
    /// takes no part in that.
    pub failover_ms: Option<i64>,
    /// The maximum backoff after failed attempts to lead or learn.
    pub backoff_ms_max: i64,
    /// The timeouts of an election.
    pub election: ElectionTimeouts,
    /// The maximum number of transactions in an epoch, after which the leader steps down. The zxid
    /// counter has 32 bits.
    pub epoch_txns_max: u32,
    /// The most transactions that count as a leader's proposals in flight, when a learner gives
    /// them up.
    pub in_flight_max: u32,
}

/// The settings that the length of a lease depends on, in milliseconds. A learner takes part in
/// fast failover only if it has the same as its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LeaseSettings {
    /// `tickTime`.
    pub tick_ms: i32,
    /// `syncLimit` ticks.
    pub sync_ms: i32,
    /// `minSessionTimeout`.
    pub session_ms_min: i32,
    /// `maxSessionTimeout`.
    pub session_ms_max: i32,
}

/// The timeouts of an election, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ElectionTimeouts {
    /// How long to wait for a better candidate once a quorum agrees (Java's `finalizeWait`).
    /// Skipped if all reachable voters agree.
    pub settle_ms: i64,
    /// The initial interval for resending the vote. It doubles with each resend.
    pub resend_ms_min: i64,
    /// The maximum resend interval, which bounds how long an observer can miss a new leader after
    /// an outage. Java uses one minute.
    pub resend_ms_max: i64,
}

impl Default for ElectionTimeouts {
    fn default() -> ElectionTimeouts {
        ElectionTimeouts { settle_ms: 200, resend_ms_min: 200, resend_ms_max: 10_000 }
    }
}
