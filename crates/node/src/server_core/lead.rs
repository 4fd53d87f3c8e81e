//! The leader's handling of forwarded requests, session revalidation and `sync`.

use base::{Now, ServerId, mutant};
use wire::admin::OPERATOR_CXID;
use wire::{ErrorCode, OpCode, Reader, SessionTouch, WriteRequest};
use zab::{Input, PeerFault};

use super::{Context, ServerCore};
use crate::primary::Caller;
use crate::replication::{Effect, ForwardedRequest, PeerMessage, Role, SyncWaiter};

impl ServerCore {
    /// Handles a request that a learner has forwarded. A write always becomes a transaction, even
    /// if it fails, and the learner builds the reply from that transaction.
    pub(super) fn handle_forwarded(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        request: &ForwardedRequest,
    ) {
        let ForwardedRequest { session, cxid, .. } = *request;
        let Role::Leading(preparer, leader) = &mut self.role else { return };
        let tree = &cx.replica.tree;
        let now = cx.now;
        let caller = Caller { session, cxid, identities: &request.identities };

        match OpCode::from_code(request.op) {
            Some(OpCode::Sync) => {
                let member = self.replication.member();
                if member.is_some_and(|member| member.peer.sends_cumulative_commits(from)) {
                    leader.cumulative_followers.insert(from);
                }

                let is_confirmed = member.is_some_and(|member| member.peer.is_confirmed_by(from));
                leader.queue_forwarded_sync(from, preparer.last_zxid(), is_confirmed);

                // Without a ping or a pending transaction, nothing else would complete it.
                if is_confirmed {
                    self.complete_syncs(cx);
                }
            }
            Some(OpCode::CreateSession) => {
                leader.owners.assign(session, None, (Some(from), None), now.mono_ms);
                // The learner has already negotiated the timeout, within its own limits.
                let timeout_ms = request.body.first_chunk().map_or(0, |ms| i32::from_be_bytes(*ms));
                self.sessions.track(session, timeout_ms, now.mono_ms);
                preparer.prepare_session(tree, now, caller, timeout_ms);
            }
            Some(OpCode::CloseSession) if cxid == OPERATOR_CXID => {
                self.prepare_forced_close(cx, session);
            }
            // closeSession is accepted from any server, and more than once.
            Some(OpCode::CloseSession) => {
                self.sessions.set_closing(session);
                preparer.close_session(tree, now, caller);
            }
            Some(OpCode::Admin) => {
                if let Ok(request) = Reader::new(&request.body, self.settings.limits).read() {
                    self.handle_password_request(cx, request);
                }
            }
            Some(op) if op.is_write() => {
                self.prepare_forwarded_write(cx, from, request, op, caller)
            }
            Some(_) | None => preparer.prepare_error(now, caller, ErrorCode::Unimplemented),
        }
    }

    fn prepare_forwarded_write(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        request: &ForwardedRequest,
        op: OpCode,
        caller: Caller<'_>,
    ) {
        let write = WriteRequest::decode(op, &request.body, self.settings.limits);
        let write = write.as_ref().ok();
        let rejection = self.find_session_error(from, request, write);

        let Some(preparer) = self.role.preparer_mut() else { return };
        let has_member_on_3_4 = self.replication.has_member_on_3_4();
        preparer.limit_entries(&self.settings.rules, has_member_on_3_4);

        match (rejection, write) {
            (Some(code), _) => preparer.prepare_error(cx.now, caller, code),
            // The old member could not read the transaction (C-221).
            (None, Some(write)) if has_member_on_3_4 && write.is_after_3_4() => {
                preparer.prepare_error(cx.now, caller, ErrorCode::Unimplemented);
            }
            (None, Some(WriteRequest::Reconfig(reconfig))) => {
                self.start_reconfig(cx, caller, reconfig);
            }
            (None, _) => preparer.prepare_request(&cx.replica.tree, cx.now, caller, write),
        }
    }

    /// The error of a forwarded write whose session may not write through this learner.
    fn find_session_error(
        &self,
        from: ServerId,
        request: &ForwardedRequest,
        write: Option<&WriteRequest<'_>>,
    ) -> Option<ErrorCode> {
        let Role::Leading(_, leader) = &self.role else { return None };
        let session = request.session;

        match self.sessions.global().session(session) {
            Some(tracked) if tracked.closing => Some(ErrorCode::SessionExpired),
            Some(_) => {
                // A write from an earlier connection could run after the client's later ones.
                let is_owner = leader.owners.is_served_by(session, from) && !request.is_moved();
                mutant!(MovedSessionWrites, let is_owner = true);
                (!is_owner).then_some(ErrorCode::SessionMoved)
            }
            None => {
                // No transaction ends a local session, so its ephemeral would never be deleted.
                let is_local = self.may_be_local_elsewhere(session)
                    && !leader.is_recently_closed(session)
                    && !write.is_some_and(WriteRequest::makes_ephemeral);
                (!is_local).then_some(ErrorCode::SessionExpired)
            }
        }
    }

    /// Answers a learner whose client reconnects with an existing session. If the session is alive,
    /// that learner becomes its owner.
    pub(super) fn revalidate(&mut self, cx: &mut Context<'_>, from: ServerId, touch: SessionTouch) {
        let is_alive = self.move_session(cx, touch, Some(from), None);
        self.send(from, PeerMessage::Revalidated(touch.session, is_alive));
    }

    /// Disconnects a learner that has too many requests waiting for a reply.
    pub(super) fn drop_overloading_learner(&mut self, now: Now, learner: ServerId) {
        if let Some(member) = self.replication.member_mut() {
            member.push_effect(Effect::Disconnect(learner, Some(PeerFault::RelayFull)));
            member.handle_zab_input(&mut self.role, now, Input::Disconnected(learner));
        }
    }

    /// Answers each `sync` whose preceding transactions are applied, and for which a quorum has
    /// confirmed this leader.
    pub(super) fn complete_syncs(&mut self, cx: &mut Context<'_>) {
        let applied = cx.replica.tree.last_zxid();
        while let Some(leader) = self.role.leader_mut()
            && let Some(waiter) = leader.pop_completed_sync(applied)
        {
            self.complete_sync(cx, waiter);
        }
    }

    pub(super) fn complete_sync(&mut self, cx: &mut Context<'_>, waiter: SyncWaiter) {
        match waiter {
            SyncWaiter::Client(conn) => self.reply_to_sync(cx, conn),
            SyncWaiter::Reconnect(conn) => self.establish(cx, conn),
            SyncWaiter::Learner(learner) => self.send(learner, PeerMessage::Synced),
        }
    }

    pub(super) fn send(&mut self, to: ServerId, message: PeerMessage) {
        if let Some(member) = self.replication.member_mut() {
            member.push_effect(Effect::Send(to, message));
        }
    }
}
