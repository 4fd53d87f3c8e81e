//! Keeps a busy member from looking silent, while one long request delays its heartbeats.
//!
//! The shell sends keepalives in the core's place, if the core's timers are late and the process is
//! using the CPU or waiting for it. A core that is blocked does neither, and is replaced after the
//! failover timeout. One that loops is covered for only half of `syncLimit`. Watch events are the
//! one cost that the size of a transaction does not bound, so they count as progress.
//!
//! # Invariant
//! A keepalive belongs to no ping round, so it renews no lease and completes no `sync`.

use base::mutant;

/// A process is busy if it has used one part in this many of a core.
const BUSY_DIVISOR: i64 = 10;

/// The readings of one check.
#[derive(Clone, Copy, Debug, Default)]
pub struct CoreSample {
    /// The monotonic clock.
    pub now_ms: i64,
    /// The CPU time of the process.
    pub cpu_ms: i64,
    /// When the core last ran its timers.
    pub ticked_at_ms: i64,
    /// True if the core has triggered watches since the last check.
    pub has_progress: bool,
}

/// Tells a busy core from one that is on time, blocked or in a loop.
pub struct BusyDetector {
    limit_ms: i64,
    /// The first sample after the core's last tick or progress.
    since: CoreSample,
}

impl BusyDetector {
    /// The number of checks per failover timeout.
    pub const CHECKS: u32 = 4;

    /// Creates the detector for a member with this `syncLimit`.
    #[must_use]
    pub fn new(sync_limit_ms: i64) -> BusyDetector {
        BusyDetector { limit_ms: sync_limit_ms / 2, since: CoreSample::default() }
    }

    /// Returns true if the core needs keepalives. `is_runnable` is called only for a late core.
    pub fn check(&mut self, sample: CoreSample, is_runnable: impl Fn() -> bool) -> bool {
        mutant!(BusyCoreIsSilent, return false);

        // A core that runs its timers sends its own heartbeats.
        let has_ticked = sample.ticked_at_ms != self.since.ticked_at_ms;
        if has_ticked || sample.has_progress {
            self.since = sample;
            return !has_ticked;
        }

        // Keepalives for a core that loops or is blocked would keep it from being replaced.
        let late_ms = sample.now_ms - self.since.now_ms;
        let cpu_ms = sample.cpu_ms - self.since.cpu_ms;
        late_ms <= self.limit_ms && (cpu_ms * BUSY_DIVISOR >= late_ms || is_runnable())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the keepalives within ten seconds.
    fn keepalives(cpu_percent: i64, ticked_at_ms: impl Fn(i64) -> i64) -> Vec<i64> {
        let mut detector = BusyDetector::new(800);
        let is_covered = |&now_ms: &i64| {
            let (cpu_ms, ticked_at_ms) = (now_ms * cpu_percent / 100, ticked_at_ms(now_ms));
            detector
                .check(CoreSample { now_ms, cpu_ms, ticked_at_ms, has_progress: false }, || false)
        };
        (100..10_000).step_by(100).filter(is_covered).collect()
    }

    #[test]
    fn a_core_that_makes_progress_is_covered_beyond_the_limit() {
        let mut detector = BusyDetector::new(800);
        let sample =
            |now_ms| CoreSample { now_ms, cpu_ms: now_ms, ticked_at_ms: 0, has_progress: true };
        assert!((100..10_000).step_by(100).all(|now_ms| detector.check(sample(now_ms), || false)));
    }

    #[test]
    fn a_core_that_waits_for_a_cpu_is_covered_up_to_the_limit() {
        let mut detector = BusyDetector::new(800);
        let is_covered =
            |now_ms| detector.check(CoreSample { now_ms, ..CoreSample::default() }, || true);
        assert_eq!([100, 400, 500].map(is_covered), [true, true, false]);
    }

    #[test]
    fn only_a_busy_core_is_covered_and_only_up_to_the_limit() {
        assert_eq!(keepalives(100, |now_ms| now_ms.min(950)), [1100, 1200, 1300, 1400]);
        assert_eq!(keepalives(2, |now_ms| now_ms.min(950)), [0; 0], "blocked");
        assert_eq!(keepalives(100, |now_ms| now_ms), [0; 0], "on time");
    }
}
