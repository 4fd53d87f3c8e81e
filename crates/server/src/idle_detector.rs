/// A lull lasts so long before it counts.
const IDLE_MS: i64 = 1000;

/// So much may be logged meanwhile: a thousand usual writes.
const IDLE_BYTES: u64 = 256 << 10;

/// Tells whether the log has little to do.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IdleDetector {
    /// Since when no more than [`LULL_BYTES`] were logged, and how many.
    since_ms: i64,
    bytes: u64,
}

impl IdleDetector {
    /// So many bytes were logged now, on the monotonic clock.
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
