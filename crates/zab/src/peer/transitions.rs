//! The start and the end of a role: from an election, through an exponential backoff if the last
//! attempt failed, to leading or learning, and back to the next election.
//!
//! # Invariants
//! - Every role ends in [`Peer::end_role`], which drops a staged snapshot and emits
//!   [`Effect::Looking`]. The exception is a learner that reconnects to ask for a snapshot.
//! - A server that is shutting down, quarantined or stalled abstains.

use base::{Epoch, ServerId, Zxid, mutant};

use super::Peer;
use super::role::Role;
use crate::context::Context;
use crate::contract::{Effect, ElectionCause, LeaderLostReason, StepDownReason};
use crate::election::{self, ElectionContext};
use crate::history::History;
use crate::leader::Leader;
use crate::learner::{LeaderLink, Learner, SnapshotRequest};
use crate::packet::Packet;
use crate::vote::Vote;

/// The base backoff after a failed attempt to lead or learn, in milliseconds. It doubles with each
/// failure.
const BACKOFF_MS: i64 = 25;

/// Caps the exponent, at more doublings than the maximum backoff needs.
const BACKOFF_DOUBLINGS: u32 = 10;

/// The number of backoffs that are shorter than a second.
const SHORT_BACKOFFS: u32 = 5;

impl<P: Clone> Peer<P> {
    /// Ends the current role. An election follows, unless a reconfiguration has named the leader.
    pub(super) fn start_election(&mut self, now_ms: i64, cause: Option<ElectionCause>) {
        self.end_role(now_ms, cause);

        if let Some(
            ElectionCause::SteppedDown(StepDownReason::Reconfigured(leader))
            | ElectionCause::LeaderLost(LeaderLostReason::Reconfigured(leader)),
        ) = cause
            && self.config.may_lead(leader, self.history.last())
            && !self.abstains()
        {
            let vote = Vote { epoch: self.epochs.current(), zxid: self.config().version, leader };
            self.election.skip(vote, ElectionContext { now_ms, config: &self.config });
            self.enter_role(now_ms, leader);
            return;
        }

        self.expire_foreign_lists(now_ms);
        self.report_awaited_quorums();
        self.cast_vote(now_ms);
    }

    /// Leaves a silent leader. The election does not wait for its vote.
    pub(super) fn leave_leader(&mut self, now_ms: i64, leader: ServerId, reason: LeaderLostReason) {
        self.election.handle_unreachable(leader, ElectionContext { now_ms, config: &self.config });
        self.start_election(now_ms, Some(ElectionCause::LeaderLost(reason)));
    }

