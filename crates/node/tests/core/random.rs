//! Model-based test: long seeded random runs, with each step checked against the model.
//!
//! Clients pipeline requests, disconnect, reconnect and go idle. Connection tasks, the core, the
//! log and the clock advance in random order. The test checks that:
//!
//! - replies keep the order of a connection's requests, and match the model at their zxid;
//! - zxids never decrease within a session, and a read sees all earlier writes of its connection
//!   and no later one;
//! - no reply reveals a write that is not durable;
//! - every event arrives once, in order, and before any reply that shows the newer state;
//! - a session ends exactly when it has been idle for its timeout or is closed;
//! - replaying the log produces the same tree.

use std::collections::{BTreeMap, VecDeque};

use base::{Prng, SessionId, Zxid};
use node::{ClientInput, Handshake};
use rookeeper_scripts::{command, reply};
use tree::{ConnId, Options, Replayed, Tree};
use wire::{ConnectResponse, Limits, LogEntry};

use crate::model::{Model, Watcher};
use crate::request::{Caller, ModelRequest, RequestGenerator};
use crate::world::{Harness, Request, TICK_MS, WALL_START_MS, printed_time, settings};

const CLIENTS: usize = 5;
const WAITING_MAX: usize = 8;

/// A request in flight.
#[derive(Clone, Debug)]
struct Sent {
    xid: i32,
    model_request: ModelRequest,
    /// The assigned zxid, if this is a write that the core has accepted.
    zxid: Option<i64>,
}

/// The expected state of a connection: its requests and its watches.
struct Connection {
    caller: Caller,
    watcher: Watcher,
    /// Still in the socket.
    unread: VecDeque<Sent>,
    /// Read by the server and not yet answered.
    waiting: VecDeque<Sent>,
    /// Events that must come next.
    due: VecDeque<String>,
    /// Events of a setWatches that is not answered yet.
    caught_up: Vec<String>,
    next_xid: i32,
    is_serving: bool,
    /// True if the client has seen a newer zxid, so the server must close without a reply.
    is_ahead: bool,
}

/// The state that a client keeps across connections.
struct Client {
    conn: Option<ConnId>,
    session: i64,
    is_user: bool,
    /// The highest zxid that the client has seen.
    seen: i64,
}

/// A session, as the model keeps it.
struct Session {
    timeout_ms: i64,
    last_seen_ms: i64,
    is_closing: bool,
    /// The zxid of the session's last accepted write.
    written: i64,
    conn: ConnId,
}

impl Session {
    fn deadline(&self) -> i64 {
        ((self.last_seen_ms + self.timeout_ms) / TICK_MS + 1) * TICK_MS
    }
}

