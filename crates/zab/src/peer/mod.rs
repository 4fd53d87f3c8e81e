//! The ZAB state machine of one server. It elects a leader, then leads or learns until that role
//! ends, and then starts the next election.
//!
//! This file holds the state, the public methods and the dispatch of inputs. [`transitions`] changes
//! the [`role`], [`disk`] handles completed disk operations, [`reconfig`] changes the membership,
//! [`oracle`] lets one of two voters go on alone, and [`identity`] ignores other ensembles.
//! [`pre_vote`], [`joining`] and [`stall`] act on the verdicts of the failure detector.
//! [`data_loss`] finds a leader among damaged voters, and [`empty_voter`] holds back the vote of
//! an empty one.
//!
//! # Invariant
//! The peer alone owns what outlives a role: the configuration, the epochs and the history.

mod data_loss;
mod disk;
mod empty_voter;
mod identity;
mod joining;
mod obstacle;
mod oracle;
mod pre_vote;
mod reconfig;
mod restore;
mod role;
mod stall;
mod transitions;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Epoch, ServerId, Zxid};

pub use self::obstacle::{Obstacle, Repair};
use self::role::Role;
use crate::config::{ConfigState, Membership, QuorumConfig};
use crate::context::{Context, Restore};
use crate::contract::{
    Effect, ElectionCause, InitialState, Input, LeaderLostReason, StepDownReason,
};
use crate::detector::{Detector, SilenceTimer};
use crate::election::{Election, ElectionContext};
use crate::epochs::EpochState;
use crate::evidence::Evidence;
use crate::history::{History, LogPosition};
use crate::identity::IdentityState;
use crate::leader::{Leader, LearnerStatus, TransferError};
use crate::learner::{Follower, MasterRotation, ObserverMaster, SnapshotRequest};
use crate::packet::{LearnerInfo, Packet, PingSeq};
use crate::timing::Timing;
use crate::vote::{Notification, State, Vote};

/// The complete ZAB state of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer<P> {
    me: ServerId,
    config: ConfigState,
    timing: Timing,
    epochs: EpochState,
    history: History<P>,
    /// The previous history, which is restored if a received snapshot is not installed.
    replaced: Option<History<P>>,
    /// The last log generation that was allocated.
    generations: u64,
    election: Election,
    role: Role,
    /// Learners that connected while this server was still looking. They may finish the election
    /// first.
    early_learners: BTreeMap<ServerId, LearnerInfo>,
    /// The number of consecutive failed attempts to lead or learn.
    failures: u32,
    snapshot_request: Option<SnapshotRequest>,
    /// The last leader whose history this process has accepted, its epoch, and when that link ended.
    last_followed: Option<(ServerId, Epoch, i64)>,
    /// The request that a TRUNC of commits would have caused, until this server serves again.
    postponed_request: Option<SnapshotRequest>,
    /// `None` unless followers serve observers.
    masters: Option<MasterRotation>,
    /// When the oracle's last yes expires; `None` after a no.
    authorized_until_ms: Option<i64>,
    restore: Option<Restore>,
    detector: Detector,
    /// `None` if this server keeps no ensemble id.
    identity: Option<IdentityState>,
    /// What the files show, while the history is lost.
    evidence: Option<Evidence>,
    /// The voters for which [`Input::DataClaimed`] has arrived.
    claimed_data: BTreeSet<ServerId>,
    has_standalone_writes: bool,
    is_shutting_down: bool,
    /// True once this server has been found [ahead](LeaderLostReason::Ahead) of a confirmed leader.
    is_quarantined: bool,
    effects: VecDeque<Effect<P>>,
}

