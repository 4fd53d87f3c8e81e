//! The leader's handling of forwarded requests, session revalidation and `sync`.

use base::{Mutant, Now, ServerId, is_planted};
use tree::Tree;
use wire::{ErrorCode, OpCode, SessionTouch, WriteRequest};

use super::{Caller, ServerCore};
use crate::leader_state::SyncWaiter;
use crate::member::{MemberEffect, Role};
use crate::message::{ForwardedRequest, PeerMessage};
use crate::replica::{Replica, WatchLock};
use crate::sink::Sink;

impl ServerCore {
    /// Handles a request that a learner has forwarded. A write always becomes a transaction, even
    /// if it fails, and the learner builds the reply from that transaction.
    pub(super) fn handle_forwarded(
        &mut self,
        tree: &Tree,
        now: Now,
        from: ServerId,
        forwarded: &ForwardedRequest,
    ) {
        let Some(Role::Leading(leader_state)) = self.member.as_mut().map(|member| &mut member.role)
        else {
            return;
        };
        let ForwardedRequest { session, cxid, .. } = *forwarded;
        let caller = Caller { session, cxid, identities: &forwarded.identities, conn: None };
        let (owner, has_ended) =
            (leader_state.owners.get(&session).copied(), leader_state.is_recently_closed(session));
        match OpCode::from_code(forwarded.op) {
            Some(OpCode::Sync) => {
                leader_state.queue_sync(SyncWaiter::Learner(from), self.pending.last_zxid());
            }
            Some(OpCode::CreateSession) => {
                leader_state.owners.insert(session, from);
                let timeout_ms =
                    forwarded.body.first_chunk().map_or(0, |ms| i32::from_be_bytes(*ms));
                // The learner has already negotiated the timeout, within its own limits.
                self.prepare_create_session(tree, now, &caller, timeout_ms);
            }
            Some(op) if op.is_write() => {
                let request = WriteRequest::decode(op, &forwarded.body, self.settings.limits);
                let request = request.as_ref().ok();
                let creates_ephemeral = || request.is_some_and(WriteRequest::makes_ephemeral);
                let rejection = match self.tracker.session(session) {
                    // closeSession is accepted from any server, and more than once.
                    _ if op == OpCode::CloseSession => None,
                    Some(tracked) if tracked.closing => Some(ErrorCode::SessionExpired),
                    None if self.may_be_local_elsewhere(session)
                        && !has_ended
                        && !creates_ephemeral() =>
                    {
                        None
                    }
                    None => Some(ErrorCode::SessionExpired),
                    // The session has moved to another server.
                    Some(_) if owner != Some(from) && !is_planted(Mutant::MovedSessionWrites) => {
                        Some(ErrorCode::SessionMoved)
                    }
                    Some(_) => None,
                };
                if let Some(code) = rejection {
                    return self.prepare_error(now, &caller, code);
                }
                self.prepare_decoded(tree, now, &caller, request);
            }
            Some(_) | None => self.prepare_error(now, &caller, ErrorCode::Unimplemented),
        }
    }

    /// Answers a learner whose client reconnects with an existing session. If the session is alive,
    /// that learner becomes its owner.
    pub(super) fn revalidate<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        from: ServerId,
        revalidation: SessionTouch,
        sink: &mut dyn Sink,
    ) {
        let SessionTouch { session, timeout_ms } = revalidation;
        let is_alive = self.tracker.session(session).is_some_and(|tracked| !tracked.closing);
        let Some(member) = &mut self.member else { return };
        let Role::Leading(leader_state) = &mut member.role else { return };
        let is_alive = is_alive || is_planted(Mutant::EndingSessionMoves);
        if is_alive && !is_planted(Mutant::MovedSessionUnowned) {
            leader_state.owners.insert(session, from);
        }
        member.push_effect(MemberEffect::Send(from, PeerMessage::Revalidated(session, is_alive)));
        if is_alive {
            self.tracker.track(session, timeout_ms, now.mono_ms);
            self.close_connection_of(replica, session, sink);
        }
    }

    /// Runs pause detection. Returns true while the leader must not expire sessions, because it was
    /// paused and learners have yet to report their active sessions.
    pub(super) fn check_pause(&mut self, now: Now) -> bool {
        let Some(Role::Leading(leader_state)) = self.role_mut() else { return false };
        leader_state.check_pause(now.mono_ms)
    }

    /// Restarts the timeouts of sessions that a learner has reported as active.
    pub(super) fn touch_sessions(&mut self, now: Now, touched: &[SessionTouch]) {
        if self.is_primary() {
            touched.iter().for_each(|touch| self.tracker.touch(touch.session, now.mono_ms));
        }
    }

    /// Answers each `sync` whose preceding transactions are applied and whose ping a quorum has
    /// answered.
    pub(super) fn complete_syncs<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        sink: &mut dyn Sink,
    ) {
        let applied = replica.tree.last_zxid();
        while let Some(Role::Leading(leader_state)) = self.role_mut()
            && let Some(waiter) = leader_state.pop_completed_sync(applied)
        {
            self.complete_sync(replica, waiter, sink);
        }
    }

    pub(super) fn complete_sync<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        waiter: SyncWaiter,
        sink: &mut dyn Sink,
    ) {
        match waiter {
            SyncWaiter::Client(conn) => self.reply_to_sync(replica, conn, sink),
            SyncWaiter::Reconnect(conn) => {
                if let Some(session) = self.connections.get(&conn).map(|it| it.session) {
                    self.establish(conn, session, sink);
                }
            }
            SyncWaiter::Learner(server) => {
                if let Some(member) = &mut self.member {
                    member.push_effect(MemberEffect::Send(server, PeerMessage::Synced));
                }
            }
        }
    }
}
