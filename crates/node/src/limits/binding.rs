//! One connection's state under one rule.
//!
//! The connection's oldest request is charged, waits for the rates, has the counts checked, and is
//! then finished or canceled. A count is kept as an upper bound that each request raises. Only when
//! the bound passes the limit is the true number read from the replica.

use alloc::string::String;
use alloc::sync::Arc;

use base::SessionId;
use tree::ConnId;

use super::demand::{Demand, Request};
use super::rate::Meter;
use super::rule::{Group, LimitKind, LimitRule};
use super::table::{ActiveRule, LimitTable, SessionSlot};
use crate::replica::Replica;

/// The interval at which a request that exceeds a count is considered again.
const RETRY_INTERVAL_MS: i64 = 100;

/// How long a new connection's first denial waits, which paces a client with a session per request.
const FIRST_DENIAL_DELAY_MS: i64 = 500;

/// The most watches or ephemerals that are compared with a rule's subtrees. If a session has more,
/// all of them count.
const SCAN_PATHS_MAX: usize = 10_000;

/// Paces those comparisons, which hold the replica's read lock.
const SCAN_PATHS_PER_MS: usize = 100;

/// The shortest time between two reports to the shell.
const REPORT_INTERVAL_MS: i64 = 5000;

/// The oldest request of the connection.
#[derive(Clone, Copy, Default)]
struct Charged {
    demand: Demand,
    is_recounted: bool,
    /// The count that it waits for.
    waits_for: Option<LimitKind>,
    /// The limits that it has been counted as exceeding.
    exceeded: [bool; LimitKind::COUNT],
}

pub(crate) struct Binding {
    active: Arc<ActiveRule>,
    group: Group,
    requests: Option<Meter>,
    bytes: Option<Meter>,
    slot: Option<Arc<SessionSlot>>,
    /// Upper bounds that include the requests in flight; `usize::MAX` until they are first read.
    watches: usize,
    ephemerals: usize,
    next_scan_ms: i64,
    first_denial_ms: i64,
    charged: Option<Charged>,
    /// True once the rule has denied a request.
    pub(crate) has_denied: bool,
    unreported: Option<LimitKind>,
    next_report_ms: i64,
}

fn exceeds(count: usize, more: usize, limit: Option<usize>) -> bool {
    more > 0 && limit.is_some_and(|limit| count.saturating_add(more) > limit)
}

impl Binding {
    pub(crate) fn new(
        table: &mut LimitTable,
        active: Arc<ActiveRule>,
        group: Group,
        now_ms: i64,
    ) -> Binding {
        let [requests, bytes] = table.buckets(&active, &group, now_ms);
        Binding {
            requests: active.rule.requests_per_second.map(|rate| Meter::new(requests, rate)),
            bytes: active.rule.bytes_per_second.map(|rate| Meter::new(bytes, rate)),
            active,
            group,
            slot: None,
            watches: usize::MAX,
            ephemerals: usize::MAX,
            next_scan_ms: now_ms,
            first_denial_ms: now_ms + FIRST_DENIAL_DELAY_MS,
            charged: None,
            has_denied: false,
            unreported: None,
            next_report_ms: now_ms,
        }
    }

    pub(crate) fn rule(&self) -> &LimitRule {
        &self.active.rule
    }

    pub(crate) fn is_for(&self, active: &Arc<ActiveRule>, group: &Group) -> bool {
        Arc::ptr_eq(&self.active, active) && self.group == *group
    }

    pub(crate) fn is_enforced(&self) -> bool {
        !self.rule().is_report_only
    }

    pub(crate) fn lacks_slot(&self) -> bool {
        self.rule().sessions.is_some() && self.slot.is_none()
    }

