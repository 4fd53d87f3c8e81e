//! Session leases: under fast failover, a member sends to a client only while no leader can have
//! expired its session.
//!
//! The member reports its active sessions in a [`TouchBatch`]. The leader restarts their timeouts,
//! and acknowledges once a quorum has confirmed that it still leads. The lease of each connection
//! then lasts for a third of its timeout, from when the batch was *sent*. The shell withholds all
//! output after that ([`ConnectionState::may_send`](crate::ConnectionState::may_send)).
//! `docs/internals/failover.md` has the timing argument.
//!
//! # Invariants
//! - A member has at most one batch of its own in flight, and the leader answers in order.
//! - A session is touched only because its client was active, so a dead client's session expires.

use alloc::vec::Vec;
use core::mem;

use base::{Now, ServerId, SessionId};
use tree::{ConnId, SessionTracker};
use wire::SessionTouch;

use super::{Context, ServerCore};
use crate::client::Connection;
use crate::replication::{PeerMessage, Role, TouchBatch, TouchWaiter};

/// The most sessions in one batch, which keeps its packet small.
const BATCH_MAX: usize = 50_000;

/// The shortest interval between scans for leases to renew, in milliseconds.
const SCAN_MS_MIN: i64 = 20;

/// The intervals of a lease, which are fractions of the session timeout.
#[derive(Clone, Copy)]
struct Terms(i64);

impl Terms {
    /// A third of the timeout, less a margin for clock drift and the answer's way to the client.
    fn duration_ms(self) -> i64 {
        self.0 / 3 - self.0 / 50
    }

    /// How often the lease of a busy client is renewed.
    fn renewal_ms(self) -> i64 {
        self.0 / 10
    }

    /// How long after a client's last activity its lease is renewed once more. An idle client pings
    /// after a third of its timeout, and the lease must reach that far, or events would wait.
    fn linger_ms(self) -> i64 {
        self.0 / 20
    }

    fn scan_ms(self) -> i64 {
        (self.0 / 50).max(SCAN_MS_MIN)
    }
}

/// The renewal of this member's leases.
#[derive(Default)]
pub(super) struct Leases {
    /// True while the member serves with fast failover, or holds its clients after that.
    pub(super) is_active: bool,
    /// When the connections are scanned next; `None` if none has a global session.
    pub(super) scan_at_ms: Option<i64>,
    /// The connections for the next batch.
    due: Vec<ConnId>,
    /// The connections of the batch in flight, and when it was sent.
    in_flight: Option<(Vec<ConnId>, i64)>,
}

impl Leases {
    /// Forgets the renewals in progress, because their leader is gone.
    pub(super) fn restart(&mut self, is_active: bool, now: Now) {
        let scan_at_ms = is_active.then_some(now.mono_ms);
        *self = Leases { is_active, scan_at_ms, ..Leases::default() };
    }

    /// Adds a connection to the next batch.
    pub(super) fn request_renewal(&mut self, conn: ConnId) {
        self.due.push(conn);
    }

    fn scan_by(&mut self, at_ms: i64) {
        self.scan_at_ms = Some(self.scan_at_ms.map_or(at_ms, |before| before.min(at_ms)));
    }
}

fn needs_renewal(connection: &Connection, terms: Terms, now_ms: i64) -> bool {
    let Some(touched_ms) = connection.touched_ms else { return true };
    let seen_ms = connection.state.last_seen_ms(now_ms);
    seen_ms > touched_ms && now_ms - touched_ms >= terms.renewal_ms()
        || (touched_ms + 1..=now_ms).contains(&(seen_ms + terms.linger_ms()))
}

impl ServerCore {
    /// Follows the leader in turning fast failover on or off.
    pub(super) fn update_leases(&mut self, cx: &mut Context<'_>) {
        let Some(peer) = self.replication.member().map(|member| &member.peer) else { return };
        let is_active = peer.failover_timeout_ms().is_some();
        let is_serving = matches!(self.role, Role::Leading(..) | Role::Learning(_));
        if !is_serving || peer.serving_epoch().is_none() || is_active == self.leases.is_active {
            return;
        }
        self.leases.is_active = is_active;
        self.leases.scan_at_ms = is_active.then_some(cx.now.mono_ms);
        for conn in self.connections.ids() {
            let Some((connection, _)) = self.connections.get_mut(conn) else { continue };
            connection.touched_ms = None;
            if connection.is_held {
                self.close_connection(cx, conn);
            } else {
                connection.set_lease(cx.sink, None);
            }
        }
    }

    /// Starts the lease of a session that is being created or moved here. The leader restarts its
    /// timeout, and the handshake completes only after a quorum has confirmed that leader.
    pub(super) fn start_lease(&mut self, cx: &mut Context<'_>, conn: ConnId, timeout_ms: i32) {
        let (terms, now_ms) = (Terms(timeout_ms.into()), cx.now.mono_ms);
        if self.leases.is_active
            && let Some((connection, _)) = self.connections.get_mut(conn)
        {
            connection.state.touch(now_ms);
            connection.touched_ms = Some(now_ms);
            connection.set_lease(cx.sink, Some(now_ms + terms.duration_ms()));
            self.leases.scan_by(now_ms + terms.scan_ms());
        }
    }

