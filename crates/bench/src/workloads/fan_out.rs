//! The watch fan-out benchmark: how long one change takes to reach many watchers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::error::BenchError;
use crate::protocol::blocking_session::BlockingSession;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::{CreateMode, text};
use crate::protocol::frame::opcode;
use crate::protocol::target::Target;
use crate::report::recorder::{ProgressFn, ProgressUpdate, in_us};
use crate::workloads::session_pool::{SessionPool, SessionTask};
use crate::workloads::sessions::{Sessions, open_sessions};
use crate::workloads::subtree::{create_numbered, in_new_subtree, remove};

/// The watch event type `NodeDataChanged`.
const NODE_DATA_CHANGED: i32 = 3;
/// The `addWatch` mode for a persistent, non-recursive watch.
const PERSISTENT: i32 = 0;
/// Delay between two pings of the prober.
const PROBE_INTERVAL: Duration = Duration::from_millis(1);

/// Parameters of a fan-out benchmark.
#[derive(Debug, Clone)]
pub struct FanOut {
    /// The servers to connect to.
    pub target: Target,
    /// Number of sessions that watch the znode.
    pub watchers: usize,
    /// Number of changes to the znode.
    pub events: usize,
    /// Use persistent watches instead of setting one-shot watches again after each event.
    pub persistent: bool,
}

/// Delivery times of one change, in microseconds from sending the write until the event arrived in
/// this process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct DeliveryTimes {
    /// The first watcher.
    pub first_us: u64,
    /// The median watcher.
    pub median_us: u64,
    /// The last watcher.
    pub last_us: u64,
}

/// The result of a fan-out benchmark.
#[derive(Debug, Clone)]
pub struct FanOutReport {
    /// The name in reports, such as `fan-out 10000`.
    pub name: String,
    /// Number of watching sessions.
    pub watchers: usize,
    /// Delivery times of each change.
    pub events: Vec<DeliveryTimes>,
    /// The highest ping latency of a separate session during event delivery, in microseconds.
    pub ping_late_us_max: u64,
}

impl FanOutReport {
    /// Returns the minimum, median and maximum delivery time to the last watcher, in microseconds.
    #[must_use]
    pub fn last_us(&self) -> (u64, u64, u64) {
        let mut last: Vec<u64> = self.events.iter().map(|event| event.last_us).collect();
        last.sort_unstable();
        let at = |index: usize| last.get(index).copied().unwrap_or(0);
        (at(0), at(last.len() / 2), at(last.len().saturating_sub(1)))
    }

    /// Formats one line per change and a summary.
    #[must_use]
    pub fn table(&self) -> String {
        let mut table = format!(
            "{:<24} {:>8} {:>8} {:>8}  us after the change\n",
            self.name, "first", "median", "last"
        );
        for (number, DeliveryTimes { first_us, median_us, last_us }) in
            self.events.iter().enumerate()
        {
            let name = format!("  event {}", number + 1);
            table += &format!("{name:<24} {first_us:>8} {median_us:>8} {last_us:>8}\n");
        }

        let (min, median, max) = self.last_us();
        table += &format!(
            "last watcher: min {min}, median {median}, max {max} us; pings took up to {} us meanwhile\n",
            self.ping_late_us_max
        );
        table
    }

    /// Returns the report as a JSON object.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        let (min, median, max) = self.last_us();
        serde_json::json!({
            "name": self.name,
            "watchers": self.watchers,
            "events": self.events,
            "last_us": { "min": min, "median": median, "max": max },
            "ping_late_us_max": self.ping_late_us_max,
        })
    }
}

/// Sets a watch on one znode from many sessions, changes the znode, and measures when each session
/// receives the event.
///
/// # Errors
/// Returns an error if any reply or event is wrong. The znode then remains on the server.
pub fn fan_out(fan_out: &FanOut, on_progress: ProgressFn<'_>) -> Result<FanOutReport, BenchError> {
    if fan_out.watchers == 0 || fan_out.events == 0 {
        return Err(BenchError::InvalidLoad("watchers and events must not be zero"));
    }
    let path = create_numbered(&fan_out.target, "r", "")?;
    let report = in_new_subtree(&fan_out.target, &path, || measure(fan_out, &path, on_progress))?;
    remove(&fan_out.target, &path, on_progress)?;
    Ok(report)
}

