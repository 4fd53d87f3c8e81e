//! Keeps client connections through an election, under fast failover.
//!
//! The connections are *held*: reads and watches go on within their leases, and writes wait. The
//! new history is applied like any other, which answers the writes that it contains and delivers
//! its events. The other writes are started again once the leader has revalidated the session.
//!
//! # Invariants
//! - A write is started again only in a higher epoch than the one in which it was sent. All that
//!   this earlier epoch has committed is applied by then, so the write is executed exactly once.
//! - A connection is closed where the outcome of a write cannot be known, where an event may be
//!   missed, or where its session has moved.
//! - Each move of a session is a transaction, so that every later leader and member knows of it.

use base::{Epoch, Now, ServerId, SessionId, Zxid, mutant};
use bytes::Bytes;
use tree::{ConnId, SessionTracker, Tree};
use wire::{ErrorCode, OpCode, TxnHeader, WriteRequest};
use zab::{ElectionCause, LeaderLostReason, StepDownReason};

use super::{Context, ServerCore};
use crate::client::{ClientRequest, Connection, PendingRequest};
use crate::primary::Caller;
use crate::replication::Role;

/// No connection is given up for this long, in which each running voter answers this member's vote.
const GRACE_MS: i64 = 300;

/// The time between a member's loss of its leader and its next established epoch.
pub(super) struct Suspension {
    /// The epoch in which the writes in flight were sent.
    epoch: Epoch,
    /// When it began, on the monotonic clock.
    since_ms: i64,
    /// When the connections are checked next.
    pub(super) due_ms: i64,
}

