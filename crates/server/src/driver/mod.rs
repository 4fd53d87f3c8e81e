//! The driver: runs the core for all threads, using flat combining.
//!
//! Threads put messages in the inbox, and the thread that gets the lock handles all of them in one
//! turn of the `Engine`.
//!
//! # Invariants
//! - A thread that releases the lock checks the inbox again, or wakes a thread that does, so no
//!   message is stranded (`combining.rs`).
//! - Client outboxes and links are flushed after the lock is released.
//!
//! # Modules
//! - `combining`: the rules by which threads hand over the lock.
//! - `shell`, `monitor`: carry out the core's effects, and record its reports.
//! - `links`, `membership`, `rehearsals`, `jobs`: the links to other members, and their tasks' work.
//! - `admission`: the refusals of other servers, and of this one.
//! - `log_queue`, `flush_queue`, `restore`: pass work and results to other threads.
//! - `timer`, `eviction`, `compactor`: the ticks, and the checks of memory.
//! - `sessions/`: tells operators who the clients are.
//! - `completions`, `turn_metrics`, `quorum_metrics`, `follower_lag`: the metrics.
//! - `state_log`: the log lines about a member's state.

pub(crate) mod admission;
mod combining;
pub(crate) mod compactor;
mod completions;
mod election_times;
mod eviction;
mod flush_queue;
mod follower_lag;
pub(crate) mod jobs;
pub(crate) mod links;
pub(crate) mod log_queue;
pub(crate) mod membership;
mod monitor;
mod quorum_metrics;
pub(crate) mod rehearsals;
mod restore;
mod sessions;
mod shell;
mod state_log;
pub(crate) mod timer;
mod turn_metrics;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::{Duration, Instant};

use engine::{Engine, Inbox, Shared};
use metrics::{Busiest, Counter, Metrics, Recorder};
use node::{Input, LogPosition, PeerInput, PeerMessage, ServerMode};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot, watch};

use self::combining::Combiner;
use self::completions::Completions;
use self::flush_queue::FlushQueue;
use self::links::PeerLinks;
use self::log_queue::LogQueue;
use self::quorum_metrics::QuorumMetrics;
use self::sessions::{Directory, LogTimes, Observation};
pub(crate) use self::sessions::{WriterQueue, WriterTracker};
use self::shell::{Connections, DriverShell};
pub use self::state_log::BARE_STATE_TARGET;
use self::state_log::StateLog;
use self::timer::TickSchedule;
use self::turn_metrics::TurnMetrics;
use crate::audit::Tracker;
use crate::clock::Clock;
use crate::memory::Memory;
use crate::net::connection_handle::ConnectionHandle;
use crate::net::link::Link;
use crate::net::slow_log::SlowLog;
use crate::net::tls::stream::DeferEncryption;
use crate::trace::{Client, Traces};

/// With at least this many requests in flight, the disk thread leaves the replies to an I/O thread.
/// Otherwise the first client's next write would wait until the last reply is sent.
const DISK_THREAD_REPLY_LIMIT: usize = 4;

/// With this many bytes in flight, a turn may take too long for the disk thread.
const DISK_THREAD_BYTES_LIMIT: usize = 64 << 10;

/// How long a thread runs further turns for others, before it returns to its own tasks.
const DRIVE_TIME_MAX: Duration = Duration::from_millis(1);

/// The room for observations that is kept between turns. One event can fill far more.
const OBSERVATIONS_KEPT: usize = 64;

/// The server's own messages in the inbox.
pub(crate) enum Event {
    /// A client connection was accepted.
    Opened(Arc<ConnectionHandle>),
    /// A learner has connected on this link, and this is its first packet.
    LearnerConnected(Arc<Link>, PeerMessage),
    /// A liveness probe, which the core's turn answers.
    Probe(oneshot::Sender<()>),
}

pub(crate) type Message = engine::Message<Event>;

/// The state under the driver's lock: the core and its connections.
pub(crate) struct DriverState {
    pub(crate) engine: Engine<Event>,
    pub(crate) clients: Connections,
    sessions: Directory,
    writers: WriterTracker,
    log_times: LogTimes,
    completions: Completions,
    observations: Vec<(Client, Observation)>,
    recorder: Recorder,
    pub(crate) quorum_metrics: QuorumMetrics,
    pub(crate) state_log: StateLog,
    /// `None` if the audit log is disabled.
    audit: Option<Arc<Mutex<Tracker>>>,
}