struct Run {
    prng: Prng,
    harness: Harness,
    model: Model,
    clients: Vec<Client>,
    connections: BTreeMap<ConnId, Connection>,
    sessions: BTreeMap<i64, Session>,
    next_session: i64,
    /// Inputs not yet passed to the core; requests come with their model form.
    inbox: VecDeque<(ClientInput, Option<(Caller, ModelRequest)>)>,
    durable: i64,
    is_disk_slow: bool,
    log: Vec<Vec<u8>>,
    connected: u64,
    replies: usize,
    events: usize,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut settings = settings();
        settings.reap_interval_ms = i64::MAX / 2;
        let options = Options { hash_seed: seed, ..Options::default() };
        let client = |index| Client { conn: None, session: 0, is_user: index % 3 == 0, seen: 0 };
        Run {
            prng: Prng::new(seed),
            harness: Harness::new(settings, options),
            model: Model::new(),
            clients: (0..CLIENTS).map(client).collect(),
            connections: BTreeMap::new(),
            sessions: BTreeMap::new(),
            next_session: 1 << 56 | ((WALL_START_MS << 24).cast_unsigned() >> 8).cast_signed(),
            inbox: VecDeque::new(),
            durable: 0,
            is_disk_slow: seed.is_multiple_of(3),
            log: vec![],
            connected: 0,
            replies: 0,
            events: 0,
        }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.prng.below(u64::try_from(bound).unwrap())).unwrap()
    }

    fn step(&mut self) {
        let index = self.below(CLIENTS);
        match self.below(100) {
            0..30 => self.send(index),
            30..50 => self.read_socket(index),
            50..75 => self.deliver(),
            75..82 => self.append_to_log(),
            82..88 => self.make_durable(),
            88..94 => self.harness.apply(),
            94..97 => self.pass_time(),
            97 => self.churn_connection(index),
            _ => {}
        }
        self.check_clients();
    }

    /// Completes everything that is in flight.
    fn settle(&mut self) {
        while !self.inbox.is_empty() {
            self.deliver();
        }
        self.append_to_log();
        self.persist(usize::MAX);
        self.harness.apply();
        self.check_clients();
    }

    // --- clients

    fn send(&mut self, index: usize) {
        let Some(conn) = self.clients[index].conn else {
            self.connect(index);
            return;
        };
        let model_request = RequestGenerator(&mut self.prng).request(self.clients[index].seen);
        let connection = self.connections.get_mut(&conn).unwrap();
        if connection.unread.len() + connection.waiting.len() >= WAITING_MAX {
            return;
        }
        let xid = match model_request {
            ModelRequest::Ping => -2,
            ModelRequest::SetWatches { .. } => -8,
            _ => connection.next_xid,
        };
        connection.next_xid += i32::from(xid > 0);
        connection.unread.push_back(Sent { xid, model_request, zxid: None });
    }

    /// Either breaks the connection, or opens a second one while the first is still open.
    fn churn_connection(&mut self, index: usize) {
        if self.prng.one_in(2) {
            self.drop_connection(index);
        } else {
            self.connect(index);
        }
    }

    fn connect(&mut self, index: usize) {
        self.connected += 1;
        let conn = ConnId(self.connected);
        let session = match self.prng.one_in(16) {
            true => 0,
            false => self.clients[index].session,
        };
        let wrong_password = self.prng.one_in(16);
        let seen = if self.prng.one_in(16) { self.model.zxid() + 1 } else { 0 };
        let Client { is_user, seen: really_seen, .. } = self.clients[index];
        let handshake = Handshake {
            last_zxid_seen: Zxid(seen.max(really_seen)),
            timeout_ms: i32::try_from(2000 + self.prng.below(8000)).unwrap(),
            session: SessionId(session),
            password: (!wrong_password).then(|| wire::session_password(SessionId(session))),
            read_only: Some(false),
        };
        let caller = Caller { session, is_user };
        self.connections.insert(conn, Connection::new(caller));
        self.clients[index].conn = Some(conn);
        let input = self.harness.connect(conn, handshake);
        let input = if is_user { authenticated(input) } else { input };
        if let ClientInput::Connected { identities, .. } = &input {
            self.harness.client(conn).identities = identities.clone();
        }
        self.inbox.push_back((input, None));
    }

    fn drop_connection(&mut self, index: usize) {
        let Some(conn) = self.clients[index].conn.take() else { return };
        self.check_clients();
        self.harness.client(conn).is_open = false;
        self.connections.remove(&conn);
        self.inbox.push_back((ClientInput::Disconnected { conn }, None));
    }

    // --- the server's threads

    /// Lets a connection's task read one request.
    fn read_socket(&mut self, index: usize) {
        let Some(conn) = self.clients[index].conn else { return };
        let connection = self.connections.get_mut(&conn).unwrap();
        if !connection.is_serving || !self.harness.is_open(conn) {
            return;
        }
        let Some(sent) = connection.unread.pop_front() else { return };
        connection.waiting.push_back(sent.clone());
        let caller = connection.caller;
        let session = self.sessions.get_mut(&caller.session);
        if let Some(session) = session.filter(|session| session.conn == conn) {
            session.last_seen_ms = session.last_seen_ms.max(self.harness.now.mono_ms);
        }
        if let Some(input) = self.harness.take(conn, &request(&sent)) {
            self.inbox.push_back((input, Some((caller, sent.model_request))));
        }
    }

    /// Passes one input to the core.
    fn deliver(&mut self) {
        let Some((input, asked)) = self.inbox.pop_front() else { return };
        match &input {
            ClientInput::Connected { state, handshake, .. } => {
                self.expect_session(state.id, handshake)
            }
            ClientInput::Requested { conn, xid, .. } => {
                let (caller, model_request) = asked.unwrap();
                self.expect_write(*conn, *xid, caller, &model_request);
            }
            _ => {}
        }
        self.harness.handle(input);
    }

    fn expect_session(&mut self, conn: ConnId, handshake: &Handshake) {
        let timeout_ms = i64::from(handshake.timeout_ms);
        let last_seen_ms = self.harness.now.mono_ms;
        let Handshake { session: SessionId(session), password, .. } = *handshake;
        let is_ahead = handshake.last_zxid_seen > self.harness.applied();
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.is_ahead = is_ahead;
        }
        if is_ahead {
            return;
        }
        if session == 0 {
            let written = self.model.idle("");
            let session = Session { timeout_ms, last_seen_ms, is_closing: false, written, conn };
            self.sessions.insert(self.next_session, session);
            if let Some(connection) = self.connections.get_mut(&conn) {
                connection.caller.session = self.next_session;
            }
            self.next_session += 1;
        } else if let Some(known) = self.sessions.get_mut(&session)
            && password.is_some()
            && !known.is_closing
        {
            (known.timeout_ms, known.last_seen_ms, known.conn) = (timeout_ms, last_seen_ms, conn);
        }
    }

    fn expect_write(
        &mut self,
        conn: ConnId,
        xid: i32,
        caller: Caller,
        model_request: &ModelRequest,
    ) {
        // The core ignores requests from a replaced connection or a closing session.
        let session = self.sessions.get_mut(&caller.session).unwrap();
        if !model_request.is_write() || session.conn != conn || session.is_closing {
            return;
        }
        session.is_closing = matches!(model_request, ModelRequest::CloseSession);
        let zxid = self.model.write(caller, self.harness.now.wall_ms, model_request);
        session.written = zxid;
        if let Some(connection) = self.connections.get_mut(&conn) {
            let sent = connection.waiting.iter_mut().find(|sent| sent.xid == xid).unwrap();
            sent.zxid = Some(zxid);
        }
    }

    fn append_to_log(&mut self) {
        let Some(append) = self.harness.append() else { return };
        let mut start = 0;
        for (zxid, end) in &append.entries {
            self.log.push(append.bytes[start..*end].to_vec());
            assert_eq!(zxid.0, i64::try_from(self.log.len()).unwrap());
            start = *end;
        }
        assert_eq!(append.position.zxid.0, self.model.zxid(), "both took the same requests");
    }

    fn make_durable(&mut self) {
        if self.is_disk_slow && !self.prng.one_in(8) {
            return;
        }
        let groups = 1 + self.below(3);
        self.persist(groups);
    }

    fn persist(&mut self, groups: usize) {
        if let Some(ticket) = self.harness.persist(groups) {
            self.durable = ticket.zxid.0;
        }
    }

    fn pass_time(&mut self) {
        let ms = if self.prng.one_in(10) { 3000 } else { 50 };
        let ms = i64::try_from(self.below(ms)).unwrap();
        self.harness.sleep(ms);
        let now_ms = self.harness.now.mono_ms;
        let over = self.sessions.iter().filter(|(_, s)| !s.is_closing && s.deadline() <= now_ms);
        let mut over: Vec<(i64, i64)> = over.map(|(id, s)| (s.deadline(), *id)).collect();
        over.sort_unstable();
        for (_, id) in over {
            let caller = Caller { session: id, is_user: false };
            self.model.write(caller, self.harness.now.wall_ms, &ModelRequest::CloseSession);
            self.sessions.get_mut(&id).unwrap().is_closing = true;
        }
        self.harness.tick();
    }

    // --- checks of what clients receive

    fn check_clients(&mut self) {
        let conns: Vec<ConnId> = self.connections.keys().copied().collect();
        for conn in conns {
            for payload in self.harness.client(conn).sent() {
                self.read_frame(conn, &payload);
            }
            if self.harness.is_open(conn) {
                self.expect_no_more_events(conn);
            } else {
                self.handle_closed(conn);
            }
        }
    }

    fn handle_closed(&mut self, conn: ConnId) {
        self.connections.remove(&conn);
        for client in &mut self.clients {
            if client.conn == Some(conn) {
                client.conn = None;
            }
        }
        self.inbox.push_back((ClientInput::Disconnected { conn }, None));
    }

    fn read_frame(&mut self, conn: ConnId, payload: &[u8]) {
        if !self.connections[&conn].is_serving {
            self.check_handshake(conn, payload);
        } else if let Some(event) = reply::event(payload) {
            self.events += 1;
            self.check_event(conn, event);
        } else {
            self.replies += 1;
            self.check_reply(conn, payload);
        }
    }

    fn check_handshake(&mut self, conn: ConnId, payload: &[u8]) {
        let applied = self.harness.applied().0;
        let connection = self.connections.get_mut(&conn).unwrap();
        assert!(!connection.is_ahead, "no answer to who has seen too much");
        let response = ConnectResponse::decode(payload, Limits::default()).unwrap();
        let asked = connection.caller.session;
        let known = self.sessions.get(&asked).filter(|session| session.conn == conn);
        if response.session == SessionId::NONE {
            assert!(known.is_none(), "a live session was refused");
            return;
        }
        let known = known.unwrap();
        assert_eq!((response.session.0, i64::from(response.timeout_ms)), (asked, known.timeout_ms));
        assert!(known.written <= applied, "what the session wrote before can be seen");
        connection.is_serving = true;
        connection.watcher = Watcher::new(connection.caller, applied);
        if let Some(client) = self.clients.iter_mut().find(|client| client.conn == Some(conn)) {
            client.session = asked;
        }
    }

    fn check_event(&mut self, conn: ConnId, event: String) {
        let applied = self.harness.applied().0;
        let connection = self.connections.get_mut(&conn).unwrap();
        if event.ends_with("@-1") {
            connection.caught_up.push(event);
            return;
        }
        while connection.due.is_empty() && connection.watcher.zxid() < applied {
            connection.due.extend(connection.watcher.next(&self.model));
        }
        assert_eq!(connection.due.pop_front(), Some(event), "the next event on {conn:?}");
    }

    fn check_reply(&mut self, conn: ConnId, payload: &[u8]) {
        let connection = self.connections.get_mut(&conn).unwrap();
        let sent = connection.waiting.pop_front().unwrap();
        let op = request(&sent).op;
        let style = reply::Style { name: &|id| format!("{id:#x}"), time: printed_time };
        let line = reply::reply(payload, op, style);
        let (head, answer) = line.split_at(line.match_indices(' ').nth(1).unwrap().0);
        let (xid, zxid) = head.split_once(" @").unwrap();
        let (zxid, answer): (i64, _) = (zxid.parse().unwrap(), &answer[1..]);
        assert_eq!(xid, format!("#{}", sent.xid), "{sent:?} is due on {conn:?}, not {line}");
        assert!(zxid <= self.durable, "{line} speaks of what may be lost");

        let client = self.clients.iter_mut().find(|client| client.conn == Some(conn));
        if let Some(client) = client {
            assert!(zxid >= client.seen, "{line} goes back behind {}", client.seen);
            client.seen = zxid;
        }
        let later = connection.waiting.iter().find_map(|sent| sent.zxid);
        assert!(later.is_none_or(|later| zxid < later), "{line} has seen a write behind it");
        while connection.watcher.zxid() < zxid {
            connection.due.extend(connection.watcher.next(&self.model));
        }
        assert!(connection.due.is_empty(), "{line} before the events {:?}", connection.due);
        connection.check_answer(&self.model, &sent, zxid, answer);
    }

    /// Checks that the events of applied transactions were sent under the same lock.
    fn expect_no_more_events(&mut self, conn: ConnId) {
        let applied = self.harness.applied().0;
        let connection = self.connections.get_mut(&conn).unwrap();
        while connection.is_serving && connection.watcher.zxid() < applied {
            connection.due.extend(connection.watcher.next(&self.model));
        }
        assert!(connection.due.is_empty(), "{:?} were not told", connection.due);
    }

    // --- final checks

    fn finish(&mut self) {
        self.settle();
        for (conn, connection) in &self.connections {
            let left = &connection.waiting;
            assert!(left.is_empty(), "{left:?} were never answered on {conn:?}");
            assert!(self.harness.replica.tree.last_zxid().0 == self.model.zxid());
            assert!(self.harness.client(*conn).state.gate.is_open());
        }
        let tree = &self.harness.replica.tree;
        for (path, data, stat) in self.model.nodes() {
            let node = tree.node(path).unwrap();
            assert_eq!((node.data(), node.stat()), (Some(data.as_bytes()), stat), "{path}");
        }
        // The root counts twice, and three nodes are built in.
        assert_eq!(tree.node_count(), self.model.nodes().count() + 4);
        let mut again = Tree::new(Options::default());
        for payload in &self.log {
            let entry = LogEntry::decode(payload, Limits::default()).unwrap();
            assert_eq!(again.replay(&entry), Replayed::Applied);
        }
        assert_eq!(again.digest(), tree.digest());
    }
}

