//! The leader's handling of lease requests, its own too, and of sessions that change their owner.

use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid, mutant};
use wire::{LeaseId, LeaseReply, LeaseRequest, SessionDeadline, SessionTouch};

use super::{Context, ServerCore};
use crate::primary::Caller;
use crate::replication::{PeerMessage, Role};
use crate::sessions::{Holder, Move, move_cxid};

impl ServerCore {
    pub(super) fn handle_lease_request(
        &mut self,
        cx: &mut Context<'_>,
        from: Holder,
        request: LeaseRequest,
    ) {
        let Role::Leading(preparer, leader) = &mut self.role else { return };
        if let Some(learner) = from.link.filter(|_| leader.has_too_many_replies()) {
            return self.drop_overloading_learner(cx.now, learner);
        }

        let now_ms = cx.now.mono_ms;
        match request {
            LeaseRequest::Renew { resumed, adopted, stale_leader_ms } => {
                leader.owners.renew(from.lease, stale_leader_ms, now_ms);
                self.grant_renewal(from, &resumed, &adopted, now_ms);
            }
            LeaseRequest::Create { touch: SessionTouch { session, timeout_ms } } => {
                leader.owners.assign(session, None, (from.link, Some(from.lease)), now_ms);
                self.sessions.track(session, timeout_ms, now_ms);
                let caller = Caller::server(session);
                preparer.prepare_session(&cx.replica.tree, cx.now, caller, timeout_ms);
            }
            LeaseRequest::Attach { touch, conn } => self.handle_attach(cx, from, touch, conn),
            LeaseRequest::Release { session, idle_ms } => {
                self.handle_release(from, session, now_ms - i64::from(idle_ms));
            }
            LeaseRequest::Deadlines { owner, sessions } => {
                self.inherit_deadlines(owner, &sessions, now_ms)
            }
        }
    }

    /// Accepts the claims on sessions that have neither ended nor moved, and queues the grant.
    fn grant_renewal(
        &mut self,
        from: Holder,
        resumed: &[SessionTouch],
        adopted: &[SessionTouch],
        now_ms: i64,
    ) {
        let Some(leader) = self.role.leader_mut() else { return };

        let mut accepted = Vec::new();
        for (claims, is_held) in [(resumed, true), (adopted, false)] {
            for &SessionTouch { session, timeout_ms } in claims {
                if self.sessions.can_move(session)
                    && leader.owners.claim(session, from, is_held, now_ms)
                {
                    self.sessions.track(session, timeout_ms, now_ms);
                    accepted.push(session);
                }
            }
        }

        // The grant waits for a quorum's answer to a ping. A deposed leader could otherwise
        // promise to keep sessions that its successor expires.
        let granted = LeaseReply::Granted { accepted };
        let is_routine = resumed.is_empty() && adopted.is_empty();
        let deadline_ms = now_ms + self.failover.terms().heartbeat_wait_ms();
        let member = self.replication.member().filter(|_| is_routine);

        match member.and_then(|member| member.peer.heartbeat_due_by(deadline_ms)) {
            Some(heartbeat) => leader.queue_routine_reply(from, granted, heartbeat),
            None => leader.queue_reply(from, granted),
        }
    }

    /// Handles a member's report that it has closed the session's connection.
    fn handle_release(&mut self, from: Holder, session: SessionId, last_seen_ms: i64) {
        let Some(leader) = self.role.leader_mut() else { return };
        leader.moves.record_closed(session, from.lease);

        // Only the owner knows the last activity. An earlier owner's report would expire a session
        // that is in use elsewhere.
        if self.sessions.can_move(session)
            && leader.owners.release(session, from.lease, last_seen_ms)
        {
            let timeout_ms = self.sessions.timeout_ms(session);
            self.sessions.track(session, timeout_ms, last_seen_ms);
        }
    }

    /// Takes over the previous leader's deadlines, so that an election does not keep the sessions
    /// of dead clients alive.
    fn inherit_deadlines(&mut self, owner: LeaseId, deadlines: &[SessionDeadline], now_ms: i64) {
        let Some(leader) = self.role.leader_mut() else { return };

        for &SessionDeadline { session, remaining_ms } in deadlines {
            let timeout_ms = self.sessions.timeout_ms(session);
            let at_ms = now_ms + i64::from(remaining_ms);
            if self.sessions.can_move(session)
                && let Some(at_ms) = leader.owners.inherit(session, timeout_ms, owner, at_ms)
            {
                self.sessions.set_deadline(session, at_ms);
            }
        }
    }

