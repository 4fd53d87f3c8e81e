//! An observer master's handling of its observers' clients: it relays their requests to the leader,
//! and the leader's replies back.
//!
//! # Invariants
//! - Requests reach the leader in the order in which they have arrived here.
//! - A `sync` is answered after every INFORM that the leader's reply follows, and before any other.
//! - Once a session has moved, no write from its previous connection takes effect (C-101).

use alloc::vec::Vec;

use base::{Now, ServerId, SessionId};
use wire::{OpCode, SessionTouch};

use super::lead::TOUCH_BATCHES_MAX;
use super::{Context, ServerCore};
use crate::replication::{
    ForwardedRequest, LearnerSyncWaiter, PeerMessage, TouchBatch, TouchWaiter,
};

/// The most `sync` requests and revalidations that may await the leader's reply. An observer that
/// adds another is disconnected.
const AWAITED_MAX: usize = 1 << 18;

impl ServerCore {
    pub(super) fn relay_request(&mut self, now: Now, from: ServerId, request: ForwardedRequest) {
        let op = OpCode::from_code(request.op);
        if op == Some(OpCode::Sync) && !self.reserve_reply(now, from) {
            return;
        }
        let Some(learner) = self.role.learner_mut() else { return };
        let session = request.session;
        let request = match op {
            Some(OpCode::Sync) => {
                learner.syncs.push_back(LearnerSyncWaiter::Observer(Some(from)));
                request
            }
            Some(OpCode::CreateSession) => {
                learner.relay.record_created(session, from);
                request
            }
            // The leader accepts closeSession from any server.
            _ if op != Some(OpCode::CloseSession) && learner.relay.has_moved(session, from) => {
                ForwardedRequest::moved(session, request.cxid)
            }
            _ => request,
        };
        self.send_to_leader(PeerMessage::Request(request));
    }

    /// Relays the revalidation of a session whose client has reconnected to an observer.
    pub(super) fn relay_revalidation(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        touch: SessionTouch,
    ) {
        if self.reserve_reply(cx.now, from)
            && let Some(learner) = self.role.learner_mut()
        {
            learner.relay.record_revalidation(touch.session, from);
            self.close_connection_of(cx, touch.session);
            self.send_to_leader(PeerMessage::Revalidate(touch));
        }
    }

    /// Handles the leader's reply to a revalidation, this server's own or an observer's.
    pub(super) fn handle_verdict(&mut self, session: SessionId, is_valid: bool) {
        let Some(learner) = self.role.learner_mut() else { return };
        if !learner.relay.awaits_verdict(session) {
            learner.record_validity(session, is_valid);
        } else if let Some(observer) = learner.relay.take_revalidation(is_valid) {
            self.send(observer, PeerMessage::Revalidated(session, is_valid));
        }
    }

    /// Relays an observer's session touches, except those of sessions that have left it.
    pub(super) fn relay_touches(
        &mut self,
        cx: &Context<'_>,
        from: ServerId,
        mut batch: TouchBatch,
    ) {
        let Some(learner) = self.role.learner_mut() else { return };
        if learner.touch_waiters.len() + 1 >= TOUCH_BATCHES_MAX {
            return self.drop_overloading_learner(cx.now, from);
        }
        let relay = &mut learner.relay;
        let resumed = batch.resumed.iter().map(|touch| touch.session);
        for session in resumed.filter(|session| cx.replica.tree.has_session(*session)) {
            relay.record_resumed(session, from);
        }
        let mut moved: Vec<_> =
            batch.renewed.extract_if(.., |it| relay.has_moved(*it, from)).collect();
        let resumed = batch.resumed.extract_if(.., |it| relay.has_moved(it.session, from));
        moved.extend(resumed.map(|touch| touch.session));
        learner.touch_waiters.push_back(TouchWaiter::Observer(Some(from), moved));
        self.send_to_leader(PeerMessage::Touch(batch));
    }

    /// Handles the leader's reply to the oldest batch of touches, this server's own or an
    /// observer's.
    pub(super) fn handle_touch_reply(&mut self, cx: &mut Context<'_>, mut refused: Vec<SessionId>) {
        match self.role.learner_mut().and_then(|learner| learner.touch_waiters.pop_front()) {
            Some(TouchWaiter::Own) => self.handle_touched(cx, refused),
            Some(TouchWaiter::Observer(Some(observer), moved)) => {
                refused.extend(moved);
                self.send(observer, PeerMessage::Touched(refused));
            }
            Some(TouchWaiter::Observer(None, _)) | None => {}
        }
    }

    /// Reports active sessions at once while the observers' reports fill a ping reply.
    pub(super) fn report_excess_touches(&mut self) {
        while let Some(learner) = self.role.learner_mut().filter(|learner| learner.is_full()) {
            let touched = learner.take_touched();
            self.send_to_leader(PeerMessage::Pong(0, touched));
        }
    }

    /// Returns true if another reply may be awaited. Otherwise disconnects the observer.
    fn reserve_reply(&mut self, now: Now, observer: ServerId) -> bool {
        let Some(learner) = self.role.learner_mut() else { return false };
        let has_room = learner.syncs.len() + learner.relay.pending_revalidations() < AWAITED_MAX;
        if !has_room {
            self.drop_overloading_learner(now, observer);
        }
        has_room
    }
}
