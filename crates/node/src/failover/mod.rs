//! A member's side of fast failover: its lease, and the time between two leaders.
//!
//! A member sends to its clients only while it has a lease, during which no leader expires their
//! sessions. `docs/internals/failover.md` has the argument, and `sessions` the leader's side. A
//! member whose grants are merely late falls back to ZooKeeper's behavior ([`lag`]).
//!
//! # Invariants
//! - Grants arrive in the order of their renewals, and a lease counts from when its renewal was *sent*.
//! - Each link to a leader has a new [`LeaseId`].

mod lag;
mod releases;
mod terms;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use base::{Epoch, ServerId};
use tree::ConnId;
use wire::{LeaseId, LeaseRequest};

use self::lag::Lag;
use self::releases::Releases;
pub(crate) use self::terms::{LeaseTerms, interval_ms};

/// The most sessions in one message, which keeps its packet small.
pub(crate) const MESSAGE_SESSIONS_MAX: usize = 50_000;

/// The most renewals in flight, which is half an hour of lag with the usual `tickTime`.
const IN_FLIGHT_MAX: usize = 4096;

/// No connection is given up before the member has waited this long for a leader's answer. A lease
/// may have ended only because this process was paused.
const GRACE_MS: i64 = 300;

/// The interval between scans for ended leases, while no leader answers.
const SCAN_MS: i64 = 100;

/// How long connections are held without a new leader, where ZooKeeper would have closed them.
const SEARCH_MS: i64 = 800;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Failover {
    state: State,
    terms: LeaseTerms,
    /// The current or the last lease.
    id: LeaseId,
    releases: Releases,
    /// When the connections are next scanned for ended leases, if no leader has answered by then.
    scan_at_ms: i64,
    /// Until when a leader that this member has left for its silence may still serve clients.
    stale_leader_until_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    /// The server treats its clients as ZooKeeper does.
    Off,
    Leased(Lease),
    Suspended(Suspension),
    /// The held connections are closed, and the next leader has yet to learn of that.
    Abandoned(Suspension),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Lease {
    /// When the last granted renewal was sent, or else when the lease began.
    granted_ms: i64,
    has_grant: bool,
    renew_at_ms: i64,
    /// When each renewal in flight was sent. Only a lagging member has more than one.
    in_flight: VecDeque<i64>,
    /// The connections that the oldest of them claims.
    claimed: Vec<ConnId>,
    lag: Lag,
}

impl Lease {
    fn is_grant_late(&self, now_ms: i64) -> bool {
        self.in_flight.front().is_some_and(|sent_ms| now_ms - sent_ms >= GRACE_MS)
    }
}

/// The time between a member's loss of its leader and its next established epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Suspension {
    /// The epoch in which the writes in flight were sent.
    pub(crate) epoch: Epoch,
    pub(crate) since_ms: i64,
    /// True if ZooKeeper would still follow the leader, and serve these clients.
    pub(crate) is_early: bool,
    /// If this member has led, its deadlines of the sessions, for the next leader.
    pub(crate) deadlines: Vec<LeaseRequest>,
}

/// A granted renewal.
pub(crate) struct Grant {
    pub(crate) claimed: Vec<ConnId>,
    /// The releases that have waited for it.
    pub(crate) releases: Vec<LeaseRequest>,
}

impl Failover {
    /// `process` tells this process from earlier ones of the same server.
    pub(crate) fn new(server: ServerId, process: i64, terms: LeaseTerms) -> Failover {
        Failover {
            state: State::Off,
            terms,
            id: LeaseId { server, process, number: 0 },
            releases: Releases::default(),
            scan_at_ms: 0,
            stale_leader_until_ms: i64::MIN,
        }
    }

    pub(crate) fn terms(&self) -> LeaseTerms {
        self.terms
    }

    pub(crate) fn is_off(&self) -> bool {
        matches!(self.state, State::Off | State::Abandoned(_))
    }

    /// The lease, while this member serves with fast failover.
    pub(crate) fn lease_id(&self) -> Option<LeaseId> {
        matches!(self.state, State::Leased(_)).then_some(self.id)
    }

    pub(crate) fn suspension(&self) -> Option<&Suspension> {
        if let State::Suspended(suspension) = &self.state { Some(suspension) } else { None }
    }

