use base::Prng;

/// Transactions between snapshots where `snapCount` is not set.
const SNAP_COUNT: u64 = 100_000;

/// In a lull a snapshot is worth it for one part in so many of its length in log.
const IDLE_DIVISOR: u64 = 8;

/// When to take a snapshot: after `snapCount` transactions or `snapSizeLimitInKb` of log. Half of
/// each is drawn anew every time, so that the members of an ensemble do not all pause at once.
///
/// Where `snapCount` is not set, a snapshot waits until as much was logged as the last one is long:
/// then a busy disk writes no more for snapshots than for the log, however large the tree, and a start
/// reads no more log than snapshot (C-028). A byte of log takes several times as long to replay as one of a
/// snapshot, so [in a lull](SnapshotPolicy::is_due_in_lull) it does not wait as long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPolicy {
    snap_count: Option<u64>,
    /// Length of the last snapshot; 0 if there was none yet.
    last_bytes: u64,
    size_limit_bytes: Option<u64>,
    txns_threshold: u64,
    bytes_threshold: u64,
}

impl SnapshotPolicy {
    /// A policy for `snapCount` (at least 2) and the size limit, where they are set.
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

    /// Whether a snapshot is due, given what was appended since the last one.
    #[must_use]
    pub fn is_due(&self, txns: u64, bytes: u64) -> bool {
        let has_enough_log = self.snap_count.is_some() || bytes >= self.last_bytes;
        (txns > self.txns_threshold && has_enough_log)
            || (self.size_limit_bytes.is_some() && bytes > self.bytes_threshold)
    }

    /// The same while the disk has little else to do.
    #[must_use]
    pub fn is_due_when_idle(&self, txns: u64, bytes: u64) -> bool {
        self.is_due(txns, bytes)
            || txns > self.txns_threshold && bytes >= self.last_bytes / IDLE_DIVISOR
    }

    /// A snapshot of so many bytes was written.
    pub fn record_snapshot(&mut self, bytes: u64) {
        self.last_bytes = bytes;
    }

    /// Draws the halves anew: to be called for each snapshot begun.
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
        assert!(policy.is_due(1, limit), "the limit on bytes holds all the same");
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
