//! The ZAB state machine of one server. It elects a leader, then leads or learns until that role
//! ends, and then starts the next election.
//!
//! # Contract for effects
//! - The caller executes effects in order. Disk effects, for the log and the epochs alike, become
//!   durable and are reported in that order.
//! - [`Effect::Commit`]: all transactions up to that zxid are committed for good, and must be
//!   applied.
//! - [`Effect::Looking`]: the server must not answer clients on behalf of the ensemble until the
//!   next [`Effect::Established`].

use alloc::collections::{BTreeMap, VecDeque};

use base::{Epoch, Mutant, ServerId, Zxid, is_planted};

use crate::config::QuorumConfig;
use crate::election::{self, Election, ElectionTimeouts};
use crate::history::{History, LogPosition};
use crate::leader::{Leader, StepDownReason};
use crate::learner::Learner;
use crate::link::{LeaderLink, LeaderLostReason};
use crate::packet::{Packet, PingSeq};
use crate::role::Role;
use crate::vote::{Notification, State, Vote};

/// The epochs that a server keeps durably.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Epochs {
    /// The highest epoch that the server has accepted (`acceptedEpoch`).
    pub accepted: Epoch,
    /// The epoch whose initial history the server has (`currentEpoch`).
    pub current: Epoch,
}

impl Epochs {
    /// Converts the numbers in the two epoch files. A missing file counts as epoch 0.
    #[must_use]
    pub fn from_files(accepted: Option<i64>, current: Option<i64>) -> Epochs {
        let epoch = |number: Option<i64>| number.map_or(Epoch::ZERO, Epoch::clamped);
        Epochs { accepted: epoch(accepted), current: epoch(current) }
    }
}

/// The base backoff after a failed attempt to lead or learn, in milliseconds. It doubles with each
/// failure.
const BACKOFF_MS: i64 = 25;

/// Caps the exponent, at more doublings than the maximum backoff needs.
const BACKOFF_DOUBLINGS: u32 = 10;

/// The protocol's timeouts, in milliseconds, and the length of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The base time unit (`tickTime`).
    pub tick_ms: i64,
    /// The timeout for each step of discovery and synchronization (`initLimit` ticks).
    pub init_ms: i64,
    /// The timeout between a leader and a synchronized learner (`syncLimit` ticks).
    pub sync_ms: i64,
    /// The maximum backoff after failed attempts to lead or learn.
    pub backoff_ms_max: i64,
    /// The timeouts of an election.
    pub election: ElectionTimeouts,
    /// The maximum number of transactions in an epoch, after which the leader steps down. The zxid
    /// counter has 32 bits.
    pub epoch_txns_max: u32,
}

/// An event for a peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input<P> {
    /// An election notification has arrived.
    Notified(ServerId, Notification),
    /// A server is unreachable on the election port.
    Unreachable(ServerId),
    /// The link to a leader, which [`Effect::Connect`] asked for, is open.
    Connected(ServerId),
    /// A packet has arrived from the leader or from a learner.
    Received(ServerId, Packet<P>),
    /// The other side has closed a link, or connecting has failed. Not reported for a link that was
    /// replaced by a newer one, or that this server closed.
    Disconnected(ServerId),
    /// The log is durable up to this position.
    Persisted(LogPosition),
    /// [`Effect::SaveAcceptedEpoch`] is durable.
    AcceptedEpochSaved(Epoch),
    /// [`Effect::SaveCurrentEpoch`] is durable.
    CurrentEpochSaved(Epoch),
    /// More of the snapshot that [`Effect::ReceiveSnapshot`] asked for has arrived.
    SnapshotReceiving,
    /// A learner has consumed more of the data that [`Effect::SendSnapshot`] asked for.
    SnapshotSending(ServerId),
    /// The whole snapshot has arrived, and is staged durably.
    SnapshotReceived(LogPosition),
    /// The server is shutting down. A leader hands over first. [`ElectionCause::Shutdown`] signals
    /// that the process may exit.
    Shutdown,
    /// The tree is corrupt. A learner stops serving, and asks its leader for a snapshot.
    Resync,
    /// The deadline from [`Peer::poll_timeout`] has passed.
    Tick,
}

