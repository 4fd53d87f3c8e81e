//! The core's table of client connections. It outlives the roles of the server.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::Cell;
use core::hash::BuildHasher;

use base::{SessionId, Zxid};
use foldhash::quality::FixedState;
use hashbrown::{HashMap, HashTable};
use tree::ConnId;
use wire::{Id, OpCode, ReplyHeader, SessionTouch, TxnHeader, write_reply};

use super::backpressure::Load;
use super::cost::OutputCost;
use super::queue::{PendingRequest, RequestMeta, RequestQueue, Totals};
use super::sink::{Completion, Sink};
use super::state::ConnectionState;

/// How a connection relates to its member's lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaseState {
    /// The session is local, or has connected while fast failover was off.
    Unleased,
    /// The client reconnects, and the leader has yet to reply.
    Attaching {
        /// The highest zxid that the client has seen.
        last_zxid_seen: Zxid,
    },
    Leased,
    /// The leader is lost, and the next one has yet to accept the claim. Writes and `sync` requests
    /// wait.
    Held,
}

/// The password that a connection's client has been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GivenPassword {
    /// The handshake is not complete.
    None,
    Secret,
    Java {
        /// The bytes that the client had sent by then.
        after_bytes: u64,
    },
}

/// What the core knows of one connection.
pub(crate) struct Connection {
    pub(crate) state: Arc<ConnectionState>,
    /// Known from the start of the handshake, before `state` shows it.
    pub(crate) session: SessionId,
    pub(crate) identities: Arc<[Id<'static>]>,
    /// The read-only flag of the connect response; `None` for old clients.
    pub(crate) read_only: Option<bool>,
    pub(crate) requests: RequestQueue,
    pub(crate) output: OutputCost,
    /// The negotiated session timeout, known from the start of the handshake.
    pub(crate) timeout_ms: i32,
    /// A move of the session up to this zxid precedes this connection.
    pub(crate) attached_at: Zxid,
    pub(crate) password: GivenPassword,
    lease_state: LeaseState,
}

impl Connection {
    /// Appends a reply and leaves the gate while the outbox is locked. The thread that sends the
    /// reply may wake the connection's task, which must then see the updated gate: it is not woken
    /// again.
    pub(crate) fn append_reply(&self, sink: &mut dyn Sink, write: &mut dyn FnMut(&mut Vec<u8>)) {
        sink.append(self.state.id, &mut |out| {
            write(out);
            self.state.gate.leave();
        });
    }

    /// The session and its timeout.
    pub(crate) fn session_touch(&self) -> SessionTouch {
        SessionTouch { session: self.session, timeout_ms: self.timeout_ms }
    }

    /// True if the client has gone on after a handshake with Java's password, and so has that.
    pub(crate) fn holds_javas_password(&self) -> bool {
        let received = self.state.received_bytes();
        matches!(self.password, GivenPassword::Java { after_bytes } if received > after_bytes)
    }

    pub(crate) fn lease_state(&self) -> LeaseState {
        self.lease_state
    }

    pub(crate) fn is_held(&self) -> bool {
        self.lease_state == LeaseState::Held
    }

    pub(crate) fn enter(&mut self, next: LeaseState) {
        use LeaseState::{Attaching, Held, Leased, Unleased};
        let is_legal = matches!(
            (self.lease_state, next),
            (_, Unleased) | (Unleased, _) | (Attaching { .. } | Held, Leased) | (Leased, Held)
        );
        assert!(is_legal, "a connection cannot go from {:?} to {next:?}", self.lease_state);
        self.lease_state = next;
    }

    /// Allows output until at least this time.
    pub(crate) fn extend_lease(&self, sink: &mut dyn Sink, until_ms: i64) {
        self.set_lease(sink, self.state.lease_until_ms().max(Some(until_ms)));
    }

    /// Allows output without a lease.
    pub(crate) fn end_lease(&mut self, sink: &mut dyn Sink) {
        self.enter(LeaseState::Unleased);
        self.set_lease(sink, None);
    }

    /// Sets the end of the lease, and has any withheld output sent.
    fn set_lease(&self, sink: &mut dyn Sink, until_ms: Option<i64>) {
        if self.state.set_lease(until_ms) {
            sink.flush(self.state.id);
        }
    }

    /// True if the client expects no reply. Old C clients abort their process at such a packet.
    pub(crate) fn is_unrequested(&self, meta: RequestMeta) -> bool {
        // The xid alone does not tell, because a client may give its own request any xid.
        meta.op == OpCode::CloseSession
            && meta.xid == RequestMeta::UNREQUESTED_XID
            && self.state.is_evicted()
    }

    /// Answers a request with a reply that has no body.
    pub(crate) fn reply_with_header(
        &self,
        sink: &mut dyn Sink,
        meta: RequestMeta,
        zxid: Zxid,
        err: i32,
    ) {
        if !self.is_unrequested(meta) {
            let header = ReplyHeader { xid: meta.xid, zxid, err };
            self.append_reply(sink, &mut |out| write_reply(out, header, |_| {}));
        }
        self.complete(sink, meta, zxid, err);
    }

    /// Answers a request with a body that is already encoded.
    pub(crate) fn reply_with_body(
        &self,
        sink: &mut dyn Sink,
        meta: RequestMeta,
        zxid: Zxid,
        body: &[u8],
    ) {
        let header = ReplyHeader { xid: meta.xid, zxid, err: 0 };
        self.append_reply(sink, &mut |out| write_reply(out, header, |out| out.extend(body)));
        self.complete(sink, meta, zxid, 0);
    }

