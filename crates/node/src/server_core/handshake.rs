//! The session handshake, and the closing of connections.

use alloc::vec::Vec;

use base::{SessionId, Zxid, mutant};
use tree::{ConnId, Tree};
use wire::{ConnectResponse, OpCode, session_password};

use super::{Context, ServerCore};
use crate::client::{Handshake, PendingRequest, RequestMeta};
use crate::primary::Caller;
use crate::replication::{ForwardedRequest, LocalSessions, PeerMessage, Role, SyncWaiter};

impl ServerCore {
    pub(super) fn handle_handshake(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        handshake: &Handshake,
    ) {
        let is_new = handshake.session == SessionId::NONE;
        let is_served = match self.role {
            Role::Looking { .. } => false,
            Role::Leading(..) => self.replication.member().is_none_or(|it| it.leader_serves),
            Role::Learning(_) | Role::ReadOnly => true,
        };
        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        if is_served && !is_new && matches!(self.role, Role::Learning(_)) {
            self.reconnect_via_leader(cx, conn, handshake, timeout_ms);
        } else if !is_served || handshake.last_zxid_seen > self.visible_zxid(&cx.replica.tree) {
            // A client that has seen a newer zxid than this server has must try another server.
            self.close_connection(cx, conn);
        } else if self.role.is_read_only()
            || is_new && self.local_session_mode() != LocalSessions::Disabled
        {
            self.connect_locally(cx, conn, handshake, timeout_ms);
        } else if is_new {
            let session = self.new_session_id(&cx.replica.tree);
            self.connections.attach(conn, session);
            self.create_global_session(cx, conn, session, timeout_ms);
        } else if handshake.password_matches && self.is_alive(handshake.session) {
            self.reconnect(cx, conn, handshake.session, timeout_ms);
        } else {
            self.reject_session(cx, conn);
        }
    }

    /// Creates a global session. Its transaction precedes all later requests of the connection.
    pub(super) fn create_global_session(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        session: SessionId,
        timeout_ms: i32,
    ) {
        let meta = RequestMeta {
            xid: 0,
            op: OpCode::CreateSession,
            bytes: 0,
            received_ms: cx.now.mono_ms,
        };
        self.sessions.track(session, timeout_ms, cx.now.mono_ms);
        self.start_lease(cx, conn, timeout_ms);
        if let Some(preparer) = self.role.preparer_mut() {
            self.connections.enqueue(conn, PendingRequest::Write(meta, None));
            preparer.prepare_session(&cx.replica.tree, cx.now, Caller::server(session), timeout_ms);
        } else {
            self.connections.enqueue(conn, PendingRequest::Forwarded(meta, None));
            let request = ForwardedRequest::new_session(session, timeout_ms);
            self.send_to_leader(PeerMessage::Request(request));
        }
    }

    /// Moves a session to a new connection of the primary. The handshake completes like a `sync`.
    /// So a write whose outcome the client does not know is either visible or never happens, and no
    /// newer leader has committed transactions that this server lacks.
    fn reconnect(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        session: SessionId,
        timeout_ms: i32,
    ) {
        self.close_connection_of(cx, session);
        self.refresh_session(session, timeout_ms, cx.now);
        self.connections.attach(conn, session);
        if self.locals.session(session).is_none() {
            self.start_lease(cx, conn, timeout_ms);
            self.log_move(cx.now, session, None);
        }
        if let Role::Leading(preparer, leader) = &mut self.role {
            leader.owners.remove(&session);
            let after = preparer.last_zxid();
            mutant!(ReconnectDoesNotWait, let after = Zxid::ZERO);
            leader.queue_sync(SyncWaiter::Reconnect(conn), after);
        }
        self.complete_syncs(cx);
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

    /// Completes the handshake of an attached connection: sends the connect response and lets the
    /// connection read requests.
    pub(super) fn establish(&self, cx: &mut Context<'_>, conn: ConnId) {
        let Some(connection) = self.connections.get(conn) else { return };
        let session = connection.session;
        let timeout_ms = self.tracked(session).map_or(0, |tracked| tracked.timeout_ms);
        let response = ConnectResponse {
            protocol_version: 0,
            timeout_ms,
            session,
            password: session_password(session),
            read_only: connection.read_only,
        };
        // The connection's task must see that the gate was left once it sees the session.
        connection.append_reply(cx.sink, &mut |out| write_connect_response(out, &response));
        connection.state.establish(session, timeout_ms);
        cx.sink.on_established(conn);
    }

    /// Tells the client that its session is invalid (expired, unknown, or wrong password), and
    /// closes the connection.
    pub(super) fn reject_session(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        let Some(connection) = self.connections.get(conn) else { return };
        let response = ConnectResponse::invalid(connection.read_only);
        connection.set_lease(cx.sink, None);
        cx.sink.append(conn, &mut |out| write_connect_response(out, &response));
        self.close_connection(cx, conn);
    }

    /// Closes the session's current connection, if it has one.
    pub(super) fn close_connection_of(&mut self, cx: &mut Context<'_>, session: SessionId) {
        mutant!(OldConnectionStays, return);
        if let Some(conn) = self.connections.serving(session) {
            self.close_connection(cx, conn);
        }
    }

    /// Closes a connection from the server's side.
    pub(super) fn close_connection(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        // Close the outbox first, so that no read is answered once the watches are gone.
        cx.sink.close(conn);
        self.remove_connection(cx, conn);
    }

    /// Removes a connection and its watches. Its session stays alive, with the timeout counted from
    /// the client's last activity.
    pub(super) fn remove_connection(&mut self, cx: &Context<'_>, conn: ConnId) {
        cx.replica.watches.with(|watches| watches.remove_conn(conn));
        let Some((connection, was_serving)) = self.connections.remove(conn) else { return };
        let session = connection.session;
        if self.locals.session(session).is_some_and(|known| known.closing) {
            // A local session ends with its connection once the client has asked to close it.
            self.locals.remove(session);
        }
        mutant!(LastActivityForgotten, return);
        if was_serving {
            let last_seen_ms = connection.state.last_seen_ms(cx.now.mono_ms);
            self.sessions.touch(session, last_seen_ms);
            self.locals.touch(session, last_seen_ms);
            self.record_disconnect(session, last_seen_ms);
        }
    }
}

fn write_connect_response(out: &mut Vec<u8>, response: &ConnectResponse) {
    let start = wire::begin_frame(out);
    response.write(out);
    wire::end_frame(out, start);
}
