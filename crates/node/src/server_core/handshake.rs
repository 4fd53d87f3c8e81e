//! The session handshake, and the closing of connections.

use alloc::vec::Vec;

use base::{SessionId, Zxid, mutant};
use tree::ConnId;
use wire::{ConnectResponse, LeaseRequest, OpCode, PasswordCheck, SessionTouch};

use super::{Context, ServerCore};
use crate::client::{Connection, Handshake, LeaseState, PendingRequest, RequestMeta};
use crate::primary::Caller;
use crate::replication::{
    ForwardedRequest, LocalSessions, PeerMessage, Revalidation, Role, SyncWaiter,
};

impl ServerCore {
    pub(super) fn handle_handshake(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        handshake: &Handshake,
    ) {
        self.report_keeper_offer(cx);

        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        if !self.accepts_client(timeout_ms, cx.now.mono_ms) {
            self.close_connection(cx, conn);
            return;
        }

        let is_new = handshake.session == SessionId::NONE;
        if !is_new && matches!(self.role, Role::Learning(_)) {
            // Only the leader knows whether the session is alive. The learner checks the client's
            // zxid once it has caught up.
            self.reconnect(cx, conn, handshake, timeout_ms);
            return;
        }

        // A client that has seen a newer zxid must try another server, or it would read older data.
        // But a leader's handshake of a global session can wait for a commit that is on its way.
        let starts_local = is_new && self.local_session_mode() != LocalSessions::Disabled;
        let seen = handshake.last_zxid_seen;
        let may_wait = !starts_local && self.may_be_applied_by_follower(seen);
        if !may_wait && !self.check_zxid(cx, conn, handshake.session, seen) {
            self.close_connection(cx, conn);
            return;
        }

        if self.role.is_read_only() || starts_local {
            self.connect_locally(cx, conn, handshake, timeout_ms);
        } else if is_new {
            let session = self.sessions.new_id(&cx.replica.tree, self.passwords());
            self.connections.attach(conn, session, timeout_ms);
            self.create_global_session(cx, conn, session, timeout_ms);
        } else if self.sessions.is_alive(handshake.session) {
            self.reconnect(cx, conn, handshake, timeout_ms);
        } else {
            self.reject_session(cx, conn);
        }
    }

    /// True if this server can now serve a client with this session timeout.
    fn accepts_client(&self, timeout_ms: i32, now_ms: i64) -> bool {
        let is_serving = match self.role {
            Role::Looking { .. } => false,
            Role::Leading(..) => {
                self.replication.member().is_none_or(|member| member.leader_serves)
            }
            Role::Learning(_) | Role::ReadOnly => true,
        };

        // A member that is cut off refuses clients at once, so that they try another server.
        let is_cut_off =
            self.failover.is_unanswered(now_ms) && self.failover.has_ended(timeout_ms, now_ms);
        is_serving && !is_cut_off
    }

    /// True if this server leads, and its notices may have covered the zxid.
    fn may_be_applied_by_follower(&self, zxid: Zxid) -> bool {
        let member = self.replication.member().filter(|_| self.role.preparer().is_some());
        member.is_some_and(|member| zxid <= member.peer.history().persisted())
    }

    /// Reports a client that has seen a newer zxid than this server has, and returns false for it.
    fn check_zxid(
        &self,
        cx: &mut Context<'_>,
        conn: ConnId,
        session: SessionId,
        seen: Zxid,
    ) -> bool {
        let own = self.visible_zxid(&cx.replica.tree);
        if seen > own {
            cx.sink.on_newer_zxid(conn, session, seen, own);
        }
        seen <= own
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
            bulk_cost: 0,
            received_ms: cx.now.mono_ms,
            queued_ms: 0,
            reserved_bytes: 0,
        };
        self.sessions.track(session, timeout_ms, cx.now.mono_ms);