impl<P: Clone> Peer<P> {
    /// Creates a peer from its recovered state, and starts an election.
    #[must_use]
    pub fn new(
        me: ServerId,
        config: impl Into<ConfigState>,
        timing: Timing,
        initial: InitialState<P>,
        now_ms: i64,
    ) -> Peer<P> {
        let InitialState {
            epochs,
            history,
            is_exempt,
            is_quarantined,
            identity,
            observer_master_seed,
            ..
        } = initial;
        let logged = if history.is_lost() { Epoch::ZERO } else { history.last().epoch() };
        let epochs = EpochState::recover(epochs, logged);

        let mut peer = Peer {
            me,
            timing,
            epochs,
            history,
            replaced: None,
            generations: 0,
            election: Election::new(me, timing.election),
            config: config.into(),
            role: Role::Looking,
            early_learners: BTreeMap::new(),
            failures: 0,
            snapshot_request: None,
            last_followed: None,
            postponed_request: None,
            masters: observer_master_seed.map(MasterRotation::new),
            authorized_until_ms: None,
            restore: None,
            detector: Detector::default(),
            identity: identity.map(|(stored, spare)| {
                IdentityState::new(stored, spare, epochs.current(), is_exempt)
            }),
            evidence: initial.evidence,
            claimed_data: BTreeSet::new(),
            has_standalone_writes: initial.has_standalone_writes,
            is_shutting_down: false,
            is_quarantined,
            effects: VecDeque::new(),
        };

        // An empty voter's hold must be in place before the first round can be decided.
        peer.update_empty_voter(now_ms);
        peer.start_election(now_ms, None);
        peer
    }

    /// True if this server follows, and serves the observers that connect to it.
    #[must_use]
    pub fn is_observer_master(&self) -> bool {
        self.masters.is_some() && matches!(self.role, Role::Following(_))
    }

    /// True if this server stays out of the ensemble until an operator intervenes.
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    /// True from the start on a standalone server's writes until the end of the first epoch.
    #[must_use]
    pub fn has_standalone_writes(&self) -> bool {
        self.has_standalone_writes
    }

    /// True if this server takes no part in elections any more.
    fn abstains(&self) -> bool {
        self.is_shutting_down || self.is_quarantined
    }

    /// True from [`Input::Restore`] until its snapshot is used or the restore is canceled.
    #[must_use]
    pub fn is_restoring(&self) -> bool {
        self.restore.is_some()
    }

    /// What this server tells one that is looking for a leader.
    #[must_use]
    pub fn notification(&self) -> Option<Notification> {
        self.election.notification()
    }

    /// This server's history.
    #[must_use]
    pub fn history(&self) -> &History<P> {
        &self.history
    }

    /// True from this server's election as the leader, before its epoch is established, until that
    /// role ends.
    #[must_use]
    pub fn is_elected(&self) -> bool {
        matches!(self.role, Role::Leading(_))
    }

    /// The established epoch that this server leads, if any.
    #[must_use]
    pub fn leading_epoch(&self) -> Option<Epoch> {
        self.role.leader().map(Leader::epoch)
    }

    /// The leader that this server follows or observes, or its observer master, once
    /// synchronization is complete.
    #[must_use]
    pub fn followed_leader(&self) -> Option<ServerId> {
        self.role.serving_link().map(|link| link.leader)
    }

    /// The leader whose history this server is receiving or making durable.
    #[must_use]
    pub fn syncs_with(&self) -> Option<ServerId> {
        let Role::Learning(learner) = &self.role else { return None };
        learner.is_syncing().then_some(learner.link.leader)
    }

    /// Where the log ended before the current DIFF, for as long as the caller may answer that with
    /// [`Input::DiffUnverified`].
    #[must_use]
    pub fn rejectable_diff(&self) -> Option<Zxid> {
        let Role::Learning(learner) = &self.role else { return None };
        learner.rejectable_diff()
    }

    /// True if the caller may also answer a [rejectable](Peer::rejectable_diff) DIFF with
    /// [`Input::DiffMismatch`].
    #[must_use]
    pub fn may_dispute_diff(&self) -> bool {
        matches!(&self.role, Role::Learning(learner) if learner.may_dispute_diff())
    }

    /// Where the log of this server's leader ended when that was elected.
    #[must_use]
    pub fn elected_zxid(&self) -> Option<Zxid> {
        self.election.elected_zxid()
    }

    /// True during an election, and during the backoff after it.
    #[must_use]
    pub fn is_looking(&self) -> bool {
        matches!(self.role, Role::Looking | Role::Backoff(..))
    }

    /// True during discovery and synchronization, as the elected leader or with a link to it.
    #[must_use]
    pub fn is_joining(&self) -> bool {
        matches!(self.role, Role::Learning(_) | Role::Leading(_)) && self.role.epoch().is_none()
    }

    /// True if every voter is known to support fast failover. This outlasts a role.
    fn is_failover_negotiated(&self) -> bool {
        self.timing.failover_ms.is_some()
            && self.detector.support.is_complete(self.me, &self.config)
    }

