//! The thread that sends keepalives in the place of a busy core, as its [`BusyDetector`] decides.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fs, thread};

use engine::{BusyDetector, CoreSample};
use node::PeerInput;
use node::zab::Input;
use rustix::time::{ClockId, clock_gettime};

use crate::driver::Driver;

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
    let detector = BusyDetector::new(sync_limit_ms);
    let run = move || run(&driver, failover_timeout / BusyDetector::CHECKS, detector);
    if let Err(error) = thread::Builder::new().name("keepalive".into()).spawn(run) {
        tracing::error!(%error, "failed to spawn the keepalive thread; a long request may cause an election");
    }
}

fn run(driver: &Weak<Driver>, interval: Duration, mut detector: BusyDetector) {
    loop {
        thread::sleep(interval);
        let Some(driver) = driver.upgrade() else { return };
        let cpu = clock_gettime(ClockId::ProcessCPUTime);
        let sample = CoreSample {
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
