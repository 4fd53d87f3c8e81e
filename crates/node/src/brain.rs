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
use tree::{ConnId, Origin, Overlay, Rules, SessionTracker, Tree};
use wire::{DecodeError, ErrorCode, Id, Limits, OpCode, PathRequest, WriteRequest};
use zab::Ticket;

use self::closing::ClosingSessions;
use crate::flight::{Append, Flight};
use crate::gate::ReadGate;
use crate::lane::{Ask, Asked, Backlog, Lane, Queued};
use crate::member::{Member, Membership, Role};
use crate::reaper::Reaper;
use crate::replica::{Replica, WatchLock};
use crate::session::{Handshake, SessionIds, SessionLimits};
use crate::sink::Sink;

/// What a brain is told at its birth.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The server's id: the top byte of the session ids that it hands out.
    pub server_id: u8,
    /// Width of an expiry bucket, in milliseconds.
    pub tick_ms: i64,
    /// The range of session timeouts.
    pub sessions: SessionLimits,
    /// What decides whether a request may become a transaction.
    pub rules: Rules,
    /// How long fields of requests may be.
    pub limits: Limits,
    /// How often containers and TTL nodes are looked through, in milliseconds.
    pub reap_interval_ms: i64,
    /// How many of them go in a minute at most.
    pub reap_per_minute: i64,
    /// How long a container that never had a child may stay, in milliseconds; 0 is for ever.
    pub never_used_ms: i64,
}

/// What has happened at a connection.
#[derive(Debug)]
pub enum Input {
    /// Its first frame has come. The connection has entered its gate with it.
    Connected {
        /// The connection.
        conn: ConnId,
        /// Its gate.
        gate: Arc<ReadGate>,
        /// What it has proved to be.
        identities: Arc<[Id<'static>]>,
        /// The frame.
        handshake: Handshake,
    },
    /// It has proved to be somebody. The connection has entered its gate with it: a read that
    /// relies on this waits until the events that it asks for do so too.
    Identified {
        /// The connection.
        conn: ConnId,
        /// All that it has proved to be by now.
        identities: Arc<[Id<'static>]>,
    },
    /// A request has come that takes its turn. The connection has entered its gate with it.
    Requested {
        /// The connection.
        conn: ConnId,
        /// The request's xid.
        xid: i32,
        /// What it asks for.
        op: OpCode,
        /// Its body.
        body: Bytes,
        /// When it came, on the monotonic clock, in milliseconds.
        received_ms: i64,
    },
    /// A request has come that is not carried out; it takes its turn all the same. The connection
    /// has entered its gate with it.
    Refused {
        /// The connection.
        conn: ConnId,
        /// The request's xid.
        xid: i32,
        /// What it asked for.
        op: OpCode,
        /// Length of its body in bytes.
        bytes: usize,
        /// When it came, on the monotonic clock, in milliseconds.
        received_ms: i64,
        /// Why.
        err: ErrorCode,
    },
    /// It has ended.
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
    /// Whether the client knows its session.
    is_established: bool,
    lane: Lane,
}

/// On whose behalf a transaction is prepared.
struct Caller<'r> {
    session: SessionId,
    /// The request's xid; 0 for the server itself.
    cxid: i32,
    identities: &'r [Id<'static>],
    /// Who waits here for the answer.
    conn: Option<ConnId>,
}

impl Caller<'_> {
    /// The server itself.
    fn server(session: SessionId) -> Caller<'static> {
        Caller { session, cxid: 0, identities: &[], conn: None }
    }
}

type ById<K, V> = HashMap<K, V, FixedState>;

/// The single owner of all that decides. See the crate's documentation.
pub struct Brain {
    settings: Settings,
    overlay: Overlay,
    flight: Flight,
    tracker: SessionTracker,
    /// Sessions that no other server knows of.
    locals: SessionTracker,
    ids: SessionIds,
    connections: ById<ConnId, Connection>,
    by_session: ById<SessionId, ConnId>,
    backlog: Backlog,
    /// Renewed sessions whose connections wait until these transactions are applied.
    renewals: VecDeque<(Zxid, ConnId)>,
    reaper: Reaper,
    closing: ClosingSessions,
    /// Its part in an ensemble; none if it stands alone.
    member: Option<Member>,
}

impl Brain {
    /// The brain of a server that stands alone, over the tree that it has recovered. Every session
    /// of the tree gets its full timeout from now on.
    #[must_use]
    pub fn new(settings: Settings, tree: &Tree, now: Now) -> Brain {
        let hasher = || FixedState::with_seed(tree.options().hash_seed);
        let mut brain = Brain {
            overlay: Overlay::new(tree),
            flight: Flight::new(tree.last_zxid()),
            tracker: sessions_of(tree, settings.tick_ms, now),
            locals: SessionTracker::new(settings.tick_ms, tree.options().hash_seed),
            ids: SessionIds::new(settings.server_id, now),
            connections: HashMap::with_hasher(hasher()),
            by_session: HashMap::with_hasher(hasher()),
            backlog: Backlog::default(),
            renewals: VecDeque::new(),
            reaper: Reaper::new(&settings, now),
            closing: ClosingSessions::default(),
            settings,
            member: None,
        };
        brain.resume_closing(tree);
        brain
    }

