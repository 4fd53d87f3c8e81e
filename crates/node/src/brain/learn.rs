//! What a learner does for its clients: it passes on what they want, and answers once it sees what has become of that.

use base::{Mutant, Now, SessionId, is_planted};
use tree::ConnId;
use wire::SessionTouch;

use super::Brain;
use crate::lane::{Asked, Queued};
use crate::member::{Order, Role};
use crate::relay::{Awaits, Renewal};
use crate::replica::{Replica, WatchLock};
use crate::said::{Errand, Said};
use crate::session::Handshake;
use crate::sink::Sink;
use crate::wards::Asker;

/// How often sessions are looked through at most, however often the leader asks.
const TOUCH_INTERVAL_MS: i64 = 100;

impl Brain {
    pub(super) fn connect_to_leader<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        conn: ConnId,
        handshake: &Handshake,
        sink: &mut dyn Sink,
    ) {
        let timeout_ms = self.settings.sessions.negotiate(handshake.timeout_ms);
        if handshake.session == SessionId::NONE {
            if handshake.last_zxid_seen > self.newest(&replica.tree) {
                // The client has seen a newer state, and must find another server.
                return self.end(conn, sink);
            }
            let session = self.new_session_id(&replica.tree);
            self.attach(conn, session);
            return self.announce(&replica.tree, now, conn, session, timeout_ms);
        }
        let session = handshake.session;
        if !handshake.password_matches {
            return self.refuse_session(conn, sink);
        }
        self.end_connection_of(replica, session, sink);
        self.attach(conn, session);
        if is_planted(Mutant::MovedSessionUnsynced) {
            self.tracker.track(session, timeout_ms, now.mono_ms);
            self.tell_leader(Said::Revalidate(SessionTouch { session, timeout_ms }));
            return self.establish(conn, session, sink);
        }
        let is_local = self.locals.session(session).is_some_and(|known| !known.closing);
        if let Some(Role::Learns(relay)) = self.role_mut() {
            relay.syncs.push_back(Awaits::Renewal(Renewal {
                conn,
                session,
                timeout_ms,
                seen: handshake.last_zxid_seen,
                is_valid: is_local.then_some(true),
            }));
        }
        if !is_local {
            self.tell_leader(Said::Revalidate(SessionTouch { session, timeout_ms }));
        }
        self.tell_leader(Said::Request(Errand::sync(session)));
    }

    /// A client wants to see all that was decided before.
    pub(super) fn sync(&mut self, asked: Asked) {
        let Asked { conn, ask, body } = &asked;
        let after = self.flight.last_zxid();
        match self.role_mut() {
            Some(Role::Leads(wards)) => wards.ask_for_sync(Asker::Client(*conn), after),
            Some(Role::Learns(relay)) => relay.syncs.push_back(Awaits::Client(*conn)),
            Some(Role::Idle | Role::Shows) | None => return,
        }
        self.queue(*conn, Queued::Sync(*ask, body.clone()));
        if !self.decides() {
            self.send_errand(asked);
        }
    }

    /// A client wants something that the leader decides.
    pub(super) fn pass_on(&mut self, asked: Asked) {
        self.queue(asked.conn, Queued::Passed(asked.ask));
        self.send_errand(asked);
    }

    fn send_errand(&mut self, asked: Asked) {
        let Asked { conn, ask, body } = asked;
        let Some(connection) = self.connections.get(&conn) else { return };
        let identities = connection.identities.to_vec();
        let (session, cxid, op) = (connection.session, ask.xid, ask.op.code());
        self.tell_leader(Said::Request(Errand { session, cxid, op, body, identities }));
    }

    pub(super) fn tell_leader(&mut self, said: Said) {
        if let Some(member) = &mut self.member
            && let Some(leader) = member.peer.follows()
        {
            member.order(Order::Tell(leader, said));
        }
    }

    /// The leader has answered the oldest sync.
    pub(super) fn synced<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        let Some(Role::Learns(relay)) = self.role_mut() else { return };
        match relay.syncs.pop_front() {
            Some(Awaits::Client(conn)) => self.answer_sync(replica, conn, sink),
            Some(Awaits::Renewal(renewal)) => self.renewed(replica, now, &renewal, sink),
            None => {}
        }
    }

    pub(super) fn answer_sync<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        sink: &mut dyn Sink,
    ) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.lane.note_synced();
            self.advance(replica, conn, sink);
        }
    }

    fn renewed<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        renewal: &Renewal,
        sink: &mut dyn Sink,
    ) {
        let Renewal { conn, session, timeout_ms, seen, is_valid } = *renewal;
        if self.by_session.get(&session) != Some(&conn) {
            // It has ended meanwhile, or its client has come once more.
            return;
        }
        if is_valid != Some(true) {
            return self.refuse_session(conn, sink);
        }
        self.track_again(session, timeout_ms, now);
        if seen > self.newest(&replica.tree) {
            // What was decided in this ensemble is here by now.
            return self.end(conn, sink);
        }
        self.establish(conn, session, sink);
    }

    /// Ends connections on which nothing was heard for a session's timeout: their clients are gone, or served elsewhere. What becomes of
    /// the sessions the leader decides.
    pub(super) fn drop_the_silent<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        let by_session = &self.by_session;
        let heard_ms = |session| sink.heard_ms(*by_session.get(&session)?);
        for session in self.tracker.expire(now.mono_ms, heard_ms) {
            self.end_connection_of(replica, session, sink);
            self.tracker.remove(session);
        }
    }

    /// Notes which sessions were heard of since the leader was last told.
    pub(super) fn note_touched(&mut self, now: Now, sink: &dyn Sink) {
        let by_session = &self.by_session;
        let Some(member) = &mut self.member else { return };
        let Role::Learns(relay) = &mut member.role else { return };
        let is_due = now.mono_ms - relay.touched_ms >= TOUCH_INTERVAL_MS && !relay.is_behind();
        if !is_due || is_planted(Mutant::TouchesUntold) {
            return;
        }
        let since_ms = core::mem::replace(&mut relay.touched_ms, now.mono_ms);
        for (session, conn) in by_session {
            let is_heard = sink.heard_ms(*conn).is_some_and(|heard_ms| heard_ms >= since_ms);
            if let (true, Some(tracked)) = (is_heard, self.tracker.session(*session)) {
                let timeout_ms = tracked.timeout_ms;
                relay.touched.push(SessionTouch { session: *session, timeout_ms });
            }
        }
    }

    /// Reports live sessions without being asked. The leader's pings wait behind proposals that
    /// are not read yet, and it would expire the sessions of clients that are being served here.
    pub(super) fn report_touches(&mut self, now: Now, sink: &dyn Sink) {
        self.note_touched(now, sink);
        let Some(Role::Learns(relay)) = self.role_mut() else { return };
        let touched = relay.take_touched();
        if !touched.is_empty() {
            // Ping number 0 confirms nothing.
            self.tell_leader(Said::Pong(0, touched));
        }
    }

    /// The connection that a session had on this server has ended: the leader is told with the next answer that it was there.
    pub(super) fn note_left(&mut self, session: SessionId, heard_ms: i64) {
        let Some(tracked) = self.tracker.session(session).copied() else { return };
        if let Some(Role::Learns(relay)) = self.role_mut() {
            if heard_ms >= relay.touched_ms {
                let timeout_ms = tracked.timeout_ms;
                relay.touched.push(SessionTouch { session, timeout_ms });
            }
            self.tracker.remove(session);
        }
    }
}