    /// Takes a place among the rule's sessions, if one is free or the session `is_admitted` already.
    pub(crate) fn acquire_slot(
        &mut self,
        table: &mut LimitTable,
        session: SessionId,
        is_admitted: bool,
    ) {
        let Some(limit) = self.rule().sessions else { return };
        if self.slot.is_some() {
            return;
        }

        let group = (self.rule().name.clone(), self.group.clone());
        self.slot = table.acquire_slot(group.clone(), session, limit);

        if self.slot.is_none() && (is_admitted || !self.is_enforced()) {
            self.slot = table.acquire_slot(group, session, usize::MAX);
            self.record(LimitKind::Sessions);
        }
    }

    /// The limit, other than a rate, that keeps the connection from making any request.
    pub(crate) fn exclusion(&self) -> Option<LimitKind> {
        if self.rule().denies_all() {
            Some(LimitKind::Deny)
        } else if self.lacks_slot() {
            Some(LimitKind::Sessions)
        } else {
            self.charged?.waits_for
        }
    }

    pub(crate) fn is_charged(&self) -> bool {
        self.charged.is_some()
    }

    fn demand(&self) -> Demand {
        self.charged.unwrap_or_default().demand
    }

    fn meters(&mut self) -> impl Iterator<Item = (&mut Meter, usize)> {
        let Demand { operations, bytes, .. } = self.demand();
        let requests = self.requests.as_mut().zip(Some(operations));
        requests.into_iter().chain(self.bytes.as_mut().zip(Some(bytes)))
    }

    pub(crate) fn charge(&mut self, request: &Request<'_>, frame_bytes: usize) {
        let demand = request.demand(self.rule(), frame_bytes);
        self.charged = Some(Charged { demand, ..Charged::default() });
        for (meter, units) in self.meters() {
            meter.charge(units);
        }
    }

    /// True if the rule applies to the charged request.
    pub(crate) fn covers_request(&self) -> bool {
        self.demand().operations > 0
    }

    /// Pays toward both rates. Returns when to call again, or `None` if all is paid.
    pub(crate) fn pay(&mut self, now_ms: i64) -> Option<i64> {
        let is_enforced = self.is_enforced();
        let is_covered = self.covers_request();
        let pay = |meter: &mut Option<Meter>| match meter {
            Some(meter) if is_enforced => meter.pay(now_ms),
            // A report-only rule never waits, so its debt would grow without bound.
            Some(meter) if is_covered => meter.write_off(now_ms).then_some(now_ms),
            Some(_) | None => None,
        };

        let waits = [
            (LimitKind::Requests, pay(&mut self.requests)),
            (LimitKind::Bytes, pay(&mut self.bytes)),
        ];

        for (kind, wait) in waits {
            if is_covered && wait.is_some() {
                self.record(kind);
            }
        }

        waits.iter().filter_map(|(_, wait)| *wait).min().filter(|_| is_enforced)
    }

    /// True if the size of the request's reply must be known.
    pub(crate) fn meters_reply(&self) -> bool {
        self.bytes.is_some() && self.is_enforced() && self.covers_request()
    }

    fn exceeded_count(&self) -> Option<LimitKind> {
        let rule = self.rule();
        let demand = self.demand();

        if exceeds(self.watches, demand.watches, rule.watches) {
            Some(LimitKind::Watches)
        } else if exceeds(self.ephemerals, demand.ephemerals, rule.ephemerals) {
            Some(LimitKind::Ephemerals)
        } else {
            None
        }
    }

    /// If the request needs a [recount](Self::recount), returns the earliest time for it.
    pub(crate) fn recount_due_ms(&self) -> Option<i64> {
        let is_needed = !self.charged?.is_recounted && self.exceeded_count().is_some();
        is_needed.then_some(self.next_scan_ms)
    }

