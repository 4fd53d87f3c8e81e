//! The thread that sends keepalives in the place of a busy core, as its [`BusyDetector`] decides.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use engine::{BusyDetector, CoreSample};
use node::PeerInput;
use node::zab::Input;
use platform::process::{cpu_time, has_runnable_thread};

use crate::driver::Driver;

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

        let sample = CoreSample {
            now_ms: driver.clock.mono_ms(),
            cpu_ms: cpu_time().as_millis().try_into().unwrap_or(i64::MAX),
            ticked_at_ms: driver.ticked_at_ms.load(Ordering::Relaxed),
            has_progress: driver.has_progress.swap(false, Ordering::Relaxed),
        };

        // On an overloaded machine, a busy core may get as little CPU time as a blocked one.
        let Some(links) =
            driver.links.as_ref().filter(|_| detector.check(sample, has_runnable_thread))
        else {
            continue;
        };

        for link in links.admitted() {
            link.send_keepalive();
            // The overdue tick runs the next turn, and must not find this peer silent.
            if platform::socket::bytes_available(link.transport.socket()) > 0 {
                links.submit(&link, [PeerInput::Zab(Input::Receiving(link.peer))], &driver.inbox);
            }
        }
    }
}
