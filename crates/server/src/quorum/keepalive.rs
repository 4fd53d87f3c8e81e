//! Keeps a busy member from looking silent, while one long request delays its heartbeats.
//!
//! A thread sends them in the core's place, if the core's timers are late and the process is using
//! the CPU or waiting for it. A core that is blocked does neither, and is replaced after the
//! failover timeout. One that loops is covered for only half of `syncLimit`. Watch events are the
//! one cost that the size of a transaction does not bound, so they count as progress.
//!
//! # Invariant
//! A keepalive belongs to no ping round, so it renews no lease and completes no `sync`.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fs, thread};

use node::PeerInput;
use node::zab::Input;
use rustix::time::{ClockId, clock_gettime};

use crate::driver::Driver;

/// The number of checks per failover timeout.
const CHECKS: u32 = 4;

/// A process is busy if it has used one part in this many of a core.
const BUSY_DIVISOR: i64 = 10;

/// The readings of one check, in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    now_ms: i64,
    cpu_ms: i64,
    ticked_at_ms: i64,
    has_progress: bool,
}

struct BusyDetector {
    limit_ms: i64,
    /// The first sample after the core's last tick or progress.
    since: Sample,
}

impl BusyDetector {
    /// Returns true if the core needs keepalives. `is_runnable` is called only for a late core.
    fn check(&mut self, sample: Sample, is_runnable: impl Fn() -> bool) -> bool {
        let has_ticked = sample.ticked_at_ms != self.since.ticked_at_ms;
        if has_ticked || sample.has_progress {
            self.since = sample;
            return !has_ticked;
        }
        let (late_ms, cpu_ms) =
            (sample.now_ms - self.since.now_ms, sample.cpu_ms - self.since.cpu_ms);
        late_ms <= self.limit_ms && (cpu_ms * BUSY_DIVISOR >= late_ms || is_runnable())
    }
}

/// True if a thread other than the caller runs or waits for a CPU. On an overloaded machine, a busy
/// core may get too little CPU time to be told from a blocked one.
fn has_runnable_thread() -> bool {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let stats = threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
    // The state follows the name, which is in parentheses. The caller is always running.
    stats.filter(|stat| stat.rsplit_once(") ").is_some_and(|it| it.1.starts_with('R'))).count() > 1
}

/// Starts the thread. It ends with the driver.
pub(super) fn spawn(driver: &Arc<Driver>, failover_timeout: Duration, sync_limit_ms: i64) {
    let driver = Arc::downgrade(driver);
    let detector = BusyDetector { limit_ms: sync_limit_ms / 2, since: Sample::default() };
    let run = move || run(&driver, failover_timeout / CHECKS, detector);
    if let Err(error) = thread::Builder::new().name("keepalive".into()).spawn(run) {
        tracing::error!(%error, "failed to spawn the keepalive thread; a long request may cause an election");
    }
}

fn run(driver: &Weak<Driver>, interval: Duration, mut detector: BusyDetector) {
    loop {
        thread::sleep(interval);
        let Some(driver) = driver.upgrade() else { return };
        let cpu = clock_gettime(ClockId::ProcessCPUTime);
        let sample = Sample {
            now_ms: driver.clock.mono_ms(),
            cpu_ms: cpu.tv_sec * 1000 + cpu.tv_nsec / 1_000_000,
            ticked_at_ms: driver.ticked_at_ms.load(Ordering::Relaxed),
            has_progress: driver.has_progress.swap(false, Ordering::Relaxed),
        };
        let Some(links) =
            driver.links.as_ref().filter(|_| detector.check(sample, has_runnable_thread))
        else {
            continue;
        };
        for link in links.admitted() {
            link.send_keepalive();
            // The overdue tick runs the next turn, and must not find this peer silent.
            if rustix::io::ioctl_fionread(link.transport.socket()).is_ok_and(|bytes| bytes > 0) {
                links.submit(&link, [PeerInput::Zab(Input::Receiving(link.peer))], &driver.inbox);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the keepalives within ten seconds.
    fn keepalives(cpu_percent: i64, ticked_at_ms: impl Fn(i64) -> i64) -> Vec<i64> {
        let mut detector = BusyDetector { limit_ms: 400, since: Sample::default() };
        let is_covered = |&now_ms: &i64| {
            let (cpu_ms, ticked_at_ms) = (now_ms * cpu_percent / 100, ticked_at_ms(now_ms));
            detector.check(Sample { now_ms, cpu_ms, ticked_at_ms, has_progress: false }, || false)
        };
        (100..10_000).step_by(100).filter(is_covered).collect()
    }

    #[test]
    fn a_core_that_makes_progress_is_covered_beyond_the_limit() {
        let mut detector = BusyDetector { limit_ms: 400, since: Sample::default() };
        let sample =
            |now_ms| Sample { now_ms, cpu_ms: now_ms, ticked_at_ms: 0, has_progress: true };
        assert!((100..10_000).step_by(100).all(|now_ms| detector.check(sample(now_ms), || false)));
    }

    #[test]
    fn a_core_that_waits_for_a_cpu_is_covered_up_to_the_limit() {
        let mut detector = BusyDetector { limit_ms: 400, since: Sample::default() };
        let is_covered = |now_ms| detector.check(Sample { now_ms, ..Sample::default() }, || true);
        assert_eq!([100, 400, 500].map(is_covered), [true, true, false]);
    }

    #[test]
    fn only_a_busy_core_is_covered_and_only_up_to_the_limit() {
        assert_eq!(keepalives(100, |now_ms| now_ms.min(950)), [1100, 1200, 1300, 1400]);
        assert_eq!(keepalives(2, |now_ms| now_ms.min(950)), [0; 0], "blocked");
        assert_eq!(keepalives(100, |now_ms| now_ms), [0; 0], "on time");
    }
}
