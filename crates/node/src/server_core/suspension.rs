//! Keeps client connections through an election, under fast failover.
//!
//! The connections are *held*: reads and watches go on within their leases, and writes wait. The
//! new history is applied like any other, which answers the writes that it contains and delivers
//! its events. The other writes are started again once the leader has accepted the claim.
//!
//! # Invariants
//! - A write is started again only in a higher epoch than the one in which it was sent. All that
//!   this earlier epoch has committed is applied by then, so the write is executed exactly once.
//! - A connection is closed where the outcome of a write cannot be known, where an event may be
//!   missed, or where its session has moved.

use alloc::vec::Vec;

use base::{Epoch, SessionId, mutant};
use bytes::Bytes;
use tree::ConnId;
use wire::{LeaseRequest, TxnHeader, WriteRequest};
use zab::{ElectionCause, LeaderLostReason, StepDownReason};

use super::{Context, ServerCore};
use crate::client::{ClientRequest, LeaseState, PendingRequest};
use crate::failover::Suspension;
use crate::replication::Role;

/// True if the member can expect to serve again soon, with the tree that it has.
fn is_transient(cause: Option<ElectionCause>) -> bool {
    !matches!(
        cause,
        Some(
            ElectionCause::Shutdown
                | ElectionCause::Restore
                | ElectionCause::SteppedDown(StepDownReason::DiskStalled)
                | ElectionCause::LeaderLost(LeaderLostReason::Ahead(_) | LeaderLostReason::Resync)
        )
    )
}

impl ServerCore {
    /// Ends the role, and holds the connections if that is possible.
    pub(super) fn suspend_clients(&mut self, cx: &mut Context<'_>, cause: Option<ElectionCause>) {
        let Some(member) = self.replication.member() else { return };

        // A member that has fallen back may serve beyond its lease, so the next leader could
        // expire a session before its client gives up.
        let is_within_lease = !self.failover.is_off() && !self.failover.has_fallen_back();
        let can_hold = is_within_lease && is_transient(cause) && !member.peer.is_disk_stalled();
        if !can_hold {
            return self.stop_serving(cx);
        }

        // The deadlines are read first, because the leader's state ends with the role.
        let since_ms = cx.now.mono_ms;
        let epoch = member.epoch_start.epoch();
        let deadlines = self.session_deadlines(since_ms);
        self.role.enter(Role::Looking { since_ms });

        // A further election continues the suspension, and does not restart its time limits.
        if !self.is_holding_clients() {
            let is_early = cause == Some(ElectionCause::LeaderLost(LeaderLostReason::Silent));
            self.failover.suspend(Suspension { epoch, since_ms, is_early, deadlines });
            self.hold_connections(cx);
            self.track_held_sessions();
        }
    }

    /// If this server leads, the messages that hand its sessions to the next leader.
    fn session_deadlines(&self, now_ms: i64) -> Vec<LeaseRequest> {
        let Role::Leading(_, leader) = &self.role else { return Vec::new() };
        let sessions = self.sessions.global().iter().filter(|(session, tracked)| {
            // A client that has lost its connection for lack of a leader gets a new timeout.
            !self.failover.has_ended(tracked.timeout_ms, now_ms)
                || leader.owners.lease_of(*session).is_none()
        });

        let sessions =
            sessions.map(|(session, tracked)| (session, tracked.timeout_ms, tracked.deadline));
        leader.owners.deadlines(sessions, now_ms)
    }

    /// Holds each connection that can be held, and closes the others.
    fn hold_connections(&mut self, cx: &mut Context<'_>) {
        for conn in self.connections.ids() {
            let Some((connection, _)) = self.connections.get_mut(conn) else { continue };
            let can_be_held = match connection.lease_state() {
                LeaseState::Leased => {
                    self.sessions.is_alive(connection.session)
                        || connection.requests.closes_session()
                }
                LeaseState::Unleased => self.sessions.is_local(connection.session),
                // The last leader has not accepted the connection, and may have known of a move.
                LeaseState::Attaching { .. } | LeaseState::Held => false,
            };

            if can_be_held && connection.state.is_established() {
                connection.enter(LeaseState::Held);
            } else {
                self.close_connection(cx, conn);
            }
        }
    }

    /// Forgets all global sessions but those of the held connections.
    fn track_held_sessions(&mut self) {
        self.sessions.clear_global();

        for connection in self.connections.iter().filter(|it| it.state.lease_until_ms().is_some()) {
            let last_seen_ms = connection.state.last_seen_ms();
            self.sessions.track(connection.session, connection.timeout_ms, last_seen_ms);
            if connection.requests.closes_session() {
                self.sessions.set_closing(connection.session);
            }
        }
    }

