//! A leader's heartbeat. It detects that the leader is *isolated*, which means that it hears no
//! quorum, and it adapts the timeout to slow links.
//!
//! For example, a quorum needs 300 ms to answer a ping. The timeout rises from 600 to 1,300 ms, and
//! falls back within about 20 s once the links are fast again.
//!
//! # Invariant
//! The timeout is never below the configured one, unless `syncLimit` is. It is never above
//! `syncLimit` or five times the configured one.

use super::timeout::TIMEOUTS_MAX;
use super::{AdaptiveTimeout, HEARTBEATS, heartbeat_interval_ms};
use crate::packet::{FailoverStatus, PingSeq};
use crate::timing::Timing;

/// The timeout is at least this many times the recent peak of the quorum's round trip.
const ROUND_TRIP_FACTOR: i64 = 4;

/// The peak loses one part in this many at each heartbeat, so it halves in 30 timeouts.
const PEAK_DECAY: i64 = 256;

/// True if a learner must be told that it is not heard, so that it does not take its missing lease
/// for lag. A learner that receives data sends something in every third of its timeout.
pub(crate) fn is_learner_unheard(silence_ms: i64, status: FailoverStatus, timing: &Timing) -> bool {
    let limit_ms = timing.failover_ms.unwrap_or(0).max(i64::from(status.timeout_ms) / 2);
    status.timeout_ms > 0 && silence_ms > limit_ms
}

fn limit_ms(base_ms: i64, sync_ms: i64) -> i64 {
    sync_ms.min(TIMEOUTS_MAX * base_ms)
}

/// The heartbeat of a leader with fast failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Heartbeat {
    timeout_ms: i64,
    due_ms: i64,
    /// The configured timeout.
    base_ms: i64,
    /// The ping whose round trip is being measured, and when it was sent.
    probe: Option<(PingSeq, i64)>,
    /// The longest recent round trip to a quorum, in microseconds.
    peak_us: i64,
    /// For how long, in whole heartbeats, no quorum has been heard.
    unheard_ms: i64,
    /// When a quorum has last answered a ping.
    confirmed_at_ms: i64,
    /// The backoff, as the learners are told it.
    backoff_ms: i64,
}

impl Heartbeat {
    pub(crate) fn start(
        base_ms: i64,
        sync_ms: i64,
        timeout: &AdaptiveTimeout,
        now_ms: i64,
    ) -> Heartbeat {
        let base_ms = base_ms.min(sync_ms);

        // What made the last leader raise its timeout probably still holds.
        let previous_ms = timeout.previous_ms().filter(|ms| *ms > base_ms).unwrap_or(0);
        let previous_ms = previous_ms.min(limit_ms(base_ms, sync_ms));

        Heartbeat {
            timeout_ms: base_ms.max(previous_ms),
            due_ms: now_ms + heartbeat_interval_ms(base_ms),
            base_ms,
            probe: None,
            peak_us: previous_ms * 1000 / ROUND_TRIP_FACTOR,
            unheard_ms: 0,
            confirmed_at_ms: now_ms,
            backoff_ms: timeout.backoff_ms(),
        }
    }

    pub(crate) fn timeout_ms(self) -> i64 {
        self.timeout_ms
    }

    pub(crate) fn due_ms(self) -> i64 {
        self.due_ms
    }

    /// A follower counts as heard if it has sent something since then: within two of its intervals.
    pub(crate) fn heard_since_ms(self, now_ms: i64) -> i64 {
        now_ms - 2 * self.timeout_ms / HEARTBEATS
    }

    /// Counts an interval.
    pub(crate) fn tick(&mut self, hears_quorum: bool, now_ms: i64) {
        let interval_ms = heartbeat_interval_ms(self.base_ms);
        self.due_ms = now_ms + interval_ms;
        self.unheard_ms = if hears_quorum { 0 } else { self.unheard_ms + interval_ms };
    }

    /// The time of the last heartbeat, unless the leader was isolated then.
    pub(crate) fn working_ms(self) -> Option<i64> {
        (!self.is_isolated()).then(|| self.due_ms - heartbeat_interval_ms(self.base_ms))
    }