/// Read access to the driver's state. Dropping it handles the messages that other threads submitted
/// while it held the lock.
pub(crate) struct StateGuard<'h> {
    driver: &'h Driver,
    state: Option<MutexGuard<'h, DriverState>>,
}

impl Deref for StateGuard<'_> {
    type Target = DriverState;

    fn deref(&self) -> &DriverState {
        self.state.as_ref().expect("held until dropped")
    }
}

impl Drop for StateGuard<'_> {
    fn drop(&mut self) {
        // The lock is released first, or the turn would find it taken and strand the messages.
        self.state = None;
        self.driver.drive_after_reading();
    }
}

/// The state that all threads share: the core, the replica and their queues.
///
/// Submitting never waits for the core. A thread puts its messages in the inbox and, if the lock is
/// free, runs the core until the inbox is empty. Otherwise the lock holder handles them. So a write
/// needs no thread switch on its way in. Under light load the disk thread also sends the reply;
/// under heavy load it keeps writing and an I/O thread replies.
///
/// The lock order is state, replica, then watches or outbox. Replies are not sent under the state
/// lock, and it is released after each turn so that four-letter words can take it.
pub(crate) struct Driver {
    pub(crate) inbox: Inbox<Event>,
    state: Mutex<DriverState>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) log: LogQueue,
    /// Wakes an I/O thread to process the inbox or the flush queue.
    work_ready: Notify,
    /// Set when a thread leaves the inbox after [`DRIVE_TIME_MAX`]. Sockets are then polled first.
    is_out_of_time: AtomicBool,
    flush_queue: FlushQueue,
    pub(crate) clock: Clock,
    pub(crate) metrics: Metrics,
    pub(crate) busiest: Arc<Mutex<Busiest>>,
    pub(crate) slow_log: SlowLog,
    pub(crate) traces: Traces,
    pub(crate) memory: Memory,
    pub(crate) restore: restore::RestoreSlot,
    pub(crate) ticks: TickSchedule,
    /// When the core last ran its timers, on the monotonic clock.
    pub(crate) ticked_at_ms: AtomicI64,
    /// Set when a change triggers watches, and cleared by the keepalive thread.
    pub(crate) has_progress: AtomicBool,
    /// The mode, for tasks that read it without the lock or wait for it to change.
    pub(crate) mode: watch::Sender<ServerMode>,
    /// The secret, for tasks that read it without the lock.
    secret: Mutex<Option<wire::Secret>>,
    /// The tracker of the state, for the findings.
    audit: Option<Arc<Mutex<Tracker>>>,
    /// The connections to other members; `None` if standalone.
    pub(crate) links: Option<PeerLinks>,
}

impl Driver {
    pub(crate) fn new(
        engine: Engine<Event>,
        clock: Clock,
        metrics: Metrics,
        audit: Option<Arc<Mutex<Tracker>>>,
        writers: WriterTracker,
        links: Option<PeerLinks>,
    ) -> Driver {
        let shared = engine.shared().clone();
        let mode = watch::Sender::new(engine.core.mode());
        let secret = Mutex::new(engine.core.secret().map(|record| record.secret));
        let settings = engine.core.settings().clone();
        let state = DriverState {
            sessions: Directory::new(settings.rules.schemes.clone()),
            writers,
            log_times: LogTimes::default(),
            completions: Completions::default(),
            observations: Vec::new(),
            engine,
            clients: Connections::default(),
            recorder: metrics.recorder(),
            quorum_metrics: QuorumMetrics::default(),
            state_log: StateLog::new(clock.mono_ms()),
            audit: audit.clone(),
        };

        // As in Java, the transactions that the start has replayed count too.
        state.recorder.ttl_nodes_changed(shared.replica.write().tree.take_ttl_changes());

        Driver {
            inbox: Inbox::new(shared.backpressure.clone()),
            state: Mutex::new(state),
            log: LogQueue::new(shared.clone()),
            work_ready: Notify::new(),
            is_out_of_time: AtomicBool::new(false),
            flush_queue: FlushQueue::default(),
            clock,
            metrics,
            busiest: Arc::new(Mutex::new(Busiest::default())),
            slow_log: SlowLog::default(),
            traces: Traces::new(settings),
            memory: Memory::of_process(shared.backpressure.clone()),
            shared,
            restore: restore::RestoreSlot::default(),
            ticks: TickSchedule::default(),
            ticked_at_ms: AtomicI64::new(clock.mono_ms()),
            has_progress: AtomicBool::new(false),
            mode,
            secret,
            audit,
            links,
        }
    }

