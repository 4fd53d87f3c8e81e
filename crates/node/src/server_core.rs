//! The request processor of one server, as a sans-I/O state machine.
//!
//! On a standalone server or a leader, a write is prepared against the overlay (the tree plus all
//! pending changes), logged, committed, applied and then answered. A learner forwards the write to
//! its leader and answers when it applies the resulting transaction.
//!
//! # Invariants
//! - Each connection gets its replies in the order of its requests.
//! - No reply or watch event reveals a transaction before it is committed.
//! - Only the primary (a standalone server or the leader) prepares transactions and expires global
//!   sessions.

mod apply;
mod closing;
mod handshake;
mod lead;
mod learn;
mod local;
mod membership;
mod resync;

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use base::{Mutant, Now, SessionId, Zxid, is_planted};
use bytes::Bytes;
use foldhash::quality::FixedState;
use hashbrown::HashMap;
use tree::{ConnId, Overlay, Rules, SessionTracker, Tree, TxnContext};
use wire::{DecodeError, ErrorCode, Id, Limits, OpCode, PathRequest, WriteRequest};
use zab::LogPosition;

use self::closing::ClosingSessions;
use crate::gate::ReadGate;
use crate::member::{QuorumMember, QuorumSettings, Role};
use crate::pending::{AppendBatch, PendingTxns};
use crate::reaper::Reaper;
use crate::replica::{Replica, WatchLock};
use crate::request_queue::{ClientRequest, PendingRequest, QueueTotals, RequestMeta, RequestQueue};
use crate::session::{Handshake, SessionIds, SessionLimits};
use crate::sink::Sink;

/// The configuration of a server core.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The server's id: the top byte of the session ids that it assigns.
    pub server_id: u8,
    /// Width of an expiry bucket, in milliseconds.
    pub tick_ms: i64,
    /// The range of session timeouts.
    pub sessions: SessionLimits,
    /// The checks that a write must pass to become a transaction.
    pub rules: Rules,
    /// Size limits for the fields of requests.
    pub limits: Limits,
    /// Interval between scans for expired containers and TTL nodes, in milliseconds.
    pub reap_interval_ms: i64,
    /// The maximum number of containers and TTL nodes deleted per minute.
    pub reap_per_minute: i64,
    /// How long a container that never had a child is kept, in milliseconds; 0 means forever.
    pub never_used_ms: i64,
}

/// An event on a client connection.
#[derive(Debug)]
pub enum Input {
    /// The connect request has arrived. The sender has entered the connection's gate.
    Connected {
        /// The connection.
        conn: ConnId,
        /// The connection's read gate.
        gate: Arc<ReadGate>,
        /// The connection's authenticated identities.
        identities: Arc<[Id<'static>]>,
        /// The decoded connect request.
        handshake: Handshake,
    },
    /// The client has authenticated. The sender has entered the gate, so a read that needs the new
    /// identity waits until watch events are checked against it too.
    Authenticated {
        /// The connection.
        conn: ConnId,
        /// All identities that the connection now has.
        identities: Arc<[Id<'static>]>,
    },
    /// A request has arrived that must be processed in order. The sender has entered the gate.
    Requested {
        /// The connection.
        conn: ConnId,
        /// The request's xid.
        xid: i32,
        /// The operation.
        op: OpCode,
        /// The encoded request body.
        body: Bytes,
        /// Arrival time on the monotonic clock, in milliseconds.
        received_ms: i64,
    },
    /// The shell has rejected a request, and the error must still be sent in order. The sender has
    /// entered the gate.
    Rejected {
        /// The connection.
        conn: ConnId,
        /// The request's xid.
        xid: i32,
        /// The operation.
        op: OpCode,
        /// Length of the request body in bytes.
        bytes: usize,
        /// Arrival time on the monotonic clock, in milliseconds.
        received_ms: i64,
        /// The error to reply with.
        err: ErrorCode,
    },
    /// The connection has closed.
    Disconnected {
        /// The connection.
        conn: ConnId,
    },
}

struct Connection {
    session: SessionId,
    gate: Arc<ReadGate>,
    identities: Arc<[Id<'static>]>,
    read_only: Option<bool>,
    /// True once the connect response has been sent.
    is_established: bool,
    requests: RequestQueue,
}

/// The party on whose behalf a transaction is prepared.
struct Caller<'r> {
    session: SessionId,
    /// The request's xid; 0 for the server itself.
    cxid: i32,
    identities: &'r [Id<'static>],
    /// The local connection that waits for the reply, if any.
    conn: Option<ConnId>,
}

impl Caller<'_> {
    /// The server acting on its own behalf.
    fn server(session: SessionId) -> Caller<'static> {
        Caller { session, cxid: 0, identities: &[], conn: None }
    }
}

