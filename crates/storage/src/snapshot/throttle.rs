//! Throttling of snapshot writes, so that they do not delay the fsyncs of the log.

use std::time::Duration;

/// Controls how fast a snapshot is written. It is consulted after each chunk is fsynced.
pub trait Throttle {
    /// Returns the number of bytes to write before the next fsync. `synced` bytes of the file are
    /// durable. May sleep before it returns.
    fn next_chunk(&mut self, synced: u64) -> u64;
}

/// Writes at full speed, for callers that have the disk to themselves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unthrottled;

impl Throttle for Unthrottled {
    fn next_chunk(&mut self, _synced: u64) -> u64 {
        CHUNK_MAX
    }
}

/// The chunk size while the log is active, in bytes: one or two milliseconds of disk time.
const CHUNK_MIN: u64 = 256 << 10;

/// The largest chunk, in bytes. A filesystem journal commit flushes the dirty pages of a growing
/// file, and an fsync of any other file waits for that.
const CHUNK_MAX: u64 = 4 << 20;

/// The delay after each chunk, as a multiple of the time that the chunk took.
const DELAY_FACTOR: u32 = 19;

/// The longest delay.
const DELAY_MAX: Duration = Duration::from_millis(100);

/// Chunks grow only after the log has been idle this long. A log that is idle for a single chunk
/// may just be waiting for that chunk.
const IDLE_THRESHOLD: Duration = Duration::from_millis(20);

/// Shares the disk and the CPU between a snapshot and the log.
///
/// While the log is idle, the snapshot runs at full speed. Otherwise it gets a twentieth of the
/// time, in small chunks. It gets more if needed to keep pace with the bytes logged meanwhile,
/// which bounds both the pre-images of its view and the log to replay. It keeps pace evenly,
/// because a burst would make one write wait for several chunks.
#[derive(Clone, Copy, Debug)]
pub struct SharedDiskThrottle {
    logged_at_start: u64,
    logged: u64,
    /// The time since `logged` last changed.
    since: Duration,
    chunk: u64,
}

/// The measurements after a chunk is fsynced.
#[derive(Clone, Copy, Debug)]
pub struct ChunkSynced {
    /// Bytes of the snapshot that are durable.
    pub synced: u64,
    /// The time to write and fsync the chunk.
    pub took: Duration,
    /// The total number of bytes logged so far.
    pub logged: u64,
}

/// The throttle's decision for the next chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleStep {
    /// How long to wait first.
    pub delay: Duration,
    /// The number of bytes to write.
    pub chunk: u64,
}

impl SharedDiskThrottle {
    /// Creates the throttle for a snapshot that starts after a total of `logged` bytes were logged.
    #[must_use]
    pub fn new(logged: u64) -> SharedDiskThrottle {
        SharedDiskThrottle {
            logged_at_start: logged,
            logged,
            since: Duration::ZERO,
            chunk: CHUNK_MIN,
        }
    }

    /// Records a fsynced chunk, and returns the delay and size of the next one.
    pub fn next(&mut self, done: ChunkSynced) -> ThrottleStep {
        let grown = done.logged - std::mem::replace(&mut self.logged, done.logged);
        self.since += done.took;
        if grown == 0 {
            if self.since >= IDLE_THRESHOLD {
                self.chunk = CHUNK_MAX.min(self.chunk * 2);
            }
            return ThrottleStep { delay: Duration::ZERO, chunk: self.chunk };
        }
        let lead = done.synced.saturating_sub(done.logged - self.logged_at_start);
        let until_caught_up = self.since.mul_f64(lead as f64 / grown as f64);
        let delay = DELAY_MAX.min(done.took * DELAY_FACTOR).min(until_caught_up);
        (self.since, self.chunk) = (delay, CHUNK_MIN);
        ThrottleStep { delay, chunk: self.chunk }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOOK: Duration = Duration::from_millis(2);

    fn done(synced: u64, logged: u64) -> ChunkSynced {
        ChunkSynced { synced, took: TOOK, logged }
    }

    #[test]
    fn idle_disk_is_not_throttled() {
        let mut throttle = SharedDiskThrottle::new(7000);
        let chunks: Vec<u64> = (1..16).map(|n| throttle.next(done(n, 7000)).chunk).collect();
        assert_eq!(chunks[..9], [256 << 10; 9], "an idle log may only be blocked");
        assert_eq!(chunks[9..], [512 << 10, 1 << 20, 2 << 20, 4 << 20, 4 << 20, 4 << 20]);
        assert_eq!(throttle.next(done(9, 7000)).delay, Duration::ZERO);
    }

    #[test]
    fn active_log_throttles_the_snapshot() {
        let mut throttle = SharedDiskThrottle::new(7000);
        throttle.next(done(1 << 20, 7000));
        let step = throttle.next(done(2 << 20, 7001));
        assert_eq!(step, ThrottleStep { delay: TOOK * 19, chunk: 256 << 10 });
        let slow = ChunkSynced { took: Duration::from_secs(1), ..done(3 << 20, 7002) };
        assert_eq!(throttle.next(slow).delay, Duration::from_millis(100));
    }

    #[test]
    fn delay_ends_before_the_log_catches_up() {
        let mut throttle = SharedDiskThrottle::new(7000);
        assert_eq!(throttle.next(done(3000, 8000)).delay, 2 * TOOK);
        assert_eq!(throttle.next(done(7000, 11_000)).delay, 3 * TOOK);
    }

    #[test]
    fn snapshot_keeps_up_with_a_fast_log() {
        let mut throttle = SharedDiskThrottle::new(7000);
        assert_eq!(throttle.next(done(1000, 8001)).delay, Duration::ZERO);
        assert_ne!(throttle.next(done(2000, 8002)).delay, Duration::ZERO);
    }
}
