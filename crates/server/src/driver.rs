//! The driver: runs the `ServerCore` for all threads, using flat combining.
//!
//! Threads put messages in the inbox, and the thread that gets the lock handles all of them as one
//! batch. A batch passes inputs to the core, queues appends for the disk thread, applies committed
//! transactions, and updates the backpressure state.
//!
//! # Invariants
//! - A thread that releases the lock checks the inbox again, or wakes a thread that does, so no
//!   message is stranded.
//! - Client outboxes and links are flushed after the lock is released.

use std::collections::{HashMap, VecDeque};
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use base::{Now, Prng};
use node::{
    DiskOp, Input, LocalSessions, LogPosition, MemberEffect, PeerInput, Replica, ServerCore,
    ServerMode, WatchLock,
};
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::Notify;
use tree::{ConnId, Tree, Watches};
use wire::{ErrorCode, OpCode, path};

use crate::admission::{Admission, Candidate, Decision};
use crate::client_sink::ClientSink;
use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::connection_handle::ConnectionHandle;
use crate::ensemble::{Link, PeerLinks, QuorumMetrics, StateLog};
use crate::flush_queue::FlushQueue;
use crate::inbox::{Inbox, Load, Message};
use crate::large_requests::LargeRequests;
use crate::log_queue::LogQueue;
use crate::memory::{Memory, MemoryBudget};
use crate::metrics::{Counter, Metrics, Recorder, Summary};
use crate::throttle::{ConnectKind, ConnectionThrottle};

/// Backpressure on all clients that lasts this long means a disk stall, and suspends session
/// expiry. Shorter episodes are normal under load and do not keep pings from being read.
const OVERLOAD_MS: i64 = 500;

/// How long session expiry stays suspended after such backpressure, so that queued pings are read
/// first.
const EXPIRY_GRACE_MS: i64 = 2000;

/// Number of prepared transactions that are passed to an idle disk thread early, so that the disk
/// works while the rest of the batch is prepared.
const EARLY_APPEND_TXNS: usize = 64;

/// With at least this many requests in flight, the disk thread leaves the replies to an I/O thread.
/// Otherwise the first client's next write would wait until the last reply is sent.
const DISK_THREAD_REPLY_LIMIT: usize = 4;

/// A mutex around the watches, so that readers can set watches under the replica's read lock.
pub(crate) struct WatchCell(Mutex<Watches>);

impl WatchCell {
    pub(crate) fn new(watches: Watches) -> WatchCell {
        WatchCell(Mutex::new(watches))
    }
}

impl WatchLock for WatchCell {
    fn with<R>(&self, f: impl FnOnce(&mut Watches) -> R) -> R {
        f(&mut self.0.lock())
    }

    fn get_mut(&mut self) -> &mut Watches {
        self.0.get_mut()
    }
}

/// The connections by id. Clients cannot choose the ids, so a fixed hash seed is safe.
pub(crate) type Connections = HashMap<ConnId, Arc<ConnectionHandle>, foldhash::fast::FixedState>;

/// The state under the driver's lock: the core and its connections.
pub(crate) struct DriverState {
    pub(crate) server_core: ServerCore,
    pub(crate) clients: Connections,
    pub(crate) recorder: Recorder,
    quorum_metrics: QuorumMetrics,
    state_log: StateLog,
    admission: Admission,
    /// When backpressure on all clients began, while it lasts.
    overloaded_since_ms: Option<i64>,
    /// Sessions do not expire before this time, because of recent backpressure.
    expiry_suspended_until_ms: i64,
    /// Inputs held by `request_throttle_max_requests`, in arrival order.
    held: VecDeque<Message>,
    /// The spare vector that is swapped with the inbox's for each batch.
    messages: Vec<Message>,
}

/// The connection throttle with its random number generator.
pub(crate) struct ConnectRateLimiter {
    pub(crate) throttle: ConnectionThrottle,
    pub(crate) prng: Prng,
    /// The kind of session that a new client gets on this server.
    pub(crate) new_session: ConnectKind,
}

