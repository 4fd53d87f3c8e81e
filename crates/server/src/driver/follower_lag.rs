//! How far each follower's log is behind the leader's, from the proposals and acknowledgments that
//! pass through the shell.

use std::collections::{BTreeMap, VecDeque};

use base::{ServerId, Zxid};
use metrics::{Recorder, SummarySet};

/// Milliseconds with proposals that are remembered. An older proposal gets the oldest known time.
const TIMES_MAX: usize = 16 << 10;

/// The shortest interval between two samples of a follower's backlog. Each `sync` causes a ping.
const SAMPLE_INTERVAL_MS: i64 = 100;

/// What a server has not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lag {
    pub(crate) txns: u64,
    /// The age of the oldest such transaction.
    pub(crate) age_ms: u64,
}

struct Progress {
    /// The server's id, as the key of its metrics.
    key: String,
    acked: Zxid,
    /// False until the server has acknowledged NEWLEADER.
    is_synced: bool,
    next_sample_ms: i64,
}

/// The progress of the servers in one leader's epoch.
#[derive(Default)]
pub(crate) struct FollowerLag {
    /// The last zxid of each millisecond with proposals.
    proposed: VecDeque<(Zxid, i64)>,
    servers: BTreeMap<ServerId, Progress>,
}

impl FollowerLag {
    pub(crate) fn record_proposed(&mut self, last: Zxid, now_ms: i64) {
        self.proposed.pop_back_if(|(_, at_ms)| *at_ms == now_ms);
        if self.proposed.len() == TIMES_MAX {
            self.proposed.pop_front();
        }
        self.proposed.push_back((last, now_ms));
    }

    /// Starts to track a server whose next acknowledgment covers all proposals so far.
    pub(crate) fn track(&mut self, server: ServerId) {
        let key = server.0.to_string();
        let acked = self.last();
        self.servers.insert(server, Progress { key, acked, is_synced: false, next_sample_ms: 0 });
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(ServerId) -> bool) {
        self.servers.retain(|server, _| is_kept(*server));
    }

    /// Records that a server's log is durable up to `zxid`. Every batch is sampled (C-237).
    pub(crate) fn record_ack(&mut self, from: ServerId, zxid: Zxid, now_ms: i64, to: &Recorder) {
        let Some(progress) = self.servers.get_mut(&from) else { return };
        if let Some((last, at_ms)) = first_after(&self.proposed, progress.acked)
            && last <= zxid
        {
            to.sample_set(SummarySet::AckLatency, &progress.key, elapsed(at_ms, now_ms));
        }

        progress.acked = progress.acked.max(zxid);
        progress.is_synced = true;
    }

    /// Samples a follower's lag, in place of Java's packet queue (C-043).
    pub(crate) fn record_ping(&mut self, server: ServerId, now_ms: i64, to: &Recorder) {
        if let Some(lag) = self.lag(server, now_ms)
            && let Some(progress) = self.servers.get_mut(&server)
            && now_ms >= progress.next_sample_ms
        {
            progress.next_sample_ms = now_ms + SAMPLE_INTERVAL_MS;
            to.sample_set(SummarySet::LearnerHandlerQpSize, &progress.key, lag.txns);
            to.sample_set(SummarySet::LearnerHandlerQpTimeMs, &progress.key, lag.age_ms);
        }
    }

    /// `None` unless the server is synchronized.
    pub(crate) fn lag(&self, server: ServerId, now_ms: i64) -> Option<Lag> {
        let acked = self.servers.get(&server).filter(|progress| progress.is_synced)?.acked;
        let Some((_, at_ms)) = first_after(&self.proposed, acked) else {
            return Some(Lag { txns: 0, age_ms: 0 });
        };

        // The difference of two zxids counts transactions only within one epoch.
        let last = self.last();
        let txns = last.0.abs_diff(acked.max(last.epoch().start_zxid()).0);
        Some(Lag { txns, age_ms: elapsed(at_ms, now_ms) })
    }

    fn last(&self) -> Zxid {
        self.proposed.back().map_or(Zxid::ZERO, |(last, _)| *last)
    }
}

fn first_after(proposed: &VecDeque<(Zxid, i64)>, zxid: Zxid) -> Option<(Zxid, i64)> {
    proposed.get(proposed.partition_point(|(last, _)| *last <= zxid)).copied()
}

fn elapsed(since_ms: i64, now_ms: i64) -> u64 {
    u64::try_from(now_ms - since_ms).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use metrics::Metrics;

    use super::*;

    const fn zxid(counter: i64) -> Zxid {
        Zxid((3 << 32) + counter)
    }

    #[test]
    fn lag_is_what_a_follower_has_not_acknowledged() {
        let (metrics, mut all, server) = (Metrics::new(), FollowerLag::default(), ServerId(2));
        let recorder = &metrics.recorder();
        all.track(server);
        assert_eq!(all.lag(server, 0), None);
        all.record_ack(server, zxid(0), 0, recorder);
        [(2, 10), (5, 10), (9, 20)].iter().for_each(|it| all.record_proposed(zxid(it.0), it.1));
        assert_eq!(all.lag(server, 30), Some(Lag { txns: 9, age_ms: 20 }));
        all.record_ack(server, zxid(5), 31, recorder);
        assert_eq!(all.lag(server, 32), Some(Lag { txns: 4, age_ms: 12 }));
        assert_eq!(metrics.snapshot().summary_set(SummarySet::AckLatency)["2"].sum, 21);
    }

    #[test]
    fn a_follower_that_joins_an_idle_leader_has_no_lag() {
        let (mut all, server) = (FollowerLag::default(), ServerId(2));
        (1..20_000).for_each(|n| all.record_proposed(zxid(n), n));
        all.track(server);
        all.record_ack(server, zxid(0), 30_000, &Metrics::new().recorder());
        assert_eq!(all.lag(server, 30_000), Some(Lag { txns: 0, age_ms: 0 }));
        assert_eq!(all.proposed.len(), TIMES_MAX);
    }
}
