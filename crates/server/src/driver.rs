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
use crate::ensemble::{Link, PeerLinks, QuorumMetrics};
use crate::flush_queue::FlushQueue;
use crate::inbox::{Inbox, Load, Message};
use crate::large_requests::LargeRequests;
use crate::log_queue::LogQueue;
use crate::memory::{Memory, MemoryBudget};
use crate::metrics::{Counter, Metrics, Recorder, Summary};
use crate::throttle::{ConnectKind, ConnectionThrottle};

/// If nobody is read from for so long, the disk stands. Under much load it is so for moments again and again, which keeps nobody from being heard.
const OVERLOAD_MS: i64 = 500;

/// Once everybody is read from again behind that, for so long nobody's silence counts: what clients have said meanwhile is read first.
const EXPIRY_GRACE_MS: i64 = 2000;

/// Once so many transactions are prepared a log thread that has nothing to do is given them, so that the
/// disk works while the rest is prepared.
const EARLY_APPEND_TXNS: usize = 64;

/// From so many requests in process on the log thread leaves the answers to an I/O thread: the first who is answered would have its next
/// write wait for the last.
const DISK_THREAD_REPLY_LIMIT: usize = 4;

/// The watches, for readers under the shared lock to take turns at.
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

/// The connections by their ids, which nobody outside chooses.
pub(crate) type Connections = HashMap<ConnId, Arc<ConnectionHandle>, foldhash::fast::FixedState>;

/// The brain with its connections: what one thread at a time has.
pub(crate) struct DriverState {
    pub(crate) server_core: ServerCore,
    pub(crate) clients: Connections,
    pub(crate) recorder: Recorder,
    quorum_metrics: QuorumMetrics,
    admission: Admission,
    /// Since when nobody is read from, if that is so.
    overloaded_since_ms: Option<i64>,
    /// Until when nobody's silence counts, since that was so for long.
    expiry_suspended_until_ms: i64,
    /// What waits for requests in process to end, in order (`request_throttle_max_requests`).
    held: VecDeque<Message>,
    /// The inbox's other vector: the two change places at each turn.
    messages: Vec<Message>,
}

/// The connection throttle, with its own luck.
pub(crate) struct ConnectRateLimiter {
    pub(crate) throttle: ConnectionThrottle,
    pub(crate) prng: Prng,
    /// What a client without a session gets here.
    pub(crate) new_session: ConnectKind,
}

impl ConnectRateLimiter {
    /// Whether a client may go on that connects.
    pub(crate) fn try_admit(&mut self, kind: ConnectKind, now_ms: i64) -> bool {
        let draw = u32::try_from(self.prng.below(1 << 31)).unwrap_or(0);
        self.throttle.try_admit(kind, now_ms, f64::from(draw) / f64::from(1u32 << 31))
    }
}

/// A look at the core. Whoever came meanwhile found nobody driving and left: what they left is
/// attended to afterwards.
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

/// Where all threads meet: the brain, the replica, and the way to both.
///
/// Nobody waits for the brain. Whoever brings it something leaves it in the inbox and, if the brain
/// is free, takes a turn as its driver until the inbox is empty; if it is not, whoever drives it
/// now will find the message. So a write costs no thread switch on its way in, and while there is
/// little to do the thread that made it durable answers it; while there is much, that thread goes
/// on writing and an I/O thread answers.
///
/// Locks are taken in this order: core, replica, watches or outbox. Nothing is sent under the core,
/// and it is let go after each turn, for the four-letter words to look in.
pub(crate) struct Driver {
    inbox: Inbox,
    /// Requests in process beyond which who has some there is not read (`globalOutstandingLimit`).
    outstanding_limit: usize,
    state: Mutex<DriverState>,
    pub(crate) replica: RwLock<Replica<WatchCell>>,
    pub(crate) log: LogQueue,
    /// Rung when something was left in the inbox, or many clients are to be sent to.
    work_ready: Notify,
    flush_queue: FlushQueue,
    pub(crate) clock: Clock,
    pub(crate) metrics: Metrics,
    pub(crate) connect_limiter: Mutex<ConnectRateLimiter>,
    pub(crate) large_requests: LargeRequests,
    pub(crate) memory: Memory,
    pub(crate) auth_failed: AtomicU64,
    next_timeout_ms: AtomicI64,
    /// Rung when something is due earlier than was said before.
    pub(crate) timer_changed: Notify,
    /// Whether a [`Message::Tick`] waits for the brain.
    is_tick_pending: AtomicBool,
    /// True while this member has no leader and accepts no session.
    is_looking: AtomicBool,
    /// The connections to other members of an ensemble.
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

