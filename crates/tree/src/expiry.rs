//! Session expiry with deadlines in buckets of one tick (Java: `SessionTrackerImpl`).
//!
//! A session never expires before its timeout, and a closing session never expires.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::SessionId;

use crate::sharded::{SHARDS, ShardedMap};

/// The most sessions that one call of [`SessionTracker::expire`] checks.
const CHECKS_MAX: usize = 1024;

/// Deadlines in buckets of one tick, so that a touch is cheap and a whole bucket expires at once.
///
/// A deadline is `(now + timeout) / tick + 1` ticks, so a session expires between its timeout and
/// one tick later (Java: `ExpiryQueue`).
#[derive(Clone, Debug)]
struct ExpiryQueue {
    tick_ms: i64,
    buckets: BTreeMap<i64, BTreeSet<SessionId>>,
}

impl ExpiryQueue {
    fn new(tick_ms: i64) -> ExpiryQueue {
        ExpiryQueue { tick_ms: tick_ms.max(1), buckets: BTreeMap::new() }
    }

    fn deadline(&self, last_seen_ms: i64, timeout_ms: i32) -> i64 {
        ((last_seen_ms + i64::from(timeout_ms)) / self.tick_ms + 1) * self.tick_ms
    }

    fn insert(&mut self, session: SessionId, deadline: i64) {
        self.buckets.entry(deadline).or_default().insert(session);
    }

    /// Takes the first session that is due, with its deadline.
    fn pop_due(&mut self, now_ms: i64) -> Option<(SessionId, i64)> {
        let mut bucket = self.buckets.first_entry().filter(|bucket| *bucket.key() <= now_ms)?;
        let first = (bucket.get_mut().pop_first()?, *bucket.key());

        // An empty bucket would stay first, and hide the due sessions after it.
        if bucket.get().is_empty() {
            bucket.remove();
        }
        Some(first)
    }

    fn remove(&mut self, session: SessionId, deadline: i64) {
        if let Some(bucket) = self.buckets.get_mut(&deadline) {
            bucket.remove(&session);
            if bucket.is_empty() {
                self.buckets.remove(&deadline);
            }
        }
    }
}

/// The local state of a session, in addition to the replicated session table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrackedSession {
    /// The negotiated timeout in milliseconds.
    pub timeout_ms: i32,
    /// True if the session's close is pending. Its requests are no longer accepted.
    pub closing: bool,
    /// When the session is checked next, on the monotonic clock.
    pub deadline: i64,
}

/// Tracks the live sessions and their deadlines.
///
/// Touches are lazy, so that requests write to no shared state. Each connection records when it
/// last received from its client, and the tracker reads that time only when the session's bucket is
/// due.
#[derive(Clone, Debug)]
pub struct SessionTracker {
    sessions: ShardedMap<SessionId, TrackedSession>,
    queue: ExpiryQueue,
}

impl SessionTracker {
    /// Creates an empty tracker. `tick_ms` is the width of a bucket.
    #[must_use]
    pub fn new(tick_ms: i64, hash_seed: u64) -> SessionTracker {
        SessionTracker { sessions: ShardedMap::new(hash_seed), queue: ExpiryQueue::new(tick_ms) }
    }

    /// The session, if it is tracked.
    #[must_use]
    pub fn session(&self, session: SessionId) -> Option<&TrackedSession> {
        self.sessions.get(&session)
    }

    /// Number of sessions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// True if no session is tracked.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Starts tracking a session, or updates its timeout. Either way it counts as active at
    /// `now_ms`.
    pub fn track(&mut self, session: SessionId, timeout_ms: i32, now_ms: i64) {
        let deadline = self.queue.deadline(now_ms, timeout_ms);
        let closing = self.sessions.get(&session).is_some_and(|known| known.closing);
        let tracked = TrackedSession { timeout_ms, closing, deadline };

        if let Some(before) = self.sessions.insert(session, tracked) {
            self.queue.remove(session, before.deadline);
        }
        self.queue.insert(session, deadline);
    }

    /// Extends the session's deadline for activity at `last_seen_ms`, for example when its
    /// connection closes. Never shortens the deadline.
    pub fn touch(&mut self, session: SessionId, last_seen_ms: i64) {
        let Some(tracked) = self.sessions.get(&session).filter(|tracked| !tracked.closing) else {
            return;
        };

        if self.queue.deadline(last_seen_ms, tracked.timeout_ms) > tracked.deadline {
            self.track(session, tracked.timeout_ms, last_seen_ms);
        }
    }

    /// Sets when a session that is not closing is checked next, without rounding to a tick.
    pub fn set_deadline(&mut self, session: SessionId, deadline: i64) {
        if let Some(tracked) = self.sessions.get_mut(&session).filter(|tracked| !tracked.closing) {
            self.queue.remove(session, tracked.deadline);
            tracked.deadline = deadline;
            self.queue.insert(session, deadline);
        }
    }

