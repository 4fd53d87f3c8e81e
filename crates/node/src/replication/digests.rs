//! Repair of a learner whose tree differs from the leader's.
//!
//! Equal zxids do not prove equal history, but each transaction carries the digest of the leader's
//! tree. A mismatch does not tell which side is wrong, so by itself it only raises an alarm. The
//! learner asks to resync by snapshot, and the leader allows that only if:
//!
//! - a quorum of the other voters has the leader's digest, so it can also serve without the
//!   learner;
//! - every connected voter has reported, which Java servers and older versions never do;
//! - no other learner is resyncing.
//!
//! A learner resyncs so at most once per start, and keeps its old files (C-048).
//!
//! A tree that has not matched since the start is different: it came from the files that way. The
//! learner then resyncs at once, unless the leader has already [noticed](super::divergence).

use alloc::collections::{BTreeMap, BTreeSet};

use base::{ServerId, Zxid, mutant};
use zab::Quorum;

/// The shortest time between two requests to resync, in milliseconds.
const REQUEST_INTERVAL_MS: i64 = 100;

/// How often a learner leaves a leader because its tree has never matched. An election may come
/// before the snapshot each time.
const DEPARTURES_MAX: u8 = 3;

/// How a learner's digest compares with the leader's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DigestStatus {
    /// No digest has been compared in this epoch.
    #[default]
    Unknown,
    /// The digests were equal after this transaction, the last one compared.
    Matches(Zxid),
    /// The digests have differed since this transaction.
    Differs(Zxid),
}

/// A learner's report to its leader about its digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DigestReport {
    /// The result of the comparison.
    pub status: DigestStatus,
    /// True if the learner asks to resync; false if it answers a query.
    pub requests_resync: bool,
}

/// A learner's side: compares digests, and asks for the resync.
#[derive(Debug, Default)]
pub(crate) struct DigestMonitor {
    status: DigestStatus,
    /// True from the installation of a snapshot until the learner serves. A Java leader's snapshot
    /// is fuzzy, so digests differ until the transactions that follow it have been applied.
    is_catching_up: bool,
    resync: Resync,
    next_request_ms: i64,
    /// True once the tree has matched a leader's digest, or has come from a leader.
    has_matched: bool,
    /// True from finding that the tree from the files differs, until a snapshot replaces it.
    has_diverged: bool,
    departures: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Resync {
    #[default]
    Unused,
    AwaitingSnapshot,
    Used,
}

impl DigestMonitor {
    /// Records a comparison. For a mismatch that counts, returns whether it is the first in a row.
    pub(crate) fn record(&mut self, zxid: Zxid, matches: bool) -> Option<bool> {
        if matches {
            self.status = DigestStatus::Matches(zxid);
            self.has_matched = true;
            return None;
        }
        if self.is_catching_up {
            return None;
        }
        let is_first = !matches!(self.status, DigestStatus::Differs(_));
        if is_first {
            self.status = DigestStatus::Differs(zxid);
        }
        Some(is_first)
    }

    pub(crate) fn handle_snapshot_installed(&mut self) {
        (self.is_catching_up, self.has_matched, self.has_diverged) = (true, true, false);
        if self.resync == Resync::AwaitingSnapshot {
            self.resync = Resync::Used;
        }
    }

    /// Earlier comparisons may have been with another leader's tree.
    pub(crate) fn handle_epoch_established(&mut self) {
        (self.status, self.is_catching_up) = (DigestStatus::Unknown, false);
        if self.resync == Resync::AwaitingSnapshot {
            // The leader changed first, and the learner has joined the next one with its old tree.
            self.resync = Resync::Unused;
        }
    }

    pub(crate) fn report(&self) -> DigestReport {
        DigestReport { status: self.status, requests_resync: false }
    }

    fn wants_resync(&self) -> bool {
        matches!(self.status, DigestStatus::Differs(_)) && self.resync == Resync::Unused
    }

