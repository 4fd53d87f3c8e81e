//! Applies a member's [lease](crate::failover) to its connections. The shell withholds a
//! connection's output after the end of its lease
//! ([`ConnectionState::may_send`](crate::ConnectionState::may_send)).
//!
//! # Invariant
//! Each connection of a global session that closes under a lease is released. The leader would
//! otherwise keep that session alive for as long as the lease is renewed.

use alloc::vec::Vec;

use base::{Epoch, SessionId, Zxid, mutant};
use tree::ConnId;
use wire::{LeaseId, LeaseReply, LeaseRequest, SessionTouch};

use super::{Context, ServerCore};
use crate::client::{Connection, LeaseState};
use crate::failover::{Grant, MESSAGE_SESSIONS_MAX};
use crate::replication::{PeerMessage, Role};
use crate::sessions::Holder;

impl ServerCore {
    /// Follows the leader in turning fast failover on or off, and renews the lease if that is due.
    pub(super) fn maintain_lease(&mut self, cx: &mut Context<'_>) {
        let Some(member) = self.replication.member() else { return };
        let is_serving = matches!(self.role, Role::Leading(..) | Role::Learning(_));
        let Some(preceding) = member.peer.preceding_epoch().filter(|_| is_serving) else { return };

        match (member.peer.failover_timeout_ms(), self.failover.lease_id()) {
            (Some(_), None) => self.start_lease(cx, preceding),
            (None, Some(_)) => self.end_lease(cx),
            (Some(_), Some(_)) | (None, None) => {}
        }

        let now_ms = cx.now.mono_ms;
        if self.failover.is_renewal_due(now_ms)
            && !(self.is_idle() && self.failover.skip_renewal(now_ms))
        {
            self.renew_lease(cx);
        }
    }

    /// True if a renewal would decide nothing. A late grant keeps a leader from expiring sessions,
    /// and makes a member that is cut off refuse new clients.
    fn is_idle(&self) -> bool {
        let has_clients = self.connections.iter().next().is_some();
        let is_in_contact = self.replication.member().is_some_and(|it| it.peer.is_in_contact());
        !has_clients && self.sessions.global().is_empty() && is_in_contact
    }

    pub(super) fn start_lease(&mut self, cx: &mut Context<'_>, preceding: Epoch) {
        for request in self.failover.start_lease(preceding, cx.now.mono_ms) {
            self.send_lease_request(cx, request);
        }
    }

    fn end_lease(&mut self, cx: &mut Context<'_>) {
        self.failover.turn_off();

        for conn in self.connections.ids() {
            let Some((connection, _)) = self.connections.get_mut(conn) else { continue };
            match connection.lease_state() {
                // These wait for a lease reply, which this member would now ignore.
                LeaseState::Attaching { .. } | LeaseState::Held => self.close_connection(cx, conn),
                LeaseState::Leased => connection.end_lease(cx.sink),
                LeaseState::Unleased => {}
            }
        }
    }

    fn renew_lease(&mut self, cx: &mut Context<'_>) {
        let needs_claim = |connection: &&Connection| {
            matches!(connection.lease_state(), LeaseState::Unleased | LeaseState::Held)
                && connection.state.is_established()
                && !self.sessions.is_local(connection.session)
        };

        let mut claimed = Vec::new();
        let mut resumed = Vec::new();
        let mut adopted = Vec::new();
        let claims_max = if self.failover.may_claim() { MESSAGE_SESSIONS_MAX } else { 0 };
        for connection in self.connections.iter().filter(needs_claim).take(claims_max) {
            claimed.push(connection.state.id);
            let claims = if connection.is_held() { &mut resumed } else { &mut adopted };
            claims.push(connection.session_touch());
        }

        let stale_leader_ms = self.failover.stale_leader_ms(cx.now.mono_ms);
        self.failover.begin_renewal(cx.now.mono_ms, claimed);
        self.send_lease_request(cx, LeaseRequest::Renew { resumed, adopted, stale_leader_ms });
    }

    /// Puts a connection under the lease, and sends the `Create` or `Attach` that renews the lease
    /// for it. The handshake completes only after a quorum has confirmed the leader.
    pub(super) fn lease_connection(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        state: LeaseState,
        request: LeaseRequest,
    ) {
        let Some((connection, _)) = self.connections.get_mut(conn) else { return };
        let SessionTouch { session, timeout_ms } = connection.session_touch();

        let now_ms = cx.now.mono_ms;
        connection.state.touch(now_ms);
        connection.enter(state);
        connection.extend_lease(cx.sink, now_ms + self.failover.terms().duration_ms(timeout_ms));

        // Releases are repeated on a new link, where an old one would end the protection of this
        // connection.
        if let Some(releases) = self.failover.releases() {
            releases.cancel(session);
        }
        self.send_lease_request(cx, request);
    }

    /// Reports to the leader that a session has no connection here any more.
    pub(super) fn release_session(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        last_seen_ms: i64,
    ) {
        if let Some(releases) = self.failover.releases()
            && let Some(request) = releases.add(session, last_seen_ms, cx.now.mono_ms)
        {
            self.send_lease_request(cx, request);
        }
    }

