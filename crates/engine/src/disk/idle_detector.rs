//! Detects periods of light write load, in which snapshots are taken earlier.

/// The load is heavy if it logs more than this within [`WINDOW_MS`]: about a thousand typical
/// writes a second.
const WINDOW_BYTES: u64 = 256 << 10;
const WINDOW_MS: i64 = 1000;

/// Detects whether the log is nearly idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IdleDetector {
    /// The start of the current window, and the bytes logged in it, at most [`WINDOW_BYTES`].
    since_ms: i64,
    bytes: u64,
    /// When the load was last heavy.
    busy_ms: i64,
}

impl IdleDetector {
    /// Records a write at the monotonic time `now_ms`.
    pub(crate) fn record_write(&mut self, bytes: u64, now_ms: i64) {
        self.bytes += bytes;
        if self.bytes > WINDOW_BYTES {
            let is_heavy = now_ms - self.since_ms < WINDOW_MS;
            let busy_ms = if is_heavy { now_ms } else { self.busy_ms };
            *self = IdleDetector { since_ms: now_ms, bytes: 0, busy_ms };
        }
    }

    /// True if the load has been light for `delay_ms`.
    pub(crate) fn is_idle(&self, delay_ms: u64, now_ms: i64) -> bool {
        // The write that has filled a window may be the first of a burst.
        now_ms - self.since_ms >= WINDOW_MS && now_ms - self.busy_ms >= delay_ms.cast_signed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn becomes_idle(bytes_per_ms: u64) -> bool {
        let mut detector = IdleDetector::default();
        (0..10_000).any(|now_ms| {
            detector.record_write(bytes_per_ms, now_ms);
            detector.is_idle(5000, now_ms)
        })
    }

    #[test]
    fn the_delay_counts_from_the_end_of_a_burst() {
        let mut detector = IdleDetector::default();
        (0..100).for_each(|now_ms| detector.record_write(1 << 20, now_ms));
        assert!(!detector.is_idle(5000, 5098) && detector.is_idle(5000, 5099));
    }

    #[test]
    fn light_load_is_idle_and_heavy_load_is_not() {
        assert!(becomes_idle(0) && becomes_idle(200) && !becomes_idle(300));
    }
}
