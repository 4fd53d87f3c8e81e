//! Local sessions: only this server knows them, they cost no transaction, and they are lost when
//! the server stops serving.
//!
//! Clients get them from members with `localSessionsEnabled`, and from a member in read-only mode
//! (`readonlymode.enabled`, C-032).

use base::{Epoch, Now, SessionId};
use tree::{ConnId, Tree};
use wire::{ErrorCode, OpCode, WriteRequest};

use super::{Caller, ServerCore};
use crate::member::{LocalSessions, MemberEffect, Role, ServerMode};
use crate::message::{ForwardedRequest, PeerMessage};
use crate::replica::{Replica, WatchLock};
use crate::request_queue::{ClientRequest, PendingRequest, RequestMeta};
use crate::session::Handshake;
use crate::sink::Sink;

impl ServerCore {
    fn is_read_only(&self) -> bool {
        matches!(self.role(), Some(Role::ReadOnly))
    }

    fn local_session_mode(&self) -> LocalSessions {
        self.member.as_ref().map_or(LocalSessions::Disabled, |member| member.local_sessions)
    }

    /// True if a session that the leader does not know may be a local session of another server.
    pub(super) fn may_be_local_elsewhere(&self, session: SessionId) -> bool {
        let [server, ..] = session.0.to_be_bytes();
        self.local_session_mode() != LocalSessions::Disabled && server != self.settings.server_id
    }

    /// Handles a connect request with a local session. Returns false if the caller must handle it
    /// instead.
    pub(super) fn connect_locally<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        conn: ConnId,
        handshake: &Handshake,
        sink: &mut dyn Sink,
    ) -> bool {
        let (shows, is_new) = (self.is_read_only(), handshake.session == SessionId::NONE);
        if !(shows || is_new && self.local_session_mode() != LocalSessions::Disabled) {
            return false;
        }
        let known = self.locals.session(handshake.session);
        let is_known = handshake.password_matches && known.is_some_and(|known| !known.closing);
        let is_allowed = !shows || handshake.read_only == Some(true);
        // A client with a global session or a newer zxid is disconnected, so that it tries another
        // server.
        let is_behind = handshake.last_zxid_seen > self.visible_zxid(&replica.tree);
        let is_unknown = !is_new && !is_known && !replica.tree.has_session(handshake.session);
        if is_allowed && is_unknown && !is_behind {
            // The session was local, here or elsewhere, and no longer exists. The client may create
            // a new one.
            self.reject_session(conn, sink);
            return true;
        }
        if !is_allowed || !(is_new || is_known) || is_behind {
            self.close_connection(conn, sink);
            return true;
        }
        let session = if is_new { self.new_session_id(&replica.tree) } else { handshake.session };
        self.close_connection_of(replica, session, sink);
        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        self.locals.track(session, timeout_ms, now.mono_ms);
        self.establish(conn, session, sink);
        true
    }

    /// Handles a request of a local session that must not reach the leader, and upgrades the
    /// session if it creates an ephemeral node. Returns true if the request was handled.
    pub(super) fn try_handle_locally<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        client_request: &ClientRequest,
        sink: &mut dyn Sink,
    ) -> bool {
        let ClientRequest { conn, meta, body } = client_request;
        let session = self.connections.get(conn).map_or(SessionId::NONE, |it| it.session);
        let Some(tracked) = self.locals.session(session).filter(|known| !known.closing) else {
            return false;
        };
        let (op, timeout_ms) = (meta.op, tracked.timeout_ms);
        let creates_ephemeral = || {
            let request = WriteRequest::decode(op, body, self.settings.limits);
            request.is_ok_and(|request| request.makes_ephemeral())
        };
        let pending = if op == OpCode::CloseSession {
            self.locals.set_closing(session);
            PendingRequest::CloseLocalSession(*meta)
        } else if self.is_read_only() && (op.is_write() || op == OpCode::Sync) {
            PendingRequest::Rejected(*meta, ErrorCode::NotReadOnly)
        } else if !op.is_write() || !creates_ephemeral() {
            return false;
        } else if self.local_session_mode() == LocalSessions::Upgradable {
            self.locals.remove(session);
            self.create_global_session(&replica.tree, now, *conn, session, timeout_ms);
            return false;
        } else {
            PendingRequest::Rejected(*meta, ErrorCode::EphemeralOnLocalSession)
        };
        self.enqueue(*conn, pending);
        self.drain_requests(replica, *conn, sink);
        true
    }

    /// Creates a global session. Its transaction precedes all later requests of the connection.
    pub(super) fn create_global_session(
        &mut self,
        tree: &Tree,
        now: Now,
        conn: ConnId,
        session: SessionId,
        timeout_ms: i32,
    ) {
        let meta =
            RequestMeta { xid: 0, op: OpCode::CreateSession, bytes: 0, received_ms: now.mono_ms };
        if self.is_primary() {
            self.enqueue(conn, PendingRequest::Write(meta));
            let caller = Caller { conn: Some(conn), ..Caller::server(session) };
            self.prepare_create_session(tree, now, &caller, timeout_ms);
        } else {
            self.tracker.track(session, timeout_ms, now.mono_ms);
            self.enqueue(conn, PendingRequest::Forwarded(meta));
            self.send_to_leader(PeerMessage::Request(ForwardedRequest::new_session(
                session, timeout_ms,
            )));
        }
    }

    /// Expires idle local sessions, and returns their number.
    pub(super) fn expire_locals<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) -> usize {
        let by_session = &self.by_session;
        let last_seen_ms = |session| sink.last_seen_ms(*by_session.get(&session)?);
        let expired = self.locals.expire(now.mono_ms, last_seen_ms);
        for session in &expired {
            let timeout_ms = self.locals.session(*session).map_or(0, |it| it.timeout_ms);
            sink.on_session_expired(*session, timeout_ms);
            self.close_connection_of(replica, *session, sink);
            self.locals.remove(*session);
        }
        expired.len()
    }

    /// Enters read-only mode once the server has had no leader for the configured time.
    pub(super) fn enter_read_only_if_due(&mut self, now: Now) {
        if let Some(member) = &mut self.member
            && member.read_only_at_ms().is_some_and(|due_ms| due_ms <= now.mono_ms)
        {
            member.role = Role::ReadOnly;
            member.push_effect(MemberEffect::StartServing(ServerMode::ReadOnly, Epoch::ZERO));
        }
    }
}