    /// `None` while fast failover is off.
    pub(crate) fn releases(&mut self) -> Option<&mut Releases> {
        (!self.is_off()).then_some(&mut self.releases)
    }

    /// Begins a new lease, in the first established epoch after `preceding`. Returns what its leader
    /// must learn about the last lease.
    pub(crate) fn start_lease(&mut self, preceding: Epoch, now_ms: i64) -> Vec<LeaseRequest> {
        assert!(self.lease_id().is_none(), "a lease begins before the last has ended");

        self.id.number += 1;
        let lease = Lease { granted_ms: now_ms, renew_at_ms: now_ms, ..Lease::default() };

        let deadlines = match mem::replace(&mut self.state, State::Leased(lease)) {
            // The leader of an epoch in between may have granted later leases.
            State::Suspended(ended) if ended.epoch == preceding => ended.deadlines,
            // After a longer outage, the clients get new timeouts, as in ZooKeeper.
            State::Abandoned(ended)
                if ended.epoch == preceding
                    && now_ms - ended.since_ms <= self.terms.sync_limit_ms =>
            {
                ended.deadlines
            }
            State::Abandoned(_) | State::Suspended(_) | State::Leased(_) | State::Off => Vec::new(),
        };

        deadlines.into_iter().chain(self.releases.repeat(now_ms)).collect()
    }

    pub(crate) fn suspend(&mut self, suspension: Suspension) {
        assert!(self.lease_id().is_some(), "connections are held without a lease");
        self.scan_at_ms = suspension.since_ms + GRACE_MS;
        self.state = State::Suspended(suspension);
    }

    /// Records that all connections are closed.
    pub(crate) fn abandon(&mut self) {
        self.state = match mem::replace(&mut self.state, State::Off) {
            State::Suspended(ended) | State::Abandoned(ended) => State::Abandoned(ended),
            State::Leased(_) | State::Off => State::Off,
        };
    }

    /// Drops the lease and the releases, because this member serves without fast failover.
    pub(crate) fn turn_off(&mut self) {
        self.state = State::Off;
        self.releases = Releases::default();
    }

    pub(crate) fn record_silent_leader(&mut self, now_ms: i64) {
        self.stale_leader_until_ms = now_ms + self.terms.stale_leader_ms();
    }

    /// For how long a leader that fell silent may still serve clients.
    pub(crate) fn stale_leader_ms(&self, now_ms: i64) -> i32 {
        interval_ms(now_ms, self.stale_leader_until_ms)
    }

    /// A lagging member does not wait for its grant, so that the leader keeps its sessions alive.
    pub(crate) fn is_renewal_due(&self, now_ms: i64) -> bool {
        let Some(lease) = self.lease() else { return false };
        let may_send = lease.in_flight.is_empty() || lease.lag.is_current(now_ms);
        lease.renew_at_ms <= now_ms && may_send
    }

    /// Lets a member without connections begin its lease anew, in place of the renewal that is due.
    /// That is safe, because each later connection renews the lease with its handshake. Returns
    /// false if the leader has to get this renewal.
    pub(crate) fn skip_renewal(&mut self, now_ms: i64) -> bool {
        let State::Leased(lease) = &mut self.state else { return false };

        // The first renewal reports a stale leader, and each one confirms the releases before it.
        let may_skip = lease.has_grant && lease.in_flight.is_empty() && self.releases.is_empty();
        if may_skip {
            lease.granted_ms = now_ms;
            lease.renew_at_ms = now_ms + self.terms.renewal_ms();
        }
        may_skip
    }

    /// True if the next renewal may claim connections.
    pub(crate) fn may_claim(&self) -> bool {
        self.lease().is_some_and(|lease| lease.in_flight.is_empty())
    }

    /// Records that a renewal is sent, which claims these connections.
    pub(crate) fn begin_renewal(&mut self, now_ms: i64, claimed: Vec<ConnId>) {
        assert!(self.is_renewal_due(now_ms), "a renewal is sent that is not due");
        let State::Leased(lease) = &mut self.state else { return };

        debug_assert!(claimed.len() <= MESSAGE_SESSIONS_MAX, "a renewal has too many claims");
        let has_more_claims = claimed.len() == MESSAGE_SESSIONS_MAX;
        lease.renew_at_ms = if has_more_claims { now_ms } else { now_ms + self.terms.renewal_ms() };

        if lease.in_flight.is_empty() {
            lease.claimed = claimed;
            self.scan_at_ms = now_ms + GRACE_MS;
        } else {
            assert!(claimed.is_empty(), "a claim follows a renewal in flight");
        }
        lease.in_flight.push_back(now_ms);
    }

