//! Decides when to take a snapshot.

use base::Prng;

/// The default of `snapCount`.
const SNAP_COUNT: u64 = 100_000;

/// When the log is idle, a snapshot is due once the log reaches the last snapshot's size divided by
/// this.
const IDLE_DIVISOR: u64 = 8;

/// The load must have been light for this long before the log counts as idle.
const IDLE_MS_MIN: u64 = 1000;

/// A random time is added to that. Its range is many times as long as a snapshot takes: one
/// millisecond for each of these bytes, up to a limit.
const IDLE_SPREAD_BYTES_PER_MS: u64 = 4 << 10;
const IDLE_SPREAD_MS_MAX: u64 = 120_000;

/// Decides when to take a snapshot: after `snapCount` transactions or `snapSizeLimitInKb` of log.
/// Each threshold is randomized between half and all of its limit. The members of an ensemble log
/// the same, so any threshold or delay that is not random would start their snapshots together.
///
/// If `snapCount` is not set, a snapshot also waits until the log has grown by the size of the last
/// snapshot, give or take a half. Snapshots then write about as much as the log does, however large
/// the tree, and recovery reads about as much log as snapshot (C-028). A byte of log takes several times as long to replay as
/// a byte of snapshot, so the wait is shorter [when idle](SnapshotPolicy::is_due_when_idle).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPolicy {
    snap_count: Option<u64>,
    /// The size of the last snapshot, or 0 if there was none.
    last_bytes: u64,
    size_limit_bytes: Option<u64>,
    txns_threshold: u64,
    bytes_threshold: u64,
    /// Where the thresholds that depend on the tree's size lie within their range, in thousandths.
    permille: u64,
}

impl SnapshotPolicy {
    /// Creates a policy from `snapCount` (at least 2) and the size limit, if they are set.
    #[must_use]
    pub fn new(
        snap_count: Option<u64>,
        size_limit_bytes: Option<u64>,
        prng: &mut Prng,
    ) -> SnapshotPolicy {
        let mut policy = SnapshotPolicy {
            snap_count,
            last_bytes: 0,
            size_limit_bytes,
            txns_threshold: 0,
            bytes_threshold: 0,
            permille: 0,
        };
        policy.randomize_thresholds(prng);
        policy
    }

    /// True if a snapshot is due, given the transactions and bytes logged since the last one.
    #[must_use]
    pub fn is_due(&self, txns: u64, bytes: u64) -> bool {
        let has_enough_log = self.snap_count.is_some() || bytes >= self.growth_threshold();
        let is_due_by_count = txns > self.txns_threshold && has_enough_log;
        let is_due_by_size = self.size_limit_bytes.is_some() && bytes > self.bytes_threshold;
        is_due_by_count || is_due_by_size
    }

    /// Like `is_due`, with the lower size threshold that applies while the disk is mostly idle.
    #[must_use]
    pub fn is_due_when_idle(&self, txns: u64, bytes: u64) -> bool {
        self.is_due(txns, bytes)
            || txns > self.txns_threshold && bytes >= self.growth_threshold() / IDLE_DIVISOR
    }

    /// How long the load must stay light before [`SnapshotPolicy::is_due_when_idle`] applies, given
    /// the bytes logged since the last snapshot. The tree may have grown by as many.
    #[must_use]
    pub fn idle_delay_ms(&self, bytes: u64) -> u64 {
        let spread_ms = (self.last_bytes + bytes) / IDLE_SPREAD_BYTES_PER_MS;
        IDLE_MS_MIN + spread_ms.min(IDLE_SPREAD_MS_MAX) * self.permille / 1000
    }

    fn growth_threshold(&self) -> u64 {
        self.last_bytes * (500 + self.permille) / 1000
    }

    /// Records the size of the snapshot that was just written.
    pub fn record_snapshot(&mut self, bytes: u64) {
        self.last_bytes = bytes;
    }

    /// Draws new random thresholds. Call this whenever a snapshot starts.
    pub fn randomize_thresholds(&mut self, prng: &mut Prng) {
        let mut randomize = |limit: u64| limit / 2 + prng.below(limit / 2);
        self.txns_threshold = randomize(self.snap_count.unwrap_or(SNAP_COUNT).max(2));
        self.bytes_threshold = randomize(self.size_limit_bytes.unwrap_or_default());
        self.permille = prng.below(1000);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshot_is_due_between_half_and_all_of_the_limit() {
        let mut prng = Prng::new(1);
        let mut policy = SnapshotPolicy::new(Some(1000), Some(1 << 20), &mut prng);
        for _ in 0..1000 {
            assert!(!policy.is_due(500, 1 << 19));
            assert!(policy.is_due(1000, 0) && policy.is_due(0, 1 << 20));
            policy.randomize_thresholds(&mut prng);
        }
    }

    #[test]
    fn without_a_size_limit_only_transactions_count() {
        let policy = SnapshotPolicy::new(Some(2), None, &mut Prng::new(1));
        assert!(!policy.is_due(1, u64::MAX) && policy.is_due(2, 0));
    }

    #[test]
    fn default_policy_waits_until_log_reaches_snapshot_size() {
        let limit = 1 << 30;
        let mut policy = SnapshotPolicy::new(None, Some(limit), &mut Prng::new(1));
        assert!(!policy.is_due(50_000, 9000) && policy.is_due(100_000, 9000));
        policy.record_snapshot(10_000);
        assert!(!policy.is_due(100_000, 4999) && policy.is_due(100_000, 15_000));
        policy.record_snapshot(2 * limit);
        assert!(policy.is_due(1, limit), "the byte limit still applies");
    }

    #[test]
    fn idle_policy_needs_an_eighth_of_the_size_and_the_full_txn_count() {
        let mut policy = SnapshotPolicy::new(None, None, &mut Prng::new(1));
        policy.record_snapshot(8000);
        assert!(policy.is_due_when_idle(100_000, 1500) && !policy.is_due(100_000, 1500));
        assert!(!policy.is_due_when_idle(100_000, 499) && !policy.is_due_when_idle(50_000, 8000));
    }

    #[test]
    fn members_with_the_same_large_tree_take_their_snapshots_apart() {
        const MB: u64 = 1_000_000;
        let members = (0..100).map(|seed| {
            let mut policy = SnapshotPolicy::new(None, None, &mut Prng::new(seed));
            policy.record_snapshot(200 * MB);
            policy
        });

        // Each member's moment: in steps of 5 MB of log under load, and in seconds after a burst.
        let mut busy = [0; 61];
        let mut idle = [0; 121];
        for policy in members {
            let is_due = |step: &usize| policy.is_due(SNAP_COUNT, *step as u64 * 5 * MB);
            busy[(0..busy.len()).find(is_due).unwrap()] += 1;
            idle[usize::try_from(policy.idle_delay_ms(50 * MB) / 1000).unwrap()] += 1;
        }
        assert!(busy.iter().chain(&idle).all(|members| *members < 10), "{busy:?} {idle:?}");
    }

    #[test]
    fn explicit_snap_count_ignores_snapshot_size() {
        let mut policy = SnapshotPolicy::new(Some(1000), None, &mut Prng::new(1));
        policy.record_snapshot(1 << 30);
        assert!(policy.is_due(1000, 1));
    }
}
