//! Tells a member that lags from one that is cut off. Both get no grant in time, but only the first
//! keeps receiving data from a leader that hears it.
//!
//! That data may be a deposed leader's backlog, so it is no lease. When its lease runs out, a lagging
//! member *falls back* to ZooKeeper's behavior: it serves while the data keeps coming, and closes its
//! connections when it loses the leader.

use base::mutant;

use super::GRACE_MS;

/// The number of scans that must each find new data. What has waited in a socket during a pause or a
/// partition arrives all at once.
const SCANS_MIN: u8 = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Lag {
    /// When the leader was last seen at work, while a grant was late.
    working_ms: Option<i64>,
    /// The number of scans that have found new data since no renewal was in flight.
    scans: u8,
    /// The last time from which a connection's service was counted in the place of a renewal.
    fallback_ms: Option<i64>,
}

impl Lag {
    pub(super) fn observe(&mut self, working_ms: Option<i64>) {
        mutant!(LagClosesConnections, return);
        if working_ms > self.working_ms {
            self.working_ms = working_ms;
            self.scans = SCANS_MIN.min(self.scans + 1);
        }
    }

    pub(super) fn record_caught_up(&mut self) {
        self.scans = 0;
    }

    /// When the member was last known to lag.
    fn last_ms(&self) -> Option<i64> {
        self.working_ms.filter(|_| self.scans == SCANS_MIN)
    }

    pub(super) fn is_current(&self, now_ms: i64) -> bool {
        self.last_ms() > Some(now_ms - GRACE_MS)
    }

    /// Returns the end of a connection's service. It is that of its lease, unless the member has
    /// still lagged in the lease's last quarter.
    pub(super) fn extend(&mut self, granted_ms: i64, duration_ms: i64) -> i64 {
        let fallback_ms = self.last_ms().filter(|ms| *ms > granted_ms + duration_ms * 3 / 4);
        self.fallback_ms = self.fallback_ms.max(fallback_ms);
        fallback_ms.unwrap_or(granted_ms) + duration_ms
    }

    /// True unless the renewal that was sent at `granted_ms` covers all service so far.
    pub(super) fn exceeds(&self, granted_ms: i64) -> bool {
        self.fallback_ms > Some(granted_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_that_keeps_coming_until_the_end_of_the_lease_extends_the_service() {
        for (data_ms, expected_ms) in [
            ([900, 1000, 1100, 3000], 4000),
            ([900, 3900, 3900, 3900], 4000),
            ([900, 1000, 1100, 3100], 7100),
        ] {
            let mut lag = Lag::default();
            data_ms.into_iter().for_each(|ms| lag.observe(Some(ms)));
            assert_eq!((lag.extend(0, 4000), lag.exceeds(0)), (expected_ms, expected_ms > 4000));
            assert!(!lag.exceeds(3100));
        }
    }
}