    /// Completes the oldest renewal in flight, if there is one.
    pub(crate) fn handle_granted(&mut self, now_ms: i64) -> Option<Grant> {
        let State::Leased(lease) = &mut self.state else { return None };

        // The lease counts from when the renewal was sent. Counted from now, a delayed grant could
        // make it outlast the leader's protection.
        lease.granted_ms = lease.in_flight.pop_front()?;
        lease.has_grant = true;
        if lease.in_flight.is_empty() {
            lease.lag.record_caught_up();
        }

        let releases = self.releases.confirm(lease.granted_ms, now_ms);
        Some(Grant { claimed: mem::take(&mut lease.claimed), releases })
    }

    /// Records at a scan when the leader was last seen at work.
    pub(crate) fn observe_leader(&mut self, working_ms: Option<i64>) {
        // Only a lagging member sends further renewals, so its lag is ignored at their limit.
        if let State::Leased(lease) = &mut self.state
            && lease.in_flight.len() < IN_FLIGHT_MAX
        {
            lease.lag.observe(working_ms);
        }
    }

    /// Decides until when this member sends to a client with this timeout, whose session the leader
    /// has attached to the lease.
    pub(crate) fn extend_service(&mut self, timeout_ms: i32) -> Option<i64> {
        let State::Leased(lease) = &mut self.state else { return None };
        Some(lease.lag.extend(lease.granted_ms, self.terms.duration_ms(timeout_ms)))
    }

    /// True while a connection may be served beyond the lease.
    pub(crate) fn has_fallen_back(&self) -> bool {
        self.lease().is_some_and(|lease| lease.lag.exceeds(lease.granted_ms))
    }

    /// True if a grant is late, and lag does not explain that.
    pub(crate) fn is_unanswered(&self, now_ms: i64) -> bool {
        self.lease().is_some_and(|it| it.is_grant_late(now_ms) && !it.lag.is_current(now_ms))
    }

    /// True if the lease has ended for sessions with this timeout.
    pub(crate) fn has_ended(&self, timeout_ms: i32, now_ms: i64) -> bool {
        let duration_ms = self.terms.duration_ms(timeout_ms);
        matches!(&self.state, State::Leased(lease) if lease.granted_ms + duration_ms < now_ms)
    }

    /// True if the held connections are better closed, so that their clients try other servers.
    /// `is_joining` tells whether this member has found its next leader.
    pub(crate) fn has_waited_too_long(&self, is_joining: bool, now_ms: i64) -> bool {
        let Some(suspension) = self.suspension() else { return false };
        let waited_ms = now_ms - suspension.since_ms;

        let has_search_failed = waited_ms >= SEARCH_MS && !is_joining && !suspension.is_early;
        has_search_failed || waited_ms >= self.terms.sync_limit_ms
    }

    /// Returns true if it is time to close the connections whose leases have ended.
    pub(crate) fn take_scan(&mut self, now_ms: i64) -> bool {
        let awaits_grant = self.lease().is_some_and(|lease| !lease.in_flight.is_empty());
        let awaits_leader = self.suspension().is_some();
        let is_due = (awaits_grant || awaits_leader) && self.scan_at_ms <= now_ms;

        if is_due {
            self.scan_at_ms = now_ms + SCAN_MS;
        }
        is_due
    }

    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        match self.lease() {
            // Any input sends a renewal that is due, so the next heartbeat saves a wake-up.
            Some(lease) if lease.in_flight.is_empty() => {
                Some(lease.renew_at_ms + self.terms.heartbeat_wait_ms())
            }
            Some(_) | None => (!self.is_off()).then_some(self.scan_at_ms),
        }
    }

    fn lease(&self) -> Option<&Lease> {
        if let State::Leased(lease) = &self.state { Some(lease) } else { None }
    }
}