impl ConnectRateLimiter {
    /// Returns true if a connecting client is admitted.
    pub(crate) fn try_admit(&mut self, kind: ConnectKind, now_ms: i64) -> bool {
        let draw = u32::try_from(self.prng.below(1 << 31)).unwrap_or(0);
        self.throttle.try_admit(kind, now_ms, f64::from(draw) / f64::from(1u32 << 31))
    }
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
        self.state = None;
        if !self.driver.inbox.is_empty() {
            self.driver.drive();
        }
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
/// lock, and it is released after each batch so that four-letter words can take it.
pub(crate) struct Driver {
    inbox: Inbox,
    /// `globalOutstandingLimit`: above it, connections that have requests in flight are not read.
    outstanding_limit: usize,
    state: Mutex<DriverState>,
    pub(crate) replica: RwLock<Replica<WatchCell>>,
    pub(crate) log: LogQueue,
    /// Wakes an I/O thread to process the inbox or the flush queue.
    work_ready: Notify,
    flush_queue: FlushQueue,
    pub(crate) clock: Clock,
    pub(crate) metrics: Metrics,
    pub(crate) connect_limiter: Mutex<ConnectRateLimiter>,
    pub(crate) large_requests: LargeRequests,
    pub(crate) memory: Memory,
    pub(crate) auth_failed: AtomicU64,
    next_timeout_ms: AtomicI64,
    /// Notified when the core's next timeout moves earlier.
    pub(crate) timer_changed: Notify,
    /// True while a [`Message::Tick`] is in the inbox.
    is_tick_pending: AtomicBool,
    /// True while this member has no leader and accepts no session.
    is_looking: AtomicBool,
    /// The connections to other members; `None` if standalone.
    pub(crate) links: Option<PeerLinks>,
}

impl Driver {
    pub(crate) fn new(
        server_core: ServerCore,
        replica: Replica<WatchCell>,
        clock: Clock,
        metrics: Metrics,
        config: &ServerConfig,
        links: Option<PeerLinks>,
    ) -> Driver {
        let state = DriverState {
            server_core,
            clients: Connections::default(),
            recorder: metrics.recorder(),
            quorum_metrics: QuorumMetrics::default(),
            state_log: StateLog::new(clock.mono_ms()),
            admission: Admission::new(config.request_throttle),
            overloaded_since_ms: None,
            expiry_suspended_until_ms: 0,
            held: VecDeque::new(),
            messages: Vec::new(),
        };
        let has_local_sessions =
            config.ensemble.as_ref().is_some_and(|it| it.local_sessions != LocalSessions::Disabled);
        let connect_limiter = ConnectRateLimiter {
            new_session: if has_local_sessions { ConnectKind::NewLocal } else { ConnectKind::New },
            throttle: ConnectionThrottle::new(config.connection_throttle, clock.mono_ms()),
            prng: Prng::new(clock.now().wall_ms.cast_unsigned()),
        };
        Driver {
            inbox: Inbox::default(),
            outstanding_limit: config.limits.global_outstanding_limit as usize,
            state: Mutex::new(state),
            replica: RwLock::new(replica),
            log: LogQueue::default(),
            work_ready: Notify::new(),
            flush_queue: FlushQueue::default(),
            clock,
            metrics,
            connect_limiter: Mutex::new(connect_limiter),
            large_requests: LargeRequests::new(&config.limits),
            memory: Memory::of_process(),
            auth_failed: AtomicU64::new(0),
            next_timeout_ms: AtomicI64::new(0),
            timer_changed: Notify::new(),
            is_tick_pending: AtomicBool::new(false),
            is_looking: AtomicBool::new(links.is_some()),
            links,
        }
    }

    pub(crate) fn is_looking(&self) -> bool {
        self.is_looking.load(Ordering::Relaxed)
    }

    /// True if no client may be read.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.inbox.in_flight().bytes > MemoryBudget::IN_FLIGHT_HARD.bytes()
    }

