//! The learner's handling of clients: it forwards writes and `sync` to the leader, replies once it
//! has applied the result, and reports active sessions.

use alloc::sync::Arc;

use base::{Now, SessionId, Zxid, mutant};
use tree::ConnId;
use wire::{Id, SessionTouch};

use super::{Context, ServerCore};
use crate::client::{ClientRequest, PendingRequest};
use crate::replication::{
    ForwardedRequest, LearnerSyncWaiter, PeerMessage, Revalidation, Role, SyncWaiter,
};

/// Minimum interval between scans for active sessions, however often the leader pings.
const TOUCH_INTERVAL_MS: i64 = 100;

impl ServerCore {
    /// Starts a reconnect without a lease. It completes once the leader has validated the session
    /// and this server has caught up.
    pub(super) fn start_revalidation(
        &mut self,
        conn: ConnId,
        touch: SessionTouch,
        last_zxid_seen: Zxid,
    ) {
        let session = touch.session;
        let is_local = self.sessions.is_local(session);
        if !is_local {
            self.send_to_leader(PeerMessage::Revalidate(touch));
        }

        // Without the `sync`, the client could miss the writes of its previous connection.
        mutant!(MovedSessionUnsynced, return);
        let is_valid = is_local.then_some(true);
        self.sync_revalidation(Revalidation { conn, session, last_zxid_seen, is_valid });
    }

    /// Sends the `sync` whose reply completes a reconnect.
    pub(super) fn sync_revalidation(&mut self, revalidation: Revalidation) {
        let session = revalidation.session;
        if let Some(learner) = self.role.learner_mut() {
            learner.syncs.push_back(LearnerSyncWaiter::Revalidation(revalidation));
        }
        self.send_to_leader(PeerMessage::Request(ForwardedRequest::sync(session)));
    }

    /// Starts a `sync`: the client will see every transaction that was committed before it.
    pub(super) fn start_sync(&mut self, request: ClientRequest) {
        let conn = request.conn;
        let Some(connection) = self.connections.get(conn) else { return };

        match &mut self.role {
            // `resume_connection` starts the `sync` again under the next leader.
            _ if connection.is_held() => {}
            Role::Leading(preparer, leader) => {
                leader.queue_sync(SyncWaiter::Client(conn), preparer.last_zxid());
            }
            Role::Learning(learner) => {
                learner.syncs.push_back(LearnerSyncWaiter::Client(conn));
                self.forward(connection.session, connection.identities.clone(), &request);
            }
            Role::Looking { .. } | Role::ReadOnly => return,
        }

        self.connections.enqueue(conn, PendingRequest::Sync(request.meta, request.body));
    }

    /// Sends a client's request to the leader.
    pub(super) fn forward(
        &mut self,
        session: SessionId,
        identities: Arc<[Id<'static>]>,
        request: &ClientRequest,
    ) {
        mutant!(SuperNotForwarded, let identities = identities.iter().filter(|id| id.scheme() != "super").cloned().collect());
        self.send_to_leader(PeerMessage::Request(ForwardedRequest {
            session,
            cxid: request.meta.xid,
            op: request.meta.op.code(),
            body: request.body.clone(),
            identities,
        }));
    }

    pub(super) fn send_to_leader(&mut self, message: PeerMessage) {
        if let Some(member) = self.replication.member_mut() {
            member.send_to_leader(message);
        }
    }

    /// Handles the leader's reply to the oldest pending `sync`.
    pub(super) fn handle_sync_reply(&mut self, cx: &mut Context<'_>) {
        match self.role.learner_mut().and_then(|learner| learner.syncs.pop_front()) {
            Some(LearnerSyncWaiter::Client(conn)) => self.reply_to_sync(cx, conn),
            Some(LearnerSyncWaiter::Revalidation(revalidation)) => {
                self.finish_revalidation(cx, &revalidation);
            }
            Some(LearnerSyncWaiter::Observer(Some(observer))) => {
                self.send(observer, PeerMessage::Synced);
            }
            Some(LearnerSyncWaiter::Observer(None)) | None => {}
        }
    }

    pub(super) fn reply_to_sync(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        if let Some((connection, _)) = self.connections.get_mut(conn) {
            connection.requests.complete_oldest_sync();
            self.drain_requests(cx, conn);
        }
    }

    fn finish_revalidation(&mut self, cx: &mut Context<'_>, revalidation: &Revalidation) {
        let Revalidation { conn, session, last_zxid_seen, is_valid } = *revalidation;
        if self.connections.serving(session) != Some(conn) {
            // The connection has closed in the meantime, or the client has reconnected again.
            return;
        }

        if is_valid == Some(true) {
            self.finish_reconnect(cx, conn, last_zxid_seen);
        } else {
            self.reject_session(cx, conn);
        }
    }

    /// Collects the sessions that were active since the last scan, to report them to the leader.
    pub(super) fn collect_touches(&mut self, now: Now) {
        let Some(learner) = self.role.learner_mut() else { return };
        mutant!(TouchesNotReported, return);

        // With leases, these reports matter only once the leader gets no more renewals.
        let interval_ms = if self.failover.is_off() { 0 } else { self.settings.tick_ms / 2 };
        let is_due = now.mono_ms - learner.touched_ms >= interval_ms.max(TOUCH_INTERVAL_MS);
        if !is_due || learner.is_full() {
            return;
        }

        let since_ms = core::mem::replace(&mut learner.touched_ms, now.mono_ms);
        for connection in self.connections.iter() {
            let session = connection.session;
            if connection.state.last_seen_ms() >= since_ms
                && let Some(tracked) = self.sessions.global().session(session)
            {
                learner.touched.push(SessionTouch { session, timeout_ms: tracked.timeout_ms });
            }
        }

        self.send_full_ping_replies();
    }

    /// Reports the sessions that one ping reply cannot hold, so that none waits for a later ping.
    pub(super) fn send_full_ping_replies(&mut self) {
        while let Some(learner) = self.role.learner_mut().filter(|learner| learner.is_full()) {
            let touched = learner.take_touched();
            self.send_to_leader(PeerMessage::Pong(0, touched));
        }
    }

    /// Reports active sessions without waiting for a ping. Under backpressure the leader's pings
    /// are queued after unread proposals, and the leader would expire sessions that are active
    /// here.
    pub(super) fn report_touches(&mut self, now: Now) {
        self.collect_touches(now);

        let Some(learner) = self.role.learner_mut() else { return };
        let touched = learner.take_touched();
        if !touched.is_empty() {
            // Ping number 0 confirms nothing.
            self.send_to_leader(PeerMessage::Pong(0, touched));
        }
    }

    /// Queues the last activity on a closed connection for the next report to the leader.
    pub(super) fn report_last_activity(&mut self, touch: SessionTouch, last_seen_ms: i64) {
        if let Some(learner) = self.role.learner_mut()
            && last_seen_ms >= learner.touched_ms
        {
            learner.touched.push(touch);
        }
    }
}
