//! The task that gives the core its ticks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::Driver;
use super::compactor::Compactor;
use crate::metrics::{Metrics, Summary};
use crate::runtime::{Stage, closing};

/// The longest interval between ticks.
const TICK_MAX: Duration = Duration::from_millis(100);

/// A timer that fires this late indicates that the process was paused.
const PAUSE_THRESHOLD: Duration = Duration::from_millis(500);

/// Maximum consecutive pauses that delay a tick. A process that is always late is overloaded, and
/// timeouts must still expire.
const PAUSES_MAX: usize = 3;

/// How often the series of namespaces are compared with the tree. A snapshot removes znodes without
/// a transaction.
const NAMESPACE_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Sleeps, and sleeps again after waking much too late. The process or its machine was then paused,
/// and the pings received meanwhile must be read before sessions are expired (C-031).
async fn sleep_detecting_pause(mut wait: Duration, metrics: &Metrics) {
    for _ in 0..PAUSES_MAX {
        let wakes = Instant::now() + wait;
        tokio::time::sleep(wait).await;
        let late = wakes.elapsed();
        if late < PAUSE_THRESHOLD {
            return;
        }

        metrics.sample_time(Summary::JvmPauseTimeMs, late);
        tracing::warn!(
            "the server woke up {} ms late: it was stopped, or is overloaded",
            late.as_millis()
        );
        wait = PAUSE_THRESHOLD;
    }
}

/// Submits a tick when the core's timeout is due, and runs the periodic memory checks.
pub(crate) async fn tick(driver: Arc<Driver>, mut stage: watch::Receiver<Stage>) {
    let mut compactor = Compactor::default();
    let mut namespaces_checked = Instant::now();

    loop {
        let due_ms = driver.next_timeout_ms() - driver.clock.mono_ms();
        let wait = Duration::from_millis(u64::try_from(due_ms).unwrap_or(0).max(1)).min(TICK_MAX);
        tokio::select! {
            () = sleep_detecting_pause(wait, &driver.metrics) => {}
            () = driver.timer_changed.notified() => continue,
            () = closing(&mut stage) => return,
        }

        driver.inbox.put_tick(driver.clock.mono_ms());
        driver.drive();

        driver.enforce_memory_limits();
        compactor.check(&driver);

        if namespaces_checked.elapsed() > NAMESPACE_CHECK_INTERVAL
            && let Some(replica) = driver.shared.replica.try_read()
        {
            namespaces_checked = Instant::now();
            let exists = |name: &str| replica.tree.node(&format!("/{name}")).is_some();
            driver.metrics.retain_namespaces(exists);
        }
    }
}