    /// True if connections that already have requests in flight may not be read.
    pub(crate) fn is_over_outstanding_limit(&self) -> bool {
        let load = self.inbox.in_flight();
        load.requests > self.outstanding_limit || load.bytes > MemoryBudget::IN_FLIGHT_SOFT.bytes()
    }

    /// The monotonic time at which the core next needs a [`Message::Tick`].
    pub(crate) fn next_timeout_ms(&self) -> i64 {
        self.next_timeout_ms.load(Ordering::Relaxed)
    }

    /// Queues messages for the core, and handles them unless another thread holds the lock.
    pub(crate) fn submit(&self, messages: impl IntoIterator<Item = Message>) {
        self.inbox.put(messages);
        self.drive();
    }

    /// Submits a tick unless one is still pending, so that the core sees a pause as a single gap
    /// between ticks.
    pub(crate) fn tick(&self) {
        if !self.is_tick_pending.swap(true, Ordering::Relaxed) {
            self.submit([Message::Tick { mono_ms: self.clock.mono_ms() }]);
        }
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

    pub(crate) fn inbox(&self) -> &Inbox {
        &self.inbox
    }

    /// Handles the queued messages, unless another thread holds the lock.
    pub(crate) fn process_inbox(&self) {
        self.drive();
    }

    /// Locks the state for reading. No other lock may be held when the guard is dropped.
    pub(crate) fn lock(&self) -> StateGuard<'_> {
        StateGuard { driver: self, state: Some(self.state.lock()) }
    }

    /// Called by the disk thread when the log is durable up to `position`. That thread also runs
    /// the core, but only while few requests are in flight and it has nothing to write. Otherwise
    /// it wakes an I/O thread, unless the core is already running.
    pub(crate) fn on_persisted(&self, position: LogPosition) {
        self.inbox.put([Message::Persisted(position)]);
        let are_few = || self.inbox.in_flight().requests < DISK_THREAD_REPLY_LIMIT;
        self.drive_while(|| self.log.is_empty() && are_few());
        // A thread that holds the lock checks the inbox again after releasing it.
        if !self.inbox.is_empty() && self.state.try_lock().is_some() {
            self.work_ready.notify_one();
        }
        while self.log.is_empty() && self.flush_queue.flush_batch() {}
    }

    pub(crate) fn is_inbox_empty(&self) -> bool {
        self.inbox.is_empty()
    }