    /// True if the audit log has recently dropped a line.
    pub(crate) fn has_audit_overflowed(&self) -> bool {
        self.audit.as_ref().is_some_and(|tracker| tracker.lock().has_overflowed())
    }

    /// The ensemble's secret, once this server has it.
    pub(crate) fn secret(&self) -> Option<wire::Secret> {
        *self.secret.lock()
    }

    /// True for an empty member that no leader of its ensemble has admitted yet. It is no copy of
    /// the data, so a rollout must not go on to the next member.
    pub(crate) fn awaits_admission(&self) -> bool {
        let Some(links) = &self.links else { return false };
        let view = links.view();
        let members = view.members().map(|(server, _)| server);
        let other_voters = members.filter(|server| *server != links.me && view.is_voter(*server));

        links.admission.is_awaited(other_voters)
            && self.shared.replica.read().tree.last_zxid() <= base::Zxid::ZERO
    }

    /// The server's id, for the log; `None` if standalone.
    pub(crate) fn myid(&self) -> Option<i64> {
        self.links.as_ref().map(|links| links.me.0)
    }

    /// Queues messages for the core, and handles them unless another thread holds the lock.
    pub(crate) fn submit(&self, messages: impl IntoIterator<Item = Message>) {
        self.inbox.put(messages);
        self.drive();
    }

    /// Submits input from a link. Returns false if the link is no longer current.
    pub(crate) fn submit_from_link(
        &self,
        link: &Arc<Link>,
        peer_input: impl IntoIterator<Item = PeerInput>,
    ) -> bool {
        let Some(links) = &self.links else { return false };
        let is_current = links.submit(link, peer_input, &self.inbox);
        self.drive();
        is_current
    }