impl Connection {
    fn new(caller: Caller) -> Connection {
        Connection {
            caller,
            watcher: Watcher::new(caller, 0),
            unread: VecDeque::new(),
            waiting: VecDeque::new(),
            due: VecDeque::new(),
            caught_up: vec![],
            next_xid: 1,
            is_serving: false,
            is_ahead: false,
        }
    }

    fn check_answer(&mut self, model: &Model, sent: &Sent, zxid: i64, answer: &str) {
        if let Some(written) = sent.zxid {
            assert_eq!(zxid, written, "a write is answered as of itself: {sent:?}");
            assert_eq!(answer, model.answer(zxid), "{sent:?} @{zxid}");
            return;
        }
        if let ModelRequest::SetWatches { since, path } = &sent.model_request {
            let expected = self.watcher.catch_up(model, *since, path);
            assert_eq!(std::mem::take(&mut self.caught_up), expected, "{sent:?} @{zxid}");
        }
        let expected = model.read(zxid, self.caller, &sent.model_request);
        let by_watches = self.watcher.answered(&sent.model_request, answer);
        assert_eq!(answer, by_watches.unwrap_or(&expected), "{sent:?} @{zxid}");
    }
}

/// Turns a handshake into one of a client that is already authenticated as `u`.
fn authenticated(input: ClientInput) -> ClientInput {
    let ClientInput::Connected { state, handshake, .. } = input else { unreachable!() };
    let name = tree::DigestScheme::default().identity("u:p");
    let identities = [wire::Id::new("ip", "10.0.0.1"), wire::Id::new("digest", name)].into();
    ClientInput::Connected { state, identities, handshake }
}

