//! Whether a sync waits for those whom the last one has answered (decision 0006).
//!
//! Clients that write again as soon as they are answered just miss the next sync, for that begins at once with what came meanwhile. So
//! they fall into two crowds that take turns, and each write takes two syncs. On a slow disk it is better to wait for them.
//!
//! # Invariants
//! - No wait is longer than half a sync, nor than [`PATIENCE_MAX`]; a fast disk never waits.
//! - Each wait in vain doubles the pause before the next, up to [`TRIED_EVERY`] syncs.

use std::time::Duration;

/// From here on a disk is slow: a round trip to a client is shorter than half of it.
const SLOW_FSYNC: Duration = Duration::from_millis(1);

const DELAY_MAX: Duration = Duration::from_millis(5);

/// A sync of more takes long for its bytes, and one for twice as many would take twice as long.
pub(crate) const BYTES_MAX: usize = 128 << 10;

const BACKOFF_FSYNCS_MAX: u32 = 32;

/// What is known of the disk and of the clients.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CommitDelay {
    last_took: Duration,
    /// For so many syncs it was not tried after it last was in vain, and so many of them are left.
    backoff: u32,
    backoff_left: u32,
}

impl CommitDelay {
    /// A sync of so many bytes took so long: how long the next may wait, if at all.
    pub(crate) fn next_delay(&mut self, bytes: usize, took: Duration) -> Option<Duration> {
        // One that is slow says nothing of the next.
        let usual = took.min(std::mem::replace(&mut self.last_took, took));
        self.backoff_left = self.backoff_left.saturating_sub(1);
        let is_worthwhile = usual >= SLOW_FSYNC && bytes <= BYTES_MAX && self.backoff_left == 0;
        is_worthwhile.then(|| DELAY_MAX.min(usual / 2))
    }

    /// So many transactions came while as many as `answered` were waited for. Those that come at their own pace are half as many at most.
    pub(crate) fn record_outcome(&mut self, arrived: u64, answered: u64) {
        let was_worthwhile = 5 * arrived >= 4 * answered;
        self.backoff = if was_worthwhile {
            self.backoff / 2
        } else {
            (2 * self.backoff).clamp(1, BACKOFF_FSYNCS_MAX)
        };
        self.backoff_left = if was_worthwhile { 0 } else { self.backoff };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The waits behind so many syncs that each answer ten.
    fn waits(
        commit_delay: &mut CommitDelay,
        syncs: u32,
        took: Duration,
        arrived: u64,
    ) -> Vec<Duration> {
        let sync = |_| {
            commit_delay
                .next_delay(2000, took)
                .inspect(|_| commit_delay.record_outcome(arrived, 10))
        };
        (0..syncs).filter_map(sync).collect()
    }

    #[test]
    fn fast_disk_never_delays_even_after_one_slow_fsync() {
        let mut commit_delay = CommitDelay::default();
        for (syncs, took) in [(9, MS / 2), (1, 50 * MS), (9, MS / 2)] {
            assert_eq!(waits(&mut commit_delay, syncs, took, 10), []);
        }
    }

    #[test]
    fn slow_disk_delays_half_an_fsync_unless_batch_is_large() {
        let mut commit_delay = CommitDelay::default();
        assert_eq!(waits(&mut commit_delay, 4, 2 * MS, 10), [MS; 3]);
        assert_eq!(waits(&mut commit_delay, 2, 900 * MS, 10), [MS, DELAY_MAX]);
        assert_eq!(commit_delay.next_delay(BYTES_MAX + 1, 2 * MS), None);
    }

    #[test]
    fn useless_delays_back_off_and_recover() {
        let mut commit_delay = CommitDelay::default();
        waits(&mut commit_delay, 2 * BACKOFF_FSYNCS_MAX, 2 * MS, 5);
        assert_eq!(waits(&mut commit_delay, 10 * BACKOFF_FSYNCS_MAX, 2 * MS, 5).len(), 10);
        waits(&mut commit_delay, BACKOFF_FSYNCS_MAX, 2 * MS, 10);
        assert_eq!(waits(&mut commit_delay, 10, 2 * MS, 10).len(), 10);
    }
}
