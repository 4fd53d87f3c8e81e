//! Repair of a learner whose tree differs from the leader's.
//!
//! Equal zxids do not prove equal history, but each transaction carries the digest of the leader's
//! tree. A mismatch does not tell which side is wrong, so a tree is replaced only if a quorum of
//! voters has the other one:
//!
//! - If a quorum has the leader's tree, the learner resyncs by snapshot: one learner at a time, at
//!   most once per start, and it keeps its old files (C-048).
//! - If a quorum has one other tree, the leader hands over to it, and is then such a learner.
//! - Otherwise each server keeps its tree. Java servers never report, so they count for no tree.
//!
//! A freshly restored tree has served no client, so it yields to any leader's at once. So does,
//! once per start, a tree that the DIFF of an established leader does not fit
//! (`member/diff_check.rs`).

use alloc::collections::BTreeMap;
use core::mem::discriminant;

use base::{ServerId, Zxid, mutant};
use zab::Quorum;

/// The shortest time between two requests to resync, in milliseconds.
const REQUEST_INTERVAL_MS: i64 = 100;

/// How often a learner leaves a leader because its restored tree differs. An election may come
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
    /// The learner's digest minus the leader's, at the last comparison. A digest is a sum over the
    /// znodes, so learners with one offset have one tree.
    pub offset: u64,
    /// True if the learner asks to resync.
    pub requests_resync: bool,
}