    /// Renews a lease without waiting for the next scan, because its client waits for an answer.
    pub(super) fn handle_lease_lapsed(&mut self, conn: ConnId) {
        if self.leases.is_active && self.suspension.is_none() {
            self.leases.request_renewal(conn);
        }
    }

    /// Finds the leases to renew, if a scan is due. While the leader does not answer, it closes
    /// connections in time for their clients to reach another server.
    pub(super) fn scan_leases(&mut self, cx: &mut Context<'_>) {
        let (leases, now_ms) = (&mut self.leases, cx.now.mono_ms);
        if leases.scan_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_none() {
            return;
        }
        // A waiting batch is not repeated.
        let has_room = leases.due.is_empty();
        let unanswered_ms = leases.in_flight.as_ref().map_or(0, |(_, sent_ms)| now_ms - sent_ms);
        let mut overdue = Vec::new();
        for connection in self.connections.iter() {
            if self.locals.session(connection.session).is_some() {
                continue;
            }
            // The timeout is zero until the handshake is complete.
            let terms = Terms(connection.state.timeout_ms().into());
            leases.scan_by(now_ms + terms.scan_ms());
            let is_served = connection.state.is_established() && !connection.is_held;
            if has_room && is_served && needs_renewal(connection, terms, now_ms) {
                leases.due.push(connection.state.id);
            }
            if unanswered_ms > terms.renewal_ms()
                && connection.state.is_established()
                && connection.give_up_ms().is_some_and(|at_ms| at_ms <= now_ms)
            {
                overdue.push(connection.state.id);
            }
        }
        overdue
            .into_iter()
            .for_each(|conn| self.abandon_connection(cx, conn, "the leader does not answer"));
    }

    /// Sends the next batch, unless one is in flight.
    pub(super) fn send_touches(&mut self, now: Now) {
        if self.leases.due.is_empty() || self.leases.in_flight.is_some() {
            return;
        }
        let Some(member) = self.replication.member() else { return };
        let mut batch =
            TouchBatch { applied: member.peer.history().applied(), ..Default::default() };
        let rest = self.leases.due.split_off(self.leases.due.len().min(BATCH_MAX));
        let conns = mem::replace(&mut self.leases.due, rest);
        for conn in &conns {
            let Some((connection, _)) = self.connections.get_mut(*conn) else { continue };
            connection.touched_ms = Some(now.mono_ms);
            let (session, timeout_ms) = (connection.session, connection.state.timeout_ms());
            match connection.is_held {
                true => batch.resumed.push(SessionTouch { session, timeout_ms }),
                false => batch.renewed.push(session),
            }
        }
        self.leases.in_flight = Some((conns, now.mono_ms));
        if let Some(leader) = self.role.leader_mut() {
            leader.queue_touches(None, batch);
        } else if let Some(learner) = self.role.learner_mut() {
            learner.touch_waiters.push_back(TouchWaiter::Own);
            self.send_to_leader(PeerMessage::Touch(batch));
        }
    }

    /// Extends the leases of the batch in flight, and closes the connections whose sessions have
    /// ended or moved.
    pub(super) fn handle_touched(&mut self, cx: &mut Context<'_>, mut refused: Vec<SessionId>) {
        let Some((conns, sent_ms)) = self.leases.in_flight.take() else { return };
        refused.sort_unstable();
        for conn in conns {
            let Some((connection, _)) = self.connections.get_mut(conn) else { continue };
            if refused.binary_search(&connection.session).is_ok() {
                // A client that has asked to close its session gets that reply first.
                if connection.is_held || !connection.requests.closes_session() {
                    self.abandon_connection(cx, conn, "its session has moved or ended");
                }
            } else if self.leases.is_active {
                let terms = Terms(connection.state.timeout_ms().into());
                connection.set_lease(cx.sink, Some(sent_ms + terms.duration_ms()));
                self.release_connection(cx, conn);
            }
        }
    }

    /// Answers each batch whose ping a quorum has answered.
    pub(super) fn complete_touches(&mut self, cx: &mut Context<'_>) {
        while let Some((from, batch)) =
            self.role.leader_mut().and_then(|it| it.pop_confirmed_touches())
        {
            let refused = self.touch_sessions(cx.now, from, &batch);
            match from {
                Some(learner) => self.send(learner, PeerMessage::Touched(refused)),
                None => self.handle_touched(cx, refused),
            }
        }
    }

    /// Restarts the timeouts of the batch's sessions, except those that it returns. `from` is
    /// `None` for the leader's own batch.
    fn touch_sessions(
        &mut self,
        now: Now,
        from: Option<ServerId>,
        batch: &TouchBatch,
    ) -> Vec<SessionId> {
        let Some(leader) = self.role.leader_mut() else { return Vec::new() };
        let mut refused = Vec::new();
        let is_alive =
            |sessions: &SessionTracker, id| sessions.session(id).is_some_and(|it| !it.closing);
        for &session in &batch.renewed {
            if is_alive(&self.sessions, session) && leader.owners.get(&session).copied() == from {
                self.sessions.touch(session, now.mono_ms);
            } else {
                refused.push(session);
            }
        }
        for &SessionTouch { session, timeout_ms } in &batch.resumed {
            if is_alive(&self.sessions, session)
                && from
                    .is_some_and(|learner| leader.resume_session(session, learner, batch.applied))
            {
                self.sessions.track(session, timeout_ms, now.mono_ms);
            } else {
                refused.push(session);
            }
        }
        refused
    }
}
