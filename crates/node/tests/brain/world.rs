//! A single-threaded shell around the core and the replica: fake connections, a log that becomes
//! durable on demand, and a manual clock.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::{Now, SessionId, Zxid};
use bytes::Bytes;
use node::{
    AppendBatch, Completion, Handshake, Input, LogPosition, ReadContext, ReadGate, Replica,
    ServerCore, SessionLimits, Settings, Sink, WatchLock, read,
};
use tree::{Authenticator, ConnId, DigestScheme, Options, Rules, Tree, Watches};
use wire::{Frames, Id, Limits, OpCode};

/// The wall clock at the start. Printed stats show times relative to it.
pub const WALL_START_MS: i64 = 1_700_000_000_000;

/// Width of an expiry bucket.
pub const TICK_MS: i64 = 1000;

/// The server's default settings, except for a shorter tick.
pub fn settings() -> Settings {
    let schemes = Authenticator { digest: Some(DigestScheme::default()) };
    Settings {
        server_id: 1,
        tick_ms: TICK_MS,
        sessions: SessionLimits { timeout_ms_min: 2000, timeout_ms_max: 20_000 },
        rules: Rules { schemes, ..Rules::default() },
        limits: Limits::default(),
        reap_interval_ms: 60_000,
        reap_per_minute: 10_000,
        never_used_ms: 0,
    }
}

/// The watches, for a single thread.
pub struct WatchCell(pub RefCell<Watches>);

impl WatchLock for WatchCell {
    fn with<R>(&self, f: impl FnOnce(&mut Watches) -> R) -> R {
        f(&mut self.0.borrow_mut())
    }

    fn get_mut(&mut self) -> &mut Watches {
        self.0.get_mut()
    }
}

/// The shell's state for one connection.
pub struct Client {
    pub gate: Arc<ReadGate>,
    pub identities: Arc<[Id<'static>]>,
    pub session: SessionId,
    pub last_seen_ms: i64,
    pub outbox: Vec<u8>,
    pub is_open: bool,
}

impl Client {
    fn new() -> Client {
        Client {
            gate: Arc::default(),
            identities: Arc::from([Id::new("ip", "10.0.0.1")]),
            session: SessionId::NONE,
            last_seen_ms: 0,
            outbox: Vec::new(),
            is_open: true,
        }
    }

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
pub struct Clients(BTreeMap<ConnId, Client>, pub ExpirySuspended);

/// True while backpressure suspends session expiry.
pub type ExpirySuspended = bool;

impl Clients {
    /// Registers a connection whose connect request has arrived.
    pub fn connect(&mut self, conn: ConnId, now: Now) -> &mut Client {
        let client = self.0.entry(conn).or_insert_with(Client::new);
        client.last_seen_ms = now.mono_ms;
        client.gate.enter();
        client
    }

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
        let (begin, in_flight) = (client.outbox.len(), client.gate.in_flight());
        write(&mut client.outbox);
        let is_event = client.outbox[begin + 4..].starts_with(&(-1i32).to_be_bytes());
        let is_handshake = client.session == SessionId::NONE;
        if !is_event && !is_handshake {
            // Sending the reply wakes the connection's task only once, so the gate must already be
            // left.
            assert_eq!(client.gate.in_flight(), in_flight - 1, "the gate is left with the answer");
        }
    }

    fn on_established(&mut self, conn: ConnId, session: SessionId, _timeout_ms: i32) {
        if let Some(client) = self.open(conn) {
            client.session = session;
        }
    }

    fn on_completed(&mut self, _conn: ConnId, _completion: Completion) {}

    fn close(&mut self, conn: ConnId) {
        if let Some(client) = self.open(conn) {
            client.is_open = false;
        }
    }

    fn expiry_suspended(&self) -> bool {
        self.1
    }

    fn last_seen_ms(&self, conn: ConnId) -> Option<i64> {
        Some(self.0.get(&conn)?.last_seen_ms)
    }
}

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
    pub replica: Replica<WatchCell>,
    pub clients: Clients,
    /// Batches that were appended and are not durable yet.
    pub log: VecDeque<AppendBatch>,
    pub settings: Settings,
}

impl Harness {
    pub fn new(settings: Settings, options: Options) -> Harness {
        let now = Now { mono_ms: 0, wall_ms: WALL_START_MS };
        let tree = Tree::new(options);
        let server_core = ServerCore::new(settings.clone(), &tree, now);
        let watches = WatchCell(RefCell::new(Watches::new(options.hash_seed)));
        let replica = Replica { tree, watches };
        let clients = Clients::default();
        Harness { now, server_core, replica, clients, log: VecDeque::new(), settings }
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
    pub fn connect(&mut self, conn: ConnId, handshake: Handshake) -> Input {
        let client = self.clients.connect(conn, self.now);
        let (gate, identities) = (client.gate.clone(), client.identities.clone());
        Input::Connected { conn, gate, identities, handshake }
    }

    /// True if the request may take the read fast path.
    pub fn is_direct(&self, conn: ConnId, op: OpCode) -> bool {
        !op.is_write() && self.clients.0[&conn].gate.is_open()
    }

    /// Acts as the connection's task: answers a read directly, or returns the input for the core.
    pub fn take(&mut self, conn: ConnId, request: &Request) -> Option<Input> {
        let direct = self.is_direct(conn, request.op);
        let received_ms = self.now.mono_ms;
        let client = self.clients.open(conn)?;
        client.last_seen_ms = received_ms;
        let Request { xid, op, body } = request;
        if !direct {
            client.gate.enter();
            let body = Bytes::copy_from_slice(body);
            return Some(Input::Requested { conn, xid: *xid, op: *op, body, received_ms });
        }
        let context = ReadContext {
            acl_cache: None,
            conn,
            session: client.session,
            identities: &client.identities,
            schemes: &self.settings.rules.schemes,
            skip_acl: self.settings.rules.skip_acl,
            limits: self.settings.limits,
        };
        read(&self.replica, &context, *xid, *op, body, &mut client.outbox);
        None
    }

    /// Passes an input to the core.
    pub fn handle(&mut self, input: Input) {
        self.server_core.handle(&self.replica, self.now, input, &mut self.clients);
    }

    /// Runs the core's timers.
    pub fn tick(&mut self) {
        self.server_core.tick(&self.replica, self.now, &mut self.clients);
    }

    /// Appends the prepared transactions to the log.
    pub fn append(&mut self) -> Option<&AppendBatch> {
        let append = self.server_core.poll_append()?;
        self.log.push_back(append);
        self.log.back()
    }

    /// Makes the oldest batches durable, and reports the last of them to the core.
    pub fn persist(&mut self, groups: usize) -> Option<LogPosition> {
        let last = self.log.drain(..groups.min(self.log.len())).last()?;
        self.server_core.handle_persisted(self.now, last.position);
        Some(last.position)
    }

    /// Applies the committed transactions.
    pub fn apply(&mut self) {
        self.server_core.apply_committed(&mut self.replica, self.now, &mut self.clients);
    }

    pub fn applied(&self) -> Zxid {
        self.replica.tree.last_zxid()
    }
}
