//! The lifetime of sessions, and the core's timers.

use base::SessionId;
use tree::ConnId;

use super::{Context, ServerCore};
use crate::primary::Caller;
use crate::replication::Role;

impl ServerCore {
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

        if let Some(conn) = self.connections.serving(session)
            && waiter != Some(conn)
        {
            self.close_connection(cx, conn);
        }
    }

    /// Runs the timers: drives ZAB's timeouts, expires sessions, and deletes expired containers and
    /// TTL nodes.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>) {
        self.tick_member(cx);
        self.report_keeper_offer(cx);
        self.check_suspension(cx);
        self.close_ended_leases(cx);
        self.return_passwords(cx);

        if self.is_reclaiming {
            self.is_reclaiming = cx.replica.watches.with(|watches| watches.reclaim());
        }
        if let Some(preparer) = self.role.preparer_mut() {
            preparer.continue_closing(&cx.replica.tree, cx.now);
        }

        self.expire_locals(cx);
        self.expire_sessions(cx);
    }

    fn expire_sessions(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;

        // A leader that was paused, or that no quorum answers, may lack reports of activity. It
        // would expire sessions that are in use.
        if let Some(leader) = self.role.leader_mut()
            && (leader.check_pause(now.mono_ms) || self.failover.is_unanswered(now.mono_ms))
        {
            return;
        }

        let last_seen_ms = |session| self.connections.last_seen_ms(session);
        for session in self.sessions.take_idle_global(now.mono_ms, last_seen_ms) {
            self.handle_idle_session(cx, session);
        }

        if let Some(preparer) = self.role.preparer_mut() {
            // ZooKeeper 3.4 cannot read the transaction that deletes a container (C-221).
            let is_suspended = self.replication.has_member_on_3_4();
            preparer.reap(&cx.replica.tree, now, is_suspended);
        }
    }

    /// Expires a session whose timeout has passed, unless a lease protects it.
    fn handle_idle_session(&mut self, cx: &mut Context<'_>, session: SessionId) {
        // Under fast failover the leader closes its connection first too. That releases the
        // session, which the leader's own lease would otherwise protect forever.
        if self.role.preparer().is_none() || !self.failover.is_off() {
            self.close_connection_of(cx, session);
        }

        let Role::Leading(preparer, leader) = &mut self.role else {
            // Only the leader expires the session, whose client may be on another server.
            return self.sessions.remove(session);
        };

        // A member that this leader cannot reach may still serve the client. After an expiry, that
        // client would believe that it holds a lock which another has taken.
        let timeout_ms = self.sessions.timeout_ms(session);
        let protected_until_ms = leader.owners.protected_until_ms(session, timeout_ms);
        if protected_until_ms > cx.now.mono_ms {
            return self.sessions.set_deadline(session, protected_until_ms);
        }

        cx.sink.on_session_expired(session, timeout_ms);
        self.sessions.set_closing(session);
        preparer.close_session(&cx.replica.tree, cx.now, Caller::server(session));
        self.revoke(session);
    }
}