    fn end_role(&mut self, now_ms: i64, cause: Option<ElectionCause>) {
        self.is_quarantined |=
            matches!(cause, Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(_))));
        let cause = if self.is_shutting_down { Some(ElectionCause::Shutdown) } else { cause };

        let had_leader = self.role.epoch().is_some();
        self.failures = if cause.is_none() || had_leader { 0 } else { self.failures + 1 };
        self.detector.end_role(self.role.failover_timeout_ms(), had_leader, now_ms);
        if had_leader {
            self.forget_evidence();
            self.postponed_request = None;
            self.epochs.allow_reuse(self.role.failover_timeout_ms().is_some());
        }

        if let Some(link) = self.role.accepted_link() {
            self.last_followed = Some((link.elected, link.epoch, now_ms));
        }
        if let Some(state) = &mut self.identity {
            state.may_lack_writes = false;
        }
        self.role.change_to(Role::Looking);

        // A snapshot that is not installed is dropped, so the next vote must stand for the files
        // that remain (ZOOKEEPER-3642).
        mutant!(AbortedSnapKeepsHistory, self.replaced = None);
        if let Some(history) = self.replaced.take() {
            self.history = history;
        }

        self.effects.push_back(Effect::Looking(cause));
    }

    /// Starts an election round, with this server's own vote.
    pub(super) fn cast_vote(&mut self, now_ms: i64) {
        // A joiner's candidacy may be known only through other servers.
        let is_stable = self.config.pending().is_none() && self.config.is_voter(self.me);
        self.election.set_ignores_relayed_votes(is_stable && self.is_failover_negotiated());

        let own = self.own_vote();
        self.election.start(own, ElectionContext { now_ms, config: &self.config });
        self.drain_election(now_ms);
    }

    fn own_vote(&self) -> Vote {
        if !self.config.is_voter(self.me) {
            return Vote::NONE;
        }

        // A restore and a named successor claim more than their log has. That is safe, because
        // discovery compares the real logs.
        let zxid = if self.abstains() || self.detector.disk.is_stalled() {
            Zxid::NONE
        } else if self.failures == 0
            && let Some(restore) = self.restore
        {
            restore.zxid
        } else {
            self.election.candidacy(self.history.last())
        };
        Vote { epoch: self.epochs.current(), zxid, leader: self.me }
    }

    /// Passes on the election's notifications, and acts on its result.
    pub(super) fn drain_election(&mut self, now_ms: i64) {
        while let Some(effect) = self.election.poll_effect() {
            match effect {
                election::Effect::Notify(to, notification) => {
                    self.effects.push_back(Effect::Notify(to, notification));
                }
                election::Effect::Elected(vote) => self.handle_elected(now_ms, vote.leader),
                election::Effect::Abandoned => self.handle_abandoned(now_ms),
            }
        }
    }

    fn handle_abandoned(&mut self, now_ms: i64) {
        let cause = if matches!(self.role, Role::Leading(_)) {
            ElectionCause::SteppedDown(StepDownReason::QuorumLost)
        } else {
            ElectionCause::LeaderLost(LeaderLostReason::Disconnected)
        };
        self.start_election(now_ms, Some(cause));
    }

    pub(super) fn handle_elected(&mut self, now_ms: i64, leader: ServerId) {
        if self.failures == 0 {
            self.enter_role(now_ms, leader);
            return;
        }

        // An election can end at once with the same result, so a failing attempt would otherwise
        // repeat in a busy loop.
        let backoff_ms = BACKOFF_MS << self.failures.min(BACKOFF_DOUBLINGS);
        let due_ms = now_ms + backoff_ms.min(self.timing.backoff_ms_max);
        self.role.change_to(Role::Backoff(leader, due_ms));
    }

    /// Starts to lead, or connects to the elected leader.
    pub(super) fn enter_role(&mut self, now_ms: i64, leader: ServerId) {
        self.election.set_successor(false);
        if leader == self.me {
            self.start_leading(now_ms);
            return;
        }

        // These servers have elected this one, and would wait for LEADERINFO until their timeout.
        let early = core::mem::take(&mut self.early_learners).into_keys();
        self.effects.extend(early.map(|server| Effect::Disconnect(server, None)));

        let upstream = self.choose_master(leader).unwrap_or(leader);
        self.connect(now_ms, upstream, leader);
    }

    /// The server that an observer tries next, if it uses observer masters. After failing for about
    /// `initLimit`, it also tries the leader.
    fn choose_master(&mut self, leader: ServerId) -> Option<ServerId> {
        let masters = self.masters.as_mut().filter(|_| self.config.is_observer(self.me))?;
        let full_backoffs = i64::from(self.failures.saturating_sub(SHORT_BACKOFFS));
        let tries_leader = full_backoffs * self.timing.backoff_ms_max >= self.timing.init_ms;
        Some(masters.advance(self.config.committed(), leader, tries_leader))
    }

    /// Connects to `leader`, which is the `elected` leader or an observer master.
    fn connect(&mut self, now_ms: i64, leader: ServerId, elected: ServerId) {
        let is_master = leader != elected;
        let wait_ms = self.detector.timeout.begin_connect(is_master, self.failures, &self.timing);
        self.role.change_to(Role::Connecting(LeaderLink {
            leader,
            elected,
            epoch: Epoch::ZERO,
            is_observer: self.is_observer(),
            knows_ids: false,
            due_ms: now_ms + wait_ms,
            silence: None,
            skipped_epochs: 0,
        }));

        let effect =
            if is_master { Effect::ConnectToMaster(leader) } else { Effect::Connect(leader) };
        self.effects.push_back(effect);
    }

    fn start_leading(&mut self, now_ms: i64) {
        assert!(self.config.is_voter(self.me), "a server without a vote was elected");
        if self.history.is_lost() {
            // Others may have elected this server based on an earlier vote.
            let cause = ElectionCause::SteppedDown(StepDownReason::NoDatabase);
            self.start_election(now_ms, Some(cause));
            return;
        }

        let due_ms = now_ms + self.timing.init_ms;
        let initial = self.history.last();
        self.role.change_to(Role::Leading(Leader::new(&self.epochs, initial, due_ms)));
        for (server, info) in core::mem::take(&mut self.early_learners) {
            self.handle_packet(now_ms, server, Packet::LearnerInfo(info));
        }

        // This server alone may be a quorum.
        self.recheck_quorums(now_ms);
    }

    /// Runs a closure on the current role. An error ends the role.
    pub(super) fn try_with_role(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Context<'_, P>) -> Result<(), ElectionCause>,
    ) {
        if let Err(cause) = self.with_role(now_ms, act) {
            self.handle_role_ended(now_ms, cause);
        }
    }

    /// Starts an election, or reconnects to the same leader for a snapshot.
    pub(super) fn handle_role_ended(&mut self, now_ms: i64, cause: ElectionCause) {
        let (Role::Learning(learner), ElectionCause::LeaderLost(reason)) = (&self.role, cause)
        else {
            self.start_election(now_ms, Some(cause));
            return;
        };

        let request = learner.next_request(&self.history, self.replaced.is_some());
        if reason == LeaderLostReason::CommitsLost && self.may_lag(&learner.link, now_ms) {
            self.postponed_request = Some(request);
            let cause = ElectionCause::LeaderLost(LeaderLostReason::CommitsUnapplied);
            self.start_election(now_ms, Some(cause));
            return;
        }

        // A learner can ask for a snapshot only in ACKEPOCH, so it needs a new link.
        let LeaderLink { leader, elected, .. } = learner.link;
        if reason == LeaderLostReason::NeedsSnapshot {
            self.snapshot_request = Some(request);
            self.effects.push_back(Effect::Disconnect(leader, None));
            self.connect(now_ms, leader, elected);
            return;
        }

        // The same leader would send the same DIFF or TRUNC again.
        if matches!(reason, LeaderLostReason::Gap | LeaderLostReason::CommitsLost) {
            self.snapshot_request = Some(request);
        }
        self.start_election(now_ms, Some(cause));
    }

    /// True if a leader that seems to lack this server's commits may just not have applied them.
    /// Java compares a learner's log with its tree, which lags behind its commits under load. After
    /// `initLimit`, a quorum that was put back to older files is the likelier cause.
    fn may_lag(&self, link: &LeaderLink, now_ms: i64) -> bool {
        self.last_followed.is_some_and(|(leader, epoch, left_at_ms)| {
            (leader, epoch) == (link.elected, link.epoch)
                && !link.knows_ids
                && now_ms < left_at_ms + self.timing.init_ms
        })
    }

    pub(super) fn end_hand_over(&mut self, now_ms: i64) {
        let ended = self.role.leader().and_then(|it| it.finished_hand_over(&self.history, now_ms));
        if let Some(cause) = ended {
            self.start_election(now_ms, Some(cause));
        }
    }

    pub(super) fn handle_shutdown(&mut self, now_ms: i64) {
        self.is_shutting_down = true;
        self.try_with_role(now_ms, |role, _, ctx| {
            let leader = role.leader_mut().ok_or(ElectionCause::Shutdown)?;
            leader.hand_over_to_best(ElectionCause::Shutdown, ctx);
            Ok(())
        });
    }

    /// Reconnects for a snapshot without an election, since the leader's quorum may need this server.
    pub(super) fn handle_resync(&mut self, now_ms: i64) {
        if let Some(link) = self.role.serving_link().copied() {
            self.snapshot_request = Some(SnapshotRequest { epoch: link.epoch, shared: Zxid::NONE });
            self.end_role(now_ms, Some(ElectionCause::LeaderLost(LeaderLostReason::Resync)));
            self.enter_role(now_ms, link.elected);
        }
    }

    /// A mismatch does not tell which tree is wrong. So this server takes the leader's only if the
    /// voters that serve it without a mismatch are a quorum. Java servers report none.
    pub(super) fn handle_diff_mismatch(&mut self, now_ms: i64, keep: Zxid) {
        // If not even its start fits, the leader has not lagged, but has given the zxids of its
        // TRUNC to other transactions.
        if let Some(request) = self.postponed_request.take()
            && request.epoch == self.epochs.accepted()
            && self.rejectable_diff() == Some(keep)
        {
            self.with_role(now_ms, |role, history, ctx| {
                if let Role::Learning(learner) = role {
                    learner.reject_diff(keep, history, ctx);
                }
            });
            self.snapshot_request = Some(request);
            self.start_election(
                now_ms,
                Some(ElectionCause::LeaderLost(LeaderLostReason::CommitsLost)),
            );
            return;
        }

        let agrees = |voter| {
            self.last_report(voter).is_some_and(|report| {
                report.is_none_or(|report| report.evidence.is_none() && !report.is_disputed)
            })
        };
        let reason = if self.config().quorum.is_met(agrees) {
            Some(LeaderLostReason::NeedsSnapshot)
        } else {
            // The leader's vote alone may have ended the election. The next one hears the others.
            (self.failures == 0).then_some(LeaderLostReason::Disconnected)
        };

        if let Some(reason) = reason {
            self.reject_diff(now_ms, keep, reason);
        } else if let Role::Learning(learner) = &mut self.role {
            learner.tolerate_diff();
        }
    }

    /// Drops the DIFF after `keep`, and leaves its link.
    pub(super) fn reject_diff(&mut self, now_ms: i64, keep: Zxid, reason: LeaderLostReason) {
        self.try_with_role(now_ms, |role, history, ctx| {
            let Role::Learning(learner) = role else { return Ok(()) };
            learner.reject_diff(keep, history, ctx);
            Err(ElectionCause::LeaderLost(reason))
        });
    }

    pub(super) fn handle_connected(&mut self, now_ms: i64, to: ServerId) {
        let snapshot_request = self.snapshot_request;
        let serves_observers = self.masters.is_some();
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Connecting(link) = *role
                && link.leader == to
            {
                let learner =
                    Learner::start(link, snapshot_request, serves_observers, history, ctx);
                role.change_to(Role::Learning(learner));
            }
        });
    }
}