    /// Replaces a bound with the replica's count, which is exact if no request is in flight.
    pub(crate) fn recount(
        &mut self,
        request: &Request<'_>,
        replica: &Replica,
        (conn, session): (ConnId, SessionId),
        now_ms: i64,
    ) {
        let Some(charged) = &mut self.charged else { return };
        let rule = &self.active.rule;
        let tree = &replica.tree;

        let mut count_covered = |total: usize, paths: &mut dyn Iterator<Item = String>| {
            if rule.paths.is_empty() || total > SCAN_PATHS_MAX {
                return total;
            }
            self.next_scan_ms = now_ms + i64::try_from(total / SCAN_PATHS_PER_MS).unwrap_or(0);
            paths.filter(|path| rule.covers(path)).count()
        };

        if charged.demand.watches > 0 {
            charged.demand.watches = request.count_new_watches(rule, replica, conn);
            self.watches = replica
                .watches
                .with(|it| count_covered(it.count_of(conn), &mut it.paths_of(tree, conn)));
        } else {
            self.ephemerals =
                count_covered(tree.ephemeral_count_of(session), &mut tree.ephemerals(session));
        }

        charged.is_recounted = true;
    }

    /// True if the charged request will be denied.
    pub(crate) fn denies_request(&self) -> bool {
        self.rule().denies && self.is_enforced() && self.covers_request()
    }

    /// If the request must wait for a count or for its denial, returns when to check it again.
    pub(crate) fn check_wait(&mut self, now_ms: i64) -> Option<i64> {
        if self.denies_request() {
            return Some(self.first_denial_ms).filter(|at_ms| now_ms < *at_ms);
        }

        // An upper bound may include watches that have fired, so only a recount shows an excess.
        let is_exact = self.charged?.is_recounted;
        let sessions = self.lacks_slot().then_some(LimitKind::Sessions);
        let kind = sessions.or(self.exceeded_count().filter(|_| is_exact));
        if let Some(kind) = kind {
            self.record(kind);
        }

        let waits_for = kind.filter(|_| self.is_enforced());
        let charged = self.charged.as_mut()?;
        charged.waits_for = waits_for;
        waits_for?;

        // The count may fall meanwhile, so the next check reads it again.
        charged.is_recounted = false;
        self.next_scan_ms = self.next_scan_ms.max(now_ms + RETRY_INTERVAL_MS);
        Some(self.next_scan_ms)
    }

    /// Returns true if the rule denies the request.
    pub(crate) fn check_denial(&mut self) -> bool {
        if !self.rule().denies || !self.covers_request() {
            return false;
        }

        self.record(LimitKind::Deny);
        self.has_denied = self.is_enforced();
        self.has_denied
    }

    /// Ends the request, which has been started or refused.
    pub(crate) fn finish(&mut self, reply_bytes: usize, now_ms: i64) {
        let demand = self.demand();
        self.watches = self.watches.saturating_add(demand.watches);
        self.ephemerals = self.ephemerals.saturating_add(demand.ephemerals);

        if let Some(meter) = &mut self.bytes
            && demand.operations > 0
        {
            meter.charge(reply_bytes);
            self.pay(now_ms);
        }

        self.charged = None;
    }

    /// Ends a request that has not passed the rates.
    pub(crate) fn cancel(&mut self) {
        if self.is_enforced() {
            for (meter, units) in self.meters() {
                meter.refund(units);
            }
        }
        self.charged = None;
    }

    /// Counts an excess, once for each request.
    pub(crate) fn record(&mut self, kind: LimitKind) {
        let was_counted = match &mut self.charged {
            Some(charged) => core::mem::replace(&mut charged.exceeded[kind as usize], true),
            None => false,
        };
        if !was_counted {
            self.active.record_exceeded(kind);
        }

        self.unreported = Some(kind);
    }

    /// Returns a limit that has just been exceeded, unless one was reported recently.
    pub(crate) fn take_report(&mut self, now_ms: i64) -> Option<LimitKind> {
        let kind = self.unreported.take().filter(|_| now_ms >= self.next_report_ms)?;
        self.next_report_ms = now_ms + REPORT_INTERVAL_MS;
        Some(kind)
    }
}

impl Drop for Binding {
    fn drop(&mut self) {
        self.cancel();
    }
}