    /// The request to send to the leader, if one is due.
    pub(crate) fn take_request(&mut self, now_ms: i64) -> Option<DigestReport> {
        (self.wants_resync() && now_ms >= self.next_request_ms).then(|| {
            self.next_request_ms = now_ms + REQUEST_INTERVAL_MS;
            DigestReport { status: self.status, requests_resync: true }
        })
    }

    /// The leader allows the resync. Returns false if this learner does not want one.
    pub(crate) fn begin_resync(&mut self) -> bool {
        let is_wanted = self.wants_resync();
        if is_wanted {
            self.resync = Resync::AwaitingSnapshot;
        }
        is_wanted
    }

    /// True once the tree has been equal to a leader's.
    pub(crate) fn has_matched(&self) -> bool {
        self.has_matched
    }

    /// The tree is no state of the leader's history, so a snapshot follows.
    pub(crate) fn handle_diverged(&mut self) {
        self.has_diverged = true;
    }

    /// After a mismatch, returns true if the learner must stop serving and take a snapshot.
    pub(crate) fn begin_departure(&mut self) -> bool {
        mutant!(DivergedTreeKept, return false);
        let is_due = !self.has_matched && self.departures < DEPARTURES_MAX;
        if is_due {
            (self.has_diverged, self.departures) = (true, self.departures + 1);
        }
        is_due
    }

    /// True if the next snapshot replaces a tree that was found to differ.
    pub(crate) fn is_resyncing(&self) -> bool {
        self.resync == Resync::AwaitingSnapshot || self.has_diverged
    }
}

/// A leader's side: decides which learner may resync.
#[derive(Debug, Default)]
pub(crate) struct ResyncArbiter {
    /// The last report on each learner's current link.
    reports: BTreeMap<ServerId, DigestStatus>,
    /// The learner that was told to resync and has not reported since, and whether it has left.
    resyncing: Option<(ServerId, bool)>,
}

impl ResyncArbiter {
    pub(crate) fn record(&mut self, learner: ServerId, status: DigestStatus) {
        self.reports.insert(learner, status);
        self.resyncing.take_if(|resyncing| *resyncing == (learner, true));
    }

    /// The learner's link has ended or was replaced.
    pub(crate) fn forget(&mut self, learner: ServerId) {
        self.reports.remove(&learner);
        if let Some((_, has_left)) = self.resyncing.as_mut().filter(|(id, _)| *id == learner) {
            *has_left = true;
        }
    }

    /// Allows `candidate` to resync if that is safe. `learners` are all that are connected.
    pub(crate) fn grant(
        &mut self,
        candidate: ServerId,
        leader: ServerId,
        quorum: &Quorum,
        learners: impl Iterator<Item = ServerId>,
    ) -> bool {
        let Some(&DigestStatus::Differs(mismatch)) = self.reports.get(&candidate) else {
            return false;
        };
        // A learner that the leader has dropped leaves its report behind.
        let voters: BTreeSet<ServerId> = learners.filter(|id| quorum.is_voter(*id)).collect();
        let confirms = |server| {
            let report = self.reports.get(&server).filter(|_| voters.contains(&server));
            server == leader || matches!(report, Some(DigestStatus::Matches(at)) if *at >= mismatch)
        };
        let is_safe = self.resyncing.is_none()
            && voters.iter().all(|voter| self.reports.contains_key(voter))
            && quorum.is_met(confirms);
        if is_safe {
            self.resyncing = Some((candidate, false));
        }
        is_safe
    }
}

#[cfg(test)]
mod tests {
    use super::DigestStatus::{Differs, Matches, Unknown};
    use super::*;

    const AT: Zxid = Zxid(7);

    /// Server 1 leads, and the others have reported this, in order. `None` is a Java server.
    fn arbiter(reports: &[Option<DigestStatus>]) -> ResyncArbiter {
        let mut arbiter = ResyncArbiter::default();
        for (id, status) in (2..).zip(reports) {
            if let Some(status) = status {
                arbiter.record(ServerId(id), *status);
            }
        }
        arbiter
    }