/// The cxid of the transaction that records a session's move to `server`. No client uses it.
fn move_cxid(server: ServerId) -> i32 {
    let [.., low_byte] = server.0.to_be_bytes();
    -512 + i32::from(low_byte)
}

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
        if !self.leases.is_active || !is_transient(cause) {
            return self.stop_serving(cx);
        }
        let (now_ms, epoch) = (cx.now.mono_ms, member.epoch_start.epoch());
        self.role.enter(Role::Looking { since_ms: now_ms });
        if self.suspension.is_none() {
            self.suspension =
                Some(Suspension { epoch, since_ms: now_ms, due_ms: now_ms + GRACE_MS });
            self.leases.restart(true, cx.now);
            self.leases.scan_at_ms = None;
            self.hold_connections(cx);
        }
    }

    /// Closes the connections that cannot be held, and tracks only the sessions of the others.
    fn hold_connections(&mut self, cx: &mut Context<'_>) {
        let mut sessions = self.new_tracker(&cx.replica.tree);
        for conn in self.connections.ids() {
            let Some((connection, _)) = self.connections.get_mut(conn) else { continue };
            let (state, session) = (&connection.state, connection.session);
            let is_closing = connection.requests.closes_session();
            let global = self.sessions.session(session).filter(|it| !it.closing || is_closing);
            // A lease proves that the leader has had this server on record for the session.
            let is_leased = global.is_some() && state.lease_until_ms().is_some();
            // The last leader has not revalidated it, and may have known of a move.
            let was_held = core::mem::replace(&mut connection.is_held, true);
            if was_held
                || !state.is_established()
                || !is_leased && self.locals.session(session).is_none()
            {
                self.close_connection(cx, conn);
            } else if is_leased {
                sessions.track(session, state.timeout_ms(), state.last_seen_ms(cx.now.mono_ms));
                if is_closing {
                    sessions.set_closing(session);
                }
            }
        }
        self.sessions = sessions;
    }

    /// Closes a connection that fast failover cannot keep.
    pub(super) fn abandon_connection(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        reason: &'static str,
    ) {
        cx.sink.on_abandoned(conn, reason);
        self.close_connection(cx, conn);
    }

    pub(super) fn new_tracker(&self, tree: &Tree) -> SessionTracker {
        SessionTracker::new(self.settings.tick_ms, tree.options().hash_seed)
    }

    /// Closes the held connections for which the election has lasted too long, or cannot succeed.
    pub(super) fn check_suspension(&mut self, cx: &mut Context<'_>) {
        let Some((suspension, member)) = self.suspension.as_ref().zip(self.replication.member())
        else {
            return;
        };
        let (now_ms, until_ms) = (cx.now.mono_ms, suspension.since_ms + member.sync_limit_ms);
        if now_ms < suspension.since_ms + GRACE_MS {
            return;
        }
        if now_ms >= until_ms || member.peer.is_looking() && !member.peer.has_reachable_quorum() {
            return self.disconnect_clients(cx);
        }
        if now_ms < suspension.due_ms {
            return;
        }
        let mut due_ms = until_ms;
        for conn in self.connections.ids() {
            match self.connections.get(conn).and_then(Connection::give_up_ms) {
                Some(at_ms) if at_ms <= now_ms => {
                    self.abandon_connection(cx, conn, "the election lasts too long")
                }
                Some(at_ms) => due_ms = due_ms.min(at_ms),
                None => {}
            }
        }
        self.suspension.iter_mut().for_each(|suspension| suspension.due_ms = due_ms);
    }

    /// Goes on with the held connections, now that this member serves in `epoch`.
    pub(super) fn resume_clients(&mut self, cx: &mut Context<'_>, epoch: Epoch) {
        let Some(suspension) = self.suspension.take() else { return };
        let is_new_epoch = epoch > suspension.epoch;
        // An epoch in between may have had no fast failover, and then has logged no moves.
        let has_gap = epoch > suspension.epoch.next();
        mutant!(WritesRepeatedInEpoch, let is_new_epoch = true);
        let is_leader = self.role.preparer().is_some();
        for conn in self.connections.ids() {
            let Some((connection, totals)) = self.connections.get_mut(conn) else { continue };
            let (session, timeout_ms) = (connection.session, connection.state.timeout_ms());
            let is_local = self.locals.session(session).is_some();
            if has_gap || !connection.requests.hold_writes(is_new_epoch, totals) {
                self.abandon_connection(
                    cx,
                    conn,
                    "its writes or its session may have changed unseen",
                );
            } else if is_local {
                self.release_connection(cx, conn);
            } else if !is_leader {
                self.leases.request_renewal(conn);
            } else if self.is_alive(session) {
                self.refresh_session(session, timeout_ms, cx.now);
                self.leases.request_renewal(conn);
                self.release_connection(cx, conn);
            } else {
                self.close_connection(cx, conn);
            }
        }
    }

    /// Starts the waiting requests of a held connection, in their order.
    pub(super) fn release_connection(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        let Some((connection, totals)) = self.connections.get_mut(conn) else { return };
        if !core::mem::take(&mut connection.is_held) {
            return;
        }
        let session = connection.session;
        for pending in connection.requests.take_all(totals) {
            if let PendingRequest::Held(meta, kept) = pending {
                let request = ClientRequest { conn, meta, body: kept.body.clone() };
                self.upgrade_if_needed(cx, session, &request);
                let write = WriteRequest::decode(meta.op, &request.body, self.settings.limits);
                self.start_write(cx, &request, write.as_ref().ok(), Some(kept));
            } else if let PendingRequest::CloseLocalSession(meta) = pending
                && self.locals.session(session).is_none()
            {
                // A held write before it has made the session global.
                let request = ClientRequest { conn, meta, body: Bytes::new() };
                self.start_write(cx, &request, Some(&WriteRequest::CloseSession), None);
            } else if let PendingRequest::Sync(meta, body) = pending {
                self.start_sync(ClientRequest { conn, meta, body });
            } else {
                self.connections.enqueue(conn, pending);
            }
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

    /// Logs that a session moves to the learner `to`, or else to this leader. An error transaction
    /// changes no tree, and every version of ZooKeeper can replay it (C-129).
    pub(super) fn log_move(&mut self, now: Now, session: SessionId, to: Option<ServerId>) {
        let (Role::Leading(preparer, leader), Some(member)) =
            (&mut self.role, self.replication.member())
        else {
            return;
        };
        // Learners may rely on this for the rest of the epoch, even if fast failover ends.
        leader.logs_moves |= self.leases.is_active || member.peer.failover_timeout_ms().is_some();
        mutant!(MovesNotLogged, return);
        if leader.logs_moves {
            let cxid = move_cxid(to.unwrap_or(member.peer.id()));
            preparer.prepare_error(
                now,
                Caller { session, cxid, identities: &[] },
                ErrorCode::SessionMoved,
            );
            leader.record_move(session, preparer.last_zxid());
        } else {
            leader.record_move(session, Zxid(i64::MAX));
        }
    }

    /// Closes the connection that a session has left, if this error transaction records a move.
    pub(super) fn handle_move(&mut self, cx: &mut Context<'_>, header: &TxnHeader) {
        let is_move = header.op == OpCode::Error.code() && (-512..-256).contains(&header.cxid);
        let Some(conn) = self.connections.serving(header.session).filter(|_| is_move) else {
            return;
        };
        let Some(peer) = self.replication.member().map(|member| &member.peer) else { return };
        let Some((connection, _)) = self.connections.get_mut(conn) else { return };
        if connection.state.is_established() {
            return self.close_connection(cx, conn);
        }
        // Earlier moves may precede this connection's own. The leader sees only an observer's
        // master.
        let master = peer.followed_leader().filter(|_| peer.is_observer());
        let is_own = master.into_iter().chain([peer.id()]).any(|it| move_cxid(it) == header.cxid);
        connection.is_superseded = !is_own;
    }
}