type ById<K, V> = HashMap<K, V, FixedState>;

/// The request processor: it owns the sessions, the pending transactions and the order of requests.
/// See the crate documentation.
pub struct ServerCore {
    settings: Settings,
    overlay: Overlay,
    pending: PendingTxns,
    tracker: SessionTracker,
    /// Local sessions, which no other server knows.
    locals: SessionTracker,
    ids: SessionIds,
    connections: ById<ConnId, Connection>,
    by_session: ById<SessionId, ConnId>,
    queue_totals: QueueTotals,
    /// Reconnected clients, each waiting until the given transaction is applied.
    reconnects: VecDeque<(Zxid, ConnId)>,
    reaper: Reaper,
    closing: ClosingSessions,
    /// The replication state; `None` on a standalone server.
    member: Option<QuorumMember>,
}

impl ServerCore {
    /// Creates the core of a standalone server from its recovered tree. Every session in the tree
    /// starts with its full timeout.
    #[must_use]
    pub fn new(settings: Settings, tree: &Tree, now: Now) -> ServerCore {
        let hasher = || FixedState::with_seed(tree.options().hash_seed);
        let mut server_core = ServerCore {
            overlay: Overlay::new(tree),
            pending: PendingTxns::new(tree.last_zxid()),
            tracker: track_all_sessions(tree, settings.tick_ms, now),
            locals: SessionTracker::new(settings.tick_ms, tree.options().hash_seed),
            ids: SessionIds::new(settings.server_id, now),
            connections: HashMap::with_hasher(hasher()),
            by_session: HashMap::with_hasher(hasher()),
            queue_totals: QueueTotals::default(),
            reconnects: VecDeque::new(),
            reaper: Reaper::new(&settings, now),
            closing: ClosingSessions::default(),
            settings,
            member: None,
        };
        server_core.resume_closing(tree);
        server_core
    }

    /// Creates the core of an ensemble member from its recovered tree. It starts in LOOKING and
    /// rejects clients.
    #[must_use]
    pub fn member(
        settings: Settings,
        tree: &mut Tree,
        now: Now,
        quorum_settings: QuorumSettings,
    ) -> ServerCore {
        tree.set_config_node(&quorum_settings.ensemble.to_text(), now.wall_ms);
        let mut server_core = ServerCore::new(settings, tree, now);
        server_core.member = Some(QuorumMember::new(quorum_settings, now));
        server_core.stop_serving(tree, now);
        server_core
    }

    /// The global sessions that this server tracks.
    #[must_use]
    pub fn sessions(&self) -> &SessionTracker {
        &self.tracker
    }

    /// The local sessions, which no other server knows.
    #[must_use]
    pub fn local_sessions(&self) -> &SessionTracker {
        &self.locals
    }

    /// The connection that serves a session.
    #[must_use]
    pub fn connection_of(&self, session: SessionId) -> Option<ConnId> {
        self.by_session.get(&session).copied()
    }

    /// Bytes of unapplied transactions and of the requests queued after them. Backpressure is based
    /// on this value.
    #[must_use]
    pub fn in_flight_bytes(&self) -> usize {
        let proposed_bytes = self.member.as_ref().map_or(0, |member| member.proposed_bytes);
        self.pending.bytes() + self.queue_totals.bytes + proposed_bytes
    }

    /// Number of transactions that wait for [`ServerCore::poll_append`].
    #[must_use]
    pub fn prepared(&self) -> usize {
        self.pending.prepared()
    }

    /// Number of znode changes that are prepared and not yet applied.
    #[must_use]
    pub fn pending_changes(&self) -> usize {
        self.overlay.pending_changes()
    }

    /// Number of requests that have not been answered yet.
    #[must_use]
    pub fn outstanding_requests(&self) -> usize {
        self.queue_totals.requests
    }

