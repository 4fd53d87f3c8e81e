//! The sessions that a server knows: their ids and timeouts and, on a leader, their [`Owners`] and
//! [`Moves`].
//!
//! # Invariant
//! A session is global or local, never both.

mod ids;
#[cfg(test)]
mod model_check;
mod moves;
mod owners;

use alloc::vec::Vec;

use base::{Now, SessionId, mutant};
use tree::{SessionTracker, TrackedSession, Tree};
use wire::Passwords;

use self::ids::SessionIds;
pub(crate) use self::moves::{Move, Moves, is_move, move_cxid};
pub(crate) use self::owners::{Holder, Owners};
use crate::settings::Settings;

pub(crate) struct Sessions {
    ids: SessionIds,
    /// All global sessions on the primary; those of its own connections on a learner.
    global: SessionTracker,
    /// The sessions that no other server knows.
    local: SessionTracker,
}

impl Sessions {
    pub(crate) fn new(settings: &Settings, hash_seed: u64, now: Now) -> Sessions {
        Sessions {
            ids: SessionIds::new(settings.server_id, now),
            global: SessionTracker::new(settings.tick_ms, hash_seed),
            local: SessionTracker::new(settings.tick_ms, hash_seed),
        }
    }

    pub(crate) fn global(&self) -> &SessionTracker {
        &self.global
    }

    pub(crate) fn local(&self) -> &SessionTracker {
        &self.local
    }

    /// Looks up a session, global or local.
    pub(crate) fn get(&self, session: SessionId) -> Option<&TrackedSession> {
        self.global.session(session).or_else(|| self.local.session(session))
    }

    pub(crate) fn is_alive(&self, session: SessionId) -> bool {
        self.get(session).is_some_and(|tracked| !tracked.closing)
    }

    pub(crate) fn is_local(&self, session: SessionId) -> bool {
        !self.local.is_empty() && self.local.session(session).is_some()
    }

    /// True if the session is global and not closing, so that any server may serve it.
    pub(crate) fn can_move(&self, session: SessionId) -> bool {
        self.is_alive(session) && !self.is_local(session)
    }

    /// The session's timeout; 0 if it is unknown.
    pub(crate) fn timeout_ms(&self, session: SessionId) -> i32 {
        self.get(session).map_or(0, |tracked| tracked.timeout_ms)
    }

    pub(crate) fn new_id(&mut self, tree: &Tree, passwords: Passwords) -> SessionId {
        loop {
            let session = passwords.apply_mark(self.ids.next());
            // The wall clock may have gone back since an earlier process created its sessions.
            let is_taken = self.get(session).is_some() || tree.has_session(session);
            if session != SessionId::NONE && !is_taken {
                return session;
            }
        }
    }

    /// Sets a session's timeout, and counts it from `last_seen_ms`. An unknown session is global.
    pub(crate) fn track(&mut self, session: SessionId, timeout_ms: i32, last_seen_ms: i64) {
        self.tracker_of(session).track(session, timeout_ms, last_seen_ms);
    }

    pub(crate) fn track_local(&mut self, session: SessionId, timeout_ms: i32, now_ms: i64) {
        assert!(self.global.session(session).is_none(), "global session {session} becomes local");
        self.local.track(session, timeout_ms, now_ms);
    }

    /// Records activity. It never shortens the session's life.
    pub(crate) fn touch(&mut self, session: SessionId, last_seen_ms: i64) {
        self.tracker_of(session).touch(session, last_seen_ms);
    }

    pub(crate) fn set_deadline(&mut self, session: SessionId, deadline_ms: i64) {
        self.global.set_deadline(session, deadline_ms);
    }

    pub(crate) fn set_closing(&mut self, session: SessionId) {
        self.tracker_of(session).set_closing(session);
    }

    pub(crate) fn remove(&mut self, session: SessionId) {
        self.tracker_of(session).remove(session);
    }

    pub(crate) fn clear_global(&mut self) {
        self.global.clear();
    }

    pub(crate) fn clear(&mut self) {
        self.global.clear();
        self.local.clear();
    }

    /// Replaces the global sessions with those of the tree, each with its full timeout.
    pub(crate) fn load(&mut self, tree: &Tree, now_ms: i64) {
        self.global.clear();
        mutant!(SessionsForgotten, return);

        for (session, timeout_ms) in tree.sessions() {
            mutant!(HalfTimeAfterStart, let timeout_ms = timeout_ms / 2);
            self.global.track(session, timeout_ms, now_ms);
            if timeout_ms == 0 {
                // The session has begun to end in steps (C-051).
                self.global.set_closing(session);
            }
        }
    }

    /// Takes the global sessions whose timeouts have passed. `last_seen_ms` gives the last activity
    /// on a session's connection.
    pub(crate) fn take_idle_global(
        &mut self,
        now_ms: i64,
        last_seen_ms: impl FnMut(SessionId) -> Option<i64>,
    ) -> Vec<SessionId> {
        self.global.expire(now_ms, last_seen_ms)
    }

    /// Takes the local sessions whose timeouts have passed.
    pub(crate) fn take_idle_local(
        &mut self,
        now_ms: i64,
        last_seen_ms: impl FnMut(SessionId) -> Option<i64>,
    ) -> Vec<SessionId> {
        self.local.expire(now_ms, last_seen_ms)
    }

    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        self.global.next_deadline().into_iter().chain(self.local.next_deadline()).min()
    }

    fn tracker_of(&mut self, session: SessionId) -> &mut SessionTracker {
        if self.is_local(session) { &mut self.local } else { &mut self.global }
    }
}
