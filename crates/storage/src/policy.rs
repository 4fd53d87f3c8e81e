//! Decides when to take a snapshot.

use base::Prng;

/// The default of `snapCount`.
const SNAP_COUNT: u64 = 100_000;

/// When the log is idle, a snapshot is due once the log reaches the last snapshot's size divided by
/// this.
const IDLE_DIVISOR: u64 = 8;

/// Decides when to take a snapshot: after `snapCount` transactions or `snapSizeLimitInKb` of log.
/// Each threshold is randomized between half and all of its limit, so that ensemble members do not
/// all take snapshots at once.
///
/// If `snapCount` is not set, a snapshot also waits until the log has grown by the size of the last
/// snapshot. Snapshots then write no more than the log does, however large the tree, and recovery
/// reads no more log than snapshot (C-028). A byte of log takes several times as long to replay as
/// a byte of snapshot, so the wait is shorter [when idle](SnapshotPolicy::is_due_when_idle).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPolicy {
    snap_count: Option<u64>,
    /// The size of the last snapshot, or 0 if there was none.
    last_bytes: u64,
    size_limit_bytes: Option<u64>,
    txns_threshold: u64,
    bytes_threshold: u64,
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
        };
        policy.randomize_thresholds(prng);
        policy
    }

    /// True if a snapshot is due, given the transactions and bytes logged since the last one.
    #[must_use]
    pub fn is_due(&self, txns: u64, bytes: u64) -> bool {
        let has_enough_log = self.snap_count.is_some() || bytes >= self.last_bytes;
        let is_due_by_count = txns > self.txns_threshold && has_enough_log;
        let is_due_by_size = self.size_limit_bytes.is_some() && bytes > self.bytes_threshold;
        is_due_by_count || is_due_by_size
    }

    /// Like `is_due`, with the lower size threshold that applies while the disk is mostly idle.
    #[must_use]
    pub fn is_due_when_idle(&self, txns: u64, bytes: u64) -> bool {
        self.is_due(txns, bytes)
            || txns > self.txns_threshold && bytes >= self.last_bytes / IDLE_DIVISOR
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
        assert!(!policy.is_due(100_000, 9999) && policy.is_due(100_000, 10_000));
        policy.record_snapshot(2 * limit);
        assert!(policy.is_due(1, limit), "the byte limit still applies");
    }

    #[test]
    fn idle_policy_needs_an_eighth_of_the_size_and_the_full_txn_count() {
        let mut policy = SnapshotPolicy::new(None, None, &mut Prng::new(1));
        policy.record_snapshot(8000);
        assert!(policy.is_due_when_idle(100_000, 1000) && !policy.is_due(100_000, 1000));
        assert!(!policy.is_due_when_idle(100_000, 999) && !policy.is_due_when_idle(50_000, 8000));
    }

    #[test]
    fn explicit_snap_count_ignores_snapshot_size() {
        let mut policy = SnapshotPolicy::new(Some(1000), None, &mut Prng::new(1));
        policy.record_snapshot(1 << 30);
        assert!(policy.is_due(1000, 1));
    }
}