    fn handle_attach(&mut self, cx: &mut Context<'_>, to: Holder, touch: SessionTouch, conn: i64) {
        let has_moved = self.move_session(cx, touch, to.link, Some(to.lease));
        let Role::Leading(preparer, leader) = &mut self.role else { return };
        if !has_moved {
            return leader.queue_reply(to, LeaseReply::Expired { session: touch.session, conn });
        }

        // The handshake waits for the old connection's writes. The client could otherwise find an
        // interrupted write absent, and see it appear later.
        let after = preparer.last_pending_of(touch.session).unwrap_or(Zxid::ZERO);
        mutant!(ReconnectDoesNotWait, let after = Zxid::ZERO);
        leader.moves.add(touch.session, Move { to, conn, after, since: preparer.last_zxid() });
    }

    /// Gives a session to a new connection behind the learner `link`, or else on this server, and
    /// fences its last one. Returns false if the session has ended.
    pub(super) fn move_session(
        &mut self,
        cx: &mut Context<'_>,
        SessionTouch { session, timeout_ms }: SessionTouch,
        link: Option<ServerId>,
        lease: Option<LeaseId>,
    ) -> bool {
        // The client of a closing session would rely on ephemerals that are about to be deleted.
        let can_move = self.sessions.can_move(session);
        mutant!(ClosingSessionMoves, let can_move = true);
        if !can_move {
            return false;
        }

        if link.is_some() {
            self.close_connection_of(cx, session);
        }
        self.fence_old_connection(cx, session, link, lease);

        let Some(leader) = self.role.leader_mut() else { return false };
        let old_timeout_ms = self.sessions.timeout_ms(session);
        let now_ms = cx.now.mono_ms;
        leader.owners.assign(session, Some(old_timeout_ms), (link, lease), now_ms);
        mutant!(MovedSessionUnowned, leader.owners.remove(session));
        self.sessions.track(session, timeout_ms, now_ms);
        true
    }

    /// Keeps a member from resuming the session's last connection under a later leader. `link` and
    /// `lease` are those of the new connection.
    fn fence_old_connection(
        &mut self,
        cx: &Context<'_>,
        session: SessionId,
        link: Option<ServerId>,
        lease: Option<LeaseId>,
    ) {
        let Some(leader) = self.role.leader_mut() else { return };

        // A member closes a session's connection itself before it attaches another.
        if let Some(old) = leader.owners.lease_of(session)
            && !lease.is_some_and(|new| new.continues(old))
        {
            self.revoke(session);
            self.log_move(cx, session, Some(old), link);
        } else if !self.failover.is_off() && leader.owners.is_inherited(session) {
            // A member that joins late must not take the new connection's transactions for the
            // results of the writes that it holds.
            self.log_move(cx, session, None, link);
        }
    }

    /// Prepares the transaction that records a move. With an `old` lease, it is also a fence.
    fn log_move(
        &mut self,
        cx: &Context<'_>,
        session: SessionId,
        old: Option<LeaseId>,
        to: Option<ServerId>,
    ) {
        mutant!(MovesNotLogged, return);

        let Role::Leading(preparer, leader) = &mut self.role else { return };
        let to = to.unwrap_or(ServerId(self.settings.server_id.into()));
        preparer.prepare_move(cx.now, session, move_cxid(to));

        if let Some(old) = old {
            leader.moves.add_fence(session, old, preparer.last_zxid());
        }
    }

    /// Asks the learner that has a lease on the session to close its connection. The message
    /// precedes any later grant, which therefore does not cover the session.
    pub(super) fn revoke(&mut self, session: SessionId) {
        if let Some(leader) = self.role.leader_mut()
            && let Some(lease) = leader.owners.lease_of(session)
            && let Some(link) = leader.owners.link_to(lease)
        {
            self.send(link, PeerMessage::LeaseReply(lease, LeaseReply::Revoke { session }));
        }
    }

    /// Sends each reply whose ping a quorum has answered.
    pub(super) fn send_lease_replies(&mut self, cx: &mut Context<'_>) {
        while let Some(leader) = self.role.leader_mut()
            && let Some((to, reply)) = leader.pop_confirmed_reply()
        {
            // The turn that handled the request may have read the clock before the request was sent.
            leader.owners.renew(to.lease, 0, cx.now.mono_ms);

            match to.link {
                Some(link) => self.send(link, PeerMessage::LeaseReply(to.lease, reply)),
                None => self.handle_lease_reply(cx, to.lease, reply),
            }
        }
    }
}
