//! Times a member's way from an election to serving. Published alerts rely on which role records
//! which metric, so that is as in Java.

use metrics::{Counter, Recorder, Summary};
use node::ServerMode;

/// When each step began, on the monotonic clock.
#[derive(Clone, Copy, Default)]
pub(crate) struct ElectionTimes {
    /// The first election since the server last served. A failed attempt to lead or follow is part
    /// of the same outage.
    unavailable_since_ms: Option<i64>,
    looking_since_ms: Option<i64>,
    elected_ms: Option<i64>,
    syncing_since_ms: Option<i64>,
}

impl ElectionTimes {
    /// The duration of the last election, once it has ended.
    pub(crate) fn took_ms(&self) -> Option<i64> {
        Some(self.elected_ms? - self.looking_since_ms?)
    }

    pub(super) fn record_looking(&mut self, now_ms: i64, to: &Recorder) {
        to.add(Counter::LookingCount, 1);
        *self = ElectionTimes {
            unavailable_since_ms: self.unavailable_since_ms.or(Some(now_ms)),
            looking_since_ms: Some(now_ms),
            elected_ms: None,
            syncing_since_ms: None,
        };
    }

    /// Ends the election, unless it has ended already.
    pub(super) fn record_elected(&mut self, is_observer: bool, now_ms: i64, to: &Recorder) {
        if self.elected_ms.is_some() {
            return;
        }

        self.elected_ms = Some(now_ms);
        if !is_observer {
            sample_since(to, Summary::ElectionTime, self.looking_since_ms, now_ms);
        }
    }

    /// Called when a learner has received the leader's epoch.
    pub(super) fn record_syncing(&mut self, now_ms: i64) {
        self.syncing_since_ms = Some(now_ms);
    }

    pub(super) fn record_serving(&mut self, mode: ServerMode, now_ms: i64, to: &Recorder) {
        let (summary, since_ms) = match mode {
            ServerMode::Leading => (Summary::LeaderUnavailableTime, self.unavailable_since_ms),
            ServerMode::Following => (Summary::FollowerSyncTime, self.syncing_since_ms),
            ServerMode::Observing => (Summary::ObserverSyncTime, self.syncing_since_ms),
            // A read-only server still has no leader, so its outage has not ended.
            ServerMode::ReadOnly | ServerMode::Standalone | ServerMode::Looking => return,
        };

        sample_since(to, summary, since_ms, now_ms);
        sample_since(to, Summary::UnavailableTime, self.unavailable_since_ms.take(), now_ms);
    }
}

pub(super) fn sample_since(to: &Recorder, summary: Summary, since_ms: Option<i64>, now_ms: i64) {
    if let Some(since_ms) = since_ms {
        to.sample(summary, u64::try_from(now_ms - since_ms).unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use metrics::Metrics;

    use super::*;

    #[test]
    fn an_outage_lasts_through_failed_attempts_and_read_only_mode() {
        let metrics = Metrics::new();
        let recorder = &metrics.recorder();
        let mut times = ElectionTimes::default();

        times.record_looking(1000, recorder);
        times.record_elected(false, 1200, recorder);
        times.record_looking(3000, recorder);
        times.record_serving(ServerMode::ReadOnly, 5000, recorder);
        times.record_elected(false, 6000, recorder);
        times.record_serving(ServerMode::Leading, 6010, recorder);

        times.record_looking(9000, recorder);
        times.record_elected(false, 9001, recorder);
        times.record_syncing(9020);
        times.record_serving(ServerMode::Following, 9050, recorder);

        let sum = |summary| metrics.snapshot().summary(summary).sum;
        assert_eq!(sum(Summary::LeaderUnavailableTime), 5010);
        assert_eq!(sum(Summary::UnavailableTime), 5010 + 50);
        assert_eq!(sum(Summary::ElectionTime), 200 + 3000 + 1);
        assert_eq!(sum(Summary::FollowerSyncTime), 30);
    }
}