fn measure(
    fan_out: &FanOut,
    root: &str,
    on_progress: ProgressFn<'_>,
) -> Result<FanOutReport, BenchError> {
    let path = format!("{root}/watched");
    let mut writer = BlockingSession::open(&fan_out.target)?;
    writer.create(&path, "before", CreateMode::Persistent)?;

    let sessions =
        Sessions { target: fan_out.target.clone(), count: fan_out.watchers, in_flight: None };
    let (mut pool, opened) = open_sessions(&sessions, on_progress)?;
    if opened.refused > 0 {
        return Err(BenchError::Refused);
    }

    let prober = Prober::start(&fan_out.target)?;
    let mut events = Vec::with_capacity(fan_out.events);
    let started = Instant::now();
    for number in 0..fan_out.events {
        if number == 0 || !fan_out.persistent {
            pool.run(&mut RegisterWatches::new(fan_out, &path))?;
        }

        prober.start_counting();
        let times = change(&mut pool, &mut writer, &path, fan_out.watchers)?;
        prober.stop_counting();

        on_progress(&ProgressUpdate {
            progress: Some((number as u64 + 1, fan_out.events as u64)),
            stage: "changing",
            elapsed: started.elapsed(),
            operations_per_second: 0,
            p99_us: times.last_us,
        });
        events.push(times);
    }

    let ping_late_us_max = in_us(prober.stop()?);
    pool.close()?;
    writer.close()?;

    let name = format!("fan-out {}", fan_out.watchers);
    Ok(FanOutReport { name, watchers: fan_out.watchers, events, ping_late_us_max })
}

/// Changes the znode once and waits for all watchers.
fn change(
    pool: &mut SessionPool,
    writer: &mut BlockingSession,
    path: &str,
    watchers: usize,
) -> Result<DeliveryTimes, BenchError> {
    let mut awaiting = AwaitEvents {
        path,
        sent: Instant::now(),
        notified: vec![false; watchers],
        latencies_us: Vec::with_capacity(watchers),
    };
    writer.begin_set(path, "after")?;
    pool.await_events(&mut awaiting)?;
    writer.end_set()?;

    let mut us = awaiting.latencies_us;
    us.sort_unstable();
    let at = |index: usize| us.get(index).copied().unwrap_or(0);
    Ok(DeliveryTimes { first_us: at(0), median_us: at(us.len() / 2), last_us: at(us.len() - 1) })
}

/// Registers one watch per session.
struct RegisterWatches<'a> {
    path: &'a str,
    persistent: bool,
    requested: Vec<bool>,
    answered: usize,
}

impl<'a> RegisterWatches<'a> {
    fn new(fan_out: &FanOut, path: &'a str) -> Self {
        let requested = vec![false; fan_out.watchers];
        Self { path, persistent: fan_out.persistent, requested, answered: 0 }
    }
}

impl SessionTask for RegisterWatches<'_> {
    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<u64>,
        since: Instant,
    ) -> bool {
        if std::mem::replace(&mut self.requested[index], true) {
            return false;
        }

        let path = text(self.path);
        if self.persistent {
            connection.request(opcode::ADD_WATCH, 0, since, |e| {
                e.buffer_with(path);
                e.int(PERSISTENT);
            });
        } else {
            connection.request(opcode::GET, 0, since, |e| e.read(path, true));
        }
        true
    }

    fn handle_reply(&mut self, _: usize, reply: Reply<'_, u64>) -> Result<(), BenchError> {
        reply.check_ok("watch")?;
        self.answered += 1;
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.answered == self.requested.len()
    }
}

/// Waits for exactly one event per session.
struct AwaitEvents<'a> {
    path: &'a str,
    sent: Instant,
    notified: Vec<bool>,
    latencies_us: Vec<u64>,
}