    /// The task in each I/O thread that processes the inbox and the flush queue when woken.
    pub(crate) async fn run(&self) {
        loop {
            self.work_ready.notified().await;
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

    /// Flushes the connections that a batch wrote to, sharing the work if there are many.
    fn flush_connections(&self, dirty: &mut Vec<Arc<ConnectionHandle>>) {
        if FlushQueue::should_share(dirty) {
            // Reverse the order: the reply to the writer was appended after all watch events.
            self.flush_queue.extend(dirty.drain(..).rev());
            // Wake all I/O threads. Flushing everything here would starve this thread's
            // connections.
            self.work_ready.notify_waiters();
            // Also store a permit, for a thread that found no work and is about to wait.
            self.work_ready.notify_one();
        } else {
            dirty.drain(..).for_each(|client| client.flush());
        }
    }

    fn drive(&self) {
        self.drive_while(|| true);
    }

    /// Runs batches until the inbox is empty, another thread holds the lock, or `has_time` returns
    /// false.
    fn drive_while(&self, has_time: impl Fn() -> bool) {
        let mut dirty = Vec::new();
        while has_time() {
            {
                let Some(mut state) = self.state.try_lock() else { return };
                self.run_batch(&mut state, &mut dirty);
            }
            if let Some(links) = &self.links {
                links.flush();
            }
            self.flush_connections(&mut dirty);
            // Messages submitted while this thread held the lock are its responsibility.
            if self.inbox.is_empty() {
                return;
            }
        }
    }

    fn run_batch(&self, state: &mut DriverState, dirty: &mut Vec<Arc<ConnectionHandle>>) {
        let mut messages = std::mem::take(&mut state.messages);
        let load = self.inbox.take(&mut messages);
        if load.requests > 0 {
            state.recorder.sample(Summary::PrepProcessorQueueSize, load.requests as u64);
        }
        let mut now = self.clock.now();
        loop {
            self.handle_messages(state, now, &mut messages, dirty);
            if load.requests > 0 {
                let took_ms = self.clock.mono_ms() - now.mono_ms;
                let took_ms = u64::try_from(took_ms).unwrap_or(0);
                state.recorder.sample(Summary::PrepProcessTime, took_ms);
            }
            self.log_and_apply(state, now, dirty);
            // Held requests may fit now, and no other event would retry them.
            if state.held.is_empty()
                || !state.admission.has_room(state.server_core.outstanding_requests())
            {
                break;
            }
            now = self.clock.now();
        }
        state.messages = messages;
        self.update_backpressure(state);
        let timeout_ms = state.server_core.poll_timeout().unwrap_or(i64::MAX);
        if timeout_ms < self.next_timeout_ms.swap(timeout_ms, Ordering::Relaxed) {
            self.timer_changed.notify_one();
        }
    }

    /// Passes the messages to the core, except those that the request throttle holds.
    fn handle_messages(
        &self,
        state: &mut DriverState,
        now: Now,
        messages: &mut Vec<Message>,
        dirty: &mut Vec<Arc<ConnectionHandle>>,
    ) {
        let changes = state.server_core.pending_changes();
        let replica = self.replica.read();
        let mut rest = messages.drain(..);
        for index in 0.. {
            if index % Tree::PREFETCH_MAX == 0 {
                prefetch(&replica.tree, rest.as_slice());
            }
            if state.server_core.prepared() >= EARLY_APPEND_TXNS && self.log.is_idle() {
                self.dispatch_outputs(state, now);
            }
            let Some(message) = rest.next() else { break };
            if state.admission.may_hold() && matches!(message, Message::Input(_)) {
                state.held.push_back(message);
            } else {
                self.handle_message(state, &replica, now, message, dirty);
            }
        }
        while let Some(message) = state.held.pop_front() {
            if let Some(message) = self.handle_message(state, &replica, now, message, dirty) {
                state.held.push_front(message);
                state.recorder.add(Counter::RequestThrottleWaitCount, 1);
                break;
            }
        }
        let more = state.server_core.pending_changes() - changes;
        state.recorder.add(Counter::OutstandingChangesQueued, more as u64);
    }

    /// Passes prepared transactions to the disk thread, and executes the core's other effects.
    fn dispatch_outputs(&self, state: &mut DriverState, now: Now) {
        if let Some(append) = state.server_core.poll_append() {
            self.submit_disk_op(state, DiskOp::Append(append));
        }
        let Some(links) = &self.links else { return };
        while let Some(effect) = state.server_core.poll_effect(now) {
            if matches!(effect, MemberEffect::StartElection(_) | MemberEffect::StartServing(..)) {
                let is_looking = state.server_core.mode() == ServerMode::Looking;
                self.is_looking.store(is_looking, Ordering::Relaxed);
            }
            state.state_log.record(&effect, links.me.server, &state.server_core, now.mono_ms);
            state.quorum_metrics.record_effect(&effect, now.mono_ms, &state.recorder);
            if let Some(disk_op) = links.execute(effect) {
                self.submit_disk_op(state, disk_op);
            }
        }
    }

    fn submit_disk_op(&self, state: &DriverState, disk_op: DiskOp) {
        if let DiskOp::Append(append) = &disk_op {
            let count = append.entries.len() as u64;
            state.recorder.add(Counter::SyncProcessorRequestQueued, count);
        }
        self.log.push(disk_op);
    }

    fn log_and_apply(
        &self,
        state: &mut DriverState,
        now: Now,
        dirty: &mut Vec<Arc<ConnectionHandle>>,
    ) {
        self.dispatch_outputs(state, now);
        while state.server_core.has_committed() {
            let changes = state.server_core.pending_changes();
            let (server_core, mut sink) = self.core_and_sink(state, now, dirty);
            server_core.apply_committed(&mut self.replica.write(), now, &mut sink);
            let fewer = changes - state.server_core.pending_changes();
            state.recorder.add(Counter::OutstandingChangesRemoved, fewer as u64);
            self.dispatch_outputs(state, now);
        }
    }

    /// Borrows the core together with the sink for its client output.
    fn core_and_sink<'c>(
        &'c self,
        state: &'c mut DriverState,
        now: Now,
        dirty: &'c mut Vec<Arc<ConnectionHandle>>,
    ) -> (&'c mut ServerCore, ClientSink<'c>) {
        let DriverState { server_core, clients, recorder, .. } = state;
        let large_requests = &self.large_requests;
        (
            server_core,
            ClientSink { now, clients, recorder, large_requests, dirty, expiry_suspended: false },
        )
    }

    /// Passes one message to the core. Returns the message if it must be held.
    fn handle_message(
        &self,
        state: &mut DriverState,
        replica: &Replica<WatchCell>,
        now: Now,
        message: Message,
        dirty: &mut Vec<Arc<ConnectionHandle>>,
    ) -> Option<Message> {
        match message {
            Message::Opened(client) => {
                // The task may have paused for backpressure that ended before it was registered
                // here.
                client.waker.wake();
                tracing::debug!(peer = %client.peer, "connection accepted");
                state.clients.insert(client.id, client);
            }
            Message::Input(input) => {
                let input = match self.admit(state, &replica.tree, now, input) {
                    Ok(admitted) => admitted?,
                    Err(held) => return Some(Message::Input(held)),
                };
                let ended = match &input {
                    Input::Disconnected { conn } => Some(*conn),
                    // Nothing is sent, but the task may be paused until this input is handled.
                    Input::Authenticated { conn, .. } => {
                        dirty.extend(state.clients.get(conn).cloned());
                        None
                    }
                    _ => None,
                };
                let (server_core, mut sink) = self.core_and_sink(state, now, dirty);
                server_core.handle(replica, now, input, &mut sink);
                ended.into_iter().for_each(|conn| self.remove_connection(state, conn));
            }
            Message::Persisted(position) => state.server_core.handle_persisted(now, position),
            Message::Peer(peer_input) => {
                QuorumMetrics::record_input(&peer_input, &state.recorder);
                let (server_core, mut sink) = self.core_and_sink(state, now, dirty);
                server_core.handle_peer_input(replica, now, peer_input, &mut sink);
            }
            Message::LearnerConnected(link, peer_message) => {
                // Effects that the core has produced so far belong to the previous link.
                self.dispatch_outputs(state, now);
                if self.links.as_ref().is_some_and(|links| links.admit(&link)) {
                    let (server_core, mut sink) = self.core_and_sink(state, now, dirty);
                    server_core.handle_peer_input(
                        replica,
                        now,
                        PeerInput::Message(link.peer, peer_message),
                        &mut sink,
                    );
                }
            }
            Message::Tick { mono_ms } => {
                self.is_tick_pending.store(false, Ordering::Relaxed);
                let expiry_suspended = mono_ms < state.expiry_suspended_until_ms;
                let (server_core, mut sink) = self.core_and_sink(state, now, dirty);
                sink.expiry_suspended = expiry_suspended;
                let expired = server_core.tick(replica, Now { mono_ms, ..now }, &mut sink);
                state.recorder.add(Counter::StaleSessionsExpired, expired as u64);
            }
        }
        None
    }

    /// Applies the request throttle. Returns `Ok(None)` if the input is dropped, and `Err` if it
    /// must be held.
    fn admit(
        &self,
        state: &DriverState,
        tree: &Tree,
        now: Now,
        input: Input,
    ) -> Result<Option<Input>, Input> {
        let (conn, op, received_ms) = match &input {
            Input::Requested { conn, op, received_ms, .. } => (*conn, *op, *received_ms),
            Input::Connected { conn, .. } => (*conn, OpCode::CreateSession, now.mono_ms),
            Input::Rejected { .. } | Input::Authenticated { .. } | Input::Disconnected { .. } => {
                return Ok(Some(input));
            }
        };
        let Some(client) = state.clients.get(&conn) else { return Ok(None) };
        // The read gate stays closed after a dropped request: later requests are dropped too, and
        // no read may overtake it.
        if client.is_invalid() {
            return Ok(None);
        }
        let candidate = Candidate {
            op,
            waited_ms: now.mono_ms - received_ms,
            session_timeout_ms: client.timeout_ms.load(Ordering::Relaxed),
            is_disconnected: client.is_closed(),
            in_flight: state.server_core.outstanding_requests(),
            lacks_memory: matches!(&input, Input::Requested { body, .. } if self.memory.should_reject(op, body, tree)),
        };
        let decision = state.admission.decide(&candidate);
        record_decision(&state.recorder, &candidate, decision);
        match decision {
            Decision::Admit | Decision::AdmitStale => Ok(Some(input)),
            Decision::Hold => Err(input),
            Decision::Reject => Ok(Some(into_throttled(input))),
            Decision::Drop => {
                client.invalidate();
                Ok(None)
            }
        }
    }

    /// Removes a closed connection and releases its share of the large-request budget.
    fn remove_connection(&self, state: &mut DriverState, conn: ConnId) {
        let Some(client) = state.clients.remove(&conn) else { return };
        tracing::debug!(peer = %client.peer, "connection closed");
        state.recorder.add(Counter::StaleReplies, client.gate.in_flight() as u64);
        self.large_requests.release(client.large_bytes.swap(0, Ordering::Relaxed));
    }

    fn update_backpressure(&self, state: &mut DriverState) {
        let bytes = state.server_core.in_flight_bytes().max(self.log.bytes());
        let mut load = Load { requests: state.server_core.outstanding_requests(), bytes };
        state.held.iter().for_each(|message| load.add(message.load()));
        let before = self.inbox.update_load(load);
        if before.bytes > MemoryBudget::IN_FLIGHT_HARD.bytes() {
            let now_ms = self.clock.mono_ms();
            if now_ms - *state.overloaded_since_ms.get_or_insert(now_ms) >= OVERLOAD_MS {
                state.expiry_suspended_until_ms = now_ms + EXPIRY_GRACE_MS;
            }
            if !self.is_overloaded() {
                state.overloaded_since_ms = None;
                state.clients.values().for_each(|client| client.waker.wake());
            }
        }
    }
}

/// Prefetches the znodes of the next writes. Reads queued after them run later and are skipped.
fn prefetch(tree: &Tree, messages: &[Message]) {
    let next = messages.iter().take(Tree::PREFETCH_MAX);
    tree.prefetch(next.filter_map(|message| match message {
        Message::Input(Input::Requested { op, body, .. }) if op.is_write() => path::leading(body),
        Message::Input(_)
        | Message::Peer(_)
        | Message::LearnerConnected(..)
        | Message::Opened(_)
        | Message::Persisted(_)
        | Message::Tick { .. } => None,
    }));
}

fn record_decision(recorder: &Recorder, candidate: &Candidate, decision: Decision) {
    let waited_ms = u64::try_from(candidate.waited_ms).unwrap_or(0);
    match decision {
        Decision::Hold => return,
        Decision::Drop => {
            recorder.add(Counter::StaleRequestsDropped, 1);
            return;
        }
        Decision::Reject => recorder.add(Counter::ThrottledOps, 1),
        Decision::AdmitStale => recorder.add(Counter::StaleRequests, 1),
        Decision::Admit => {}
    }
    recorder.add(Counter::PrepProcessorRequestQueued, 1);
    recorder.sample(Summary::RequestThrottleQueueTimeMs, waited_ms);
    recorder.sample(Summary::PrepProcessorQueueTimeMs, waited_ms);
}

/// Converts a request into one that is answered, in order, with ZooKeeper's throttling error.
fn into_throttled(input: Input) -> Input {
    match input {
        Input::Requested { conn, xid, op, body, received_ms } => {
            let (bytes, err) = (body.len(), ErrorCode::ThrottledOp);
            Input::Rejected { conn, xid, op, bytes, received_ms, err }
        }
        input => input,
    }
}
