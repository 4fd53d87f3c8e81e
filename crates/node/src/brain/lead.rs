//! What a leader does for learners and their clients.

use base::{Mutant, Now, ServerId, is_planted};
use tree::Tree;
use wire::{ErrorCode, OpCode, SessionTouch, WriteRequest};

use super::{Brain, Caller};
use crate::member::{Order, Role};
use crate::replica::{Replica, WatchLock};
use crate::said::{Errand, Said};
use crate::sink::Sink;
use crate::wards::Asker;

impl Brain {
    /// Carries out what a learner's client wants. Whatever becomes of it is a transaction: the learner finds its answer in that.
    pub(super) fn run_errand(&mut self, tree: &Tree, now: Now, from: ServerId, errand: &Errand) {
        let Some(Role::Leads(wards)) = self.member.as_mut().map(|member| &mut member.role) else {
            return;
        };
        let Errand { session, cxid, .. } = *errand;
        let caller = Caller { session, cxid, identities: &errand.identities, conn: None };
        let (owner, has_ended) = (wards.owners.get(&session).copied(), wards.has_ended(session));
        match OpCode::from_code(errand.op) {
            Some(OpCode::Sync) => {
                wards.ask_for_sync(Asker::Learner(from), self.flight.last_zxid());
            }
            Some(OpCode::CreateSession) => {
                wards.owners.insert(session, from);
                let timeout_ms = errand.body.first_chunk().map_or(0, |ms| i32::from_be_bytes(*ms));
                // The learner has agreed on it with its client, by its own limits.
                self.begin_session(tree, now, &caller, timeout_ms);
            }
            Some(op) if op.is_write() => {
                let request = WriteRequest::decode(op, &errand.body, self.settings.limits);
                let request = request.as_ref().ok();
                let owns = || request.is_some_and(WriteRequest::makes_ephemeral);
                let refusal = match self.tracker.session(session) {
                    // It ends whoever says so, and however often.
                    _ if op == OpCode::CloseSession => None,
                    Some(tracked) if tracked.closing => Some(ErrorCode::SessionExpired),
                    None if self.may_be_local_elsewhere(session) && !has_ended && !owns() => None,
                    None => Some(ErrorCode::SessionExpired),
                    // Its client speaks through another server by now.
                    Some(_) if owner != Some(from) && !is_planted(Mutant::MovedSessionWrites) => {
                        Some(ErrorCode::SessionMoved)
                    }
                    Some(_) => None,
                };
                if let Some(code) = refusal {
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
        wanted: SessionTouch,
        sink: &mut dyn Sink,
    ) {
        let SessionTouch { session, timeout_ms } = wanted;
        let is_alive = self.tracker.session(session).is_some_and(|tracked| !tracked.closing);
        let Some(member) = &mut self.member else { return };
        let Role::Leads(wards) = &mut member.role else { return };
        let is_alive = is_alive || is_planted(Mutant::EndingSessionMoves);
        if is_alive && !is_planted(Mutant::MovedSessionUnowned) {
            wards.owners.insert(session, from);
        }
        member.order(Order::Tell(from, Said::Revalidated(session, is_alive)));
        if is_alive {
            self.tracker.track(session, timeout_ms, now.mono_ms);
            self.end_connection_of(replica, session, sink);
        }
    }

    /// Whether this server has stood still: then learners have to be asked first who was there meanwhile.
    pub(super) fn is_late(&mut self, now: Now) -> bool {
        let Some(Role::Leads(wards)) = self.role_mut() else { return false };
        wards.is_late(now.mono_ms)
    }

    /// Learners have heard of these sessions.
    pub(super) fn touch(&mut self, now: Now, touched: &[SessionTouch]) {
        if self.decides() {
            touched.iter().for_each(|touch| self.tracker.touch(touch.session, now.mono_ms));
        }
    }

    /// Answers the syncs for which nothing more is to be waited.
    pub(super) fn answer_syncs<L: WatchLock>(&mut self, replica: &Replica<L>, sink: &mut dyn Sink) {
        let applied = replica.tree.last_zxid();
        while let Some(Role::Leads(wards)) = self.role_mut()
            && let Some(asker) = wards.next_synced(applied)
        {
            self.answer_asker(replica, asker, sink);
        }
    }

    pub(super) fn answer_asker<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        asker: Asker,
        sink: &mut dyn Sink,
    ) {
        match asker {
            Asker::Client(conn) => self.answer_sync(replica, conn, sink),
            Asker::Renewal(conn) => {
                if let Some(session) = self.connections.get(&conn).map(|it| it.session) {
                    self.establish(conn, session, sink);
                }
            }
            Asker::Learner(server) => {
                if let Some(member) = &mut self.member {
                    member.order(Order::Tell(server, Said::Synced));
                }
            }
        }
    }
}
