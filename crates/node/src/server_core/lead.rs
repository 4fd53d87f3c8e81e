//! What a leader does for learners and their clients.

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
    /// Carries out what a learner's client wants. Whatever becomes of it is a transaction: the learner finds its answer in that.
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
                // The learner has agreed on it with its client, by its own limits.
                self.prepare_create_session(tree, now, &caller, timeout_ms);
            }
            Some(op) if op.is_write() => {
                let request = WriteRequest::decode(op, &forwarded.body, self.settings.limits);
                let request = request.as_ref().ok();
                let creates_ephemeral = || request.is_some_and(WriteRequest::makes_ephemeral);
                let rejection = match self.tracker.session(session) {
                    // It ends whoever says so, and however often.
                    _ if op == OpCode::CloseSession => None,
                    Some(tracked) if tracked.closing => Some(ErrorCode::SessionExpired),
                    None if self.may_be_local_elsewhere(session)
                        && !has_ended
                        && !creates_ephemeral() =>
                    {
                        None
                    }
                    None => Some(ErrorCode::SessionExpired),
                    // Its client speaks through another server by now.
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

    /// A client comes to a learner with a session that it has already.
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

    /// Whether this server has stood still: then learners have to be asked first who was there meanwhile.
    pub(super) fn check_pause(&mut self, now: Now) -> bool {
        let Some(Role::Leading(leader_state)) = self.role_mut() else { return false };
        leader_state.check_pause(now.mono_ms)
    }

    /// Learners have heard of these sessions.
    pub(super) fn touch_sessions(&mut self, now: Now, touched: &[SessionTouch]) {
        if self.is_primary() {
            touched.iter().for_each(|touch| self.tracker.touch(touch.session, now.mono_ms));
        }
    }

    /// Answers the syncs for which nothing more is to be waited.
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
