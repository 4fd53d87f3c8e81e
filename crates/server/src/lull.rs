/// A lull lasts so long before it counts.
const LULL_MS: i64 = 1000;

/// So much may be logged meanwhile: a thousand usual writes.
const LULL_BYTES: u64 = 256 << 10;

/// Tells whether the log has little to do.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lull {
    /// Since when no more than [`LULL_BYTES`] were logged, and how many.
    since_ms: i64,
    bytes: u64,
}

impl Lull {
    /// So many bytes were logged now, on the monotonic clock.
    pub(crate) fn note(&mut self, bytes: u64, now_ms: i64) {
        self.bytes += bytes;
        if self.bytes > LULL_BYTES {
            *self = Lull { since_ms: now_ms, bytes: 0 };
        }
    }

    pub(crate) fn is_on(&self, now_ms: i64) -> bool {
        now_ms - self.since_ms >= LULL_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_lull(bytes_per_ms: u64) -> bool {
        let mut lull = Lull::default();
        (0..10_000).any(|now_ms| {
            lull.note(bytes_per_ms, now_ms);
            lull.is_on(now_ms)
        })
    }

    #[test]
    fn a_trickle_of_writes_has_lulls_and_a_stream_has_none() {
        assert!(has_lull(0) && has_lull(200) && !has_lull(300));
    }
}