    /// The brain of a member of an ensemble, over the tree that it has recovered. It serves nobody before it has a leader.
    #[must_use]
    pub fn member(settings: Settings, tree: &mut Tree, now: Now, membership: Membership) -> Brain {
        tree.show_members(&membership.members, now.wall_ms);
        let mut brain = Brain::new(settings, tree, now);
        brain.member = Some(Member::new(membership, now));
        brain.serve_nobody(tree, now);
        brain
    }

    /// Who is alive.
    #[must_use]
    pub fn sessions(&self) -> &SessionTracker {
        &self.tracker
    }

    /// Who is alive and known to no other server.
    #[must_use]
    pub fn local_sessions(&self) -> &SessionTracker {
        &self.locals
    }

    /// The connection that serves a session.
    #[must_use]
    pub fn connection_of(&self, session: SessionId) -> Option<ConnId> {
        self.by_session.get(&session).copied()
    }

    /// Bytes of transactions that are prepared and not yet applied, and of the reads that wait
    /// behind them: what back-pressure goes by.
    #[must_use]
    pub fn in_flight_bytes(&self) -> usize {
        let proposed_bytes = self.member.as_ref().map_or(0, |member| member.proposed_bytes);
        self.flight.bytes() + self.backlog.bytes + proposed_bytes
    }

    /// Number of transactions that wait for [`Brain::poll_append`].
    #[must_use]
    pub fn prepared(&self) -> usize {
        self.flight.prepared()
    }

    /// Number of changes of nodes that are prepared and not yet applied.
    #[must_use]
    pub fn pending_changes(&self) -> usize {
        self.overlay.pending_changes()
    }

