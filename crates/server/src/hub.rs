use std::collections::{HashMap, VecDeque};
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use base::{Now, Prng};
use node::{Brain, Chore, Input, LocalSessions, News, Order, Replica, Standing, Ticket, WatchLock};
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::Notify;
use tree::{ConnId, Tree, Watches};
use wire::{ErrorCode, OpCode, path};

use crate::admission::{Admission, Candidate, Verdict};
use crate::client::Client;
use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::ensemble::{Link, Links, Measures};
use crate::inbox::{Inbox, Load, Message};
use crate::large_requests::LargeRequests;
use crate::log_queue::LogQueue;
use crate::memory::{Memory, Part};
use crate::metrics::{Counter, Metrics, Recorder, Summary};
use crate::outboxes::Outboxes;
use crate::sending::Sending;
use crate::throttle::{ConnectionThrottle, Errand};

/// If nobody is read from for so long, the disk stands. Under much load it is so for moments again and again, which keeps nobody from being heard.
const OVERLOAD_MS: i64 = 500;

/// Once everybody is read from again behind that, for so long nobody's silence counts: what clients have said meanwhile is read first.
const HEARING_MS: i64 = 2000;

/// Once so many transactions are prepared a log thread that has nothing to do is given them, so that the
/// disk works while the rest is prepared.
const LOGGED_TOGETHER: usize = 64;

/// From so many requests in process on the log thread leaves the answers to an I/O thread: the first who is answered would have its next
/// write wait for the last.
const ANSWERED_BY_LOG: usize = 4;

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
pub(crate) type Clients = HashMap<ConnId, Arc<Client>, foldhash::fast::FixedState>;

/// The brain with its connections: what one thread at a time has.
pub(crate) struct Core {
    pub(crate) brain: Brain,
    pub(crate) clients: Clients,
    pub(crate) recorder: Recorder,
    measures: Measures,
    admission: Admission,
    /// Since when nobody is read from, if that is so.
    overloaded_since_ms: Option<i64>,
    /// Until when nobody's silence counts, since that was so for long.
    deaf_until_ms: i64,
    /// What waits for requests in process to end, in order (`request_throttle_max_requests`).
    held: VecDeque<Message>,
    /// The inbox's other vector: the two change places at each turn.
    messages: Vec<Message>,
}

/// The connection throttle, with its own luck.
pub(crate) struct Turnstile {
    pub(crate) throttle: ConnectionThrottle,
    pub(crate) prng: Prng,
    /// What a client without a session gets here.
    pub(crate) new_session: Errand,
}

impl Turnstile {
    /// Whether a client may go on that connects.
    pub(crate) fn admits(&mut self, errand: Errand, now_ms: i64) -> bool {
        let draw = u32::try_from(self.prng.below(1 << 31)).unwrap_or(0);
        self.throttle.admits(errand, now_ms, f64::from(draw) / f64::from(1u32 << 31))
    }
}

/// A look at the core. Whoever came meanwhile found nobody driving and left: what they left is
/// attended to afterwards.
pub(crate) struct Look<'h> {
    hub: &'h Hub,
    core: Option<MutexGuard<'h, Core>>,
}

impl Deref for Look<'_> {
    type Target = Core;

    fn deref(&self) -> &Core {
        self.core.as_ref().expect("held until dropped")
    }
}