fn request(sent: &Sent) -> Request {
    let line = sent.model_request.line();
    let words: Vec<&str> = line.split_whitespace().collect();
    let op = command::op(words[0]);
    let body = match sent.model_request {
        ModelRequest::Undecodable(_) => vec![0],
        _ => command::body(op, &words[1..]),
    };
    Request { xid: sent.xid, op, body }
}

fn run(seed: u64) -> Run {
    let mut run = Run::new(seed);
    for _ in 0..10_000 {
        run.step();
    }
    run.finish();
    run
}

/// `SEED=7` runs only that seed; `SEEDS=1000` sets the number of seeds.
fn seeds() -> Vec<u64> {
    let number = |key| std::env::var(key).ok().map(|text| text.parse().unwrap());
    match number("SEED") {
        Some(seed) => vec![seed],
        None => (1..=number("SEEDS").unwrap_or(base::sample_or(4, 30))).collect(),
    }
}

#[test]
fn random_runs_match_the_model() {
    let (mut replies, mut events) = (0, 0);
    let seeds = seeds();
    for seed in &seeds {
        println!("SEED={seed}");
        let run = run(*seed);
        replies += run.replies;
        events += run.events;
    }
    println!("{replies} replies and {events} events are as they should be");
    assert!(replies > 500 * seeds.len() && events > 50 * seeds.len(), "the runs are busy");
}