/// An action for the caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<P> {
    /// Sends this server's vote. Only the latest notification matters. The caller resends it on
    /// each new connection, because the other server may have lost it.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Sends a packet on a link.
    Send(ServerId, Packet<P>),
    /// Brings a learner up to a zxid, in order with the other packets on its link. The caller sends
    /// [`Packet::Snap`] and a snapshot or, if the log on disk still has the missing transactions, a
    /// DIFF ([`Packet::diff_packets`]).
    SendSnapshot {
        /// The learner.
        to: ServerId,
        /// The last zxid to include.
        at: Zxid,
        /// The learner's last zxid, if its log may be a prefix of this server's
        /// ([`History::may_have_logged`]).
        since: Option<Zxid>,
    },
    /// Closes a link, with the peer's fault if there is one.
    Disconnect(ServerId, Option<PeerFault>),
    /// Appends a transaction to the log. The caller reports the position once it is durable.
    Append(LogPosition, P),
    /// Removes the transactions after this position from the log and the tree. The caller reports
    /// the position once that is durable.
    Truncate(LogPosition),
    /// Receives a snapshot from the leader. The snapshot and later appends stay staged until
    /// [`Effect::SaveCurrentEpoch`]. Nothing else is read from the link before
    /// [`Input::SnapshotReceived`].
    ///
    /// The old tree is discarded. If [`Effect::Looking`] comes before the snapshot is installed,
    /// the tree is rebuilt from the whole log.
    ReceiveSnapshot(LogPosition),
    /// Makes `acceptedEpoch` durable.
    SaveAcceptedEpoch(Epoch),
    /// Makes `currentEpoch` durable and, atomically with that, installs the staged snapshot if
    /// there is one. An epoch's data must never be on disk without its number.
    SaveCurrentEpoch(Epoch),
    /// Applies all transactions up to this zxid.
    Commit(Zxid),
    /// A quorum has confirmed that this server still led when [`Peer::confirm_leadership`] returned
    /// this number.
    Confirmed(PingSeq),
    /// The epoch is established, and this server may serve clients.
    Established(Epoch),
    /// An election starts, with its cause if the server had a role. The caller closes all links and
    /// drops any staged snapshot.
    Looking(Option<ElectionCause>),
}

/// Why a server disconnects a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerFault {
    /// The peer uses this server's id.
    DuplicateId,
    /// The peer reports an impossible `acceptedEpoch`.
    ImplausibleEpoch,
    /// The peer sent a packet that is invalid for its role or phase.
    UnexpectedPacket,
    /// The peer proposed data that is not a valid transaction.
    InvalidProposal,
    /// The peer sent nothing within `syncLimit`, or `initLimit` during synchronization.
    Timeout,
    /// The peer responds, but has not acknowledged a proposal within `syncLimit`.
    NotAcking,
}

/// Why a server's role has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ElectionCause {
    /// The server was the leader, and stepped down.
    SteppedDown(StepDownReason),
    /// The server was a learner, and lost its leader.
    LeaderLost(LeaderLostReason),
    /// The server is [shutting down](Input::Shutdown), and notifies the others that it abstains.
    Shutdown,
}

/// The state of a peer that its current role borrows, including the effect queue.
pub(crate) struct Context<'a, P> {
    pub(crate) me: ServerId,
    pub(crate) now_ms: i64,
    pub(crate) timing: &'a Timing,
    pub(crate) ensemble: &'a QuorumConfig,
    pub(crate) epochs: &'a mut Epochs,
    generations: &'a mut u64,
    replaced: &'a mut Option<History<P>>,
    pub(crate) effects: &'a mut VecDeque<Effect<P>>,
}

impl<P> Context<'_, P> {
    pub(crate) fn is_voter(&self) -> bool {
        self.ensemble.quorum.is_voter(self.me)
    }

    pub(crate) fn send(&mut self, to: ServerId, packet: Packet<P>) {
        self.effects.push_back(Effect::Send(to, packet));
    }

    pub(crate) fn disconnect(&mut self, on: ServerId, cause: Option<PeerFault>) {
        self.effects.push_back(Effect::Disconnect(on, cause));
    }

    /// Allocates the generation for a truncated or replaced log.
    pub(crate) fn next_generation(&mut self) -> u64 {
        *self.generations += 1;
        *self.generations
    }

    /// Requests that `acceptedEpoch` be made durable. The value is binding at once, so that no
    /// lower epoch is queued after it on a slow disk.
    pub(crate) fn save_accepted_epoch(&mut self, epoch: Epoch) {
        self.epochs.accepted = epoch;
        self.effects.push_back(Effect::SaveAcceptedEpoch(epoch));
    }

    /// Requests that `currentEpoch` be made durable, which also installs a staged snapshot.
    pub(crate) fn save_current_epoch(&mut self, epoch: Epoch) {
        *self.replaced = None;
        self.effects.push_back(Effect::SaveCurrentEpoch(epoch));
    }
}

