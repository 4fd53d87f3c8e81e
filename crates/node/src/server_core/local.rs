//! Local sessions: only this server knows them, they cost no transaction, and they are lost when
//! the server disconnects all clients.
//!
//! Clients get them from members with `localSessionsEnabled`, and from a member in read-only mode
//! (`readonlymode.enabled`, C-032).

use base::{SessionId, mutant};
use tree::{ConnId, TrackedSession};
use wire::{ErrorCode, OpCode, PasswordCheck, WriteRequest};

use super::{Context, ServerCore};
use crate::client::{ClientRequest, Handshake, PendingRequest};
use crate::replication::LocalSessions;

impl ServerCore {
    pub(super) fn local_session_mode(&self) -> LocalSessions {
        self.replication.member().map_or(LocalSessions::Disabled, |member| member.local_sessions)
    }

    /// True if a session that the leader does not know may be a local session of another server.
    pub(super) fn may_be_local_elsewhere(&self, session: SessionId) -> bool {
        let [server, ..] = session.0.to_be_bytes();
        self.local_session_mode() != LocalSessions::Disabled && server != self.settings.server_id
    }

    /// Handles a connect request with a local session: a new one, or any in read-only mode.
    pub(super) fn connect_locally(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        handshake: &Handshake,
        timeout_ms: i32,
    ) {
        if self.role.is_read_only() && handshake.read_only != Some(true) {
            return self.close_connection(cx, conn);
        }

        let tree = &cx.replica.tree;
        let is_right = || self.check_password(handshake) == PasswordCheck::Right;
        let session = match handshake.session {
            SessionId::NONE => self.sessions.new_id(tree, self.passwords()),
            session if is_right() && self.sessions.is_alive(session) => session,
            // A client with a global session must try another server.
            session if tree.has_session(session) => return self.close_connection(cx, conn),
            // The session was local, here or elsewhere, and no longer exists.
            _ => return self.reject_session(cx, conn),
        };

        self.close_connection_of(cx, session);
        self.sessions.track_local(session, timeout_ms, cx.now.mono_ms);
        self.connections.attach(conn, session, timeout_ms);
        self.establish(cx, conn);
    }

    /// Returns the answer to a request of a local session that must not reach the leader. Upgrades
    /// the session if the request creates an ephemeral node.
    pub(super) fn handle_local_request(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        request: &ClientRequest,
    ) -> Option<PendingRequest> {
        mutant!(UpgradeIgnoresSetting, self.upgrade_if_needed(cx, session, request));
        if !self.sessions.is_local(session) {
            return None;
        }

        let meta = request.meta;
        if meta.op == OpCode::CloseSession {
            self.sessions.set_closing(session);
            Some(PendingRequest::CloseLocalSession(meta))
        } else if self.role.is_read_only() && (meta.op.is_write() || meta.op == OpCode::Sync) {
            Some(PendingRequest::Rejected(meta, ErrorCode::NotReadOnly))
        } else if self.local_session_mode() == LocalSessions::Upgradable {
            self.upgrade_if_needed(cx, session, request);
            None
        } else if self.creates_ephemeral(request) {
            Some(PendingRequest::Rejected(meta, ErrorCode::EphemeralOnLocalSession))
        } else {
            None
        }
    }

    /// Makes a local session global before it creates an ephemeral node. On a held connection, that
    /// waits until the request is started.
    pub(super) fn upgrade_if_needed(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        request: &ClientRequest,
    ) {
        if let Some(&TrackedSession { timeout_ms, .. }) = self.sessions.local().session(session)
            && self.connections.get(request.conn).is_some_and(|connection| !connection.is_held())
            && self.creates_ephemeral(request)
        {
            self.sessions.remove(session);
            self.create_global_session(cx, request.conn, session, timeout_ms);
        }
    }

    fn creates_ephemeral(&self, request: &ClientRequest) -> bool {
        let write = || WriteRequest::decode(request.meta.op, &request.body, self.settings.limits);
        request.meta.op.is_write() && write().is_ok_and(|write| write.makes_ephemeral())
    }

    /// Expires idle local sessions.
    pub(super) fn expire_locals(&mut self, cx: &mut Context<'_>) {
        mutant!(LocalSessionsStay, return);

        let now_ms = cx.now.mono_ms;
        let last_seen_ms = |session| self.connections.last_seen_ms(session);
        for session in self.sessions.take_idle_local(now_ms, last_seen_ms) {
            let timeout_ms = self.sessions.timeout_ms(session);
            cx.sink.on_session_expired(session, timeout_ms);
            self.close_connection_of(cx, session);
            self.sessions.remove(session);
        }
    }
}