    /// True if no quorum was heard at the last heartbeat.
    pub(crate) fn is_isolated(self) -> bool {
        self.unheard_ms > 0
    }

    /// True if no quorum has been heard for half of the configured timeout.
    pub(crate) fn is_long_isolated(self) -> bool {
        self.unheard_ms > self.base_ms / 2
    }

    /// Measures the round trip of this ping, unless an earlier one is being measured.
    pub(crate) fn time_ping(&mut self, ping: PingSeq, now_ms: i64) {
        self.probe.get_or_insert((ping, now_ms));
    }

    /// Records that a quorum has answered a ping. Returns the time since its last answer.
    pub(crate) fn record_confirmed(&mut self, confirmed: PingSeq, now_ms: i64) -> i64 {
        let gap_ms = now_ms - core::mem::replace(&mut self.confirmed_at_ms, now_ms);

        // Slow links delay all replies alike. A long gap between two is an outage instead.
        if gap_ms > self.base_ms {
            self.probe = None;
        }

        if let Some((_, sent_ms)) = self.probe.take_if(|(probe, _)| *probe <= confirmed) {
            self.peak_us = self.peak_us.max((now_ms - sent_ms) * 1000);
        }
        gap_ms
    }

    pub(crate) fn status(self, skipped_epochs: u8) -> FailoverStatus {
        FailoverStatus {
            skipped_epochs,
            backoff_ms: u16::try_from(self.backoff_ms).unwrap_or(u16::MAX),
            is_isolated: self.is_isolated(),
            ..FailoverStatus::with_timeout(Some(self.timeout_ms))
        }
    }

    /// How long a hand-over may need on these links: two round trips, within half the timeout.
    pub(crate) fn hand_over_ms(self) -> i64 {
        (2 * self.peak_us / 1000).min(self.timeout_ms / 2)
    }

    /// Sets the timeout to a whole number of heartbeats, so that it seldom changes.
    pub(crate) fn adapt(&mut self, timeout: &mut AdaptiveTimeout, sync_ms: i64) {
        // An isolated leader keeps its timeout, because a new status restarts the learners' timers.
        if self.is_isolated() {
            return;
        }

        timeout.decay();
        self.peak_us -= self.peak_us / PEAK_DECAY;

        let interval_ms = heartbeat_interval_ms(self.base_ms);
        let needed_ms = (ROUND_TRIP_FACTOR * self.peak_us / 1000 / interval_ms + 1) * interval_ms;
        self.backoff_ms = timeout.backoff_ms() / interval_ms * interval_ms;
        self.timeout_ms =
            needed_ms.max(self.backoff_ms).max(self.base_ms).min(limit_ms(self.base_ms, sync_ms));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_is_four_round_trips_unless_one_was_an_outage() {
        for (round_trip_ms, sync_ms, expected_ms) in
            [(1, 10_000, 600), (310, 10_000, 1300), (310, 1000, 1000), (5000, 10_000, 600)]
        {
            let mut timeout = AdaptiveTimeout::default();
            let mut heartbeat = Heartbeat::start(600, sync_ms, &timeout, 0);
            heartbeat.time_ping(1, 0);
            heartbeat.record_confirmed(1, round_trip_ms);
            heartbeat.adapt(&mut timeout, sync_ms);
            assert_eq!(heartbeat.timeout_ms(), expected_ms, "{round_trip_ms}");
        }
    }

    #[test]
    fn a_leader_is_isolated_until_it_hears_a_quorum_again() {
        let mut heartbeat = Heartbeat::start(600, 10_000, &AdaptiveTimeout::default(), 0);
        for (hears_quorum, ticks, expected) in
            [(false, 3, (true, false)), (false, 1, (true, true)), (true, 1, (false, false))]
        {
            (0..ticks).for_each(|_| heartbeat.tick(hears_quorum, 0));
            assert_eq!((heartbeat.is_isolated(), heartbeat.is_long_isolated()), expected);
        }
    }
}