    /// Number of requests that have not been answered yet.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.backlog.requests
    }

    /// Takes in what happened at a connection. Reads whose turn it is are answered at once.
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
                        .map(|_| matches!(self.role(), Some(Role::Shows))),
                    is_established: false,
                    lane: Lane::default(),
                };
                self.connections.insert(conn, connection);
                let is_served = match self.role() {
                    Some(Role::Idle) => false,
                    Some(Role::Leads(_)) => self.leader_serves(),
                    None | Some(Role::Learns(_) | Role::Shows) => true,
                };
                if !is_served {
                    self.end(conn, sink);
                } else if self.connect_locally(replica, now, conn, &handshake, sink) {
                } else if self.decides() {
                    self.connect(replica, now, conn, &handshake, sink);
                } else {
                    self.connect_to_leader(replica, now, conn, &handshake, sink);
                }
            }
            Input::Identified { conn, identities } => {
                if let Some(connection) = self.connections.get_mut(&conn) {
                    connection.identities = identities;
                    connection.gate.leave();
                }
            }
            Input::Requested { conn, xid, op, body, received_ms } => {
                let ask = Ask { xid, op, bytes: body.len(), received_ms };
                self.request(replica, now, Asked { conn, ask, body }, sink);
            }
            Input::Refused { conn, xid, op, bytes, received_ms, err } => {
                let ask = Ask { xid, op, bytes, received_ms };
                let sessions = [&self.tracker, &self.locals];
                if let Some(connection) = accepting(&mut self.connections, sessions, conn) {
                    connection.lane.push(Queued::Refused(ask, err), &mut self.backlog);
                    self.advance(replica, conn, sink);
                }
            }
            Input::Disconnected { conn } => {
                self.disconnect(conn, sink);
                replica.watches.with(|watches| watches.remove_conn(conn));
            }
        }
    }

    /// What must be written to the log next, as one group. A member of an ensemble has [orders](Brain::poll_order) instead.
    #[must_use]
    pub fn poll_append(&mut self) -> Option<Append> {
        if self.member.is_some() { None } else { self.flight.take_append() }
    }

    /// The log holds everything up to the ticket, durably.
    pub fn persisted(&mut self, now: Now, ticket: Ticket) {
        match &mut self.member {
            None => self.flight.persisted(ticket),
            Some(member) => member.tell_peer(now, zab::Input::Persisted(ticket)),
        }
    }

    /// Whether [`Brain::apply_committed`] has anything to do.
    #[must_use]
    pub fn has_committed(&self) -> bool {
        self.member.as_ref().map_or_else(|| self.flight.has_committed(), Member::has_steps)
    }

    /// When [`Brain::tick`] has something to do next, on the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let agreement = self.member.as_ref().and_then(|member| member.peer.poll_timeout());
        let own_ms = || if self.closing.is_due() { 0 } else { self.reaper.deadline() };
        let own = self.decides().then(own_ms);
        let session = self.tracker.next_deadline();
        let shows = self.member.as_ref().and_then(Member::shows_at_ms);
        let local = self.locals.next_deadline();
        [agreement, own, session, shows, local].into_iter().flatten().min()
    }

    /// Does what time alone brings: ends sessions, reaps containers and TTL nodes. Returns how many
    /// sessions are over.
    pub fn tick<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) -> usize {
        let tree = &replica.tree;
        self.show_in_time(now);
        let is_deaf = sink.is_deaf();
        let expired_locals = if is_deaf { 0 } else { self.expire_locals(replica, now, sink) };
        if let Some(member) = &mut self.member
            && member.peer.poll_timeout().is_some_and(|due_ms| due_ms <= now.mono_ms)
        {
            member.tell_peer(now, zab::Input::TimePassed);
        }
        self.continue_closing(tree, now);
        if is_deaf {
            return expired_locals;
        }
        if let Some(Role::Learns(_)) = self.role() {
            self.drop_the_silent(replica, now, sink);
        }
        if !self.decides() || self.is_late(now) {
            return expired_locals;
        }
        let by_session = &self.by_session;
        let heard_ms = |session| sink.heard_ms(*by_session.get(&session)?);
        let expired = self.tracker.expire(now.mono_ms, heard_ms);
        for session in &expired {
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

    fn request<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        asked: Asked,
        sink: &mut dyn Sink,
    ) {
        if !self.locals.is_empty() && self.settle_locally(replica, now, &asked, sink) {
            return;
        }
        let Asked { conn, ask, body } = asked;
        let (op, decides) = (ask.op, self.decides());
        let sessions = [&self.tracker, &self.locals];
        let Some(connection) = accepting(&mut self.connections, sessions, conn) else {
            return;
        };
        if op == OpCode::Sync && self.member.is_some() {
            return self.sync(Asked { conn, ask, body });
        }
        if !op.is_write() {
            connection.lane.push(Queued::Read(ask, body), &mut self.backlog);
            return self.advance(replica, conn, sink);
        }
        let request = WriteRequest::decode(op, &body, self.settings.limits);
        // An undecodable multi takes a place in the order, as in Java.
        if let Err(error) = &request
            && (op != OpCode::Multi || *error == DecodeError::NullAcl)
        {
            let refused = Queued::Refused(ask, ErrorCode::MarshallingError);
            connection.lane.push(refused, &mut self.backlog);
            return self.advance(replica, conn, sink);
        }
        let (session, identities) = (connection.session, connection.identities.clone());
        if op == OpCode::CloseSession {
            self.tracker.set_closing(session);
        }
        if !decides {
            return self.pass_on(Asked { conn, ask, body });
        }
        connection.lane.push(Queued::Write(ask), &mut self.backlog);
        let caller = Caller { session, cxid: ask.xid, identities: &identities, conn: Some(conn) };
        self.prepare_decoded(&replica.tree, now, &caller, request.as_ref().ok());
        if let Some(path) = self.overlay.take_exceeded_quota() {
            sink.exceeded_quota(&path);
        }
    }

    fn origin<'r>(&self, now: Now, caller: &Caller<'r>) -> Origin<'r> {
        Origin {
            session: caller.session,
            cxid: caller.cxid,
            zxid: self.flight.next_zxid(),
            wall_ms: now.wall_ms,
            identities: caller.identities,
        }
    }

    /// What cannot be read takes its place in the order, too.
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
        let origin = self.origin(now, caller);
        self.flight.add(caller.conn, |out| Overlay::prepare_error(&origin, code, out));
    }

    fn prepare(&mut self, tree: &Tree, now: Now, caller: &Caller<'_>, request: &WriteRequest<'_>) {
        let origin = self.origin(now, caller);
        let (overlay, rules) = (&mut self.overlay, &self.settings.rules);
        self.flight.add(caller.conn, |out| overlay.prepare(tree, rules, &origin, request, out));
    }
}

/// Every session of the tree, with its full timeout from now on.
fn sessions_of(tree: &Tree, tick_ms: i64, now: Now) -> SessionTracker {
    let mut tracker = SessionTracker::new(tick_ms, tree.options().hash_seed);
    if !is_planted(Mutant::SessionsForgotten) {
        let part = if is_planted(Mutant::HalfTimeAfterStart) { 2 } else { 1 };
        let all = tree.sessions();
        all.for_each(|(id, timeout_ms)| tracker.track(id, timeout_ms / part, now.mono_ms));
    }
    tracker
}

/// The connection, if requests are taken from it: not if its session's end is under way. Then it
/// ends anyway, and its gate stays shut, so that nothing behind what was dropped is answered.
fn accepting<'c>(
    connections: &'c mut ById<ConnId, Connection>,
    sessions: [&SessionTracker; 2],
    conn: ConnId,
) -> Option<&'c mut Connection> {
    let connection = connections.get_mut(&conn)?;
    let tracked = sessions.iter().find_map(|sessions| sessions.session(connection.session))?;
    let serves = !tracked.closing || is_planted(Mutant::ClosingSessionCreates);
    serves.then_some(connection)
}
