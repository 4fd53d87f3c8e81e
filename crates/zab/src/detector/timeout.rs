//! What a server remembers of the timeout from one leader to the next, so that a leader which pauses
//! regularly is not replaced each time.
//!
//! For example, a leader pauses for 1 s, is replaced after 600 ms, and comes back. The timeout rises
//! to 2 s, so the next such pause causes no election. This *backoff* halves in 140 s.

use base::ServerId;

use crate::timing::Timing;

/// An absence of more than this many configured timeouts is worth an election.
const SHORT_ABSENCE_TIMEOUTS: i64 = 4;

/// The timeout rises to at most this many configured ones. A learner that its leader does not hear
/// is told so after half of it, which must be well within the shortest lease.
pub(super) const TIMEOUTS_MAX: i64 = 5;

/// The backoff loses one part in this many at each heartbeat, so it halves in 240 timeouts.
const BACKOFF_DECAY: i64 = 2048;

/// The first attempt to connect waits this many timeouts for the other side.
const FIRST_ATTEMPT_TIMEOUTS: i64 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct AdaptiveTimeout {
    /// The lower bound of the timeout after a short absence, in microseconds.
    backoff_us: i64,
    /// The timeout of the role that has just ended, if it had fast failover.
    previous_ms: Option<i64>,
    /// The timeout of the last role that had a leader, if it had fast failover.
    served_ms: Option<i64>,
    /// The silent leader that this server has left, and when it was last heard.
    deposed: Option<(ServerId, i64)>,
}

impl AdaptiveTimeout {
    pub(super) fn end_role(&mut self, timeout_ms: Option<i64>, had_leader: bool) {
        self.previous_ms = timeout_ms;
        if had_leader {
            self.served_ms = timeout_ms;
        }
    }

    pub(super) fn previous_ms(&self) -> Option<i64> {
        self.previous_ms
    }

    pub(crate) fn served_ms(&self) -> Option<i64> {
        self.served_ms
    }

    /// Begins an attempt to connect, and returns how long it may take until the first packet. The
    /// old leader can win the election although it only sends, and any observer master may hang.
    pub(crate) fn begin_connect(&mut self, is_master: bool, failures: u32, timing: &Timing) -> i64 {
        if is_master {
            self.previous_ms = self.served_ms;
        }

        let timeouts = FIRST_ATTEMPT_TIMEOUTS + i64::from(failures);
        self.previous_ms.map_or(timing.init_ms, |ms| timing.init_ms.min(timeouts * ms))
    }

    /// Records that the link is open. Returns true if the deadline for connecting still holds.
    pub(crate) fn end_connect(&mut self) -> bool {
        self.previous_ms.take().is_some()
    }

    pub(crate) fn record_deposed(&mut self, leader: ServerId, heard_ms: i64) {
        self.deposed = Some((leader, heard_ms));
    }

    /// Records that a voter looks for a leader. It may be the deposed one.
    pub(crate) fn record_looking(
        &mut self,
        voter: ServerId,
        round: i64,
        now_ms: i64,
        timing: &Timing,
    ) {
        // A server that has restarted begins with round 1. Its absence was no pause.
        if let Some((_, heard_ms)) = self.deposed.take_if(|(old, _)| *old == voter)
            && round > 1
        {
            self.record_absence(now_ms - heard_ms, timing);
        }
    }

    /// Records that a leader was out of touch with its quorum, and has come back.
    pub(crate) fn record_absence(&mut self, absence_ms: i64, timing: &Timing) {
        let base_ms = timing.failover_ms.unwrap_or(0);
        let short_ms = SHORT_ABSENCE_TIMEOUTS * base_ms;
        if (base_ms..=short_ms).contains(&absence_ms) {
            let backoff_ms = (2 * absence_ms).min(TIMEOUTS_MAX * base_ms);
            self.backoff_us = self.backoff_us.max(backoff_ms * 1000);
        }
    }

    /// Takes the leader's backoff.
    pub(crate) fn adopt_backoff(&mut self, backoff_ms: u16) {
        self.backoff_us = i64::from(backoff_ms) * 1000;
    }

    pub(super) fn backoff_ms(&self) -> i64 {
        self.backoff_us / 1000
    }

    /// Lowers the backoff, once per heartbeat.
    pub(super) fn decay(&mut self) {
        self.backoff_us -= self.backoff_us / BACKOFF_DECAY;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::FAST;

    #[test]
    fn only_a_short_absence_without_a_restart_raises_the_timeout() {
        for (voter, round, absence_ms, expected_ms) in [
            (3, 2, 500, 0),
            (3, 2, 1000, 2000),
            (3, 2, 2400, 3000),
            (3, 2, 2500, 0),
            (3, 1, 1000, 0),
            (2, 2, 1000, 0),
        ] {
            let mut timeout = AdaptiveTimeout::default();
            timeout.record_deposed(ServerId(3), 0);
            timeout.record_looking(ServerId(voter), round, absence_ms, &FAST);
            assert_eq!(timeout.backoff_ms(), expected_ms, "{voter}, {round}, {absence_ms}");
        }
    }
}