    /// Closes the held connections if this member is not about to serve again.
    pub(super) fn check_suspension(&mut self, cx: &mut Context<'_>) {
        let Some(member) = self.replication.member() else { return };
        if !self.is_holding_clients() {
            return;
        }

        let peer = &member.peer;
        let is_joining = peer.is_joining() || peer.serving_epoch().is_some();
        if peer.is_disk_stalled() || self.failover.has_waited_too_long(is_joining, cx.now.mono_ms) {
            self.disconnect_clients(cx);
        }
    }

    /// Goes on with the held connections, now that this member serves in `epoch`, the first
    /// established one after `preceding`. The new lease's first renewal claims the global sessions.
    pub(super) fn resume_clients(
        &mut self,
        cx: &mut Context<'_>,
        held_since: Epoch,
        preceding: Epoch,
        epoch: Epoch,
    ) {
        // In the same epoch a write in flight may still commit, so a repeat could run it twice.
        let is_new_epoch = epoch > held_since;
        mutant!(WritesRepeatedInEpoch, let is_new_epoch = true);

        // The leader of an epoch in between has not fenced the moves of unclaimed sessions.
        let has_gap = preceding > held_since;

        for conn in self.connections.ids() {
            let Some((connection, totals)) = self.connections.get_mut(conn) else { continue };
            let can_resume = !has_gap && connection.requests.hold_writes(is_new_epoch, totals);
            if !can_resume {
                let reason = "its writes or its session may have changed unseen";
                self.abandon_connection(cx, conn, reason);
            } else if self.sessions.is_local(connection.session) {
                self.resume_connection(cx, conn, LeaseState::Unleased);
            }
        }
    }

    /// Puts a connection in the `next` state. If it was held, starts its requests in their order.
    pub(super) fn resume_connection(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        next: LeaseState,
    ) {
        let Some((connection, totals)) = self.connections.get_mut(conn) else { return };
        let was_held = connection.is_held();
        connection.enter(next);
        if !was_held {
            return;
        }

        let session = connection.session;
        for pending in connection.requests.take_all(totals) {
            self.restart_request(cx, conn, session, pending);
        }

        // Deferred reads are back in the totals, and must leave them again.
        self.drain_requests(cx, conn);
    }

    /// Puts a request of a held connection back into its queue, and starts it if it needs a leader.
    fn restart_request(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        session: SessionId,
        pending: PendingRequest,
    ) {
        match pending {
            PendingRequest::Held(meta, kept) => {
                let request = ClientRequest { conn, meta, body: kept.body.clone() };
                self.upgrade_if_needed(cx, session, &request);

                let write = WriteRequest::decode(meta.op, &request.body, self.settings.limits);
                self.start_write(cx, &request, write.as_ref().ok(), Some(kept));
            }
            // An earlier held write has made the session global.
            PendingRequest::CloseLocalSession(meta) if !self.sessions.is_local(session) => {
                let request = ClientRequest { conn, meta, body: Bytes::new() };
                self.start_write(cx, &request, Some(&WriteRequest::CloseSession), None);
            }
            PendingRequest::Sync(meta, body) => self.start_sync(ClientRequest { conn, meta, body }),
            PendingRequest::Write(..)
            | PendingRequest::Forwarded(..)
            | PendingRequest::Read(..)
            | PendingRequest::Rejected(..)
            | PendingRequest::Answered(..)
            | PendingRequest::CloseLocalSession(_) => self.connections.enqueue(conn, pending),
        }
    }

    /// Answers the `sync` requests before a write that the new history contains. The old leader has
    /// ordered the write after them, so its commit proves what their replies would have.
    pub(super) fn complete_syncs_before(&mut self, cx: &mut Context<'_>, header: &TxnHeader) {
        mutant!(SyncBlocksMatch, return);

        let Some(conn) = self.connections.serving(header.session) else { return };
        while self.connections.get(conn).is_some_and(|it| it.requests.has_sync_before(header)) {
            self.reply_to_sync(cx, conn);
        }
    }

    /// Closes the connection that a session has left with this transaction.
    pub(super) fn handle_move(&mut self, cx: &mut Context<'_>, header: &TxnHeader) {
        let Some(conn) = self.connections.serving(header.session) else { return };
        let Some(connection) = self.connections.get(conn) else { return };

        // The server that the session moves to applies the transaction too, and must keep the new
        // connection.
        let precedes_move =
            connection.state.is_established() && connection.attached_at < header.zxid;
        if precedes_move {
            self.close_connection(cx, conn);
        }
    }
}