impl SessionTask for AwaitEvents<'_> {
    fn queue_request(&mut self, _: usize, _: &mut Connection<u64>, _: Instant) -> bool {
        false
    }

    fn handle_reply(&mut self, _: usize, _: Reply<'_, u64>) -> Result<(), BenchError> {
        Ok(())
    }

    fn handle_event(
        &mut self,
        index: usize,
        mut event: Decoder<'_>,
        now: Instant,
    ) -> Result<(), BenchError> {
        let kind = event.int()?;
        let _state = event.int()?;
        let what = if kind != NODE_DATA_CHANGED || event.buffer()? != self.path.as_bytes() {
            "received an unexpected watch event"
        } else if std::mem::replace(&mut self.notified[index], true) {
            "received a duplicate watch event"
        } else {
            self.latencies_us.push(in_us(now - self.sent));
            return Ok(());
        };
        Err(BenchError::WrongReply { operation: "watch", what })
    }

    fn is_done(&self) -> bool {
        self.latencies_us.len() == self.notified.len()
    }
}

/// A separate session that pings continuously. It has its own thread, so reading events does not
/// delay it.
struct Prober {
    thread: JoinHandle<Result<Duration, BenchError>>,
    stop: Sender<()>,
    counting: Arc<AtomicBool>,
    pings_started: Arc<AtomicU64>,
}

impl Prober {
    fn start(target: &Target) -> Result<Self, BenchError> {
        let session = BlockingSession::open(target)?;
        let counting = Arc::new(AtomicBool::new(false));
        let (stop, stopped) = channel();
        let started = Arc::new(AtomicU64::new(0));
        let shared = (Arc::clone(&counting), Arc::clone(&started));
        let thread = std::thread::spawn(move || probe(session, &stopped, &shared.0, &shared.1));
        Ok(Self { thread, stop, counting, pings_started: started })
    }

    /// Counts the pings that start from now on. Returns once one has started.
    fn start_counting(&self) {
        self.counting.store(true, Ordering::Relaxed);
        let before = self.pings_started.load(Ordering::Relaxed);
        while self.pings_started.load(Ordering::Relaxed) == before && !self.thread.is_finished() {
            std::thread::sleep(PROBE_INTERVAL / 10);
        }
    }

    /// Ignores the pings that start from now on.
    fn stop_counting(&self) {
        self.counting.store(false, Ordering::Relaxed);
    }

    /// Stops the thread and returns the highest counted ping latency.
    fn stop(self) -> Result<Duration, BenchError> {
        drop(self.stop);
        self.thread.join().unwrap_or(Err(BenchError::InvalidLoad("the prober panicked")))
    }
}

fn probe(
    mut session: BlockingSession,
    stopped: &Receiver<()>,
    counting: &AtomicBool,
    started: &AtomicU64,
) -> Result<Duration, BenchError> {
    let mut longest = Duration::ZERO;
    while stopped.recv_timeout(PROBE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let counts = counting.load(Ordering::Relaxed);
        started.fetch_add(1, Ordering::Relaxed);
        let took = session.ping()?;
        if counts {
            longest = longest.max(took);
        }
    }
    session.close()?;
    Ok(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_has_every_field() {
        let times = |last_us| DeliveryTimes { first_us: 1, median_us: 2, last_us };
        let events = vec![times(30), times(10), times(20)];
        let report =
            FanOutReport { name: "fan-out 3".to_owned(), watchers: 3, events, ping_late_us_max: 4 };
        let json = report.json();
        assert_eq!(json["last_us"], serde_json::json!({ "min": 10, "median": 20, "max": 30 }));
        let first = serde_json::json!({ "first_us": 1, "median_us": 2, "last_us": 30 });
        assert_eq!(json["events"][0], first);
        assert_eq!(json["ping_late_us_max"], 4);
        assert!(report.table().contains("last watcher: min 10, median 20, max 30 us"));
    }
}