    /// Locks the state for reading. No other lock may be held when the guard is dropped.
    pub(crate) fn lock(&self) -> StateGuard<'_> {
        StateGuard { driver: self, state: Some(self.state.lock()) }
    }

    /// Called by the disk thread when the log is durable up to `position`. That thread also runs
    /// the core, but only while few requests are in flight and it has nothing to write. Otherwise
    /// it wakes an I/O thread, unless the core is already running.
    pub(crate) fn on_persisted(&self, position: LogPosition) {
        self.inbox.put([Message::Core(Input::Persisted(position))]);

        let are_few = || {
            let load = self.shared.backpressure.load();
            load.requests < DISK_THREAD_REPLY_LIMIT && load.bytes < DISK_THREAD_BYTES_LIMIT
        };
        self.drive_or_hand_over(|| self.log.is_empty() && are_few());

        while self.log.is_empty() && self.flush_queue.flush_batch() {}
    }

    /// The task in each I/O thread that processes the inbox and the flush queue when woken.
    pub(crate) async fn run(&self) {
        loop {
            self.work_ready.notified().await;
            if self.is_out_of_time.swap(false, Ordering::Relaxed) {
                tokio::task::yield_now().await;
            }
            self.drive();

            while self.flush_queue.flush_batch() {
                // Between flushes, give priority to new requests and to completed fsyncs.
                tokio::task::yield_now().await;
                if !self.inbox.is_empty() {
                    self.drive();
                }
            }
        }
    }

    /// Flushes the connections that a turn wrote to, sharing the work if there are many.
    fn flush_connections(&self, dirty: &mut Vec<Arc<ConnectionHandle>>) {
        if !FlushQueue::should_share(dirty) {
            for client in dirty.drain(..) {
                client.flush();
            }
            return;
        }

        // Reverse the order: the reply to the writer was appended after all watch events.
        self.flush_queue.extend(dirty.drain(..).rev());

        // Wake all I/O threads. Flushing everything here would starve this thread's connections.
        self.work_ready.notify_waiters();
        // Also store a permit, for a thread that found no work and is about to wait.
        self.work_ready.notify_one();
    }

    /// Handles the queued messages, unless another thread holds the lock.
    pub(crate) fn drive(&self) {
        self.drive_while(|| true);
    }

    /// Handles the inbox, and then applies what is committed. Adds the connections that got output
    /// to `dirty`.
    fn run_turn(
        &self,
        state: &mut DriverState,
        started: Instant,
        dirty: &mut Vec<Arc<ConnectionHandle>>,
    ) {
        let DriverState { engine, clients, recorder, quorum_metrics, state_log, audit, .. } = state;
        let now = self.clock.now_at(started);
        let recorder = &*recorder;
        let shell = &mut DriverShell {
            driver: self,
            now,
            clients,
            sessions: &mut state.sessions,
            writers: &mut state.writers,
            log_times: &mut state.log_times,
            completions: &mut state.completions,
            used_link: None,
            recorder,
            quorum_metrics,
            turn: TurnMetrics::new(recorder, engine.core.mode(), started),
            state_log,
            audit: audit.as_deref(),
            dirty,
            is_traced: self.traces.is_active(),
            observations: &mut state.observations,
        };

        let before = engine.core.pending_changes();
        let load = engine.handle_inbox(&self.inbox, now, shell);
        shell.record_completions();
        shell.turn.end_inbox(load.requests as u64, &engine.core);
        if self.links.is_some() && engine.core.load().requests > 0 {
            shell.quorum_metrics.survey_queues(shell.clients, now.mono_ms, recorder);
        }

        let prepared = engine.core.pending_changes();
        engine.apply(now, shell);
        shell.record_completions();
        shell.turn.end_apply(&engine.core);
        count_pending_changes(recorder, before, prepared, engine.core.pending_changes());

        if !shell.observations.is_empty() {
            shell.record_observations(&self.shared.replica.read().tree);
            shell.observations.shrink_to(OBSERVATIONS_KEPT);
        }

        engine.update_backpressure(&self.inbox, shell);
        if let Some(links) = &self.links {
            links.set_elected(engine.core.is_elected());
        }
        self.ticks.set_timeout(engine.core.poll_timeout().unwrap_or(i64::MAX));
    }
}

/// Counts the changes that a turn has queued and removed, from the number that was pending before
/// the turn, after its inbox, and at its end.
fn count_pending_changes(recorder: &Recorder, before: usize, prepared: usize, left: usize) {
    let queued = prepared.max(left).saturating_sub(before);
    recorder.add(Counter::OutstandingChangesQueued, queued as u64);
    recorder.add(Counter::OutstandingChangesRemoved, prepared.saturating_sub(left) as u64);
}

/// What a thread keeps from one of its turns to the next.
#[derive(Default)]
pub(crate) struct Turns {
    /// The connections that a turn has written to.
    dirty: Vec<Arc<ConnectionHandle>>,
    first_started: Option<Instant>,
}

impl Combiner for Driver {
    type Turns = Turns;

    fn has_messages(&self) -> bool {
        !self.inbox.is_empty()
    }

    fn try_turn(&self, turns: &mut Turns) -> bool {
        // Every write waits for this lock, so encryption and sending come after this block.
        {
            let Some(mut state) = self.state.try_lock() else { return false };
            let _deferred = DeferEncryption::on_this_thread();
            let started = Instant::now();
            turns.first_started.get_or_insert(started);
            self.run_turn(&mut state, started, &mut turns.dirty);
        }

        if let Some(links) = &self.links {
            links.flush();
        }
        self.flush_connections(&mut turns.dirty);
        true
    }

    fn probe_lock(&self) -> bool {
        self.state.try_lock().is_some()
    }

    fn is_out_of_time(&self, turns: &Turns) -> bool {
        turns.first_started.is_some_and(|started| started.elapsed() >= DRIVE_TIME_MAX)
    }

    fn wake_io_thread(&self, after_sockets: bool) {
        if after_sockets {
            self.is_out_of_time.store(true, Ordering::Relaxed);
        }
        self.work_ready.notify_one();
    }
}
