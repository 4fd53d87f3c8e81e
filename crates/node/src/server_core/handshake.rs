//! The session handshake, and the closing of connections and sessions.

use alloc::vec::Vec;

use base::{Mutant, Now, SessionId, Zxid, is_planted};
use tree::{ConnId, TrackedSession, Tree, Watches};
use wire::{ConnectResponse, session_password};

use super::apply::append_reply;
use super::{Caller, ServerCore};
use crate::leader_state::SyncWaiter;
use crate::member::Role;
use crate::replica::{Replica, WatchLock};
use crate::request_queue::PendingRequest;
use crate::session::Handshake;
use crate::sink::Sink;

impl ServerCore {
    pub(super) fn connect<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        conn: ConnId,
        handshake: &Handshake,
        sink: &mut dyn Sink,
    ) {
        if handshake.last_zxid_seen > self.visible_zxid(&replica.tree) {
            // The client has seen a newer zxid than this server has, so it must try another server.
            self.close_connection(conn, sink);
            return;
        }
        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        if handshake.session == SessionId::NONE {
            let session = self.new_session_id(&replica.tree);
            self.attach(conn, session);
            return self.create_global_session(&replica.tree, now, conn, session, timeout_ms);
        }
        let session = handshake.session;
        let alive = self.tracked(session).is_some_and(|tracked| !tracked.closing);
        if !(handshake.password_matches && alive) {
            return self.reject_session(conn, sink);
        }
        self.close_connection_of(replica, session, sink);
        if let Some(Role::Leading(leader_state)) = self.role_mut() {
            leader_state.owners.remove(&session);
        }
        self.refresh_session(session, timeout_ms, now);
        self.reconnect(&replica.tree, conn, session, sink);
    }

    /// Looks up a session, global or local.
    pub(super) fn tracked(&self, session: SessionId) -> Option<&TrackedSession> {
        self.tracker.session(session).or_else(|| self.locals.session(session))
    }

    /// Restarts the timeout of a session whose client has reconnected, with the newly negotiated
    /// value.
    pub(super) fn refresh_session(&mut self, session: SessionId, timeout_ms: i32, now: Now) {
        let is_local = self.locals.session(session).is_some();
        let sessions = if is_local { &mut self.locals } else { &mut self.tracker };
        sessions.track(session, timeout_ms, now.mono_ms);
    }

    /// Tells the client that its session is invalid (expired, unknown, or wrong password), and
    /// closes the connection.
    pub(super) fn reject_session(&mut self, conn: ConnId, sink: &mut dyn Sink) {
        let read_only = self.connections.get(&conn).and_then(|connection| connection.read_only);
        let response = ConnectResponse::invalid(read_only);
        sink.append(conn, &mut |out| write_connect_response(out, &response));
        self.close_connection(conn, sink);
    }

    /// Closes the session's current connection, if it has one, and removes that connection's
    /// watches.
    pub(super) fn close_connection_of<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        session: SessionId,
        sink: &mut dyn Sink,
    ) {
        if let Some(old) = self.by_session.get(&session).copied()
            && !is_planted(Mutant::OldConnectionStays)
        {
            self.close_connection(old, sink);
            replica.watches.with(|watches| watches.remove_conn(old));
        }
    }

    /// Binds the connection to the session.
    pub(super) fn attach(&mut self, conn: ConnId, session: SessionId) {
        self.by_session.insert(session, conn);
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.session = session;
        }
    }

    pub(super) fn enqueue(&mut self, conn: ConnId, queued: PendingRequest) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.requests.push(queued, &mut self.queue_totals);
        }
    }

    /// Moves a session to a new connection. The handshake waits for the writes sent on the old
    /// connection, so a write whose outcome the client does not know is either visible or never
    /// happens.
    fn reconnect(&mut self, tree: &Tree, conn: ConnId, session: SessionId, sink: &mut dyn Sink) {
        self.attach(conn, session);
        let after = self.pending.last_zxid();
        if let Some(Role::Leading(leader_state)) = self.role_mut() {
            // Confirm leadership first: a newer leader may have committed transactions that this
            // one lacks.
            return leader_state.queue_sync(SyncWaiter::Reconnect(conn), after);
        }
        match self.last_in_flight(tree) {
            Some(last) if !is_planted(Mutant::RenewalDoesNotWait) => {
                self.reconnects.push_back((last, conn))
            }
            _ => self.establish(conn, session, sink),
        }
    }

    /// The last prepared zxid, or `None` if all transactions are applied.
    fn last_in_flight(&self, tree: &Tree) -> Option<Zxid> {
        let last = self.pending.last_zxid();
        (last > tree.last_zxid()).then_some(last)
    }

    /// Completes the reconnects that waited for transactions up to `applied`.
    pub(super) fn finish_reconnects(&mut self, applied: Zxid, sink: &mut dyn Sink) {
        while let Some((_, conn)) = self.reconnects.pop_front_if(|(last, _)| *last <= applied) {
            let session = self.connections.get(&conn).map(|connection| connection.session);
            if let Some(session) = session {
                self.establish(conn, session, sink);
            }
        }
    }

    pub(super) fn new_session_id(&mut self, tree: &Tree) -> SessionId {
        loop {
            let session = self.ids.next();
            let is_taken = self.tracked(session).is_some() || tree.has_session(session);
            if session != SessionId::NONE && !is_taken {
                return session;
            }
        }
    }

    /// Prepares the createSession transaction for the caller's session.
    pub(super) fn prepare_create_session(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: &Caller<'_>,
        timeout_ms: i32,
    ) {
        self.tracker.track(caller.session, timeout_ms, now.mono_ms);
        let origin = self.txn_context(now, caller);
        let overlay = &mut self.overlay;
        self.pending.add(caller.conn, |out| {
            overlay.prepare_session(tree, &origin, timeout_ms, out);
        });
    }

    /// Completes the handshake: sends the connect response and lets the connection read requests.
    pub(super) fn establish(&mut self, conn: ConnId, session: SessionId, sink: &mut dyn Sink) {
        let timeout_ms = self.tracked(session).map_or(0, |tracked| tracked.timeout_ms);
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        (connection.session, connection.is_established) = (session, true);
        let response = ConnectResponse {
            protocol_version: 0,
            timeout_ms,
            session,
            password: session_password(session),
            read_only: connection.read_only,
        };
        self.by_session.insert(session, conn);
        // `on_established` wakes the connection's task, which must see that the gate was left.
        append_reply(sink, conn, &connection.gate, &mut |out| {
            write_connect_response(out, &response);
        });
        sink.on_established(conn, session, timeout_ms);
    }

    /// Closes a connection from the server's side.
    pub(super) fn close_connection(&mut self, conn: ConnId, sink: &mut dyn Sink) {
        self.disconnect(conn, sink);
        sink.close(conn);
    }

    /// Removes a connection. Its session stays alive, with the timeout counted from the client's
    /// last activity.
    pub(super) fn disconnect(&mut self, conn: ConnId, sink: &dyn Sink) {
        let Some(mut connection) = self.connections.remove(&conn) else {
            return;
        };
        connection.requests.clear(&mut self.queue_totals);
        if self.locals.session(connection.session).is_some_and(|known| known.closing) {
            // The client did not wait for the reply to closeSession.
            self.locals.remove(connection.session);
        }
        if self.by_session.get(&connection.session) == Some(&conn) {
            self.by_session.remove(&connection.session);
            if let Some(last_seen_ms) = sink.last_seen_ms(conn)
                && !is_planted(Mutant::SilenceSinceConnect)
            {
                self.tracker.touch(connection.session, last_seen_ms);
                self.locals.touch(connection.session, last_seen_ms);
                self.record_disconnect(connection.session, last_seen_ms);
            }
        }
    }

    /// Removes a closed session and closes its connection, unless that connection still waits for
    /// the reply to closeSession.
    pub(super) fn handle_session_closed(
        &mut self,
        session: SessionId,
        waiter: Option<ConnId>,
        watches: &mut Watches,
        sink: &mut dyn Sink,
    ) {
        self.tracker.remove(session);
        if let Some(member) = &mut self.member
            && let Role::Leading(leader_state) = &mut member.role
        {
            leader_state.forget_session(session, member.local_sessions);
        }
        let conn = self.by_session.get(&session).copied();
        if let Some(conn) = conn.filter(|conn| waiter != Some(*conn)) {
            self.close_connection(conn, sink);
            watches.remove_conn(conn);
        }
    }
}

fn write_connect_response(out: &mut Vec<u8>, response: &ConnectResponse) {
    let start = wire::begin_frame(out);
    response.write(out);
    wire::end_frame(out, start);
}
