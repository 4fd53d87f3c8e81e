//! An observer master's handling of its observers' clients: it relays their requests to the leader,
//! and the leader's replies back.
//!
//! # Invariants
//! - Requests reach the leader in the order in which they have arrived here.
//! - A `sync` is answered after every INFORM that the leader's reply follows, and before any other.
//! - Once a session has moved, no write from its previous connection takes effect (C-101).

use alloc::vec::Vec;

use base::{Now, ServerId, SessionId};
use wire::{LeaseId, LeaseReply, LeaseRequest, OpCode, SessionTouch};

use super::{Context, ServerCore};
use crate::replication::{ForwardedRequest, LearnerSyncWaiter, PeerMessage};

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
        if !self.reserve_reply(cx.now, from) {
            return;
        }
        let Some(learner) = self.role.learner_mut() else { return };
        learner.relay.record_revalidation(touch.session, from);

        // The leader cannot tell this server from its observers, so it would still accept the
        // writes of the session's old connection here.
        self.close_connection_of(cx, touch.session);
        self.send_to_leader(PeerMessage::Revalidate(touch));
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

    pub(super) fn relay_lease_request(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        lease: LeaseId,
        mut request: LeaseRequest,
    ) {
        let Some(learner) = self.role.learner_mut() else { return };
        let is_open = |session| cx.replica.tree.has_session(session);
        learner.relay.record_lease_request(from, lease, &mut request, is_open);

        if let LeaseRequest::Attach { touch, .. } = request {
            self.close_connection_of(cx, touch.session);
        }
        self.send_to_leader(PeerMessage::LeaseRequest(lease, request));
    }

    /// Relays a message for a lease that is not this server's, unless its link has ended.
    pub(super) fn relay_lease_reply(&mut self, lease: LeaseId, reply: LeaseReply) {
        let Some(learner) = self.role.learner_mut() else { return };
        if let LeaseReply::Expired { session, .. } = reply {
            learner.relay.forget_session(session);
        }

        if learner.relay.has_lease(lease) {
            self.send(lease.server, PeerMessage::LeaseReply(lease, reply));
        }
    }

    /// Adds an observer's active sessions to the next ping reply, and sends that at once if it is full.
    pub(super) fn relay_touches(&mut self, touches: Vec<SessionTouch>) {
        if let Some(learner) = self.role.learner_mut() {
            learner.touched.extend(touches);
        }
        self.send_full_ping_replies();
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