        if self.failover.lease_id().is_some() {
            self.connections.enqueue(conn, PendingRequest::Forwarded(meta, None));
            let request = LeaseRequest::Create { touch: SessionTouch { session, timeout_ms } };
            self.lease_connection(cx, conn, LeaseState::Leased, request);
        } else if let Role::Leading(preparer, leader) = &mut self.role {
            leader.owners.assign(session, None, (None, None), cx.now.mono_ms);
            self.connections.enqueue(conn, PendingRequest::Write(meta, None));
            preparer.prepare_session(&cx.replica.tree, cx.now, Caller::server(session), timeout_ms);
        } else {
            self.connections.enqueue(conn, PendingRequest::Forwarded(meta, None));
            let request = ForwardedRequest::new_session(session, timeout_ms);
            self.send_to_leader(PeerMessage::Request(request));
        }
    }

    /// Moves a session to a new connection. When the handshake completes, a write whose outcome the
    /// client does not know is either visible or never happens, and no newer leader has committed
    /// transactions that this server lacks. A member without a lease needs a `sync` for that.
    fn reconnect(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        handshake: &Handshake,
        timeout_ms: i32,
    ) {
        let Handshake { session, last_zxid_seen, .. } = *handshake;

        // Session ids are public, so the old connection stays unless the password matches (C-002).
        match self.check_password(handshake) {
            PasswordCheck::Right => {}
            // A rejection would end the session for its client, which another server may yet serve.
            PasswordCheck::Unknown if cx.replica.tree.has_session(session) => {
                return self.close_connection(cx, conn);
            }
            PasswordCheck::Unknown | PasswordCheck::Wrong => return self.reject_session(cx, conn),
        }

        self.close_connection_of(cx, session);
        self.connections.attach(conn, session, timeout_ms);
        if let Some(learner) = self.role.learner_mut()
            && let Some(member) = self.replication.member()
        {
            learner.relay.record_reconnect(session, member.peer.id());
        }

        let touch = SessionTouch { session, timeout_ms };
        let is_local = self.sessions.is_local(session);
        if self.failover.lease_id().is_some() && !is_local {
            let request = LeaseRequest::Attach { touch, conn: conn.0.cast_signed() };
            self.lease_connection(cx, conn, LeaseState::Attaching { last_zxid_seen }, request);
        } else if self.role.preparer().is_none() {
            self.start_revalidation(conn, touch, last_zxid_seen);
            mutant!(MovedSessionUnsynced, self.finish_reconnect(cx, conn, Zxid::ZERO));
        } else {
            self.reconnect_on_primary(cx, conn, touch);
        }
    }

    /// Takes over a session without a lease, and makes its handshake wait like a `sync`.
    fn reconnect_on_primary(&mut self, cx: &mut Context<'_>, conn: ConnId, touch: SessionTouch) {
        let SessionTouch { session, timeout_ms } = touch;
        if self.sessions.is_local(session) {
            self.sessions.track(session, timeout_ms, cx.now.mono_ms);
        } else {
            self.move_session(cx, touch, None, None);
        }

        // A standalone server cannot have been deposed, so only the session's own writes matter.
        let Role::Leading(preparer, leader) = &mut self.role else { return };
        let is_standalone = self.replication.member().is_none();
        if is_standalone && preparer.last_pending_of(session).is_none() {
            self.complete_sync(cx, SyncWaiter::Reconnect(conn));
            return;
        }

        let after = preparer.last_zxid();
        mutant!(ReconnectDoesNotWait, let after = Zxid::ZERO);
        leader.queue_sync(SyncWaiter::Reconnect(conn), after);
        self.complete_syncs(cx);
    }

    /// Completes a reconnect that the leader has accepted, after a `sync`.
    pub(super) fn finish_reconnect_after_sync(&mut self, conn: ConnId, last_zxid_seen: Zxid) {
        let Some(session) = self.connections.get(conn).map(|it| it.session) else { return };

        if let Role::Leading(preparer, leader) = &mut self.role {
            leader.queue_sync(SyncWaiter::Reconnect(conn), preparer.last_zxid());
        } else {
            let is_valid = Some(true);
            self.sync_revalidation(Revalidation { conn, session, last_zxid_seen, is_valid });
        }
    }

    /// Completes a reconnect that the leader has accepted.
    pub(super) fn finish_reconnect(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        last_zxid_seen: Zxid,
    ) {
        let Some(connection) = self.connections.get(conn) else { return };
        if self.role.preparer().is_none() {
            self.sessions.track(connection.session, connection.timeout_ms, cx.now.mono_ms);
        }

        if !self.check_zxid(cx, conn, connection.session, last_zxid_seen) {
            // This server is up to date by now, so the client's zxid is not from this history.
            return self.close_connection(cx, conn);
        }

        self.establish(cx, conn);
    }

    /// Completes the handshake of an attached connection: sends the connect response and lets the
    /// connection read requests.
    pub(super) fn establish(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        let Some(password) = self.give_password(conn) else { return };
        let Some(connection) = self.connections.get(conn) else { return };
        let SessionTouch { session, timeout_ms } = connection.session_touch();
        if connection.lease_state() == LeaseState::Leased {
            // The client could not ping while it waited, and a release counts from its last activity.
            connection.state.touch(cx.now.mono_ms);
        }
        if let Some(offer) = self.keeper_offer(&cx.replica.tree) {
            connection.state.keeper.accept(offer);
        }

        let response = ConnectResponse {
            protocol_version: connection.state.keeper.protocol_version(),
            timeout_ms,
            session,
            password,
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
        let Some((connection, _)) = self.connections.get_mut(conn) else { return };
        let response = ConnectResponse::invalid(connection.read_only);

        // A rejection makes no client trust its session, so it needs no lease.
        connection.end_lease(cx.sink);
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
    pub(super) fn remove_connection(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        self.is_reclaiming |= cx.replica.watches.remove_conn(conn);
        let Some((connection, was_serving)) = self.connections.remove(conn) else { return };

        let session = connection.session;
        if self.sessions.is_local(session) && !self.sessions.is_alive(session) {
            // A local session ends with its connection once the client has asked to close it.
            self.sessions.remove(session);
        }

        mutant!(LastActivityForgotten, return);
        if was_serving {
            self.detach_session(cx, &connection);
        }
    }

    /// Reports the client's last activity on a removed connection, from which its session expires.
    fn detach_session(&mut self, cx: &mut Context<'_>, connection: &Connection) {
        let session = connection.session;
        let last_seen_ms = connection.state.last_seen_ms();
        self.sessions.touch(session, last_seen_ms);

        // A connection without a lease is released too, because it may have a claim in flight.
        let is_tracked = self.sessions.global().session(session).is_some();
        let is_leased = connection.state.lease_until_ms().is_some();
        if is_tracked || is_leased {
            self.release_session(cx, session, last_seen_ms);
        }

        // Only the primary tracks a global session that has no connection here.
        if is_tracked && self.role.preparer().is_none() {
            if !is_leased {
                self.report_last_activity(connection.session_touch(), last_seen_ms);
            }
            self.sessions.remove(session);
        }
    }
}

fn write_connect_response(out: &mut Vec<u8>, response: &ConnectResponse) {
    let start = wire::begin_frame(out);
    response.write(out);
    wire::end_frame(out, start);
}