    /// Handles an event on a client connection. A read with no pending request before it is
    /// answered at once.
    pub fn handle<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        input: Input,
        sink: &mut dyn Sink,
    ) {
        match input {
            Input::Connected { conn, gate, identities, handshake } => {
                let connection = Connection {
                    session: SessionId::NONE,
                    gate,
                    identities,
                    read_only: handshake
                        .read_only
                        .map(|_| matches!(self.role(), Some(Role::ReadOnly))),
                    is_established: false,
                    requests: RequestQueue::default(),
                };
                self.connections.insert(conn, connection);
                let is_served = match self.role() {
                    Some(Role::Looking) => false,
                    Some(Role::Leading(_)) => self.leader_serves(),
                    None | Some(Role::Learning(_) | Role::ReadOnly) => true,
                };
                if !is_served {
                    self.close_connection(conn, sink);
                } else if self.connect_locally(replica, now, conn, &handshake, sink) {
                } else if self.is_primary() {
                    self.connect(replica, now, conn, &handshake, sink);
                } else {
                    self.connect_via_leader(replica, now, conn, &handshake, sink);
                }
            }
            Input::Authenticated { conn, identities } => {
                if let Some(connection) = self.connections.get_mut(&conn) {
                    connection.identities = identities;
                    connection.gate.leave();
                }
            }
            Input::Requested { conn, xid, op, body, received_ms } => {
                let meta = RequestMeta { xid, op, bytes: body.len(), received_ms };
                self.handle_request(replica, now, ClientRequest { conn, meta, body }, sink);
            }
            Input::Rejected { conn, xid, op, bytes, received_ms, err } => {
                let meta = RequestMeta { xid, op, bytes, received_ms };
                let sessions = [&self.tracker, &self.locals];
                if let Some(connection) =
                    accepting_connection(&mut self.connections, sessions, conn)
                {
                    connection
                        .requests
                        .push(PendingRequest::Rejected(meta, err), &mut self.queue_totals);
                    self.drain_requests(replica, conn, sink);
                }
            }
            Input::Disconnected { conn } => {
                self.disconnect(conn, sink);
                replica.watches.with(|watches| watches.remove_conn(conn));
            }
        }
    }

    /// Returns the next batch to append to the log. An ensemble member gets its appends as
    /// [effects](ServerCore::poll_effect) instead.
    #[must_use]
    pub fn poll_append(&mut self) -> Option<AppendBatch> {
        if self.member.is_some() { None } else { self.pending.take_append() }
    }

    /// Reports that the log is durable up to the given position.
    pub fn handle_persisted(&mut self, now: Now, ticket: LogPosition) {
        match &mut self.member {
            None => self.pending.handle_persisted(ticket),
            Some(member) => member.handle_zab_input(now, zab::Input::Persisted(ticket)),
        }
    }

    /// True if [`ServerCore::apply_committed`] has work to do.
    #[must_use]
    pub fn has_committed(&self) -> bool {
        self.member.as_ref().map_or_else(|| self.pending.has_committed(), QuorumMember::has_steps)
    }

    /// When [`ServerCore::tick`] is next due, on the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let zab_deadline = self.member.as_ref().and_then(|member| member.peer.poll_timeout());
        let own_ms = || if self.closing.is_due() { 0 } else { self.reaper.deadline() };
        let own = self.is_primary().then(own_ms);
        let session = self.tracker.next_deadline();
        let read_only_deadline = self.member.as_ref().and_then(QuorumMember::read_only_at_ms);
        let local = self.locals.next_deadline();
        [zab_deadline, own, session, read_only_deadline, local].into_iter().flatten().min()
    }

    /// Runs the timers: expires sessions, drives ZAB's timeouts, and deletes expired containers and
    /// TTL nodes. Returns the number of expired sessions.
    pub fn tick<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) -> usize {
        let tree = &replica.tree;
        self.enter_read_only_if_due(now);
        let expiry_suspended = sink.expiry_suspended();
        let expired_locals =
            if expiry_suspended { 0 } else { self.expire_locals(replica, now, sink) };
        if let Some(member) = &mut self.member
            && member.peer.poll_timeout().is_some_and(|due_ms| due_ms <= now.mono_ms)
        {
            member.handle_zab_input(now, zab::Input::Tick);
        }
        self.continue_closing(tree, now);
        if expiry_suspended {
            return expired_locals;
        }
        if let Some(Role::Learning(_)) = self.role() {
            self.close_idle_connections(replica, now, sink);
        }
        if !self.is_primary() || self.check_pause(now) {
            return expired_locals;
        }
        let by_session = &self.by_session;
        let last_seen_ms = |session| sink.last_seen_ms(*by_session.get(&session)?);
        let expired = self.tracker.expire(now.mono_ms, last_seen_ms);
        for session in &expired {
            let timeout_ms = self.tracker.session(*session).map_or(0, |it| it.timeout_ms);
            sink.on_session_expired(*session, timeout_ms);
            self.close_session(tree, now, &Caller::server(*session));
        }
        self.reap(tree, now);
        expired_locals + expired.len()
    }

    fn reap(&mut self, tree: &Tree, now: Now) {
        while let Some(path) = self.reaper.next(tree, &self.overlay, now) {
            let request = WriteRequest::DeleteContainer(PathRequest { path: path.into() });
            self.prepare(tree, now, &Caller::server(SessionId::NONE), &request);
        }
    }

    fn handle_request<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        client_request: ClientRequest,
        sink: &mut dyn Sink,
    ) {
        if !self.locals.is_empty() && self.try_handle_locally(replica, now, &client_request, sink) {
            return;
        }
        let ClientRequest { conn, meta, body } = client_request;
        let (op, is_primary) = (meta.op, self.is_primary());
        let sessions = [&self.tracker, &self.locals];
        let Some(connection) = accepting_connection(&mut self.connections, sessions, conn) else {
            return;
        };
        if op == OpCode::Sync && self.member.is_some() {
            return self.start_sync(ClientRequest { conn, meta, body });
        }
        if !op.is_write() {
            connection.requests.push(PendingRequest::Read(meta, body), &mut self.queue_totals);
            return self.drain_requests(replica, conn, sink);
        }
        let request = WriteRequest::decode(op, &body, self.settings.limits);
        // As in Java, an undecodable multi consumes a zxid.
        if let Err(error) = &request
            && (op != OpCode::Multi || *error == DecodeError::NullAcl)
        {
            let rejected = PendingRequest::Rejected(meta, ErrorCode::MarshallingError);
            connection.requests.push(rejected, &mut self.queue_totals);
            return self.drain_requests(replica, conn, sink);
        }
        let (session, identities) = (connection.session, connection.identities.clone());
        if op == OpCode::CloseSession {
            self.tracker.set_closing(session);
        }
        if !is_primary {
            return self.forward(ClientRequest { conn, meta, body });
        }
        connection.requests.push(PendingRequest::Write(meta), &mut self.queue_totals);
        let caller = Caller { session, cxid: meta.xid, identities: &identities, conn: Some(conn) };
        self.prepare_decoded(&replica.tree, now, &caller, request.as_ref().ok());
        if let Some(path) = self.overlay.take_exceeded_quota() {
            sink.on_quota_exceeded(&path);
        }
    }

    fn txn_context<'r>(&self, now: Now, caller: &Caller<'r>) -> TxnContext<'r> {
        TxnContext {
            session: caller.session,
            cxid: caller.cxid,
            zxid: self.pending.next_zxid(),
            wall_ms: now.wall_ms,
            identities: caller.identities,
        }
    }

    /// Prepares a request. An undecodable one (`None`) becomes an error transaction.
    fn prepare_decoded(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: &Caller<'_>,
        request: Option<&WriteRequest<'_>>,
    ) {
        match request {
            Some(WriteRequest::CloseSession) => self.close_session(tree, now, caller),
            Some(request) => self.prepare(tree, now, caller, request),
            None => self.prepare_error(now, caller, ErrorCode::MarshallingError),
        }
    }

    fn prepare_error(&mut self, now: Now, caller: &Caller<'_>, code: ErrorCode) {
        let origin = self.txn_context(now, caller);
        self.pending.add(caller.conn, |out| Overlay::prepare_error(&origin, code, out));
    }

    fn prepare(&mut self, tree: &Tree, now: Now, caller: &Caller<'_>, request: &WriteRequest<'_>) {
        let origin = self.txn_context(now, caller);
        let (overlay, rules) = (&mut self.overlay, &self.settings.rules);
        self.pending.add(caller.conn, |out| overlay.prepare(tree, rules, &origin, request, out));
    }
}

/// Tracks every session in the tree, each with its full timeout from now.
fn track_all_sessions(tree: &Tree, tick_ms: i64, now: Now) -> SessionTracker {
    let mut tracker = SessionTracker::new(tick_ms, tree.options().hash_seed);
    if !is_planted(Mutant::SessionsForgotten) {
        let divisor = if is_planted(Mutant::HalfTimeAfterStart) { 2 } else { 1 };
        let all = tree.sessions();
        all.for_each(|(id, timeout_ms)| tracker.track(id, timeout_ms / divisor, now.mono_ms));
    }
    tracker
}

/// Returns the connection unless its session is closing. In that case the request is dropped and
/// the gate stays closed, so that no later request is answered before the connection closes.
fn accepting_connection<'c>(
    connections: &'c mut ById<ConnId, Connection>,
    sessions: [&SessionTracker; 2],
    conn: ConnId,
) -> Option<&'c mut Connection> {
    let connection = connections.get_mut(&conn)?;
    let tracked = sessions.iter().find_map(|sessions| sessions.session(connection.session))?;
    let serves = !tracked.closing || is_planted(Mutant::ClosingSessionCreates);
    serves.then_some(connection)
}
