//! A single-threaded shell around the core and the replica: fake connections, a log that becomes
//! durable on demand, and a manual clock.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use base::{Now, Zxid};
use bytes::Bytes;
use node::{
    AppendBatch, AuthPolicy, Backpressure, ClientInput, ConnectionState, Context, Effect,
    Handshake, Input, LoadLimits, LogPosition, Monitor, ReadContext, Replica, RequestThrottle,
    ServerCore, SessionLimits, Settings, SharedWatches, Sink, WatchLock, WindowLimits, read,
};
use tree::{Authenticator, ConnId, Options, Rules, Tree, Watches};
use wire::{Frames, Id, Limits, OpCode};

/// The wall clock at the start. Printed stats show times relative to it.
pub const WALL_START_MS: i64 = 1_700_000_000_000;

/// A time of a stat as scripts print it. 0 is not printed.
pub fn printed_time(wall_ms: i64) -> i64 {
    if wall_ms == 0 { 0 } else { wall_ms - WALL_START_MS }
}

/// Width of an expiry bucket.
pub const TICK_MS: i64 = 1000;

/// A request that has waited longer is throttled.
pub const THROTTLED_AFTER_MS: u32 = 1_000_000_000;

/// The server's default settings, except for a shorter tick.
pub fn settings() -> Settings {
    let schemes = Authenticator::built_in();
    Settings {
        server_id: 1,
        tick_ms: TICK_MS,
        sessions: SessionLimits { timeout_ms_min: 2000, timeout_ms_max: 20_000 },
        rules: Rules { schemes, ..Rules::default() },
        limits: Limits::default(),
        reap_interval_ms: 60_000,
        reap_per_minute: 10_000,
        never_used_ms: 0,
        list_bytes_max: 1 << 30,
        list_cache_bytes: 1 << 20,
        reserve_bytes: 40 << 10,
        keeper_extensions: false,
        window: WindowLimits::UNLIMITED,
        throttle: RequestThrottle {
            throttled_op_wait_time_ms: THROTTLED_AFTER_MS,
            ..RequestThrottle::default()
        },
        ensemble_names: None,
        auth_policy: AuthPolicy::default(),
    }
}

struct WatchMutex(Mutex<Watches>);

impl WatchLock for WatchMutex {
    fn lock(&self, work: &mut dyn FnMut(&mut Watches)) {
        work(&mut self.0.lock().unwrap());
    }

    fn get_mut(&mut self) -> &mut Watches {
        self.0.get_mut().unwrap()
    }
}

/// The shell's state for one connection.
pub struct Client {
    pub state: Arc<ConnectionState>,
    pub identities: Arc<[Id<'static>]>,
    pub outbox: Vec<u8>,
    pub is_open: bool,
    /// The outbox is full above this size.
    pub share_bytes: usize,
}

impl Client {
    /// Takes the frames that have been sent.
    pub fn sent(&mut self) -> Vec<Vec<u8>> {
        let bytes = std::mem::take(&mut self.outbox);
        let mut frames = Frames::new(&bytes, Limits::new(1 << 30, 0));
        let mut sent = Vec::new();
        while let Some(payload) = frames.next_frame().unwrap() {
            sent.push(payload.to_vec());
        }
        assert_eq!(frames.consumed(), bytes.len(), "only whole frames are appended");
        sent
    }
}

/// The connections by id. Closed ones are kept, so that tests can inspect their output.
#[derive(Default)]
pub struct Clients(BTreeMap<ConnId, Client>);

impl Clients {
    pub fn get(&mut self, conn: ConnId) -> &mut Client {
        self.0.get_mut(&conn).unwrap()
    }

    fn open(&mut self, conn: ConnId) -> Option<&mut Client> {
        self.0.get_mut(&conn).filter(|client| client.is_open)
    }
}

impl Sink for Clients {
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        let Some(client) = self.open(conn) else { return };
        let (begin, in_flight) = (client.outbox.len(), client.state.gate.in_flight());
        write(&mut client.outbox);

        let mut frames = wire::Frames::new(&client.outbox[begin..], wire::Limits::new(u32::MAX, 0));
        let payloads = std::iter::from_fn(|| frames.next_frame().unwrap());
        let replies = payloads.filter(|it| !it.starts_with(&(-1i32).to_be_bytes())).count();
        // An authentication leaves the gate without a reply.
        let answers = if client.outbox.len() == begin { 1 } else { replies };
        if answers > 0 && client.state.is_established() {
            // Sending the reply wakes the connection's task only once, so the gate must already be
            // left.
            assert_eq!(
                client.state.gate.in_flight(),
                in_flight - answers,
                "the gate is left with the answer"
            );
        }
    }

    fn append_reads(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<node::ReplyTail>,
    ) -> bool {
        let is_full = self.open(conn).is_some_and(|it| it.outbox.len() > it.share_bytes);
        if is_full && !is_forced {
            return false;
        }
        self.append(conn, &mut |out| {
            if let Some(tail) = write(out) {
                tail.write(out);
            }
        });
        true
    }

    fn close(&mut self, conn: ConnId) {
        if let Some(client) = self.open(conn) {
            client.is_open = false;
        }
    }