    /// Marks the session as closing, so that it does not also expire.
    pub fn set_closing(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            tracked.closing = true;
            self.queue.remove(session, tracked.deadline);
        }
    }

    /// Stops tracking a session.
    pub fn remove(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.remove(&session) {
            self.queue.remove(session, tracked.deadline);
        }
    }

    /// Stops tracking all sessions, and frees their memory.
    pub fn clear(&mut self) {
        self.sessions.clear();
        self.queue.buckets.clear();
    }

    /// The sessions, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (SessionId, &TrackedSession)> {
        (0..SHARDS).flat_map(|number| self.shard(number))
    }

    /// The number of shards. A session never moves to another one.
    pub const SHARDS: usize = SHARDS;

    /// The sessions of one shard, for a reader that releases its lock between shards.
    pub fn shard(&self, number: usize) -> impl Iterator<Item = (SessionId, &TrackedSession)> {
        self.sessions.shard(number).map(|(session, tracked)| (*session, tracked))
    }

    /// When the next bucket is due, on the monotonic clock.
    #[must_use]
    pub fn next_deadline(&self) -> Option<i64> {
        self.queue.buckets.keys().next().copied()
    }

    /// Returns the expired sessions. `last_seen_ms` gives the time of the last activity on a
    /// session's connection, if it has one. Sessions with recent activity move to a later bucket.
    ///
    /// It checks a bounded number of sessions. If more are due, the next deadline stays in the past.
    pub fn expire(
        &mut self,
        now_ms: i64,
        mut last_seen_ms: impl FnMut(SessionId) -> Option<i64>,
    ) -> Vec<SessionId> {
        let mut expired = Vec::new();
        for _ in 0..CHECKS_MAX {
            let Some((session, due)) = self.queue.pop_due(now_ms) else { break };
            let Some(tracked) = self.sessions.get_mut(&session) else {
                continue;
            };

            let new_deadline =
                last_seen_ms(session).map(|at| self.queue.deadline(at, tracked.timeout_ms));
            match new_deadline {
                Some(later) if later > due => {
                    tracked.deadline = later;
                    self.queue.insert(session, later);
                }
                Some(_) | None => expired.push(session),
            }
        }

        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;

    const S: SessionId = SessionId(1);

    #[test]
    fn a_session_expires_between_its_timeout_and_a_tick_later() {
        for start in 0..2000 {
            let mut tracker = SessionTracker::new(2000, 0);
            tracker.track(S, 5000, start);
            let due = tracker.next_deadline().expect("tracked");
            assert!((start + 5000..=start + 7000).contains(&due));
            assert_eq!(tracker.expire(due - 1, |_| None), []);
            assert_eq!(tracker.expire(due, |_| None), [S]);
        }
    }

    #[test]
    fn connection_activity_extends_the_session() {
        let mut tracker = SessionTracker::new(1000, 0);
        tracker.track(S, 5000, 0);
        assert_eq!(tracker.expire(6000, |_| Some(3000)), []);
        assert_eq!(tracker.next_deadline(), Some(9000));
        assert_eq!(tracker.expire(9000, |_| Some(3000)), vec![S]);
        tracker.remove(S);
        assert!(tracker.is_empty());
    }

    #[test]
    fn a_large_bucket_is_checked_in_slices() {
        let (mut tracker, mut expired) = (SessionTracker::new(1000, 0), Vec::new());
        (0..5000).for_each(|id| tracker.track(SessionId(id), 5000, 0));
        while tracker.next_deadline() == Some(6000) {
            let mut checks = 0;
            expired.extend(tracker.expire(6000, |session| {
                checks += 1;
                (session.0 % 2 == 1).then_some(3000)
            }));
            assert!((1..=CHECKS_MAX).contains(&checks));
        }
        assert!(expired.into_iter().eq((0..5000).step_by(2).map(SessionId)));
    }

    #[test]
    fn touch_extends_the_session() {
        let mut tracker = SessionTracker::new(1000, 0);
        tracker.track(S, 5000, 2000);
        tracker.touch(S, 1000);
        assert_eq!(tracker.next_deadline(), Some(8000));
        tracker.touch(S, 5500);
        assert_eq!(tracker.expire(10_999, |_| None), []);
        assert_eq!(tracker.expire(11_000, |_| None), [S]);
    }

    #[test]
    fn tracking_again_gives_a_new_timeout() {
        let mut tracker = SessionTracker::new(1000, 0);
        tracker.track(S, 5000, 0);
        tracker.track(S, 9000, 0);
        assert_eq!(tracker.next_deadline(), Some(10_000));
        assert_eq!(tracker.queue.buckets.len(), 1);
    }

    #[test]
    fn a_closing_session_does_not_expire() {
        let mut tracker = SessionTracker::new(1000, 0);
        tracker.track(S, 5000, 0);
        tracker.set_closing(S);
        tracker.touch(S, 3000);
        assert_eq!(tracker.next_deadline(), None);
        assert!(tracker.session(S).expect("tracked").closing);
    }
}