    /// Whether all requests must wait in their sockets.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.inbox.in_flight().bytes > MemoryBudget::IN_FLIGHT_HARD.bytes()
    }

    /// Whether those must wait whose clients have requests in process already.
    pub(crate) fn is_over_outstanding_limit(&self) -> bool {
        let load = self.inbox.in_flight();
        load.requests > self.outstanding_limit || load.bytes > MemoryBudget::IN_FLIGHT_SOFT.bytes()
    }

    /// When a [`Message::Tick`] has something to do next, on the monotonic clock.
    pub(crate) fn next_timeout_ms(&self) -> i64 {
        self.next_timeout_ms.load(Ordering::Relaxed)
    }

    /// Leaves messages for the brain and sees that somebody attends to them.
    pub(crate) fn submit(&self, messages: impl IntoIterator<Item = Message>) {
        self.inbox.put(messages);
        self.drive();
    }

    /// Tells the brain that time has passed, unless it has yet to hear of the last time: a standstill has to show as one.
    pub(crate) fn tick(&self) {
        if !self.is_tick_pending.swap(true, Ordering::Relaxed) {
            self.submit([Message::Tick { mono_ms: self.clock.mono_ms() }]);
        }
    }

    /// Hears something on a link; false if nobody wants to hear of that link any more.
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

    /// Sees that somebody attends to what was left in the inbox.
    pub(crate) fn process_inbox(&self) {
        self.drive();
    }

    /// The core, to look in; no other lock may be held when the look ends.
    pub(crate) fn lock(&self) -> StateGuard<'_> {
        StateGuard { driver: self, state: Some(self.state.lock()) }
    }

    /// The log thread reports what is durable. It answers as well, but only while few wait and there is nothing to
    /// be written; else an I/O thread goes on, unless somebody drives the brain already.
    pub(crate) fn on_persisted(&self, position: LogPosition) {
        self.inbox.put([Message::Persisted(position)]);
        let are_few = || self.inbox.in_flight().requests < DISK_THREAD_REPLY_LIMIT;
        self.drive_while(|| self.log.is_empty() && are_few());
        // Who holds the core looks into the inbox once more after it has let go.
        if !self.inbox.is_empty() && self.state.try_lock().is_some() {
            self.work_ready.notify_one();
        }
        while self.log.is_empty() && self.flush_queue.flush_batch() {}
    }

    /// Whether nothing was left for the brain.
    pub(crate) fn is_inbox_empty(&self) -> bool {
        self.inbox.is_empty()
    }

    /// Drives the brain whenever something was left for it, and helps with sending.
    pub(crate) async fn run(&self) {
        loop {
            self.work_ready.notified().await;
            self.drive();
            while self.flush_queue.flush_batch() {
                // Whose requests come meanwhile has its turn first, and so has what is durable.
                tokio::task::yield_now().await;
                if !self.inbox.is_empty() {
                    self.drive();
                }
            }
        }
    }

    /// Sends what the turn has left in outboxes.
    fn flush_connections(&self, dirty: &mut Vec<Arc<ConnectionHandle>>) {
        if FlushQueue::should_share(dirty) {
            // The reply to whoever has made the change stands behind all events.
            self.flush_queue.extend(dirty.drain(..).rev());
            // Not in one go by this thread: its own connections would not be heard meanwhile.
            self.work_ready.notify_waiters();
            // One ring is kept, for who has just found nothing and is about to wait.
            self.work_ready.notify_one();
        } else {
            dirty.drain(..).for_each(|client| client.flush());
        }
    }

    fn drive(&self) {
        self.drive_while(|| true);
    }

    /// Takes turns at the brain until nothing is left for it.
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
            // What came while the brain was being left was left for us.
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
            // What was held may have room now, and nothing else would bring it up again.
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

    /// Lets the brain take in all messages, or all that there is room for.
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

    /// Gives the log thread what is prepared, and others what concerns them.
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

    /// The brain, and the connections as it sees them.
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

    /// Has the brain take in one message; hands it back if it must wait.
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
                // It may have seen an overload whose end nobody has told it of.
                client.waker.wake();
                state.clients.insert(client.id, client);
            }
            Message::Input(input) => {
                let input = match self.admit(state, &replica.tree, now, input) {
                    Ok(admitted) => admitted?,
                    Err(held) => return Some(Message::Input(held)),
                };
                let ended = match &input {
                    Input::Disconnected { conn } => Some(*conn),
                    // Nothing is sent, but the task may wait for this to be done.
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
                // What the brain has wanted until now is for the link before this one.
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

    /// Decides whether an input is taken in: none if it is dropped, an error if it must wait.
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
        // The gate stays shut behind a dropped request: what comes after it is dropped as well, and
        // no read may be answered in its place.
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

    /// A connection has ended: nobody waits for its replies, and it holds nothing any more.
    fn remove_connection(&self, state: &mut DriverState, conn: ConnId) {
        let Some(client) = state.clients.remove(&conn) else { return };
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

/// Prepares the lookups of the writes among the next messages. The reads behind them have time.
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

/// The same request, to be answered with ZooKeeper's throttling error when its turn comes.
fn into_throttled(input: Input) -> Input {
    match input {
        Input::Requested { conn, xid, op, body, received_ms } => {
            let (bytes, err) = (body.len(), ErrorCode::ThrottledOp);
            Input::Rejected { conn, xid, op, bytes, received_ms, err }
        }
        input => input,
    }
}
