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
const SLOW: Duration = Duration::from_millis(1);

const PATIENCE_MAX: Duration = Duration::from_millis(5);

/// A sync of more takes long for its bytes, and one for twice as many would take twice as long.
pub(crate) const BYTES_MAX: usize = 128 << 10;

const TRIED_EVERY: u32 = 32;

/// What is known of the disk and of the clients.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Gathering {
    last_took: Duration,
    /// For so many syncs it was not tried after it last was in vain, and so many of them are left.
    pause: u32,
    pause_left: u32,
}

impl Gathering {
    /// A sync of so many bytes took so long: how long the next may wait, if at all.
    pub(crate) fn patience(&mut self, bytes: usize, took: Duration) -> Option<Duration> {
        // One that is slow says nothing of the next.
        let usual = took.min(std::mem::replace(&mut self.last_took, took));
        self.pause_left = self.pause_left.saturating_sub(1);
        let pays = usual >= SLOW && bytes <= BYTES_MAX && self.pause_left == 0;
        pays.then(|| PATIENCE_MAX.min(usual / 2))
    }

    /// So many transactions came while as many as `answered` were waited for. Those that come at their own pace are half as many at most.
    pub(crate) fn note(&mut self, came: u64, answered: u64) {
        let has_paid = 5 * came >= 4 * answered;
        self.pause = if has_paid { self.pause / 2 } else { (2 * self.pause).clamp(1, TRIED_EVERY) };
        self.pause_left = if has_paid { 0 } else { self.pause };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The waits behind so many syncs that each answer ten.
    fn waits(gathering: &mut Gathering, syncs: u32, took: Duration, came: u64) -> Vec<Duration> {
        let sync = |_| gathering.patience(2000, took).inspect(|_| gathering.note(came, 10));
        (0..syncs).filter_map(sync).collect()
    }

    #[test]
    fn a_fast_disk_never_waits_not_even_after_a_hiccup() {
        let mut gathering = Gathering::default();
        for (syncs, took) in [(9, MS / 2), (1, 50 * MS), (9, MS / 2)] {
            assert_eq!(waits(&mut gathering, syncs, took, 10), []);
        }
    }

    #[test]
    fn a_slow_one_waits_half_a_sync_unless_the_bytes_make_it_slow() {
        let mut gathering = Gathering::default();
        assert_eq!(waits(&mut gathering, 4, 2 * MS, 10), [MS; 3]);
        assert_eq!(waits(&mut gathering, 2, 900 * MS, 10), [MS, PATIENCE_MAX]);
        assert_eq!(gathering.patience(BYTES_MAX + 1, 2 * MS), None);
    }

    #[test]
    fn who_does_not_come_back_is_rarely_waited_for_until_that_changes() {
        let mut gathering = Gathering::default();
        waits(&mut gathering, 2 * TRIED_EVERY, 2 * MS, 5);
        assert_eq!(waits(&mut gathering, 10 * TRIED_EVERY, 2 * MS, 5).len(), 10);
        waits(&mut gathering, TRIED_EVERY, 2 * MS, 10);
        assert_eq!(waits(&mut gathering, 10, 2 * MS, 10).len(), 10);
    }
}