impl Drop for Look<'_> {
    fn drop(&mut self) {
        self.core = None;
        if !self.hub.inbox.is_empty() {
            self.hub.drive();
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
pub(crate) struct Hub {
    inbox: Inbox,
    /// Requests in process beyond which who has some there is not read (`globalOutstandingLimit`).
    in_process_max: usize,
    core: Mutex<Core>,
    pub(crate) replica: RwLock<Replica<WatchCell>>,
    pub(crate) log: LogQueue,
    /// Rung when something was left in the inbox, or many clients are to be sent to.
    bell: Notify,
    sending: Sending,
    pub(crate) clock: Clock,
    pub(crate) metrics: Metrics,
    pub(crate) turnstile: Mutex<Turnstile>,
    pub(crate) large_requests: LargeRequests,
    pub(crate) memory: Memory,
    pub(crate) auth_failed: AtomicU64,
    next_timeout_ms: AtomicI64,
    /// Rung when something is due earlier than was said before.
    pub(crate) hurry: Notify,
    /// Whether a [`Message::Tick`] waits for the brain.
    has_ticked: AtomicBool,
    /// True while this member has no leader and accepts no session.
    is_looking: AtomicBool,
    /// The connections to other members of an ensemble.
    pub(crate) links: Option<Links>,
}

impl Hub {
    pub(crate) fn new(
        brain: Brain,
        replica: Replica<WatchCell>,
        clock: Clock,
        metrics: Metrics,
        config: &ServerConfig,
        links: Option<Links>,
    ) -> Hub {
        let core = Core {
            brain,
            clients: Clients::default(),
            recorder: metrics.recorder(),
            measures: Measures::default(),
            admission: Admission::new(config.request_throttle),
            overloaded_since_ms: None,
            deaf_until_ms: 0,
            held: VecDeque::new(),
            messages: Vec::new(),
        };
        let has_local_sessions =
            config.ensemble.as_ref().is_some_and(|it| it.local_sessions != LocalSessions::Never);
        let turnstile = Turnstile {
            new_session: if has_local_sessions { Errand::NewLocal } else { Errand::New },
            throttle: ConnectionThrottle::new(config.connection_throttle, clock.mono_ms()),
            prng: Prng::new(clock.now().wall_ms.cast_unsigned()),
        };
        Hub {
            inbox: Inbox::default(),
            in_process_max: config.limits.global_outstanding_limit as usize,
            core: Mutex::new(core),
            replica: RwLock::new(replica),
            log: LogQueue::default(),
            bell: Notify::new(),
            sending: Sending::default(),
            clock,
            metrics,
            turnstile: Mutex::new(turnstile),
            large_requests: LargeRequests::new(&config.limits),
            memory: Memory::of_process(),
            auth_failed: AtomicU64::new(0),
            next_timeout_ms: AtomicI64::new(0),
            hurry: Notify::new(),
            has_ticked: AtomicBool::new(false),
            is_looking: AtomicBool::new(links.is_some()),
            links,
        }
    }

    pub(crate) fn is_looking(&self) -> bool {
        self.is_looking.load(Ordering::Relaxed)
    }

    /// Whether all requests must wait in their sockets.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.inbox.in_process().bytes > Part::IN_FLIGHT.bytes()
    }

    /// Whether those must wait whose clients have requests in process already.
    pub(crate) fn is_crowded(&self) -> bool {
        let load = self.inbox.in_process();
        load.requests > self.in_process_max || load.bytes > Part::CROWDED.bytes()
    }

    /// When a [`Message::Tick`] has something to do next, on the monotonic clock.
    pub(crate) fn next_timeout_ms(&self) -> i64 {
        self.next_timeout_ms.load(Ordering::Relaxed)
    }

    /// Leaves messages for the brain and sees that somebody attends to them.
    pub(crate) fn tell(&self, messages: impl IntoIterator<Item = Message>) {
        self.inbox.put(messages);
        self.drive();
    }

    /// Tells the brain that time has passed, unless it has yet to hear of the last time: a standstill has to show as one.
    pub(crate) fn tick(&self) {
        if !self.has_ticked.swap(true, Ordering::Relaxed) {
            self.tell([Message::Tick { mono_ms: self.clock.mono_ms() }]);
        }
    }

    /// Hears something on a link; false if nobody wants to hear of that link any more.
    pub(crate) fn hear(&self, link: &Arc<Link>, news: impl IntoIterator<Item = News>) -> bool {
        let Some(links) = &self.links else { return false };
        let is_heard = links.report(link, news, &self.inbox);
        self.drive();
        is_heard
    }

    pub(crate) fn inbox(&self) -> &Inbox {
        &self.inbox
    }

    /// Sees that somebody attends to what was left in the inbox.
    pub(crate) fn attend_now(&self) {
        self.drive();
    }

    /// The core, to look in; no other lock may be held when the look ends.
    pub(crate) fn look(&self) -> Look<'_> {
        Look { hub: self, core: Some(self.core.lock()) }
    }

    /// The log thread reports what is durable. It answers as well, but only while few wait and there is nothing to
    /// be written; else an I/O thread goes on, unless somebody drives the brain already.
    pub(crate) fn persisted(&self, ticket: Ticket) {
        self.inbox.put([Message::Persisted(ticket)]);
        let are_few = || self.inbox.in_process().requests < ANSWERED_BY_LOG;
        self.drive_while(|| self.log.is_empty() && are_few());
        // Who holds the core looks into the inbox once more after it has let go.
        if !self.inbox.is_empty() && self.core.try_lock().is_some() {
            self.bell.notify_one();
        }
        while self.log.is_empty() && self.sending.send_some() {}
    }

    /// Whether nothing was left for the brain.
    pub(crate) fn is_settled(&self) -> bool {
        self.inbox.is_empty()
    }

    /// Drives the brain whenever something was left for it, and helps with sending.
    pub(crate) async fn attend(&self) {
        loop {
            self.bell.notified().await;
            self.drive();
            while self.sending.send_some() {
                // Whose requests come meanwhile has its turn first, and so has what is durable.
                tokio::task::yield_now().await;
                if !self.inbox.is_empty() {
                    self.drive();
                }
            }
        }
    }

    /// Sends what the turn has left in outboxes.
    fn send(&self, touched: &mut Vec<Arc<Client>>) {
        if Sending::is_for_all(touched) {
            // The reply to whoever has made the change stands behind all events.
            self.sending.share(touched.drain(..).rev());
            // Not in one go by this thread: its own connections would not be heard meanwhile.
            self.bell.notify_waiters();
            // One ring is kept, for who has just found nothing and is about to wait.
            self.bell.notify_one();
        } else {
            touched.drain(..).for_each(|client| client.flush());
        }
    }

    fn drive(&self) {
        self.drive_while(|| true);
    }

    /// Takes turns at the brain until nothing is left for it.
    fn drive_while(&self, has_time: impl Fn() -> bool) {
        let mut touched = Vec::new();
        while has_time() {
            {
                let Some(mut core) = self.core.try_lock() else { return };
                self.turn(&mut core, &mut touched);
            }
            if let Some(links) = &self.links {
                links.flush();
            }
            self.send(&mut touched);
            // What came while the brain was being left was left for us.
            if self.inbox.is_empty() {
                return;
            }
        }
    }

    fn turn(&self, core: &mut Core, touched: &mut Vec<Arc<Client>>) {
        let mut messages = std::mem::take(&mut core.messages);
        let load = self.inbox.take(&mut messages);
        if load.requests > 0 {
            core.recorder.sample(Summary::PrepProcessorQueueSize, load.requests as u64);
        }
        let mut now = self.clock.now();
        loop {
            self.handle(core, now, &mut messages, touched);
            if load.requests > 0 {
                let took_ms = self.clock.mono_ms() - now.mono_ms;
                let took_ms = u64::try_from(took_ms).unwrap_or(0);
                core.recorder.sample(Summary::PrepProcessTime, took_ms);
            }
            self.log_and_apply(core, now, touched);
            // What was held may have room now, and nothing else would bring it up again.
            if core.held.is_empty() || !core.admission.has_room(core.brain.unanswered()) {
                break;
            }
            now = self.clock.now();
        }
        core.messages = messages;
        self.publish_pressure(core);
        let timeout_ms = core.brain.poll_timeout().unwrap_or(i64::MAX);
        if timeout_ms < self.next_timeout_ms.swap(timeout_ms, Ordering::Relaxed) {
            self.hurry.notify_one();
        }
    }

    /// Lets the brain take in all messages, or all that there is room for.
    fn handle(
        &self,
        core: &mut Core,
        now: Now,
        messages: &mut Vec<Message>,
        touched: &mut Vec<Arc<Client>>,
    ) {
        let changes = core.brain.pending_changes();
        let replica = self.replica.read();
        let mut rest = messages.drain(..);
        for place in 0.. {
            if place % Tree::WARM_MAX == 0 {
                warm(&replica.tree, rest.as_slice());
            }
            if core.brain.prepared() >= LOGGED_TOGETHER && self.log.is_idle() {
                self.log_prepared(core, now);
            }
            let Some(message) = rest.next() else { break };
            if core.admission.may_hold() && matches!(message, Message::Input(_)) {
                core.held.push_back(message);
            } else {
                self.take(core, &replica, now, message, touched);
            }
        }
        while let Some(message) = core.held.pop_front() {
            if let Some(message) = self.take(core, &replica, now, message, touched) {
                core.held.push_front(message);
                core.recorder.add(Counter::RequestThrottleWaitCount, 1);
                break;
            }
        }
        let more = core.brain.pending_changes() - changes;
        core.recorder.add(Counter::OutstandingChangesQueued, more as u64);
    }

    /// Gives the log thread what is prepared, and others what concerns them.
    fn log_prepared(&self, core: &mut Core, now: Now) {
        if let Some(append) = core.brain.poll_append() {
            self.have_done(core, Chore::Append(append));
        }
        let Some(links) = &self.links else { return };
        while let Some(order) = core.brain.poll_order(now) {
            if matches!(order, Order::Look(_) | Order::Serve(..)) {
                let is_looking = core.brain.standing() == Standing::Looking;
                self.is_looking.store(is_looking, Ordering::Relaxed);
            }
            core.measures.note_order(&order, now.mono_ms, &core.recorder);
            if let Some(chore) = links.carry_out(order) {
                self.have_done(core, chore);
            }
        }
    }

    fn have_done(&self, core: &Core, chore: Chore) {
        if let Chore::Append(append) = &chore {
            let count = append.entries.len() as u64;
            core.recorder.add(Counter::SyncProcessorRequestQueued, count);
        }
        self.log.push(chore);
    }

    fn log_and_apply(&self, core: &mut Core, now: Now, touched: &mut Vec<Arc<Client>>) {
        self.log_prepared(core, now);
        while core.brain.has_committed() {
            let changes = core.brain.pending_changes();
            let (brain, mut sink) = self.section(core, now, touched);
            brain.apply_committed(&mut self.replica.write(), now, &mut sink);
            let fewer = changes - core.brain.pending_changes();
            core.recorder.add(Counter::OutstandingChangesRemoved, fewer as u64);
            self.log_prepared(core, now);
        }
    }

    /// The brain, and the connections as it sees them.
    fn section<'c>(
        &'c self,
        core: &'c mut Core,
        now: Now,
        touched: &'c mut Vec<Arc<Client>>,
    ) -> (&'c mut Brain, Outboxes<'c>) {
        let Core { brain, clients, recorder, .. } = core;
        let large_requests = &self.large_requests;
        (brain, Outboxes { now, clients, recorder, large_requests, touched, is_deaf: false })
    }

    /// Has the brain take in one message; hands it back if it must wait.
    fn take(
        &self,
        core: &mut Core,
        replica: &Replica<WatchCell>,
        now: Now,
        message: Message,
        touched: &mut Vec<Arc<Client>>,
    ) -> Option<Message> {
        match message {
            Message::Opened(client) => {
                // It may have seen an overload whose end nobody has told it of.
                client.waker.wake();
                core.clients.insert(client.id, client);
            }
            Message::Input(input) => {
                let input = match self.admit(core, &replica.tree, now, input) {
                    Ok(admitted) => admitted?,
                    Err(held) => return Some(Message::Input(held)),
                };
                let ended = match &input {
                    Input::Disconnected { conn } => Some(*conn),
                    // Nothing is sent, but the task may wait for this to be done.
                    Input::Identified { conn, .. } => {
                        touched.extend(core.clients.get(conn).cloned());
                        None
                    }
                    _ => None,
                };
                let (brain, mut sink) = self.section(core, now, touched);
                brain.handle(replica, now, input, &mut sink);
                ended.into_iter().for_each(|conn| self.forget(core, conn));
            }
            Message::Persisted(ticket) => core.brain.persisted(now, ticket),
            Message::News(news) => {
                Measures::note_news(&news, &core.recorder);
                let (brain, mut sink) = self.section(core, now, touched);
                brain.hear(replica, now, news, &mut sink);
            }
            Message::Greeted(link, said) => {
                // What the brain has wanted until now is for the link before this one.
                self.log_prepared(core, now);
                if self.links.as_ref().is_some_and(|links| links.admit(&link)) {
                    let (brain, mut sink) = self.section(core, now, touched);
                    brain.hear(replica, now, News::Said(link.peer, said), &mut sink);
                }
            }
            Message::Tick { mono_ms } => {
                self.has_ticked.store(false, Ordering::Relaxed);
                let is_deaf = mono_ms < core.deaf_until_ms;
                let (brain, mut sink) = self.section(core, now, touched);
                sink.is_deaf = is_deaf;
                let expired = brain.tick(replica, Now { mono_ms, ..now }, &mut sink);
                core.recorder.add(Counter::StaleSessionsExpired, expired as u64);
            }
        }
        None
    }

    /// Decides whether an input is taken in: none if it is dropped, an error if it must wait.
    fn admit(
        &self,
        core: &Core,
        tree: &Tree,
        now: Now,
        input: Input,
    ) -> Result<Option<Input>, Input> {
        let (conn, op, received_ms) = match &input {
            Input::Requested { conn, op, received_ms, .. } => (*conn, *op, *received_ms),
            Input::Connected { conn, .. } => (*conn, OpCode::CreateSession, now.mono_ms),
            Input::Refused { .. } | Input::Identified { .. } | Input::Disconnected { .. } => {
                return Ok(Some(input));
            }
        };
        let Some(client) = core.clients.get(&conn) else { return Ok(None) };
        // The gate stays shut behind a dropped request: what comes after it is dropped as well, and
        // no read may be answered in its place.
        if client.is_invalid() {
            return Ok(None);
        }
        let candidate = Candidate {
            op,
            waited_ms: now.mono_ms - received_ms,
            session_timeout_ms: client.timeout_ms.load(Ordering::Relaxed),
            is_orphan: client.is_gone(),
            in_process: core.brain.unanswered(),
            lacks_memory: matches!(&input, Input::Requested { body, .. } if self.memory.refuses(op, body, tree)),
        };
        let verdict = core.admission.judge(&candidate);
        note_verdict(&core.recorder, &candidate, verdict);
        match verdict {
            Verdict::Admit | Verdict::AdmitStale => Ok(Some(input)),
            Verdict::Hold => Err(input),
            Verdict::Refuse => Ok(Some(refused(input))),
            Verdict::Drop => {
                client.invalidate();
                Ok(None)
            }
        }
    }

    /// A connection has ended: nobody waits for its replies, and it holds nothing any more.
    fn forget(&self, core: &mut Core, conn: ConnId) {
        let Some(client) = core.clients.remove(&conn) else { return };
        core.recorder.add(Counter::StaleReplies, client.gate.under_way() as u64);
        self.large_requests.leave(client.large_bytes.swap(0, Ordering::Relaxed));
    }

    fn publish_pressure(&self, core: &mut Core) {
        let bytes = core.brain.in_flight_bytes().max(self.log.bytes());
        let mut load = Load { requests: core.brain.unanswered(), bytes };
        core.held.iter().for_each(|message| load.add(message.load()));
        let before = self.inbox.settle(load);
        if before.bytes > Part::IN_FLIGHT.bytes() {
            let now_ms = self.clock.mono_ms();
            if now_ms - *core.overloaded_since_ms.get_or_insert(now_ms) >= OVERLOAD_MS {
                core.deaf_until_ms = now_ms + HEARING_MS;
            }
            if !self.is_overloaded() {
                core.overloaded_since_ms = None;
                core.clients.values().for_each(|client| client.waker.wake());
            }
        }
    }
}