    /// The established epoch in which this server leads, follows or observes.
    #[must_use]
    pub fn serving_epoch(&self) -> Option<Epoch> {
        self.role.epoch()
    }

    /// The current timeout for a silent leader, if this server serves with fast failover.
    #[must_use]
    pub fn failover_timeout_ms(&self) -> Option<i64> {
        self.role.failover_timeout_ms()
    }

    /// When this server has last seen its leader at work: it has received data or a keepalive from a
    /// leader that hears it and a quorum, or it leads and has heard a quorum. That explains a late
    /// reply, but proves nothing, because the data may be a deposed leader's backlog.
    #[must_use]
    pub fn leader_working_ms(&self) -> Option<i64> {
        match self.role.leader() {
            Some(leader) => leader.working_ms(),
            None => self.role.serving_link()?.silence?.working_ms(),
        }
    }

    /// True if the heartbeats of fast failover show no fault between this server, its leader and a
    /// quorum.
    #[must_use]
    pub fn is_in_contact(&self) -> bool {
        let silence = self.role.serving_link().and_then(|link| link.silence);
        self.role.leader().is_some_and(Leader::hears_quorum)
            || silence.is_some_and(SilenceTimer::is_in_contact)
    }

    /// No epoch between this one and the [serving epoch](Peer::serving_epoch) was established.
    #[must_use]
    pub fn preceding_epoch(&self) -> Option<Epoch> {
        let skipped = match self.role.leader() {
            Some(leader) => leader.skipped_epochs(),
            None => self.role.serving_link()?.skipped_epochs,
        };
        Some(Epoch(self.serving_epoch()?.0.saturating_sub(u32::from(skipped) + 1)))
    }

    /// True if the voters that are not known to be down or to abstain are a quorum without
    /// `server`.
    fn is_dispensable(&self, server: ServerId) -> bool {
        self.config.is_election_quorum(|voter| voter != server && !self.election.is_lost(voter))
    }

    /// Checks that this server leads, and could hand over to `successor` now.
    ///
    /// # Errors
    /// Returns the first condition that is not met.
    pub fn check_transfer(
        &mut self,
        now_ms: i64,
        successor: ServerId,
    ) -> Result<(), TransferError> {
        self.with_role(now_ms, |role, _, ctx| {
            role.leader().ok_or(TransferError::NotReady)?.check_successor(successor, ctx)
        })
    }

    /// This server's id.
    #[must_use]
    pub fn id(&self) -> ServerId {
        self.me
    }

    /// True if the committed configuration lists this server as an observer. A server that it does
    /// not list at all is a follower without a vote.
    #[must_use]
    pub fn is_observer(&self) -> bool {
        self.config.is_observer(self.me)
    }

    /// The committed configuration.
    #[must_use]
    pub fn config(&self) -> &QuorumConfig {
        self.config.committed()
    }

