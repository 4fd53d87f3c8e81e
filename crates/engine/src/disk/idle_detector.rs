//! Detects periods of light write load, in which snapshots are taken earlier.

/// How long the load must stay light before the log counts as idle.
const IDLE_MS: i64 = 1000;

/// Bytes that may be logged in that time: about a thousand typical writes.
const IDLE_BYTES: u64 = 256 << 10;

/// Detects whether the log is nearly idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IdleDetector {
    /// The start of the current window, and the bytes logged in it, at most [`IDLE_BYTES`].
    since_ms: i64,
    bytes: u64,
}

impl IdleDetector {
    /// Records a write at the monotonic time `now_ms`.
    pub(crate) fn record_write(&mut self, bytes: u64, now_ms: i64) {
        self.bytes += bytes;
        if self.bytes > IDLE_BYTES {
            *self = IdleDetector { since_ms: now_ms, bytes: 0 };
        }
    }

    pub(crate) fn is_idle(&self, now_ms: i64) -> bool {
        now_ms - self.since_ms >= IDLE_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn becomes_idle(bytes_per_ms: u64) -> bool {
        let mut detector = IdleDetector::default();
        (0..10_000).any(|now_ms| {
            detector.record_write(bytes_per_ms, now_ms);
            detector.is_idle(now_ms)
        })
    }

    #[test]
    fn light_load_is_idle_and_heavy_load_is_not() {
        assert!(becomes_idle(0) && becomes_idle(200) && !becomes_idle(300));
    }
}