/// Whether the local disk keeps up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum DiskHealth {
    Healthy,
    /// The disk has resumed after a stall, but has not caught up. The vote covers only durable
    /// transactions.
    Lagging,
    /// The disk has stalled. The server abstains until it resumes: otherwise it would be elected
    /// again and again for its history, and could not lead.
    Stalled,
}

/// The complete ZAB state of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer<P> {
    me: ServerId,
    ensemble: QuorumConfig,
    timing: Timing,
    epochs: Epochs,
    history: History<P>,
    /// The previous history, which is restored if a received snapshot is not installed.
    replaced: Option<History<P>>,
    /// The last log generation that was allocated.
    generations: u64,
    election: Election,
    role: Role,
    /// Learners that connected while this server was still looking, with their `acceptedEpoch`.
    /// They may finish the election first.
    early_learners: BTreeMap<ServerId, Epoch>,
    /// The number of consecutive failed attempts to lead or learn.
    failures: u32,
    /// The epoch in which this server cannot synchronize from its own data, and asks for a
    /// snapshot.
    needs_snapshot_in: Option<Epoch>,
    disk: DiskHealth,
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
        ensemble: QuorumConfig,
        timing: Timing,
        epochs: Epochs,
        history: History<P>,
        now_ms: i64,
    ) -> Peer<P> {
        // If the epoch files are lost, the log still gives a lower bound.
        let least = if history.is_lost() { Epoch::ZERO } else { history.last().epoch() };
        let current = epochs.current.max(least);
        let epochs = Epochs { accepted: epochs.accepted.max(current), current };
        let mut peer = Peer {
            me,
            timing,
            epochs,
            history,
            replaced: None,
            generations: 0,
            election: Election::new(me, ensemble.clone(), timing.election),
            ensemble,
            role: Role::Looking,
            early_learners: BTreeMap::new(),
            failures: 0,
            needs_snapshot_in: None,
            disk: DiskHealth::Healthy,
            is_shutting_down: false,
            is_quarantined: false,
            effects: VecDeque::new(),
        };
        peer.start_election(now_ms, None);
        peer
    }

    /// Restores a quarantine that was recorded before the start. Call it before the first
    /// [`Peer::poll_effect`]: it withdraws the vote that [`Peer::new`] has queued.
    pub fn restore_quarantine(&mut self, now_ms: i64) {
        self.is_quarantined = true;
        self.effects.clear();
        self.election = Election::new(self.me, self.ensemble.clone(), self.timing.election);
        self.start_election(now_ms, None);
    }

    /// True if this server stays out of the ensemble until an operator intervenes.
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    /// True if this server takes no part in elections any more.
    fn abstains(&self) -> bool {
        self.is_shutting_down || self.is_quarantined
    }

    /// This server's history.
    #[must_use]
    pub fn history(&self) -> &History<P> {
        &self.history
    }

    /// The established epoch that this server leads, if any.
    #[must_use]
    pub fn leading_epoch(&self) -> Option<Epoch> {
        self.role.leader().map(Leader::epoch)
    }

    /// The leader that this server follows or observes, once synchronization is complete.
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

    /// True during an election, and during the backoff after it.
    #[must_use]
    pub fn is_looking(&self) -> bool {
        matches!(self.role, Role::Looking | Role::Backoff(..))
    }

    /// This server's id.
    #[must_use]
    pub fn id(&self) -> ServerId {
        self.me
    }

    /// True if this server is a voter in its configuration.
    #[must_use]
    pub fn is_voter(&self) -> bool {
        self.ensemble.is_voter(self.me)
    }

    /// The ensemble's membership, as configured on this server.
    #[must_use]
    pub fn config(&self) -> &QuorumConfig {
        &self.ensemble
    }

    /// The connected learners, each with whether it has acknowledged NEWLEADER.
    pub fn learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        let leader = if let Role::Leading(leader) = &self.role { Some(leader) } else { None };
        leader.into_iter().flat_map(Leader::learners)
    }

    /// Returns the next effect.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect<P>> {
        self.effects.pop_front()
    }

    /// When [`Input::Tick`] is next due, on the monotonic clock, in milliseconds.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        if self.role == Role::Looking { self.election.poll_timeout() } else { self.role.due_ms() }
    }

    /// Proposes a transaction, and returns its zxid. Returns `None` if this server does not lead or
    /// is handing over.
    pub fn propose(&mut self, now_ms: i64, txn: P) -> Option<Zxid> {
        let proposed = self
            .with_role(now_ms, |role, history, ctx| role.leader_mut()?.propose(txn, history, ctx));
        self.end_hand_over(now_ms);
        proposed
    }

    /// Records that the tree has applied an [`Effect::Commit`] up to `zxid`, so that the history
    /// can be compacted. `size` returns a transaction's size in bytes.
    pub fn record_applied(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        self.history.compact(zxid, size);
    }

    /// The zxid that [`Peer::propose`] assigns next, if this server leads.
    #[must_use]
    pub fn next_zxid(&self) -> Option<Zxid> {
        self.leading_epoch().map(|epoch| self.history.last().max(epoch.start_zxid()).next())
    }

    /// Starts a ping round to confirm leadership, because another leader may have been elected
    /// unnoticed. [`Effect::Confirmed`] reports success. Returns `None` if this server does not
    /// lead.
    pub fn confirm_leadership(&mut self, now_ms: i64) -> Option<PingSeq> {
        self.with_role(now_ms, |role, _, ctx| Some(role.leader_mut()?.confirm_leadership(ctx)))
    }

    /// Handles an event.
    pub fn handle(&mut self, now_ms: i64, input: Input<P>) {
        match input {
            // Following a leader would revoke the abstention.
            Input::Notified(..) if self.abstains() => {}
            Input::Notified(from, notification) => {
                self.handle_notification(now_ms, from, notification)
            }
            Input::Unreachable(server) => self.handle_unreachable(now_ms, server),
            Input::Connected(leader) => self.handle_connected(now_ms, leader),
            Input::Received(from, packet) => self.handle_packet(now_ms, from, packet),
            Input::Disconnected(server) => self.handle_disconnected(now_ms, server),
            Input::Persisted(position) => self.handle_persisted(now_ms, position),
            Input::AcceptedEpochSaved(epoch) => self.handle_accepted_epoch_saved(now_ms, epoch),
            Input::CurrentEpochSaved(epoch) => self.handle_current_epoch_saved(now_ms, epoch),
            Input::SnapshotReceiving => self.handle_snapshot_progress(now_ms),
            Input::SnapshotSending(server) => self.with_role(now_ms, |role, _, ctx| {
                if let Role::Leading(leader) = role {
                    leader.handle_sync_progress(server, ctx);
                }
            }),
            Input::SnapshotReceived(snapshot) => self.handle_snapshot_received(snapshot),
            Input::Shutdown => self.handle_shutdown(now_ms),
            Input::Resync => self.handle_resync(now_ms),
            Input::Tick => self.tick(now_ms),
        }
        self.end_hand_over(now_ms);
        self.drain_election(now_ms);
        // Replies to looking servers carry the established epoch.
        self.role.epoch().into_iter().for_each(|epoch| self.election.handle_established(epoch));
    }

    // --- role transitions

    fn start_election(&mut self, now_ms: i64, cause: Option<ElectionCause>) {
        self.is_quarantined |=
            matches!(cause, Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(_))));
        let cause = if self.is_shutting_down { Some(ElectionCause::Shutdown) } else { cause };
        let had_leader = self.role.epoch().is_some();
        self.failures = if cause.is_none() || had_leader { 0 } else { self.failures + 1 };
        self.role = Role::Looking;
        if cause == Some(ElectionCause::SteppedDown(StepDownReason::DiskStalled)) {
            self.disk = DiskHealth::Stalled;
        }
        if let Some(history) = self.replaced.take()
            && !is_planted(Mutant::HistoryOutlivesState)
        {
            self.history = history;
        }
        self.effects.push_back(Effect::Looking(cause));
        let vote = |zxid| Vote { epoch: self.epochs.current, zxid, leader: self.me };
        let own = match self.disk {
            _ if !self.ensemble.quorum.is_voter(self.me) => Vote::NONE,
            _ if self.abstains() => vote(Zxid::NONE),
            DiskHealth::Healthy => vote(self.history.last()),
            DiskHealth::Lagging => vote(self.history.persisted()),
            DiskHealth::Stalled => vote(Zxid::NONE),
        };
        self.election.start(now_ms, own);
        self.drain_election(now_ms);
    }

    /// Passes on the election's notifications, and acts on its result.
    fn drain_election(&mut self, now_ms: i64) {
        while let Some(effect) = self.election.poll_effect() {
            match effect {
                election::Effect::Notify(to, notification) => {
                    self.effects.push_back(Effect::Notify(to, notification));
                }
                election::Effect::Elected(leader) if self.failures == 0 => {
                    self.enter_role(now_ms, leader);
                }
                election::Effect::Elected(leader) => {
                    let backoff_ms = BACKOFF_MS << self.failures.min(BACKOFF_DOUBLINGS);
                    self.role =
                        Role::Backoff(leader, now_ms + backoff_ms.min(self.timing.backoff_ms_max));
                }
                election::Effect::Abandoned => {
                    let cause = match matches!(self.role, Role::Leading(_)) {
                        true => ElectionCause::SteppedDown(StepDownReason::QuorumLost),
                        false => ElectionCause::LeaderLost(LeaderLostReason::Disconnected),
                    };
                    self.start_election(now_ms, Some(cause));
                }
            }
        }
    }

    /// Starts to lead, or connects to the elected leader.
    fn enter_role(&mut self, now_ms: i64, leader: ServerId) {
        if leader == self.me {
            return self.start_leading(now_ms);
        }
        let early = core::mem::take(&mut self.early_learners).into_keys();
        self.effects.extend(early.map(|server| Effect::Disconnect(server, None)));
        self.connect(now_ms, leader);
    }

    fn connect(&mut self, now_ms: i64, leader: ServerId) {
        self.role = Role::Connecting(LeaderLink {
            leader,
            epoch: Epoch::ZERO,
            due_ms: now_ms + self.timing.init_ms,
        });
        self.effects.push_back(Effect::Connect(leader));
    }

    fn start_leading(&mut self, now_ms: i64) {
        if self.history.is_lost() {
            // Others may have elected this server based on an earlier vote.
            return self.start_election(
                now_ms,
                Some(ElectionCause::SteppedDown(StepDownReason::NoDatabase)),
            );
        }
        let due_ms = now_ms + self.timing.init_ms;
        let initial = self.history.last();
        self.role = Role::Leading(Leader::new(self.me, self.epochs, initial, due_ms));
        for (server, accepted) in core::mem::take(&mut self.early_learners) {
            self.handle_packet(now_ms, server, Packet::LearnerInfo { accepted });
        }
        // This server alone may be a quorum.
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Leading(leader) = role {
                leader.choose_epoch(ctx);
            }
        });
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
            ensemble: &self.ensemble,
            epochs: &mut self.epochs,
            generations: &mut self.generations,
            replaced: &mut self.replaced,
            effects: &mut self.effects,
        };
        act(&mut self.role, &mut self.history, &mut ctx)
    }

    /// Runs a closure on the current role. If the role ends, starts an election, or reconnects to
    /// the same leader for a snapshot.
    fn try_with_role(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Context<'_, P>) -> Result<(), ElectionCause>,
    ) {
        let Err(cause) = self.with_role(now_ms, act) else { return };
        match self.role.link().copied() {
            Some(LeaderLink { leader, epoch, .. })
                if cause == ElectionCause::LeaderLost(LeaderLostReason::NeedsSnapshot) =>
            {
                self.needs_snapshot_in = Some(epoch);
                self.effects.push_back(Effect::Disconnect(leader, None));
                self.connect(now_ms, leader);
            }
            Some(LeaderLink { epoch, .. })
                if cause == ElectionCause::LeaderLost(LeaderLostReason::Gap) =>
            {
                self.needs_snapshot_in = Some(epoch);
                self.start_election(now_ms, Some(cause));
            }
            Some(_) | None => self.start_election(now_ms, Some(cause)),
        }
    }

    fn end_hand_over(&mut self, now_ms: i64) {
        let ended = self.role.leader().and_then(|it| it.finished_hand_over(&self.history, now_ms));
        if let Some(cause) = ended {
            self.start_election(now_ms, Some(cause));
        }
    }

    // --- input handlers

    fn handle_shutdown(&mut self, now_ms: i64) {
        self.is_shutting_down = true;
        match self.role.leader_mut() {
            Some(leader) => leader.hand_over(ElectionCause::Shutdown, now_ms, &self.timing),
            None => self.start_election(now_ms, Some(ElectionCause::Shutdown)),
        }
    }

    fn handle_resync(&mut self, now_ms: i64) {
        if let Some(link) = self.role.serving_link() {
            self.needs_snapshot_in = Some(link.epoch);
            self.start_election(now_ms, Some(ElectionCause::LeaderLost(LeaderLostReason::Resync)));
        }
    }

    fn handle_notification(&mut self, now_ms: i64, from: ServerId, notification: Notification) {
        if let Some(leader) = self.role.leader_mut()
            && notification.state == State::Looking
            && self.ensemble.quorum.is_voter(from)
        {
            leader.record_vote(from, Some(notification.vote));
        }
        self.election.receive(now_ms, from, notification);
    }

    fn handle_unreachable(&mut self, now_ms: i64, server: ServerId) {
        if let Some(leader) = self.role.leader_mut() {
            leader.record_vote(server, None);
        }
        self.election.handle_unreachable(now_ms, server);
        // The elected leader failed before this server could connect.
        if matches!(self.role, Role::Connecting(link) if link.leader == server) {
            self.start_election(
                now_ms,
                Some(ElectionCause::LeaderLost(LeaderLostReason::Disconnected)),
            );
        }
    }

    fn handle_connected(&mut self, now_ms: i64, to: ServerId) {
        let needs_snapshot_in = self.needs_snapshot_in;
        self.with_role(now_ms, |role, _, ctx| {
            if matches!(role, Role::Connecting(link) if link.leader == to) {
                *role = Role::Learning(Learner::start(to, needs_snapshot_in, ctx));
            }
        });
    }

    fn handle_packet(&mut self, now_ms: i64, from: ServerId, packet: Packet<P>) {
        if let (Role::Looking | Role::Backoff(..), Packet::LearnerInfo { accepted }) =
            (&self.role, &packet)
            && !self.history.is_lost()
            && self.disk != DiskHealth::Stalled
            && !self.abstains()
        {
            self.early_learners.insert(from, *accepted);
            return;
        }
        if let (Role::Leading(_), Packet::LearnerInfo { .. }) = (&self.role, &packet) {
            self.election.record_follower(from);
        }
        self.try_with_role(now_ms, |role, history, ctx| role.receive(from, packet, history, ctx));
    }

    fn handle_disconnected(&mut self, now_ms: i64, server: ServerId) {
        self.early_learners.remove(&server);
        self.try_with_role(now_ms, |role, _, _| role.handle_disconnected(server));
    }

    fn handle_persisted(&mut self, now_ms: i64, position: LogPosition) {
        if let Some(replaced) = &mut self.replaced {
            replaced.persist(position);
        }
        let is_of_this_log = self.history.persist(position);
        self.record_disk_progress(now_ms);
        if is_of_this_log {
            self.with_role(now_ms, Role::handle_persisted);
        }
    }

    /// Records a completed disk operation. After a stall, the server votes again.
    fn record_disk_progress(&mut self, now_ms: i64) {
        let has_all = self.history.persisted() >= self.history.last();
        let disk = if has_all || self.disk == DiskHealth::Healthy {
            DiskHealth::Healthy
        } else {
            DiskHealth::Lagging
        };
        let before = core::mem::replace(&mut self.disk, disk);
        if before == DiskHealth::Stalled && matches!(self.role, Role::Looking) {
            self.start_election(now_ms, None);
        }
    }

    fn handle_accepted_epoch_saved(&mut self, now_ms: i64, epoch: Epoch) {
        self.record_disk_progress(now_ms);
        self.with_role(now_ms, |role, history, ctx| {
            role.handle_accepted_epoch_saved(epoch, history, ctx)
        });
    }

    fn handle_current_epoch_saved(&mut self, now_ms: i64, epoch: Epoch) {
        self.epochs.current = self.epochs.current.max(epoch);
        self.record_disk_progress(now_ms);
        self.with_role(now_ms, |role, history, ctx| {
            role.handle_current_epoch_saved(epoch, history, ctx)
        });
    }

    fn handle_snapshot_progress(&mut self, now_ms: i64) {
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Learning(learner) = role {
                learner.extend_deadline(ctx);
            }
        });
    }

    fn handle_snapshot_received(&mut self, snapshot: LogPosition) {
        if let Role::Learning(learner) = &mut self.role
            && learner.awaits_snapshot(snapshot)
        {
            learner.handle_snapshot_received(snapshot);
            self.needs_snapshot_in = None;
            let new_history = self.history.after_snapshot(snapshot);
            self.replaced = Some(core::mem::replace(&mut self.history, new_history));
        }
    }

    fn tick(&mut self, now_ms: i64) {
        self.election.tick(now_ms);
        if let Role::Backoff(leader, due_ms) = self.role
            && due_ms <= now_ms
        {
            return self.enter_role(now_ms, leader);
        }
        self.try_with_role(now_ms, |role, history, ctx| role.tick(history, ctx));
    }
}
