//! The learner's handling of clients: it forwards writes and `sync` to the leader, replies once it
//! has applied the result, and reports active sessions.

use base::{Mutant, Now, SessionId, is_planted};
use tree::ConnId;
use wire::SessionTouch;

use super::ServerCore;
use crate::leader_state::SyncWaiter;
use crate::learner_state::{LearnerSyncWaiter, Revalidation};
use crate::member::{MemberEffect, Role};
use crate::message::{ForwardedRequest, PeerMessage};
use crate::replica::{Replica, WatchLock};
use crate::request_queue::{ClientRequest, PendingRequest};
use crate::session::Handshake;
use crate::sink::Sink;

/// Minimum interval between scans for active sessions, however often the leader pings.
const TOUCH_INTERVAL_MS: i64 = 100;

impl ServerCore {
    pub(super) fn connect_via_leader<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        conn: ConnId,
        handshake: &Handshake,
        sink: &mut dyn Sink,
    ) {
        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        if handshake.session == SessionId::NONE {
            if handshake.last_zxid_seen > self.visible_zxid(&replica.tree) {
                // The client has seen a newer zxid than this server has, so it must try another
                // server.
                return self.close_connection(conn, sink);
            }
            let session = self.new_session_id(&replica.tree);
            self.attach(conn, session);
            return self.create_global_session(&replica.tree, now, conn, session, timeout_ms);
        }
        let session = handshake.session;
        if !handshake.password_matches {
            return self.reject_session(conn, sink);
        }
        self.close_connection_of(replica, session, sink);
        self.attach(conn, session);
        if is_planted(Mutant::MovedSessionUnsynced) {
            self.tracker.track(session, timeout_ms, now.mono_ms);
            self.send_to_leader(PeerMessage::Revalidate(SessionTouch { session, timeout_ms }));
            return self.establish(conn, session, sink);
        }
        let is_local = self.locals.session(session).is_some_and(|known| !known.closing);
        if let Some(Role::Learning(learner_state)) = self.role_mut() {
            learner_state.syncs.push_back(LearnerSyncWaiter::Revalidation(Revalidation {
                conn,
                session,
                timeout_ms,
                last_zxid_seen: handshake.last_zxid_seen,
                is_valid: is_local.then_some(true),
            }));
        }
        if !is_local {
            self.send_to_leader(PeerMessage::Revalidate(SessionTouch { session, timeout_ms }));
        }
        self.send_to_leader(PeerMessage::Request(ForwardedRequest::sync(session)));
    }

    /// Starts a `sync`: the client will see every transaction that was committed before it.
    pub(super) fn start_sync(&mut self, request: ClientRequest) {
        let ClientRequest { conn, meta, body } = &request;
        let after = self.pending.last_zxid();
        match self.role_mut() {
            Some(Role::Leading(leader_state)) => {
                leader_state.queue_sync(SyncWaiter::Client(*conn), after)
            }
            Some(Role::Learning(learner_state)) => {
                learner_state.syncs.push_back(LearnerSyncWaiter::Client(*conn))
            }
            Some(Role::Looking | Role::ReadOnly) | None => return,
        }
        self.enqueue(*conn, PendingRequest::Sync(*meta, body.clone()));
        if !self.is_primary() {
            self.send_forwarded(request);
        }
    }

    /// Queues a write and forwards it to the leader.
    pub(super) fn forward(&mut self, request: ClientRequest) {
        self.enqueue(request.conn, PendingRequest::Forwarded(request.meta));
        self.send_forwarded(request);
    }

    fn send_forwarded(&mut self, request: ClientRequest) {
        let ClientRequest { conn, meta, body } = request;
        let Some(connection) = self.connections.get(&conn) else { return };
        let identities = connection.identities.to_vec();
        let (session, cxid, op) = (connection.session, meta.xid, meta.op.code());
        self.send_to_leader(PeerMessage::Request(ForwardedRequest {
            session,
            cxid,
            op,
            body,
            identities,
        }));
    }

    pub(super) fn send_to_leader(&mut self, message: PeerMessage) {
        if let Some(member) = &mut self.member
            && let Some(leader) = member.peer.followed_leader()
        {
            member.push_effect(MemberEffect::Send(leader, message));
        }
    }

    /// Handles the leader's reply to the oldest pending `sync`.
    pub(super) fn handle_sync_reply<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        let Some(Role::Learning(learner_state)) = self.role_mut() else { return };
        match learner_state.syncs.pop_front() {
            Some(LearnerSyncWaiter::Client(conn)) => self.reply_to_sync(replica, conn, sink),
            Some(LearnerSyncWaiter::Revalidation(revalidation)) => {
                self.finish_revalidation(replica, now, &revalidation, sink)
            }
            None => {}
        }
    }

    pub(super) fn reply_to_sync<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        sink: &mut dyn Sink,
    ) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.requests.complete_oldest_sync();
            self.drain_requests(replica, conn, sink);
        }
    }

    fn finish_revalidation<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        revalidation: &Revalidation,
        sink: &mut dyn Sink,
    ) {
        let Revalidation { conn, session, timeout_ms, last_zxid_seen, is_valid } = *revalidation;
        if self.by_session.get(&session) != Some(&conn) {
            // The connection has closed in the meantime, or the client has reconnected again.
            return;
        }
        if is_valid != Some(true) {
            return self.reject_session(conn, sink);
        }
        self.refresh_session(session, timeout_ms, now);
        if last_zxid_seen > self.visible_zxid(&replica.tree) {
            // After the `sync` this server is up to date, so the client's zxid is not from this
            // history.
            return self.close_connection(conn, sink);
        }
        self.establish(conn, session, sink);
    }

    /// Closes connections that have been idle for their session timeout. Only the leader expires
    /// the sessions, whose clients may have moved to another server.
    pub(super) fn close_idle_connections<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        let by_session = &self.by_session;
        let last_seen_ms = |session| sink.last_seen_ms(*by_session.get(&session)?);
        for session in self.tracker.expire(now.mono_ms, last_seen_ms) {
            self.close_connection_of(replica, session, sink);
            self.tracker.remove(session);
        }
    }

    /// Collects the sessions that were active since the last scan, to report them to the leader.
    pub(super) fn collect_touches(&mut self, now: Now, sink: &dyn Sink) {
        let by_session = &self.by_session;
        let Some(member) = &mut self.member else { return };
        let Role::Learning(learner_state) = &mut member.role else { return };
        let is_due =
            now.mono_ms - learner_state.touched_ms >= TOUCH_INTERVAL_MS && !learner_state.is_full();
        if !is_due || is_planted(Mutant::TouchesUntold) {
            return;
        }
        let since_ms = core::mem::replace(&mut learner_state.touched_ms, now.mono_ms);
        for (session, conn) in by_session {
            let is_active =
                sink.last_seen_ms(*conn).is_some_and(|last_seen_ms| last_seen_ms >= since_ms);
            if let (true, Some(tracked)) = (is_active, self.tracker.session(*session)) {
                let timeout_ms = tracked.timeout_ms;
                learner_state.touched.push(SessionTouch { session: *session, timeout_ms });
            }
        }
    }

    /// Reports active sessions without waiting for a ping. Under backpressure the leader's pings
    /// are queued after unread proposals, and the leader would expire sessions that are active
    /// here.
    pub(super) fn report_touches(&mut self, now: Now, sink: &dyn Sink) {
        self.collect_touches(now, sink);
        let Some(Role::Learning(learner_state)) = self.role_mut() else { return };
        let touched = learner_state.take_touched();
        if !touched.is_empty() {
            // Ping number 0 confirms nothing.
            self.send_to_leader(PeerMessage::Pong(0, touched));
        }
    }

    /// Stops tracking a session whose connection has closed, and queues its last activity for the
    /// next report to the leader.
    pub(super) fn record_disconnect(&mut self, session: SessionId, last_seen_ms: i64) {
        let Some(tracked) = self.tracker.session(session).copied() else { return };
        if let Some(Role::Learning(learner_state)) = self.role_mut() {
            if last_seen_ms >= learner_state.touched_ms {
                let timeout_ms = tracked.timeout_ms;
                learner_state.touched.push(SessionTouch { session, timeout_ms });
            }
            self.tracker.remove(session);
        }
    }
}
