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

/// The smallest chunk, in bytes: one or two milliseconds of disk time.
const CHUNK_MIN: u64 = 256 << 10;

/// The largest chunk, in bytes. A filesystem journal commit flushes the dirty pages of a growing
/// file, and an fsync of any other file waits for that.
const CHUNK_MAX: u64 = 4 << 20;

/// The speed of an ordinary disk.
const DISK_BYTES_PER_US: u64 = 600;

/// The snapshot pauses for a microsecond per this many bytes of log: 40 for a small write.
const LOGGED_BYTES_PER_US: u64 = 4;

/// The longest delay after a chunk, as a multiple of the time that the chunk took.
const DELAY_FACTOR: u32 = 3;

/// The longest delay.
const DELAY_MAX: Duration = Duration::from_millis(100);

/// Chunks grow only after the log has been idle this long. A log that is idle for a single chunk
/// may just be waiting for that chunk.
const IDLE_THRESHOLD: Duration = Duration::from_millis(20);

/// Shares the disk and the CPU between a snapshot and the log.
///
/// While the log is idle, the snapshot runs at full speed. Otherwise a chunk takes about as long as
/// one fsync of the log, and a pause follows that grows with the rate of writes. The snapshot keeps
/// at least a quarter of the time. It does not pause while it has written less than the log has
/// meanwhile, which bounds both the pre-images of its view and the log to replay.
#[derive(Clone, Copy, Debug)]
pub struct SharedDiskThrottle {
    logged_at_start: u64,
    logged: u64,
    /// The time since `logged` last changed.
    since: Duration,
    /// The shortest fsync of the log so far. Longer ones may have waited for the snapshot.
    log_fsync_us: u64,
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
    /// The duration of the log's last fsync.
    pub log_fsync_us: u64,
    /// True if the pre-images take so much memory that the snapshot must run at full speed.
    pub is_urgent: bool,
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
            log_fsync_us: CHUNK_MAX / DISK_BYTES_PER_US,
            chunk: CHUNK_MIN,
        }
    }

    /// Records a fsynced chunk, and returns the delay and size of the next one.
    pub fn next(&mut self, done: ChunkSynced) -> ThrottleStep {
        let grown = done.logged - std::mem::replace(&mut self.logged, done.logged);
        self.since += done.took;

        if done.is_urgent {
            return ThrottleStep { delay: Duration::ZERO, chunk: CHUNK_MAX };
        }

        if grown == 0 {
            if self.since >= IDLE_THRESHOLD {
                self.chunk = CHUNK_MAX.min(self.chunk * 2);
            }
            return ThrottleStep { delay: Duration::ZERO, chunk: self.chunk };
        }

        // The pause ends before the log, at its present rate, would overtake the snapshot.
        let lead = done.synced.saturating_sub(done.logged - self.logged_at_start);
        let until_caught_up = self.since.mul_f64(lead as f64 / grown as f64);
        let for_writes = Duration::from_micros(grown / LOGGED_BYTES_PER_US);
        let delay = DELAY_MAX.min(done.took * DELAY_FACTOR).min(for_writes).min(until_caught_up);
        self.since = delay;

        self.log_fsync_us = self.log_fsync_us.min(done.log_fsync_us);
        self.chunk = CHUNK_MIN.max(self.log_fsync_us * DISK_BYTES_PER_US);
        ThrottleStep { delay, chunk: self.chunk }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOOK: Duration = Duration::from_millis(2);

    fn done(synced: u64, logged: u64) -> ChunkSynced {
        ChunkSynced { synced, took: TOOK, logged, log_fsync_us: 100, is_urgent: false }
    }

    #[test]
    fn idle_disk_is_not_throttled() {
        let mut throttle = SharedDiskThrottle::new(7000);
        let chunks: Vec<u64> = (1..16).map(|n| throttle.next(done(n, 7000)).chunk).collect();
        assert_eq!(chunks[..9], [256 << 10; 9], "an idle log may only be blocked");
        assert_eq!(chunks[9..], [512 << 10, 1 << 20, 2 << 20, 4 << 20, 4 << 20, 4 << 20]);
        assert_eq!(throttle.next(done(9, 7000)).delay, Duration::ZERO);
    }

    /// The bytes per microsecond of a snapshot beside a log of this speed, on a disk of 500 MB/s.
    fn speed(log_fsync_us: u64, logged_per_ms: u64, is_urgent: bool) -> u64 {
        let mut throttle = SharedDiskThrottle::new(0);
        let (mut now_us, mut synced, mut chunk) = (0, 0, CHUNK_MIN);
        while synced < 1 << 30 {
            let took_us = log_fsync_us + chunk / 500;
            (now_us, synced) = (now_us + took_us, synced + chunk);
            let (took, logged) = (Duration::from_micros(took_us), now_us * logged_per_ms / 1000);
            let step = throttle.next(ChunkSynced { synced, took, logged, log_fsync_us, is_urgent });
            (now_us, chunk) = (now_us + u64::try_from(step.delay.as_micros()).unwrap(), step.chunk);
        }
        synced / now_us
    }

    #[test]
    fn speed_falls_with_the_load_down_to_a_floor() {
        for fsync_us in [100, 1000, 5000, 20_000] {
            let [idle, light, heavy] = [0, 15, 10_000].map(|rate| speed(fsync_us, rate, false));
            assert!(light > idle / 2, "{fsync_us}: {light} of {idle}");
            assert!((idle / 8..idle / 3).contains(&heavy), "{fsync_us}: {heavy} of {idle}");
            assert!(speed(fsync_us, 10_000, true) >= idle);
        }
    }

    #[test]
    fn delay_ends_before_the_log_catches_up() {
        let mut throttle = SharedDiskThrottle::new(0);
        assert_eq!(throttle.next(done(300_000, 100_000)).delay, 2 * TOOK);
    }

    #[test]
    fn snapshot_keeps_up_with_a_fast_log() {
        let mut throttle = SharedDiskThrottle::new(7000);
        assert_eq!(throttle.next(done(1000, 8001)).delay, Duration::ZERO);
        assert_ne!(throttle.next(done(2000, 8100)).delay, Duration::ZERO);
    }
}