/// A learner's side: compares digests, and asks for the resync.
#[derive(Debug, Default)]
pub(crate) struct DigestMonitor {
    status: DigestStatus,
    offset: u64,
    /// The status in the last report that was sent unasked.
    reported: DigestStatus,
    /// True from the installation of a snapshot until the learner serves. A Java leader's snapshot
    /// is fuzzy, so digests differ until the transactions that follow it have been applied.
    is_catching_up: bool,
    resync: Resync,
    /// The resync in place of a DIFF. It counts apart, because it may bring a wrong leader's tree.
    diff_resync: Resync,
    /// The leader of the last DIFF that did not fit, and where it stopped to fit, if an earlier
    /// digest of it had matched.
    matched_diff: Option<(ServerId, Zxid)>,
    /// True from a DIFF that cannot be verified until a snapshot replaces it, or an epoch begins.
    has_unverified_diff: bool,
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
    pub(crate) fn record(&mut self, zxid: Zxid, offset: u64) -> Option<bool> {
        self.offset = offset;
        if offset == 0 {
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
        self.offset = 0;
        self.is_catching_up = true;
        self.has_matched = true;
        self.has_diverged = false;

        self.end_resyncs(Resync::Used);
    }

    fn end_resyncs(&mut self, outcome: Resync) {
        self.has_unverified_diff = false;
        for resync in [&mut self.resync, &mut self.diff_resync] {
            if *resync == Resync::AwaitingSnapshot {
                *resync = outcome;
            }
        }
    }

    /// False once a snapshot has replaced a rejected DIFF. Java logs some wrong digests, and each
    /// rejection costs a copy of the files.
    pub(crate) fn may_reject_diff(&self) -> bool {
        mutant!(DiffUnchecked, return false);
        self.diff_resync != Resync::Used
    }

    /// Records that a leader's DIFF does not fit after `previous`. An election may come before the
    /// rejection. That leader's next DIFF then begins with the digest that differs.
    pub(crate) fn record_diff_mismatch(&mut self, leader: ServerId, previous: Zxid, matched: bool) {
        let diff = Some((leader, previous));
        self.matched_diff = diff.filter(|_| matched || self.matched_diff == diff);
    }

    pub(crate) fn handle_diff_rejected(&mut self) {
        self.diff_resync = Resync::AwaitingSnapshot;
    }

    pub(crate) fn handle_diff_unverified(&mut self) {
        self.has_unverified_diff = true;
    }

    /// Earlier comparisons may have been with another leader's tree.
    pub(crate) fn handle_epoch_established(&mut self) {
        self.is_catching_up = false;
        self.status = DigestStatus::Unknown;
        self.reported = DigestStatus::Unknown;

        // If the leader has changed first, the learner has joined the next one with its old tree.
        self.end_resyncs(Resync::Unused);
    }

    pub(crate) fn report(&self) -> DigestReport {
        DigestReport { status: self.status, offset: self.offset, requests_resync: false }
    }

    fn wants_resync(&self) -> bool {
        matches!(self.status, DigestStatus::Differs(_)) && self.resync == Resync::Unused
    }

    /// The report to send to the leader, if the result has changed or a request is due.
    pub(crate) fn take_report(&mut self, now_ms: i64) -> Option<DigestReport> {
        let is_new = discriminant(&self.status) != discriminant(&self.reported);
        let is_request_due = self.wants_resync() && now_ms >= self.next_request_ms;
        if !is_new && !is_request_due {
            return None;
        }

        self.reported = self.status;
        self.next_request_ms = now_ms + REQUEST_INTERVAL_MS;
        Some(DigestReport { requests_resync: self.wants_resync(), ..self.report() })
    }

    /// The leader allows the resync. Returns false if this learner does not want one.
    pub(crate) fn begin_resync(&mut self) -> bool {
        let is_wanted = self.wants_resync();
        if is_wanted {
            self.resync = Resync::AwaitingSnapshot;
        }
        is_wanted
    }

    /// True if the last comparison was a mismatch, also one during the synchronization.
    pub(crate) fn is_disputing(&self) -> bool {
        self.offset != 0
    }

    /// True once the tree has been equal to a leader's.
    pub(crate) fn has_matched(&self) -> bool {
        self.has_matched
    }

    /// The tree is no state of the leader's history, so a snapshot follows.
    pub(crate) fn handle_diverged(&mut self) {
        self.has_diverged = true;
    }

    pub(crate) fn has_diverged(&self) -> bool {
        self.has_diverged
    }

    /// After a mismatch of a restored tree, returns true if the learner must take a snapshot now.
    pub(crate) fn begin_departure(&mut self) -> bool {
        mutant!(DivergedTreeKept, return false);
        let is_due = !self.has_matched && self.departures < DEPARTURES_MAX;
        if is_due {
            self.has_diverged = true;
            self.departures += 1;
        }
        is_due
    }

    /// True from a departure until the tree is replaced.
    pub(crate) fn has_departed(&self) -> bool {
        self.departures > 0 && !self.has_matched
    }

    /// True if the next snapshot takes the place of a rejected DIFF.
    pub(crate) fn replaces_diff(&self) -> bool {
        self.diff_resync == Resync::AwaitingSnapshot || self.has_unverified_diff
    }

    /// True if the next snapshot replaces a tree that was found to differ. One that a digest of the
    /// rejected DIFF has matched is a state of the leader's history.
    pub(crate) fn is_resyncing(&self) -> bool {
        self.resync == Resync::AwaitingSnapshot
            || self.has_diverged
            || self.diff_resync == Resync::AwaitingSnapshot && self.matched_diff.is_none()
    }
}

/// The voters, and the learners that are connected to their leader.
pub(crate) struct Electorate<'a> {
    pub(crate) quorum: &'a Quorum,
    pub(crate) leader: ServerId,
    /// Each with [`zab::LearnerStatus::has_matching_tree`].
    pub(crate) learners: BTreeMap<ServerId, bool>,
}

/// A leader's side: decides which tree is replaced.
#[derive(Debug, Default)]
pub(crate) struct ResyncArbiter {
    /// The last report on each learner's current link.
    reports: BTreeMap<ServerId, DigestReport>,
    /// The learner that was told to resync and has not reported since, and whether it has left.
    resyncing: Option<(ServerId, bool)>,
}

impl ResyncArbiter {
    pub(crate) fn record(&mut self, learner: ServerId, report: DigestReport) {
        self.reports.insert(learner, report);
        self.resyncing.take_if(|resyncing| *resyncing == (learner, true));
    }

