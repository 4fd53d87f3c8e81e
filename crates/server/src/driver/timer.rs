//! The task that gives the core its ticks.
//!
//! Waking a thread costs more than a tick. An idle learner is woken by its leader's heartbeats
//! anyway, so its ticks wait a moment for the next one, and then keep to their rhythm.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::{Duration, Instant};

use metrics::{Metrics, Summary};
use platform::timer::Timer;
use tokio::sync::{Notify, watch};

use super::Driver;
use super::compactor::Compactor;
use crate::runtime::{Stage, closing};

/// The longest interval between ticks, in milliseconds.
const TICK_MS_MAX: i64 = 100;

/// How long the tick of an idle learner waits for a heartbeat, in milliseconds. A silent leader is
/// noticed at most twice as much later, which is less than a heartbeat's interval.
const HEARTBEAT_WAIT_MS: i64 = 30;

/// A timer that fires this late indicates that the process was paused.
const PAUSE_THRESHOLD: Duration = Duration::from_millis(500);

/// Maximum consecutive pauses that delay a tick. A process that is always late is overloaded, and
/// timeouts must still expire.
const PAUSES_MAX: usize = 3;

/// How often the series of namespaces are compared with the tree. A snapshot removes znodes without
/// a transaction.
const NAMESPACE_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// When the next tick is due, for the threads that may bring it forward.
#[derive(Debug, Default)]
pub(crate) struct TickSchedule {
    /// When the core needs a tick, on the monotonic clock.
    timeout_ms: AtomicI64,
    /// From when on a packet from the leader causes the tick that waits for one.
    due_ms: AtomicI64,
    /// True if the leader has sent something since the last tick.
    has_heard_leader: AtomicBool,
    changed: Notify,
}

impl TickSchedule {
    /// Wakes the timer task only for an earlier timeout, which it would otherwise sleep through.
    pub(super) fn set_timeout(&self, timeout_ms: i64) {
        if timeout_ms < self.timeout_ms.swap(timeout_ms, Ordering::Relaxed) {
            self.changed.notify_one();
        }
    }

    /// Called after the core has been given packets from the leader.
    pub(crate) fn handle_leader_input(&self, now_ms: i64) {
        self.has_heard_leader.store(true, Ordering::Relaxed);
        if awaits_heartbeat(self.due_ms.load(Ordering::Relaxed), now_ms) {
            self.changed.notify_one();
        }
    }
}

/// True while a tick that was due at this time waits for a heartbeat. Later input may follow a pause
/// of the process, which the timer must detect first.
fn awaits_heartbeat(due_ms: i64, now_ms: i64) -> bool {
    (0..=HEARTBEAT_WAIT_MS).contains(&now_ms.saturating_sub(due_ms))
}

/// Sleeps, and sleeps again after waking much too late. The process or its machine was then paused,
/// and the pings received meanwhile must be read before sessions are expired (C-031).
async fn sleep_detecting_pause(mut wait: Duration, timer: &mut Timer, metrics: &Metrics) {
    for _ in 0..PAUSES_MAX {
        let wakes = Instant::now() + wait;
        timer.sleep(wait).await;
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

/// Waits until a tick is due. `expects_heartbeat` if the leader was heard before the last one.
async fn wait_for_tick(driver: &Driver, timer: &mut Timer, expects_heartbeat: bool) {
    let schedule = &driver.ticks;
    let latest_ms = driver.clock.mono_ms() + TICK_MS_MAX;

    loop {
        let due_ms = schedule.timeout_ms.load(Ordering::Relaxed).min(latest_ms);
        let wait_ms = (due_ms - driver.clock.mono_ms()).max(1);

        // Requests and sliced work may depend on this tick.
        let is_idle = wait_ms > 1 && driver.shared.backpressure.outstanding() == 0;
        let may_wait = expects_heartbeat && is_idle;
        schedule.due_ms.store(if may_wait { due_ms } else { i64::MAX }, Ordering::Relaxed);

        let wait_ms = wait_ms + if may_wait { HEARTBEAT_WAIT_MS } else { 0 };
        let wait = Duration::from_millis(wait_ms.unsigned_abs());
        tokio::select! {
            () = sleep_detecting_pause(wait, timer, &driver.metrics) => return,
            () = schedule.changed.notified() => {}
        }

        if may_wait && awaits_heartbeat(due_ms, driver.clock.mono_ms()) {
            return;
        }
    }
}

/// Submits a tick when the core's timeout is due, and runs the periodic memory checks.
pub(crate) async fn tick(driver: Arc<Driver>, mut stage: watch::Receiver<Stage>) {
    let mut timer = Timer::open();
    let mut compactor = Compactor::default();
    let mut namespaces_checked = Instant::now();

    loop {
        let expects_heartbeat = driver.ticks.has_heard_leader.swap(false, Ordering::Relaxed);
        tokio::select! {
            () = wait_for_tick(&driver, &mut timer, expects_heartbeat) => {}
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