    fn send_lease_request(&mut self, cx: &mut Context<'_>, request: LeaseRequest) {
        let Some(lease) = self.failover.lease_id() else { return };
        if self.role.preparer().is_some() {
            self.handle_lease_request(cx, Holder { lease, link: None }, request);
        } else {
            self.send_to_leader(PeerMessage::LeaseRequest(lease, request));
        }
    }

    pub(super) fn handle_lease_reply(
        &mut self,
        cx: &mut Context<'_>,
        lease: LeaseId,
        reply: LeaseReply,
    ) {
        if self.failover.lease_id() != Some(lease) {
            return self.relay_lease_reply(lease, reply);
        }

        match reply {
            LeaseReply::Granted { accepted } => self.handle_granted(cx, accepted),
            LeaseReply::Attached { conn, since } => {
                self.handle_attached(cx, ConnId(conn.cast_unsigned()), Some(since));
            }
            LeaseReply::Expired { conn, .. } => {
                self.handle_attached(cx, ConnId(conn.cast_unsigned()), None);
            }
            LeaseReply::Revoke { session } => self.close_connection_of(cx, session),
        }
    }

    /// Ends the handshake of a reconnect. `since` is `None` if the session has ended.
    fn handle_attached(&mut self, cx: &mut Context<'_>, conn: ConnId, since: Option<Zxid>) {
        let Some((connection, _)) = self.connections.get_mut(conn) else { return };
        let LeaseState::Attaching { last_zxid_seen } = connection.lease_state() else { return };
        let Some(since) = since else { return self.reject_session(cx, conn) };

        connection.enter(LeaseState::Leased);
        connection.attached_at = since;

        // The client's last server may have applied a proposal on a notice, before the leader
        // could commit it.
        let is_in_flight =
            self.visible_zxid(&cx.replica.tree) < last_zxid_seen && last_zxid_seen <= since;
        if is_in_flight {
            self.finish_reconnect_after_sync(conn, last_zxid_seen);
        } else {
            self.finish_reconnect(cx, conn, last_zxid_seen);
        }
    }

    /// Settles the claims of the renewal in flight, and extends the lease.
    fn handle_granted(&mut self, cx: &mut Context<'_>, mut accepted: Vec<SessionId>) {
        let now_ms = cx.now.mono_ms;
        let Some(Grant { claimed, releases }) = self.failover.handle_granted(now_ms) else {
            return;
        };
        for release in releases {
            self.send_lease_request(cx, release);
        }

        accepted.sort_unstable();
        for conn in claimed {
            self.settle_claim(cx, conn, &accepted);
        }

        // This comes last, so that it covers the connections that have just become leased.
        self.extend_connections(cx);
    }

    /// Resumes a claimed connection if its session is in the sorted `accepted`, or else closes it.
    fn settle_claim(&mut self, cx: &mut Context<'_>, conn: ConnId, accepted: &[SessionId]) {
        let Some(connection) = self.connections.get(conn) else { return };
        let SessionTouch { session, timeout_ms } = connection.session_touch();

        if accepted.binary_search(&session).is_err() {
            // A client whose closeSession is in flight gets that reply first.
            let awaits_close = !connection.is_held() && connection.requests.closes_session();
            if !awaits_close {
                self.abandon_connection(cx, conn, "its session has moved or ended");
            }
            return;
        }

        if self.sessions.is_alive(session) {
            // A new leader has restarted the timeouts of its own clients too.
            self.sessions.track(session, timeout_ms, connection.state.last_seen_ms());
        }
        self.resume_connection(cx, conn, LeaseState::Leased);
    }

    /// Applies the last grant, or the member's lag, to the connections that the leader has accepted
    /// or is about to.
    fn extend_connections(&mut self, cx: &mut Context<'_>) {
        let had_fallen_back = self.failover.has_fallen_back();
        for connection in self.connections.iter() {
            mutant!(
                IdleLeaseEnds,
                if connection.state.last_seen_ms() < cx.now.mono_ms - 999 {
                    continue;
                }
            );
            if matches!(connection.lease_state(), LeaseState::Leased | LeaseState::Attaching { .. })
                && let Some(until_ms) = self.failover.extend_service(connection.timeout_ms)
            {
                connection.extend_lease(cx.sink, until_ms);
            }
        }

        if !had_fallen_back && self.failover.has_fallen_back() {
            cx.sink.on_lease_fallback();
        }
    }

    /// Closes the connections whose leases have ended while no leader answers. Their clients have
    /// two thirds of their timeouts left to reach another server.
    pub(super) fn close_ended_leases(&mut self, cx: &mut Context<'_>) {
        let now_ms = cx.now.mono_ms;
        if !self.failover.take_scan(now_ms) {
            return;
        }

        // A member that only lags falls back first, and so keeps its connections.
        let working_ms =
            self.replication.member().and_then(|member| member.peer.leader_working_ms());
        self.failover.observe_leader(working_ms);
        self.extend_connections(cx);

        let has_ended = |it: &&Connection| it.state.lease_until_ms().is_some_and(|ms| ms < now_ms);
        let ended = self.connections.iter().filter(has_ended).map(|it| (it.state.id, it.session));
        for (conn, session) in ended.collect::<Vec<_>>() {
            if let Some(releases) = self.failover.releases() {
                releases.defer(session);
            }
            self.abandon_connection(cx, conn, "no leader has renewed the lease");
        }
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
}
