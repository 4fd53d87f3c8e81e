//! The lifetime of sessions, and the core's timers.

use base::{Now, SessionId};
use tree::{ConnId, TrackedSession};

use super::{Context, ServerCore};
use crate::primary::Caller;
use crate::replication::Role;

impl ServerCore {
    /// Looks up a session, global or local.
    pub(super) fn tracked(&self, session: SessionId) -> Option<&TrackedSession> {
        self.sessions.session(session).or_else(|| self.locals.session(session))
    }

    pub(super) fn is_alive(&self, session: SessionId) -> bool {
        self.tracked(session).is_some_and(|tracked| !tracked.closing)
    }

    /// Restarts the timeout of a session whose client has reconnected, with the newly negotiated
    /// value.
    pub(super) fn refresh_session(&mut self, session: SessionId, timeout_ms: i32, now: Now) {
        let is_local = self.locals.session(session).is_some();
        let sessions = if is_local { &mut self.locals } else { &mut self.sessions };
        sessions.track(session, timeout_ms, now.mono_ms);
    }

    /// Removes a closed session and closes its connection, unless that connection still waits for
    /// the reply to closeSession.
    pub(super) fn handle_session_closed(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        waiter: Option<ConnId>,
    ) {
        self.sessions.remove(session);
        let local_sessions = self.local_session_mode();
        if let Some(leader) = self.role.leader_mut() {
            leader.forget_session(session, local_sessions);
        } else if let Some(learner) = self.role.learner_mut() {
            learner.relay.forget_session(session);
        }
        if let Some(conn) = self.connections.serving(session).filter(|conn| waiter != Some(*conn)) {
            self.close_connection(cx, conn);
        }
    }

    /// Runs the timers: drives ZAB's timeouts, expires sessions, and deletes expired containers and
    /// TTL nodes.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>, is_expiry_suspended: bool) {
        self.tick_member(cx);
        self.update_leases(cx);
        self.scan_leases(cx);
        if let Some(preparer) = self.role.preparer_mut() {
            preparer.continue_closing(&cx.replica.tree, cx.now);
        }
        if !is_expiry_suspended {
            self.expire_locals(cx);
            self.expire_sessions(cx);
        }
    }

    fn expire_sessions(&mut self, cx: &mut Context<'_>) {
        let (tree, now) = (&cx.replica.tree, cx.now);
        if self.role.leader_mut().is_some_and(|leader| leader.check_pause(now.mono_ms)) {
            return;
        }
        let last_seen_ms = |session| self.connections.last_seen_ms(session, now.mono_ms);
        for session in self.sessions.expire(now.mono_ms, last_seen_ms) {
            if let Role::Leading(preparer, _) = &mut self.role {
                let timeout_ms = self.sessions.session(session).map_or(0, |it| it.timeout_ms);
                cx.sink.on_session_expired(session, timeout_ms);
                self.sessions.set_closing(session);
                preparer.close_session(tree, now, Caller::server(session));
            } else {
                // Only the leader expires the session, whose client may be on another server.
                self.close_connection_of(cx, session);
                self.sessions.remove(session);
            }
        }
        if let Some(preparer) = self.role.preparer_mut() {
            preparer.reap(tree, now);
        }
    }
}
