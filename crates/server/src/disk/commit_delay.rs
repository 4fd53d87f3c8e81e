//! Adaptive delay for group commit (decision 0006).
//!
//! A client that writes again as soon as it gets a reply just misses the next fsync, which starts
//! immediately with the writes queued meanwhile. Such clients split into two alternating groups,
//! and each write takes two fsyncs. On a slow disk it is faster to wait for them.
//!
//! # Invariants
//! - A delay is shorter than an fsync and never exceeds [`DELAY_MAX`]. A fast disk never delays.
//! - Each useless delay doubles the backoff before the next, up to [`BACKOFF_FSYNCS_MAX`] fsyncs.

use std::time::Duration;

/// The fsync time from which a disk is slow: a client round trip takes less than half of it.
const SLOW_FSYNC: Duration = Duration::from_millis(1);

const DELAY_MAX: Duration = Duration::from_millis(5);

/// What a slow disk writes in a microsecond. If the bytes of a batch explain the time of its fsync, a
/// larger batch would only take longer, and gain nothing.
const BYTES_PER_US: u128 = 100;

const BACKOFF_FSYNCS_MAX: u32 = 32;

/// The limits of one delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Delay {
    pub(crate) time: Duration,
    /// The size of the next batch that ends the delay.
    pub(crate) bytes: usize,
}

/// Tracks the fsync time and whether delays have been worthwhile.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CommitDelay {
    last_took: Duration,
    /// The current backoff in fsyncs, and how much of it remains.
    backoff: u32,
    backoff_left: u32,
}

impl CommitDelay {
    /// Records an fsync, and returns how long the next one may be delayed, if at all.
    pub(crate) fn next_delay(&mut self, txns: u64, bytes: usize, took: Duration) -> Option<Delay> {
        // Use the faster of the last two fsyncs, so that one outlier causes no delay.
        let usual = took.min(std::mem::replace(&mut self.last_took, took));
        self.backoff_left = self.backoff_left.saturating_sub(1);

        let bytes_max = usize::try_from(usual.as_micros() * BYTES_PER_US).unwrap_or(usize::MAX);
        let is_worthwhile = usual >= SLOW_FSYNC && bytes <= bytes_max && self.backoff_left == 0;

        // The writes that are queued already pay for the delay, so few clients justify only a short
        // one. A lone client that needs a round trip to another zone is then not awaited.
        let quarters = u32::try_from(txns).map_or(3, |txns| txns.min(3));
        is_worthwhile.then(|| Delay { time: DELAY_MAX.min(usual * quarters / 4), bytes: bytes_max })
    }

    /// Records that `arrived` transactions came during a delay that waited for `answered`. Clients
    /// that do not wait for replies contribute about three quarters as many at most.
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

    /// Returns the delays after `syncs` fsyncs of ten transactions each.
    fn waits(
        commit_delay: &mut CommitDelay,
        syncs: u32,
        took: Duration,
        arrived: u64,
    ) -> Vec<Duration> {
        let sync = |_| {
            commit_delay
                .next_delay(10, 2000, took)
                .inspect(|_| commit_delay.record_outcome(arrived, 10))
        };
        (0..syncs).filter_map(sync).map(|delay| delay.time).collect()
    }

    #[test]
    fn fast_disk_never_delays_even_after_one_slow_fsync() {
        let mut commit_delay = CommitDelay::default();
        for (syncs, took) in [(9, MS / 2), (1, 50 * MS), (9, MS / 2)] {
            assert!(waits(&mut commit_delay, syncs, took, 10).is_empty());
        }
    }

    #[test]
    fn slow_disk_delays_three_quarters_of_an_fsync_unless_batch_is_large() {
        let mut commit_delay = CommitDelay::default();
        assert_eq!(waits(&mut commit_delay, 4, 4 * MS, 10), [3 * MS; 3]);
        assert_eq!(waits(&mut commit_delay, 2, 900 * MS, 10), [3 * MS, DELAY_MAX]);
        assert_eq!(commit_delay.next_delay(10, 200_001, 2 * MS), None);
    }

    #[test]
    fn large_batch_is_awaited_if_its_size_does_not_explain_the_fsync() {
        let mut commit_delay = CommitDelay { last_took: 30 * MS, ..CommitDelay::default() };
        let delay = commit_delay.next_delay(100, 1_000_000, 30 * MS);
        assert_eq!(delay, Some(Delay { time: DELAY_MAX, bytes: 3_000_000 }));
    }

    #[test]
    fn small_batch_delays_a_quarter_of_an_fsync_per_transaction() {
        let mut commit_delay = CommitDelay { last_took: 4 * MS, ..CommitDelay::default() };
        let delays =
            [1, 2, 3, 4].map(|txns| commit_delay.next_delay(txns, 200, 4 * MS).unwrap().time);
        assert_eq!(delays, [MS, 2 * MS, 3 * MS, 3 * MS]);
    }

    #[test]
    fn steady_arrivals_are_rarely_delayed() {
        // Transactions arrive at 1 per 20 µs, whatever the server does. An fsync takes 2 ms.
        let (mut commit_delay, mut batch, mut delays) = (CommitDelay::default(), 100, 0);
        for _ in 0..100 * BACKOFF_FSYNCS_MAX {
            let delay = commit_delay.next_delay(batch, 2000, 2 * MS);
            let arrived = delay.map_or(0, |it| u64::try_from(it.time.as_micros()).unwrap() / 20);
            if delay.is_some() {
                commit_delay.record_outcome(arrived, batch);
                delays += 1;
            }
            batch = 100 + arrived;
        }
        assert!((100..110).contains(&delays), "{delays}");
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