    /// The learner's link has ended or was replaced.
    pub(crate) fn forget(&mut self, learner: ServerId) {
        self.reports.remove(&learner);
        if let Some((resyncing, has_left)) = &mut self.resyncing
            && *resyncing == learner
        {
            *has_left = true;
        }
    }

    /// The report of a learner that the leader has dropped does not count. A match at its join
    /// counts until its first report, and never against a later mismatch.
    fn report(&self, server: ServerId, voters: &Electorate<'_>) -> Option<DigestReport> {
        let status = DigestStatus::Matches(Zxid::ZERO);
        let at_join = DigestReport { status, offset: 0, requests_resync: false };
        let has_matched_at_join = *voters.learners.get(&server)?;
        self.reports.get(&server).copied().or(has_matched_at_join.then_some(at_join))
    }

    /// True if a quorum has had the leader's tree at this zxid or later.
    pub(crate) fn is_confirmed(&self, since: Zxid, voters: &Electorate<'_>) -> bool {
        voters.quorum.is_met(|server| {
            let status = self.report(server, voters).map(|report| report.status);
            server == voters.leader
                || matches!(status, Some(DigestStatus::Matches(at)) if at >= since)
        })
    }

    /// True if a quorum has this learner's tree, and the leader has another.
    pub(crate) fn is_outvoted_by(&self, learner: ServerId, voters: &Electorate<'_>) -> bool {
        let offset = |server| {
            let report = self.report(server, voters).filter(|report| report.offset != 0)?;
            matches!(report.status, DigestStatus::Differs(_)).then_some(report.offset)
        };

        offset(learner).is_some() && voters.quorum.is_met(|it| offset(it) == offset(learner))
    }

    /// Allows `candidate` to resync if that is safe.
    pub(crate) fn grant(&mut self, candidate: ServerId, voters: &Electorate<'_>) -> bool {
        let status = self.report(candidate, voters).map(|report| report.status);
        let Some(DigestStatus::Differs(mismatch)) = status else { return false };

        // A match from before the mismatch proves nothing: the leader's tree may be the one that
        // has gone wrong since.
        let is_safe = self.resyncing.is_none() && self.is_confirmed(mismatch, voters);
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

    fn report(status: DigestStatus) -> DigestReport {
        DigestReport { status, offset: 0, requests_resync: false }
    }

    /// Server 1 leads, and the others have reported this, in order. `None` is a Java server.
    fn arbiter(reports: &[Option<DigestStatus>]) -> ResyncArbiter {
        let mut arbiter = ResyncArbiter::default();
        for (id, status) in (2..).zip(reports) {
            if let Some(status) = status {
                arbiter.record(ServerId(id), report(*status));
            }
        }
        arbiter
    }

    fn majority(voters: i64) -> Quorum {
        Quorum::Majority((1..=voters).map(ServerId).collect())
    }

    fn connected(quorum: &Quorum, last: i64) -> Electorate<'_> {
        let learners = (2..=last).map(|id| (ServerId(id), false)).collect();
        Electorate { quorum, leader: ServerId(1), learners }
    }

    #[test]
    fn a_match_in_a_diff_outlasts_an_election_only_under_the_same_leader() {
        for (leader, previous, may_differ) in [(1, AT, false), (2, AT, true), (1, Zxid(6), true)] {
            let mut monitor = DigestMonitor::default();
            monitor.record_diff_mismatch(ServerId(1), AT, true);
            monitor.record_diff_mismatch(ServerId(leader), previous, false);
            monitor.handle_diff_rejected();
            assert_eq!(monitor.is_resyncing(), may_differ, "leader {leader}, after {previous}");
        }
    }