    fn grant(arbiter: &mut ResyncArbiter, candidate: i64, voters: i64) -> bool {
        let quorum = Quorum::Majority((1..=voters).map(ServerId).collect());
        arbiter.grant(ServerId(candidate), ServerId(1), &quorum, (2..=voters).map(ServerId))
    }

    #[test]
    fn a_resync_needs_a_quorum_that_confirms_the_leader() {
        let with = |other| grant(&mut arbiter(&[Some(Differs(AT)), Some(other)]), 2, 3);
        assert!(with(Matches(AT)));
        assert!(!with(Differs(AT)), "the leader may be the corrupt one");
        assert!(!with(Matches(Zxid(6))) && !with(Unknown));
        assert!(!grant(&mut arbiter(&[Some(Differs(AT))]), 2, 2), "one of two cannot serve");
    }

    #[test]
    fn a_voter_that_does_not_report_prevents_a_resync() {
        let reports = [Some(Differs(AT)), Some(Matches(AT)), Some(Matches(AT)), None];
        assert!(!grant(&mut arbiter(&reports), 2, 5));
    }

    #[test]
    fn the_report_of_a_voter_that_has_gone_does_not_count() {
        let mut arbiter = arbiter(&[Some(Differs(AT)), Some(Matches(AT))]);
        let quorum = Quorum::Majority((1..=3).map(ServerId).collect());
        assert!(!arbiter.grant(ServerId(2), ServerId(1), &quorum, [ServerId(2)].into_iter()));
    }

    #[test]
    fn a_resync_that_a_leader_change_interrupts_is_requested_again() {
        let mut monitor = DigestMonitor::default();
        monitor.record(AT, false);
        assert!(monitor.begin_resync());
        monitor.handle_epoch_established();
        monitor.record(AT, false);
        assert!(monitor.take_request(0).is_some());
    }

    #[test]
    fn one_learner_resyncs_at_a_time() {
        let reports = [Differs(AT), Differs(AT), Matches(AT), Matches(AT)].map(Some);
        let mut arbiter = arbiter(&reports);
        assert!(grant(&mut arbiter, 2, 5));
        arbiter.record(ServerId(2), Differs(AT));
        assert!(!grant(&mut arbiter, 3, 5), "that report was sent before the grant arrived");
        arbiter.forget(ServerId(2));
        assert!(!grant(&mut arbiter, 3, 5));
        arbiter.record(ServerId(2), Unknown);
        assert!(grant(&mut arbiter, 3, 5));
    }

    #[test]
    fn a_learner_resyncs_once_per_start() {
        let mut monitor = DigestMonitor::default();
        assert!(!monitor.begin_resync(), "it has not asked");
        assert_eq!([1, 2].map(|zxid| monitor.record(Zxid(zxid), false)), [Some(true), Some(false)]);
        assert_eq!(monitor.take_request(0).map(|it| it.status), Some(Differs(Zxid(1))));
        assert!(monitor.begin_resync());
        monitor.handle_snapshot_installed();
        monitor.handle_epoch_established();
        assert_eq!(monitor.record(AT, false), Some(true));
        assert!(monitor.take_request(1000).is_none() && !monitor.begin_resync());
    }

    #[test]
    fn only_a_tree_that_has_never_matched_is_given_up_at_once() {
        let mut monitor = DigestMonitor::default();
        assert_eq!([(); 4].map(|()| monitor.begin_departure()), [true, true, true, false]);
        assert!(monitor.is_resyncing());
        monitor.handle_snapshot_installed();
        assert!(!monitor.is_resyncing());

        let mut monitor = DigestMonitor::default();
        monitor.record(AT, true);
        assert!(!monitor.begin_departure(), "the leader may be the corrupt one");
    }

    #[test]
    fn a_fuzzy_snapshot_raises_no_alarm_until_the_learner_serves() {
        let mut monitor = DigestMonitor::default();
        monitor.handle_snapshot_installed();
        assert_eq!(monitor.record(Zxid(1), false), None);
        monitor.handle_epoch_established();
        assert_eq!(monitor.record(Zxid(2), false), Some(true));
    }
}