    // The tests read the outboxes directly, even those of closed connections.
    fn flush(&mut self, _conn: ConnId) {}
    fn on_established(&mut self, _conn: ConnId) {}
    fn on_disconnected(&mut self, _conn: ConnId) {}
}

impl Monitor for Clients {}

/// A request as read from a connection.
#[derive(Clone, Debug)]
pub struct Request {
    pub xid: i32,
    pub op: OpCode,
    pub body: Vec<u8>,
}

pub struct Harness {
    pub now: Now,
    pub server_core: ServerCore,
    pub replica: Replica,
    pub clients: Clients,
    /// Batches that were appended and are not durable yet.
    pub log: VecDeque<AppendBatch>,
    pub settings: Settings,
    pub backpressure: Arc<Backpressure>,
}

impl Harness {
    pub fn new(settings: Settings, options: Options) -> Harness {
        let now = Now { mono_ms: 0, wall_ms: WALL_START_MS };
        let tree = Tree::new(options);
        let server_core = ServerCore::standalone(settings.clone(), &tree, now);
        let watches = SharedWatches(Box::new(WatchMutex(Watches::new(options.hash_seed).into())));
        let replica = Replica { tree, watches };
        let clients = Clients::default();
        let backpressure = Arc::new(Backpressure::new(LoadLimits::UNLIMITED));
        Harness { now, server_core, replica, clients, log: VecDeque::new(), settings, backpressure }
    }

    pub fn client(&mut self, conn: ConnId) -> &mut Client {
        self.clients.get(conn)
    }

    pub fn is_open(&self, conn: ConnId) -> bool {
        self.clients.0.get(&conn).is_some_and(|client| client.is_open)
    }

    pub fn sleep(&mut self, ms: i64) {
        self.now.mono_ms += ms;
        self.now.wall_ms += ms;
    }

    /// Builds the input for a new connection's connect request.
    pub fn connect(&mut self, conn: ConnId, handshake: Handshake) -> ClientInput {
        let state =
            Arc::new(ConnectionState::new(conn, self.backpressure.clone(), self.now.mono_ms));
        let identities: Arc<[_]> = [Id::new("ip", "10.0.0.1")].into();
        state.gate.enter();
        let client = Client {
            state: state.clone(),
            identities: identities.clone(),
            outbox: Vec::new(),
            is_open: true,
            share_bytes: usize::MAX,
        };
        self.clients.0.insert(conn, client);
        ClientInput::Connected { state, identities, handshake }
    }

    /// True if the request may take the read fast path.
    pub fn is_direct(&self, conn: ConnId, op: OpCode) -> bool {
        !op.is_write() && self.clients.0[&conn].state.gate.is_open()
    }

    /// Acts as the connection's task: answers a read directly, or returns the input for the core.
    pub fn take(&mut self, conn: ConnId, request: &Request) -> Option<ClientInput> {
        let direct = self.is_direct(conn, request.op);
        let received_ms = self.now.mono_ms;
        let client = self.clients.open(conn)?;
        client.state.touch(received_ms);
        let offset = client.state.received_bytes();
        client.state.record_received(1);
        let Request { xid, op, body } = request;
        if !direct {
            client.state.gate.enter();
            let body = Bytes::copy_from_slice(body);
            return Some(ClientInput::Requested {
                conn,
                xid: *xid,
                op: *op,
                body,
                offset,
                received_ms,
                reserved_bytes: 0,
            });
        }
        let context = ReadContext::new(
            &self.settings,
            &client.state,
            client.state.session(),
            &client.identities,
        );
        let mut tail = None;
        read(&self.replica, &context, (*xid, *op, body), &mut client.outbox, &mut tail);
        if let Some(tail) = tail {
            tail.write(&mut client.outbox);
        }
        None
    }

    /// Passes an input to the core.
    pub fn handle(&mut self, input: ClientInput) {
        self.handle_input(Input::Client(input));
    }

    pub fn handle_input(&mut self, input: Input) {
        let cx = &mut Context { replica: &self.replica, now: self.now, sink: &mut self.clients };
        self.server_core.handle(cx, input);
    }

    /// Runs the core's timers.
    pub fn tick(&mut self) {
        self.handle_input(Input::Tick);
    }

    /// Appends the prepared transactions to the log.
    pub fn append(&mut self) -> Option<&AppendBatch> {
        self.server_core.propose(self.now);
        let Effect::Append(append) = self.server_core.poll_effect()? else {
            panic!("a standalone server only appends");
        };
        self.log.push_back(append);
        self.log.back()
    }

    /// Makes the oldest batches durable, and reports the last of them to the core.
    pub fn persist(&mut self, groups: usize) -> Option<LogPosition> {
        let last = self.log.drain(..groups.min(self.log.len())).last()?;
        self.handle_input(Input::Persisted(last.position));
        Some(last.position)
    }

    /// Applies the committed transactions.
    pub fn apply(&mut self) {
        let (replica, sink) = (&mut self.replica, &mut self.clients);
        self.server_core.apply(&mut Context { replica, now: self.now, sink });
        self.server_core.start_waiting(&mut Context { replica, now: self.now, sink });
    }

    pub fn applied(&self) -> Zxid {
        self.replica.tree.last_zxid()
    }
}