    fn grant(arbiter: &mut ResyncArbiter, candidate: i64, voters: i64) -> bool {
        arbiter.grant(ServerId(candidate), &connected(&majority(voters), voters))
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
    fn a_voter_that_does_not_report_counts_for_no_tree() {
        assert!(!grant(&mut arbiter(&[Some(Differs(AT)), None]), 2, 3));
        let reports = [Some(Differs(AT)), Some(Matches(AT)), Some(Matches(AT)), None];
        assert!(grant(&mut arbiter(&reports), 2, 5));
    }

    #[test]
    fn only_a_quorum_with_one_tree_outvotes_the_leader() {
        for (offsets, expected) in [([5, 5], true), ([5, 6], false), ([0, 0], false)] {
            let mut arbiter = ResyncArbiter::default();
            for (id, offset) in (2..).zip(offsets) {
                arbiter.record(ServerId(id), DigestReport { offset, ..report(Differs(AT)) });
            }
            assert_eq!(arbiter.is_outvoted_by(ServerId(2), &connected(&majority(3), 3)), expected);
            assert!(!arbiter.is_outvoted_by(ServerId(2), &connected(&majority(5), 5)));
        }
    }

    #[test]
    fn the_report_of_a_voter_that_has_gone_does_not_count() {
        let mut arbiter = arbiter(&[Some(Differs(AT)), Some(Matches(AT))]);
        assert!(!arbiter.grant(ServerId(2), &connected(&majority(3), 2)));
    }

    #[test]
    fn a_resync_that_a_leader_change_interrupts_is_requested_again() {
        let mut monitor = DigestMonitor::default();
        monitor.record(AT, 1);
        assert!(monitor.begin_resync());
        monitor.handle_epoch_established();
        monitor.record(AT, 1);
        assert!(monitor.take_report(0).unwrap().requests_resync);
    }

    #[test]
    fn one_learner_resyncs_at_a_time() {
        let reports = [Differs(AT), Differs(AT), Matches(AT), Matches(AT)].map(Some);
        let mut arbiter = arbiter(&reports);
        assert!(grant(&mut arbiter, 2, 5));
        arbiter.record(ServerId(2), report(Differs(AT)));
        assert!(!grant(&mut arbiter, 3, 5), "that report was sent before the grant arrived");
        arbiter.forget(ServerId(2));
        assert!(!grant(&mut arbiter, 3, 5));
        arbiter.record(ServerId(2), report(Unknown));
        assert!(grant(&mut arbiter, 3, 5));
    }

    #[test]
    fn a_learner_resyncs_once_per_start() {
        let mut monitor = DigestMonitor::default();
        assert!(!monitor.begin_resync(), "it has not asked");
        assert_eq!([1, 2].map(|zxid| monitor.record(Zxid(zxid), 1)), [Some(true), Some(false)]);
        assert_eq!(monitor.take_report(0).map(|it| it.status), Some(Differs(Zxid(1))));
        assert!(monitor.begin_resync());
        monitor.handle_snapshot_installed();
        monitor.handle_epoch_established();
        assert_eq!(monitor.record(AT, 1), Some(true));
        assert!(!monitor.take_report(1000).unwrap().requests_resync && !monitor.begin_resync());
    }

    #[test]
    fn only_a_tree_that_has_never_matched_is_given_up_at_once() {
        let mut monitor = DigestMonitor::default();
        assert_eq!([(); 4].map(|()| monitor.begin_departure()), [true, true, true, false]);
        assert!(monitor.is_resyncing());
        monitor.handle_snapshot_installed();
        assert!(!monitor.is_resyncing());

        let mut monitor = DigestMonitor::default();
        monitor.record(AT, 0);
        assert!(!monitor.begin_departure(), "the leader may be the corrupt one");
    }

    #[test]
    fn a_fuzzy_snapshot_raises_no_alarm_until_the_learner_serves() {
        let mut monitor = DigestMonitor::default();
        monitor.handle_snapshot_installed();
        assert_eq!(monitor.record(Zxid(1), 1), None);
        monitor.handle_epoch_established();
        assert_eq!(monitor.record(Zxid(2), 1), Some(true));
    }
}