    /// Reports that a request has been answered.
    pub(crate) fn complete(&self, sink: &mut dyn Sink, meta: RequestMeta, zxid: Zxid, err: i32) {
        let RequestMeta { xid, op, bytes, received_ms, .. } = meta;
        self.state.discharge(bytes);
        self.state.release_reserved(meta.reserved_bytes);
        sink.on_completed(self.state.id, Completion { xid, op, zxid, err, bytes, received_ms });
    }
}

/// The connections, by id and by session.
pub(crate) struct Connections {
    by_id: HashTable<Connection>,
    /// The bucket of the last lookup, which may since hold another connection. A request needs its
    /// connection several times, and a connection's requests come in runs.
    last_bucket: Cell<usize>,
    by_session: HashMap<SessionId, ConnId, FixedState>,
    queued: Totals,
}

impl Connections {
    pub(crate) fn new(hash_seed: u64) -> Connections {
        Connections {
            by_id: HashTable::new(),
            last_bucket: Cell::new(0),
            by_session: HashMap::with_hasher(FixedState::with_seed(hash_seed)),
            queued: Totals::default(),
        }
    }

    pub(crate) fn open(
        &mut self,
        state: Arc<ConnectionState>,
        identities: Arc<[Id<'static>]>,
        read_only: Option<bool>,
    ) {
        let conn = state.id;
        let connection = Connection {
            state,
            session: SessionId::NONE,
            identities,
            read_only,
            requests: RequestQueue::default(),
            output: OutputCost::default(),
            timeout_ms: 0,
            attached_at: Zxid::ZERO,
            password: GivenPassword::None,
            lease_state: LeaseState::Unleased,
        };

        assert!(self.get(conn).is_none(), "a connection id is used twice");
        let hash = |connection: &Connection| self.by_session.hasher().hash_one(connection.state.id);
        self.by_id.insert_unique(hash(&connection), connection, hash);
    }

    #[inline]
    fn find_bucket(&self, conn: ConnId) -> Option<usize> {
        let last = self.last_bucket.get();
        let is_last = self.by_id.get_bucket(last).is_some_and(|it| it.state.id == conn);
        if is_last { Some(last) } else { self.look_up_bucket(conn) }
    }

    fn look_up_bucket(&self, conn: ConnId) -> Option<usize> {
        let hash = self.by_session.hasher().hash_one(conn);
        let bucket = self.by_id.find_bucket_index(hash, |it| it.state.id == conn)?;
        self.last_bucket.set(bucket);
        Some(bucket)
    }

    #[inline]
    pub(crate) fn get(&self, conn: ConnId) -> Option<&Connection> {
        self.by_id.get_bucket(self.find_bucket(conn)?)
    }

    /// The connection, and the totals that its queue keeps up to date.
    #[inline]
    pub(crate) fn get_mut(&mut self, conn: ConnId) -> Option<(&mut Connection, &mut Totals)> {
        Some((self.by_id.get_bucket_mut(self.find_bucket(conn)?)?, &mut self.queued))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Connection> {
        self.by_id.iter()
    }

    /// The ids of all connections, for a caller that changes the table.
    pub(crate) fn ids(&self) -> Vec<ConnId> {
        self.iter().map(|connection| connection.state.id).collect()
    }

    /// The connection that serves a session.
    pub(crate) fn serving(&self, session: SessionId) -> Option<ConnId> {
        self.by_session.get(&session).copied()
    }

    /// The requests that have not been answered yet.
    pub(crate) fn queued(&self) -> Load {
        self.queued.load
    }

    /// The cost of the bulk requests that have not been answered yet.
    pub(crate) fn bulk_cost(&self) -> usize {
        self.queued.bulk_cost
    }

    /// When the session's client was last active, if it is connected.
    pub(crate) fn last_seen_ms(&self, session: SessionId) -> Option<i64> {
        Some(self.get(self.serving(session)?)?.state.last_seen_ms())
    }

    /// Binds the connection to the session.
    pub(crate) fn attach(&mut self, conn: ConnId, session: SessionId, timeout_ms: i32) {
        if let Some((connection, _)) = self.get_mut(conn) {
            debug_assert!(connection.session == SessionId::NONE, "a connection is attached twice");
            connection.session = session;
            connection.timeout_ms = timeout_ms;
            self.by_session.insert(session, conn);
        }
    }

    pub(crate) fn enqueue(&mut self, conn: ConnId, request: PendingRequest) {
        if let Some((connection, totals)) = self.get_mut(conn) {
            connection.requests.push(request, totals);
        }
    }

    /// The connection that waits for this transaction, if any.
    pub(crate) fn find_waiter(&self, header: &TxnHeader) -> Option<ConnId> {
        let conn = self.serving(header.session)?;

        // A session's writes commit in order, so only the oldest request can match.
        let write = self.get(conn)?.requests.next_write()?;
        write.is_request_of(header).then_some(conn)
    }

    /// Removes a connection and drops its requests. Also returns true if it served its session.
    pub(crate) fn remove(&mut self, conn: ConnId) -> Option<(Connection, bool)> {
        let bucket = self.find_bucket(conn)?;
        let (mut connection, _) = self.by_id.get_bucket_entry(bucket).ok()?.remove();
        connection.requests.clear(&mut self.queued);

        let was_serving = self.serving(connection.session) == Some(conn);
        if was_serving {
            self.by_session.remove(&connection.session);
        }
        Some((connection, was_serving))
    }

    /// Removes all connections.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = ConnId> {
        self.by_session.clear();
        self.queued = Totals::default();
        self.by_id.drain().map(|connection| connection.state.id)
    }
}
