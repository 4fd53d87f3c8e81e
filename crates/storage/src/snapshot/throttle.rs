use std::time::Duration;

/// How fast a snapshot is written: asked each time that a piece of it is durable.
pub trait Throttle {
    /// How many bytes are written before the next sync. `synced` of the file are durable. May wait
    /// before it answers.
    fn next_chunk(&mut self, synced: u64) -> u64;
}

/// As fast as the disk goes: for whoever has the disk to itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unthrottled;

impl Throttle for Unthrottled {
    fn next_chunk(&mut self, _synced: u64) -> u64 {
        CHUNK_MAX
    }
}

/// The piece while somebody else waits for the disk, in bytes: a millisecond's worth or two.
const CHUNK_MIN: u64 = 256 << 10;

/// The largest piece, in bytes. A journal's commit takes along what is dirty of a file that grows,
/// and whoever syncs another file waits for it.
const CHUNK_MAX: u64 = 4 << 20;

/// Rest for each piece, in times of what the piece took.
const DELAY_FACTOR: u32 = 19;

/// The longest rest.
const DELAY_MAX: Duration = Duration::from_millis(100);

/// For so long nothing must be logged before pieces grow: a log that is silent for one piece may be waiting for that very piece.
const IDLE_THRESHOLD: Duration = Duration::from_millis(20);

/// How a snapshot shares the disk, and the processor, with the log.
///
/// While nothing is logged, it has all of the disk. Else it takes a twentieth of the time in small
/// pieces, or more if that is not enough: it never falls behind the log that is written meanwhile,
/// so that neither what its view must keep nor what a start must replay grows without bounds.
/// It keeps up evenly: catching up in bursts, it would have one write wait for several pieces.
#[derive(Clone, Copy, Debug)]
pub struct SharedDiskThrottle {
    logged_at_start: u64,
    logged: u64,
    /// How long ago that was seen.
    since: Duration,
    chunk: u64,
}

/// How things are when a piece is durable.
#[derive(Clone, Copy, Debug)]
pub struct ChunkSynced {
    /// Bytes of the snapshot that are durable.
    pub synced: u64,
    /// How long the piece took to write and sync.
    pub took: Duration,
    /// Bytes that have been logged, ever.
    pub logged: u64,
}

/// What comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleStep {
    /// How long to wait first.
    pub delay: Duration,
    /// Bytes to write then.
    pub chunk: u64,
}

impl SharedDiskThrottle {
    /// A snapshot begins when so many bytes have been logged, ever.
    #[must_use]
    pub fn new(logged: u64) -> SharedDiskThrottle {
        SharedDiskThrottle {
            logged_at_start: logged,
            logged,
            since: Duration::ZERO,
            chunk: CHUNK_MIN,
        }
    }

    /// A piece is durable.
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
        assert_eq!(chunks[..9], [256 << 10; 9], "the log may only be waiting");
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
