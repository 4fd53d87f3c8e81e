//! The leader's record of where each session is connected, and of the leases that protect it from
//! expiry.
//!
//! A session without a record is *inherited*: it is older than the epoch, and any member may still
//! have a lease on it from an earlier leader.
//!
//! # Invariants
//! - A session's protection outlasts every lease under which a member may send to its client.
//! - A claim never takes a session from another process.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::{ServerId, SessionId, mutant};
use wire::{LeaseId, LeaseRequest, SessionDeadline};

use crate::failover::{LeaseTerms, MESSAGE_SESSIONS_MAX, interval_ms};

/// A lease, with the way to its member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Holder {
    pub(crate) lease: LeaseId,
    /// The learner that is the member or its observer master; `None` for the leader itself.
    pub(crate) link: Option<ServerId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Owner {
    /// Connected without a lease, through this learner or else to the leader.
    Unleased(Option<ServerId>),
    Leased(Holder),
    /// Not connected.
    Released,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Record {
    owner: Owner,
    /// The end of the protection for earlier owners.
    protected_until_ms: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LeaseRecord {
    renewed_ms: i64,
    /// The learner that reaches the member, until that link ends.
    link: Option<ServerId>,
    sessions: usize,
}

/// What has been reported about an inherited session. The two reports arrive in any order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Inheritance {
    /// From the previous leader: the session's last owner, and its deadline.
    deadline: Option<(LeaseId, i64)>,
    /// From a member: its lease, and the client's last activity there.
    release: Option<(LeaseId, i64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Owners {
    /// `None` if this server takes no part in fast failover, and so protects no session.
    terms: Option<LeaseTerms>,
    /// When the epoch was established.
    since_ms: i64,
    /// Until when an earlier leader that fell silent may serve clients.
    stale_leader_until_ms: i64,
    records: BTreeMap<SessionId, Record>,
    inherited: BTreeMap<SessionId, Inheritance>,
    /// The leases that have sessions.
    leases: BTreeMap<LeaseId, LeaseRecord>,
}

impl Owners {
    pub(crate) fn new(terms: Option<LeaseTerms>, now_ms: i64) -> Owners {
        Owners { terms, since_ms: now_ms, stale_leader_until_ms: now_ms, ..Owners::default() }
    }

    /// True if the session's writes must come from this learner.
    pub(crate) fn is_served_by(&self, session: SessionId, learner: ServerId) -> bool {
        matches!(
            self.owner(session),
            Some(Owner::Unleased(link) | Owner::Leased(Holder { link, .. })) if link == Some(learner)
        )
    }

    /// True if the session has been neither connected nor released in this epoch.
    pub(crate) fn is_inherited(&self, session: SessionId) -> bool {
        !self.records.contains_key(&session)
    }

    /// The lease that the session is attached to.
    pub(crate) fn lease_of(&self, session: SessionId) -> Option<LeaseId> {
        if let Owner::Leased(holder) = self.owner(session)? { Some(holder.lease) } else { None }
    }

    /// The learner that reaches a lease's member, unless the link of that lease has ended.
    pub(crate) fn link_to(&self, lease: LeaseId) -> Option<ServerId> {
        self.leases.get(&lease)?.link
    }

    /// Gives a session to a new connection, with or without a lease. `timeout_ms` is its timeout so
    /// far; `None` for a new session.
    pub(crate) fn assign(
        &mut self,
        session: SessionId,
        timeout_ms: Option<i32>,
        (link, lease): (Option<ServerId>, Option<LeaseId>),
        now_ms: i64,
    ) {
        if self.terms.is_none() && link.is_none() {
            // Without leases, only the writes from learners need a record.
            return self.remove(session);
        }

        let owner =
            lease.map_or(Owner::Unleased(link), |lease| Owner::Leased(Holder { lease, link }));

        // The previous owner may not know of the move, and send to the client until its lease ends.
        let protected_until_ms =
            timeout_ms.map_or(i64::MIN, |ms| self.leased_until_ms(session, ms));
        self.insert(session, Record { owner, protected_until_ms }, now_ms);
    }

    /// Attaches a connection that is older than its lease, unless the session has moved since.
    /// `is_held` tells whether it is also older than the link. Returns true if it did.
    pub(crate) fn claim(
        &mut self,
        session: SessionId,
        holder: Holder,
        is_held: bool,
        now_ms: i64,
    ) -> bool {
        let has_stayed = match self.owner(session) {
            // A connection from this epoch would have a record, so only a held one can lack it.
            None => is_held,
            Some(Owner::Unleased(link)) => !is_held && link == holder.link,
            Some(Owner::Leased(earlier)) => holder.lease.continues(earlier.lease),
            Some(Owner::Released) => false,
        };

        if has_stayed {
            self.change_owner(session, Owner::Leased(holder), now_ms);
        }
        has_stayed
    }

    pub(crate) fn renew(&mut self, lease: LeaseId, stale_leader_ms: i32, now_ms: i64) {
        if let Some(record) = self.leases.get_mut(&lease) {
            record.renewed_ms = record.renewed_ms.max(now_ms);
        }

        if let Some(terms) = self.terms
            && stale_leader_ms > 0
        {
            // An earlier leader fell silent before this epoch. A later report is about this leader.
            let until_ms =
                (now_ms + i64::from(stale_leader_ms)).min(self.since_ms + terms.stale_leader_ms());
            self.stale_leader_until_ms = self.stale_leader_until_ms.max(until_ms);
        }
    }

    /// Records that a member has closed the session's connection. Returns true if that member is
    /// known to have been the owner, so that the client's last activity was at `last_seen_ms`.
    pub(crate) fn release(
        &mut self,
        session: SessionId,
        lease: LeaseId,
        last_seen_ms: i64,
    ) -> bool {
        let owner = if self.records.contains_key(&session) {
            self.lease_of(session)
        } else {
            // The previous leader may name the owner only later, so `inherit` repeats this release.
            let inheritance = self.inherited.entry(session).or_default();
            inheritance.release = Some((lease, last_seen_ms));
            inheritance.deadline.map(|(owner, _)| owner)
        };

        let was_owner = owner.is_some_and(|owner| lease.continues(owner));
        if was_owner {
            self.change_owner(session, Owner::Released, last_seen_ms);
        }
        was_owner
    }

    /// Records the previous leader's owner and deadline of a session. Returns the deadline from now
    /// on, unless the session has been connected in this epoch.
    pub(crate) fn inherit(
        &mut self,
        session: SessionId,
        timeout_ms: i32,
        owner: LeaseId,
        deadline_ms: i64,
    ) -> Option<i64> {
        if self.records.contains_key(&session) {
            return None;
        }

        let inheritance = self.inherited.entry(session).or_default();
        inheritance.deadline = Some((owner, deadline_ms));

        // A release that has arrived first counts now, if it came from this owner.
        if let Some((lease, last_seen_ms)) = inheritance.release
            && self.release(session, lease, last_seen_ms)
        {
            return Some(last_seen_ms + i64::from(timeout_ms));
        }
        Some(deadline_ms)
    }

    /// The time before which the session must not expire, whatever its timeout says.
    pub(crate) fn protected_until_ms(&self, session: SessionId, timeout_ms: i32) -> i64 {
        let leased_until_ms = self.leased_until_ms(session, timeout_ms);
        let is_accounted_for =
            self.records.contains_key(&session) || self.inherited_deadline_ms(session).is_some();
        if is_accounted_for || self.terms.is_none() {
            return leased_until_ms;
        }

        // The client may be on the silent leader. ZooKeeper would keep its session for this long,
        // and clients such as Curator rely on that.
        leased_until_ms.max(self.stale_leader_until_ms + i64::from(timeout_ms))
    }

    /// The messages that hand these sessions, each with its timeout and deadline, to the next
    /// leader. A session without a lease is left out, because its last activity is unknown.
    pub(crate) fn deadlines(
        &self,
        sessions: impl Iterator<Item = (SessionId, i32, i64)>,
        now_ms: i64,
    ) -> Vec<LeaseRequest> {
        mutant!(ElectionRestartsTimeouts, return Vec::new());

        let mut by_owner: BTreeMap<LeaseId, Vec<SessionDeadline>> = BTreeMap::new();
        for (session, timeout_ms, deadline_ms) in sessions {
            if matches!(self.owner(session), Some(Owner::Unleased(_))) {
                continue;
            }

            let deadline_ms = deadline_ms.max(self.protected_until_ms(session, timeout_ms));
            let remaining_ms = interval_ms(now_ms, deadline_ms);
            let owner = self.sole_lease_of(session, now_ms).unwrap_or(LeaseId::NONE);
            by_owner.entry(owner).or_default().push(SessionDeadline { session, remaining_ms });
        }

        let messages = by_owner.iter().flat_map(|(&owner, sessions)| {
            let chunks = sessions.chunks(MESSAGE_SESSIONS_MAX);
            chunks.map(move |chunk| LeaseRequest::Deadlines { owner, sessions: chunk.to_vec() })
        });
        messages.collect()
    }

    /// The session's lease, unless that of an earlier owner may still run. The current owner's
    /// release says nothing about that one, and must not end its protection.
    fn sole_lease_of(&self, session: SessionId, now_ms: i64) -> Option<LeaseId> {
        let lease = self.lease_of(session)?;
        (self.records[&session].protected_until_ms <= now_ms).then_some(lease)
    }

    /// Records that a learner's link has ended. The next server on it may know no leases.
    pub(crate) fn forget_link(&mut self, learner: ServerId) {
        for lease in self.leases.values_mut() {
            lease.link.take_if(|link| *link == learner);
        }
    }

    /// Forgets a session that has closed.
    pub(crate) fn remove(&mut self, session: SessionId) {
        self.inherited.remove(&session);
        if let Some(Record { owner: Owner::Leased(holder), .. }) = self.records.remove(&session) {
            let lease = self.leases.get_mut(&holder.lease).expect("a lease outlasts its sessions");
            lease.sessions -= 1;
            if lease.sessions == 0 {
                self.leases.remove(&holder.lease);
            }
        }
    }

    fn owner(&self, session: SessionId) -> Option<Owner> {
        self.records.get(&session).map(|record| record.owner)
    }

    fn inherited_deadline_ms(&self, session: SessionId) -> Option<i64> {
        self.inherited.get(&session)?.deadline.map(|(_, deadline_ms)| deadline_ms)
    }

    /// When the client has given up every connection that a lease may cover.
    fn leased_until_ms(&self, session: SessionId, timeout_ms: i32) -> i64 {
        let Some(terms) = self.terms else { return i64::MIN };
        let protection_ms = terms.protection_ms(timeout_ms);

        match self.records.get(&session) {
            // Any renewal that an earlier leader has granted was sent before this epoch began.
            None => self.inherited_deadline_ms(session).unwrap_or(self.since_ms + protection_ms),
            Some(&Record { owner: Owner::Leased(holder), protected_until_ms }) => {
                protected_until_ms.max(self.leases[&holder.lease].renewed_ms + protection_ms)
            }
            Some(record) => record.protected_until_ms,
        }
    }

    /// Records a change within the process that has the session.
    fn change_owner(&mut self, session: SessionId, owner: Owner, now_ms: i64) {
        let protected_until_ms =
            self.records.get(&session).map_or(i64::MIN, |record| record.protected_until_ms);
        self.insert(session, Record { owner, protected_until_ms }, now_ms);
    }

    /// Replaces a session's record, which renews its lease.
    fn insert(&mut self, session: SessionId, record: Record, now_ms: i64) {
        self.remove(session);
        self.records.insert(session, record);

        if let Owner::Leased(Holder { lease, link }) = record.owner {
            let new = LeaseRecord { renewed_ms: now_ms, link, sessions: 0 };
            self.leases.entry(lease).or_insert(new).sessions += 1;
            self.renew(lease, 0, now_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_that_keeps_losing_this_leader_does_not_keep_a_session_alive() {
        let mut owners = Owners::new(Some(LeaseTerms { tick_ms: 2000, sync_limit_ms: 10_000 }), 0);
        owners.renew(LeaseId::NONE, 10_000, 35_000);
        assert_eq!(owners.protected_until_ms(SessionId(1), 30_000), 40_300);
    }
}
