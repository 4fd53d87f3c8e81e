//! The sessions that have left a member, until the leader is known to have heard of that.
//!
//! # Invariant
//! No session here has a connection on this member, so a release can be repeated at any time.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::SessionId;
use wire::LeaseRequest;

use super::terms::interval_ms;

/// At most this much of a member's time without a leader counts as a client's idle time. After that,
/// the client may have found no server at all.
const OUTAGE_MS: i64 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Release {
    last_seen_ms: i64,
    closed_ms: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Releases {
    unconfirmed: BTreeMap<SessionId, Release>,
    /// The sessions whose connections were closed for lack of a lease. Their clients may have no
    /// server to go to, so their timeouts begin only at the next grant.
    deferred: BTreeSet<SessionId>,
}

impl Releases {
    pub(super) fn is_empty(&self) -> bool {
        self.unconfirmed.is_empty() && self.deferred.is_empty()
    }

    /// Records that a session's connection has closed. Returns the release, unless it is deferred.
    pub(crate) fn add(
        &mut self,
        session: SessionId,
        last_seen_ms: i64,
        now_ms: i64,
    ) -> Option<LeaseRequest> {
        if self.deferred.contains(&session) {
            return None;
        }

        self.unconfirmed.insert(session, Release { last_seen_ms, closed_ms: now_ms });
        Some(LeaseRequest::Release { session, idle_ms: interval_ms(last_seen_ms, now_ms) })
    }

    /// Defers the release of a session whose connection is about to be closed.
    pub(crate) fn defer(&mut self, session: SessionId) {
        self.deferred.insert(session);
    }

    /// Forgets a session that has a connection here again.
    pub(crate) fn cancel(&mut self, session: SessionId) {
        self.unconfirmed.remove(&session);
        self.deferred.remove(&session);
    }

    /// Records the grant of a renewal that was sent at `sent_ms`. Returns the deferred releases.
    pub(super) fn confirm(&mut self, sent_ms: i64, now_ms: i64) -> Vec<LeaseRequest> {
        // A link keeps its order, so the leader has every release from before that renewal.
        self.unconfirmed.retain(|_, release| release.closed_ms >= sent_ms);

        let mut releases = Vec::new();
        for session in core::mem::take(&mut self.deferred) {
            releases.extend(self.add(session, now_ms, now_ms));
        }
        releases
    }

    /// The releases that an earlier link may have lost.
    pub(super) fn repeat(&self, now_ms: i64) -> impl Iterator<Item = LeaseRequest> {
        self.unconfirmed.iter().map(move |(&session, release)| LeaseRequest::Release {
            session,
            idle_ms: interval_ms(release.last_seen_ms, now_ms.min(release.closed_ms + OUTAGE_MS)),
        })
    }
}