/// Prepares the lookups of the writes among the next messages. The reads behind them have time.
fn warm(tree: &Tree, messages: &[Message]) {
    let next = messages.iter().take(Tree::WARM_MAX);
    tree.warm(next.filter_map(|message| match message {
        Message::Input(Input::Requested { op, body, .. }) if op.is_write() => path::leading(body),
        Message::Input(_)
        | Message::News(_)
        | Message::Greeted(..)
        | Message::Opened(_)
        | Message::Persisted(_)
        | Message::Tick { .. } => None,
    }));
}

fn note_verdict(recorder: &Recorder, candidate: &Candidate, verdict: Verdict) {
    let waited_ms = u64::try_from(candidate.waited_ms).unwrap_or(0);
    match verdict {
        Verdict::Hold => return,
        Verdict::Drop => {
            recorder.add(Counter::StaleRequestsDropped, 1);
            return;
        }
        Verdict::Refuse => recorder.add(Counter::ThrottledOps, 1),
        Verdict::AdmitStale => recorder.add(Counter::StaleRequests, 1),
        Verdict::Admit => {}
    }
    recorder.add(Counter::PrepProcessorRequestQueued, 1);
    recorder.sample(Summary::RequestThrottleQueueTimeMs, waited_ms);
    recorder.sample(Summary::PrepProcessorQueueTimeMs, waited_ms);
}

/// The same request, to be answered with ZooKeeper's throttling error when its turn comes.
fn refused(input: Input) -> Input {
    match input {
        Input::Requested { conn, xid, op, body, received_ms } => {
            let (bytes, err) = (body.len(), ErrorCode::ThrottledOp);
            Input::Refused { conn, xid, op, bytes, received_ms, err }
        }
        input => input,
    }
}