    /// The committed and the pending configuration.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        self.config.membership()
    }

    /// The connected learners of a leader, or the observers of an observer master.
    pub fn learners(&self) -> impl Iterator<Item = LearnerStatus> {
        let leader = if let Role::Leading(leader) = &self.role { Some(leader) } else { None };
        let observers = self.role.master().into_iter().flat_map(ObserverMaster::observers);
        leader.into_iter().flat_map(Leader::learners).chain(observers)
    }

    /// True if this server leads, and sends that follower one COMMIT for several transactions.
    #[must_use]
    pub fn sends_cumulative_commits(&self, to: ServerId) -> bool {
        self.role.leader().is_some_and(|leader| leader.sends_cumulative_commits(to))
    }

    /// Returns the next effect.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect<P>> {
        self.effects.pop_front()
    }

    /// When [`Input::Tick`] is next due, on the monotonic clock, in milliseconds.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        let is_looking = matches!(self.role, Role::Looking);
        let due_ms = if is_looking { self.election.poll_timeout() } else { self.role.due_ms() };
        due_ms.into_iter().chain(self.detector.due_ms()).min()
    }

    /// Proposes a transaction, and returns its zxid. Returns `None` if this server does not lead or
    /// is handing over.
    pub fn propose(&mut self, now_ms: i64, txn: P) -> Option<Zxid> {
        let proposed = self.with_role(now_ms, |role, history, ctx| {
            role.leader_mut()?.propose(txn, None, history, ctx)
        });

        // A leader that has run out of zxids begins a hand-over, which may be complete at once.
        self.end_hand_over(now_ms);
        proposed
    }

    /// Proposes several transactions, without the effects for each. In their place, the caller logs
    /// the transactions and sends them to the [`Peer::proposal_receivers`]. Returns the position of
    /// the last one.
    ///
    /// Returns `None` and changes nothing unless all can be proposed. The caller then passes them
    /// to [`Peer::propose`], which takes as many as it can.
    pub fn propose_batch(&mut self, txns: impl ExactSizeIterator<Item = P>) -> Option<LogPosition> {
        // The caller's effects would overtake those that it has yet to poll.
        if !self.effects.is_empty() {
            return None;
        }
        self.role.leader()?.propose_batch(txns, &mut self.history, &self.timing)
    }

    /// The learners that get each transaction when this server proposes it.
    pub fn proposal_receivers(&self) -> impl Iterator<Item = ServerId> {
        self.role.leader().into_iter().flat_map(|leader| leader.proposal_receivers())
    }

    /// Records that the tree has applied an [`Effect::Commit`] up to `zxid`, so that the history
    /// can be compacted. `size` returns a transaction's size in bytes.
    pub fn record_applied(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        self.history.compact(zxid, size);
    }

    /// The zxid that [`Peer::propose`] assigns next, if this server leads.
    #[must_use]
    pub fn next_zxid(&self) -> Option<Zxid> {
        self.role.leader().map(|leader| leader.end(&self.history).next())
    }

    /// Starts a ping round to confirm leadership, because another leader may have been elected
    /// unnoticed. [`Effect::Confirmed`] reports success. Returns `None` if this server does not
    /// lead.
    pub fn confirm_leadership(&mut self, now_ms: i64) -> Option<PingSeq> {
        // With an authorization that has expired, the leader must not confirm itself alone.
        self.consult_oracle(now_ms);
        self.with_role(now_ms, |role, _, ctx| Some(role.leader_mut()?.confirm_leadership(ctx)))
    }

    /// The number to await in [`Effect::Confirmed`] in place of a new ping round, if this server
    /// leads and its next heartbeat is due by that time.
    #[must_use]
    pub fn heartbeat_due_by(&self, deadline_ms: i64) -> Option<PingSeq> {
        let (ping_seq, due_ms) = self.role.leader()?.next_heartbeat()?;
        (due_ms <= deadline_ms).then_some(ping_seq)
    }

    /// True if a request that this follower has forwarded confirms the leader, as a ping would. The
    /// follower still followed when it sent the request, and the two are a quorum. So no later
    /// epoch was established before that request began. It proves nothing for any other request.
    #[must_use]
    pub fn is_confirmed_by(&self, follower: ServerId) -> bool {
        self.role.leader().is_some_and(|it| it.is_quorum_with(follower, self.me, &self.config))
    }

    /// Handles an event.
    pub fn handle(&mut self, now_ms: i64, input: Input<P>) {
        // The oracle's authorization may have expired since the last input.
        self.consult_oracle(now_ms);

        match input {
            // Following a leader would revoke the abstention.
            Input::Notified(..) | Input::NotifiedWithConfig(..) if self.abstains() => {}
            Input::Identified(from, report) => {
                self.handle_identified(now_ms, from, report);
                // All else waits for the notification that follows.
                return;
            }
            Input::Notified(from, notification)
            | Input::NotifiedWithConfig(from, notification, _)
                if self.screen_notification(now_ms, from, notification) => {}
            Input::Notified(from, notification) => {
                self.handle_notification(now_ms, from, notification)
            }
            Input::NotifiedWithConfig(from, notification, report) => {
                self.handle_report(now_ms, from, notification, report);
                self.handle_notification(now_ms, from, notification);
            }
            Input::ReconfigProposed(from, next) => {
                self.handle_reconfig_proposed(now_ms, from, next)
            }
            Input::DataClaimed(server) => self.handle_data_claimed(now_ms, server),
            Input::Unreachable(server) => self.handle_unreachable(now_ms, server),
            Input::Connected(leader) => self.handle_connected(now_ms, leader),
            Input::Received(from, packet) => self.handle_packet(now_ms, from, packet),
            Input::Disconnected(server) => self.handle_disconnected(now_ms, server),
            Input::Persisted(position) => self.handle_persisted(now_ms, position),
            Input::AcceptedEpochSaved(epoch) => self.handle_accepted_epoch_saved(now_ms, epoch),
            Input::DiskProgress => self.handle_disk_progress(now_ms),
            Input::ProbeFailed => self.handle_probe_failed(now_ms),
            Input::CurrentEpochSaved(epoch) => self.handle_current_epoch_saved(now_ms, epoch),
            Input::IdentitySaved(id) => self.handle_identity_saved(now_ms, id),
            Input::SnapshotReceiving => self.handle_snapshot_progress(now_ms),
            Input::SnapshotSending(server) => self.handle_transfer_progress(now_ms, server),
            Input::TransferSent(server) => self.handle_transfer_sent(now_ms, server),
            Input::HistoryFull => self.handle_history_full(now_ms),
            Input::SnapshotReceived(snapshot) => self.handle_snapshot_received(snapshot),
            Input::Shutdown => self.handle_shutdown(now_ms),
            Input::DiffMismatch(keep) => self.handle_diff_mismatch(now_ms, keep),
            Input::DiffUnverified(keep) => {
                self.reject_diff(now_ms, keep, LeaderLostReason::NeedsSnapshot)
            }
            Input::Resync => self.handle_resync(now_ms),
            Input::OracleAnswered(until_ms) => self.authorized_until_ms = until_ms,
            Input::Restore(zxid) => self.handle_restore(now_ms, zxid),
            Input::HandOver => self.handle_hand_over(now_ms),
            Input::HandOverRefused => self.cancel_restore(),
            Input::TransferLeadership(successor) => self.handle_transfer(now_ms, successor),
            Input::Receiving(from) => self.handle_receiving(now_ms, from),
            Input::Backpressure => self.handle_backpressure(),
            Input::LogQueueFull => self.handle_log_queue_full(now_ms),
            Input::Tick => self.tick(now_ms),
        }

        self.settle(now_ms);
    }

    /// Draws the consequences of an input. Each call can give the next one work, and not the
    /// reverse.
    fn settle(&mut self, now_ms: i64) {
        // The oracle changes the quorum, which may commit proposals or decide the election.
        self.consult_oracle(now_ms);

        // The last commit completes a hand-over, which starts an election.
        self.end_hand_over(now_ms);

        // The voters' reports may delay the election, or replace it.
        if matches!(self.role, Role::Looking) {
            self.update_empty_voter(now_ms);
            self.drain_election(now_ms);
            self.follow_evidence(now_ms);
        }

        // The election's result starts the next role.
        self.drain_election(now_ms);

        // The role is now final, and so is its disk work. The remaining calls only read them.
        self.check_restore(now_ms);
        self.watch_disk(now_ms);
        self.watch_join(now_ms);
        self.announce_established();
    }

    /// Has the replies to looking servers carry the established epoch.
    fn announce_established(&mut self) {
        let Some(epoch) = self.role.epoch() else { return };
        let Some(result) = self.election.handle_established(epoch) else { return };
        self.end_exemption();

        // Observers would otherwise learn this only at their next resend.
        if self.timing.failover_ms.is_some() && self.config.is_voter(self.me) {
            let observers = self.config.committed().observers.iter();
            self.effects.extend(observers.map(|observer| Effect::Notify(*observer, result)));
        }
    }

    /// Runs a closure on the current role, with its context.
    fn with_role<R>(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Context<'_, P>) -> R,
    ) -> R {
        let mut ctx = Context {
            me: self.me,
            now_ms,
            timing: &self.timing,
            config: &mut self.config,
            epochs: &mut self.epochs,
            restore: &mut self.restore,
            detector: &mut self.detector,
            election: &mut self.election,
            identity: &mut self.identity,
            generations: &mut self.generations,
            replaced: &mut self.replaced,
            effects: &mut self.effects,
        };
        act(&mut self.role, &mut self.history, &mut ctx)
    }

    fn handle_transfer(&mut self, now_ms: i64, successor: ServerId) {
        self.with_role(now_ms, |role, _, ctx| {
            if let Some(leader) = role.leader_mut()
                && leader.check_successor(successor, ctx).is_ok()
            {
                let cause = ElectionCause::SteppedDown(StepDownReason::Transferred(successor));
                leader.hand_over_to(Some(successor), cause, ctx);
            }
        });
    }

    fn handle_notification(&mut self, now_ms: i64, from: ServerId, notification: Notification) {
        self.record_heard(from);
        self.record_report(now_ms, from, notification);
        if notification.state == State::Looking {
            self.record_looking_vote(from, notification.vote);
        }
        if self.doubts_follower(from, notification) {
            return;
        }

        self.record_notification(now_ms, from, notification);
        self.election.receive(from, notification, ElectionContext { now_ms, config: &self.config });
    }

    fn record_looking_vote(&mut self, from: ServerId, vote: Vote) {
        if self.config.is_voter(from)
            && let Some(leader) = self.role.leader_mut()
        {
            leader.record_vote(from, Some(vote));
        }
    }

    fn handle_unreachable(&mut self, now_ms: i64, server: ServerId) {
        if let Some(leader) = self.role.leader_mut() {
            leader.record_vote(server, None);
        }

        self.detector.forget(server);
        self.config.forget_list(server);
        self.forget_report(server);

        // The leader may have waited for a quorum of that server's list, or the election for its
        // vote.
        self.recheck_quorums(now_ms);
        self.election.handle_unreachable(server, ElectionContext { now_ms, config: &self.config });

        // The elected leader failed before this server could connect.
        if matches!(self.role, Role::Connecting(link) if link.leader == server) {
            let cause = ElectionCause::LeaderLost(LeaderLostReason::Disconnected);
            self.start_election(now_ms, Some(cause));
        }
    }

    fn handle_packet(&mut self, now_ms: i64, from: ServerId, packet: Packet<P>) {
        self.record_heard(from);

        // A learner may finish the election before its leader does.
        if let Packet::LearnerInfo(info) = &packet
            && self.may_become_leader()
        {
            self.early_learners.insert(from, info.clone());
            return;
        }

        if self.is_observer_master() && !self.role.is_linked_to(from) {
            self.handle_observer_packet(now_ms, from, &packet);
            return;
        }

        // The leader's zxids name other transactions, and this server's were acknowledged.
        if self.has_standalone_writes && self.would_continue_log(from, &packet) {
            self.handle_role_ended(
                now_ms,
                ElectionCause::LeaderLost(LeaderLostReason::NeedsSnapshot),
            );
            return;
        }

        // The learner's earlier notifications are outdated, and could make this leader step down.
        if let (Role::Leading(_), Packet::LearnerInfo { .. }) = (&self.role, &packet) {
            self.election.record_follower(from);
            self.detector.pre_votes.forget(from);
        }

        self.try_with_role(now_ms, |role, history, ctx| role.receive(from, packet, history, ctx));
    }

    /// True if this server has no role yet, and nothing keeps it from leading.
    fn may_become_leader(&self) -> bool {
        self.is_looking()
            && !self.history.is_lost()
            && !self.detector.disk.is_stalled()
            && !self.abstains()
            && !self.is_excluded()
    }

    /// True for the leader's DIFF or TRUNC, unless this learner has asked for a snapshot.
    fn would_continue_log(&self, from: ServerId, packet: &Packet<P>) -> bool {
        let Role::Learning(learner) = &self.role else { return false };
        matches!(packet, Packet::Diff(_) | Packet::Trunc(_))
            && learner.link.leader == from
            && !learner.requests_snapshot()
    }

    fn handle_observer_packet(&mut self, now_ms: i64, from: ServerId, packet: &Packet<P>) {
        self.with_role(now_ms, |role, history, ctx| {
            if let Role::Following(Follower { link, master, .. }) = role {
                master.receive(from, packet, link, history, ctx);
            }
        });
    }

    fn handle_disconnected(&mut self, now_ms: i64, server: ServerId) {
        self.early_learners.remove(&server);
        self.try_with_role(now_ms, |role, _, _| role.handle_disconnected(server));

        self.check_deserted(now_ms);
        self.recheck_quorums(now_ms);
    }

    fn tick(&mut self, now_ms: i64) {
        self.detector.disk.sample(now_ms);

        if matches!(self.role, Role::Looking) {
            self.expire_foreign_lists(now_ms);
        }
        self.election.tick(ElectionContext { now_ms, config: &self.config });

        if let Role::Backoff(leader, due_ms) = self.role
            && due_ms <= now_ms
        {
            self.enter_role(now_ms, leader);
            return;
        }

        self.try_with_role(now_ms, |role, history, ctx| role.tick(history, ctx));
        self.tick_silence(now_ms);
        self.tick_join(now_ms);
        self.tick_stall(now_ms);

        self.check_deserted(now_ms);
        self.recheck_quorums(now_ms);
    }
}
