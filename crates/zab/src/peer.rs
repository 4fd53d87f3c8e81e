//! One server of an ensemble: it looks for a leader, and then leads or learns, until that ends and it looks again.
//!
//! # What may be concluded from an effect
//! - Effects are carried out in their order. What concerns the disk, log and epochs alike, becomes durable in that order and is
//!   reported in it.
//! - [`Effect::Commit`]: everything up to there is decided for ever, and is to be applied.
//! - [`Effect::Looking`]: nobody is to be told anything on behalf of the ensemble until the next [`Effect::Established`].

use alloc::collections::{BTreeMap, VecDeque};

use base::{Mutant, ServerId, Zxid, is_planted};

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
    /// The newest that it has promised to keep to (`acceptedEpoch`).
    pub accepted: i64,
    /// The one whose history it holds (`currentEpoch`).
    pub current: i64,
}

/// How long to rest after an attempt in vain, in milliseconds, at first: twice as long each time.
const BACKOFF_MS: i64 = 25;

/// More doublings than the longest rest has.
const BACKOFF_DOUBLINGS: u32 = 10;

/// How long things may take, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// A tick (`tickTime`).
    pub tick_ms: i64,
    /// A learner's way to its leader, and each step of a leader's way (`initLimit` ticks).
    pub init_ms: i64,
    /// Silence between a leader and a learner (`syncLimit` ticks).
    pub sync_ms: i64,
    /// The longest rest after attempts to lead or to learn that were in vain.
    pub backoff_ms_max: i64,
    /// Each step of an election.
    pub election: ElectionTimeouts,
    /// An epoch, in transactions: then its leader looks for the next. Zxids have 32 bits for them.
    pub epoch_txns_max: u32,
}

/// What has happened.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input<P> {
    /// A server says how it votes.
    Notified(ServerId, Notification),
    /// A server cannot be reached for notifications.
    Unreachable(ServerId),
    /// The link to a leader, which [`Effect::Connect`] asked for, is open.
    Connected(ServerId),
    /// Something came on the link to a leader, or from a learner.
    Received(ServerId, Packet<P>),
    /// Such a link has ended from the other side, or never came about. Of a link that another between the two has replaced, or
    /// that this server has ended itself, nothing is reported any more.
    Disconnected(ServerId),
    /// The log holds everything up to the ticket durably.
    Persisted(LogPosition),
    /// [`Effect::SaveAcceptedEpoch`] is durable.
    AcceptedEpochSaved(i64),
    /// [`Effect::SaveCurrentEpoch`] is durable.
    CurrentEpochSaved(i64),
    /// More of the state has come that [`Effect::TakeState`] asked for.
    SnapshotReceiving,
    /// A learner has taken more of the state that [`Effect::SendState`] asked for.
    SnapshotSending(ServerId),
    /// All of it has come, and lies durably beside log and state.
    SnapshotReceived(LogPosition),
    /// The server was told to end. A leader hands over first; [`Ending::Left`] tells that the others can do without it.
    Shutdown,
    /// The state is wrong. A learner stops serving, and asks its leader for a snapshot.
    Resync,
    /// The time of [`Peer::poll_timeout`] has come.
    Tick,
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<P> {
    /// Tells a server how this one votes. Only the last such word counts, and that is said again whenever there is a new
    /// connection: the server may have forgotten it.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Sends something on a link.
    Send(ServerId, Packet<P>),
    /// Brings a learner up to a transaction, behind what was sent before and ahead of what is sent later: with the whole state, which
    /// [`Packet::Snap`] announces, or, where the log on disk still has it, with what the learner lacks ([`Packet::difference`]).
    SendSnapshot {
        /// Whom.
        to: ServerId,
        /// The last transaction that is part of it.
        at: Zxid,
        /// The last that the learner has, if its log may be the begin of this server's ([`History::may_have_logged`]).
        since: Option<Zxid>,
    },
    /// Ends a link, because of this if the other side is to blame.
    Disconnect(ServerId, Option<PeerFault>),
    /// Adds a transaction to the log, and reports once it is durable.
    Append(LogPosition, P),
    /// Cuts the log behind a transaction, and reports that once it is durable; of the state, what came behind it goes too.
    Truncate(LogPosition),
    /// Takes the whole state from the link to the leader, and keeps it and what is appended behind it aside until
    /// [`Effect::SaveCurrentEpoch`]. Nothing else is read from the link before [`Input::StateTaken`].
    /// The old state is discarded. If [`Effect::Looking`] comes first, it is rebuilt from the whole log.
    ReceiveSnapshot(LogPosition),
    /// Makes `acceptedEpoch` durable.
    SaveAcceptedEpoch(i64),
    /// Makes `currentEpoch` durable, and in the same moment puts a state that was taken in the place of log and state: what
    /// belongs to an epoch must not be there without its number.
    SaveCurrentEpoch(i64),
    /// Applies everything up to a transaction.
    Commit(Zxid),
    /// When this was asked by [`Peer::confirm`], or later, this server still led.
    Confirmed(PingSeq),
    /// This server serves, in this epoch.
    Established(i64),
    /// It looks for a leader, for this reason if it had one: all links are over, and a state that lies aside is dropped.
    Looking(Option<ElectionCause>),
}

/// Why a server hangs up on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerFault {
    /// It has this server's id.
    DuplicateId,
    /// It claims to have promised to keep to an epoch that there cannot be.
    ImplausibleEpoch,
    /// It says what is not for it to say, or not yet.
    UnexpectedPacket,
    /// It proposes what is no transaction.
    InvalidProposal,
    /// Nothing was heard of it in time.
    Timeout,
    /// It is heard, and acknowledges nothing.
    NotAcking,
}

/// Why a server has no leader any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ElectionCause {
    /// It led.
    SteppedDown(StepDownReason),
    /// It learned.
    LeaderLost(LeaderLostReason),
    /// It was [dismissed](Input::Dismissed), and tells the others not to wait for its vote.
    Shutdown,
}

/// What the parts of a peer decide with, and whom they tell.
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

    /// For a log that is another than before.
    pub(crate) fn next_generation(&mut self) -> u64 {
        *self.generations += 1;
        *self.generations
    }

    /// Orders the promise to keep to an epoch to be made durable. It binds from now on: the disk may be slow, and nothing lower
    /// may be ordered behind it.
    pub(crate) fn save_accepted_epoch(&mut self, epoch: i64) {
        self.epochs.accepted = epoch;
        self.effects.push_back(Effect::SaveAcceptedEpoch(epoch));
    }

    /// Orders it to be made durable that this server takes part in an epoch, with the state that it has taken for it.
    pub(crate) fn save_current_epoch(&mut self, epoch: i64) {
        *self.replaced = None;
        self.effects.push_back(Effect::SaveCurrentEpoch(epoch));
    }
}

/// How a server's disk keeps up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum DiskHealth {
    Healthy,
    /// It was too slow to lead with, and has not caught up: what it may never hold is not to count.
    Lagging,
    /// It has done nothing for long. Until it does this server has no say: the others would elect it for what it knows, again and
    /// again, and it could not lead.
    Stalled,
}

/// A server of an ensemble, all of what it decides by.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer<P> {
    me: ServerId,
    ensemble: QuorumConfig,
    timing: Timing,
    epochs: Epochs,
    history: History<P>,
    /// The log that it goes back to unless it takes part in the epoch of a state that it has taken.
    replaced: Option<History<P>>,
    /// How many logs it has had.
    generations: u64,
    election: Election,
    role: Role,
    /// Who wants to learn from this server while that still looks, with the epochs that they promised to keep to: others may
    /// know of its election first.
    early_learners: BTreeMap<ServerId, i64>,
    /// How often in a row it has tried to lead or to learn in vain.
    failures: u32,
    /// The epoch whose history it cannot go back to from what it holds: there it asks for everything.
    needs_snapshot_in: Option<i64>,
    disk: DiskHealth,
    is_shutting_down: bool,
    /// True once this server has been found [ahead](Departure::Ahead) of a confirmed leader.
    is_quarantined: bool,
    effects: VecDeque<Effect<P>>,
}

impl<P: Clone> Peer<P> {
    /// A server that has recovered what it held, and looks for a leader.
    #[must_use]
    pub fn new(
        me: ServerId,
        ensemble: QuorumConfig,
        timing: Timing,
        epochs: Epochs,
        history: History<P>,
        now_ms: i64,
    ) -> Peer<P> {
        // Where the files are lost that say so, the log still does.
        let least = if history.is_lost() { 0 } else { i64::from(history.last().epoch().0) };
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

    /// What this server holds.
    #[must_use]
    pub fn history(&self) -> &History<P> {
        &self.history
    }

    /// The epoch that it leads, if it does.
    #[must_use]
    pub fn leading_epoch(&self) -> Option<i64> {
        self.role.leader().map(Leader::epoch)
    }

    /// Whom it follows, if it is served.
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

    /// Whether it knows of no leader to be.
    #[must_use]
    pub fn is_looking(&self) -> bool {
        matches!(self.role, Role::Looking | Role::Backoff(..))
    }

    /// The members as this server knows them.
    #[must_use]
    pub fn ensemble(&self) -> &QuorumConfig {
        &self.ensemble
    }

    /// Who learns from it, and whether each holds the history.
    pub fn learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        let leader = if let Role::Leading(leader) = &self.role { Some(leader) } else { None };
        leader.into_iter().flat_map(Leader::learners)
    }

    /// What is to be done next.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect<P>> {
        self.effects.pop_front()
    }

    /// When [`Input::TimePassed`] has something to do next, in milliseconds of the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        if self.role == Role::Looking { self.election.poll_timeout() } else { self.role.due_ms() }
    }

    /// Proposes a transaction, if this server leads and does not hand over; its zxid.
    pub fn propose(&mut self, now_ms: i64, txn: P) -> Option<Zxid> {
        let proposed = self
            .with_role(now_ms, |role, history, ctx| role.leader_mut()?.propose(txn, history, ctx));
        self.end_hand_over(now_ms);
        proposed
    }

    /// The state holds everything up to there, of what [`Effect::Commit`] asked for.
    /// `size` weighs a transaction, in bytes.
    pub fn record_applied(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        self.history.compact(zxid, size);
    }

    /// The zxid that [`Peer::propose`] gives next, if this server leads.
    #[must_use]
    pub fn next_zxid(&self) -> Option<Zxid> {
        self.leading_epoch().map(|epoch| self.history.last().max(Zxid(epoch << 32)).next())
    }

    /// Asks whether this server still leads: another may have been elected and not be heard of here. What a quorum
    /// answers is told by [`Effect::Confirmed`].
    pub fn confirm_leadership(&mut self, now_ms: i64) -> Option<PingSeq> {
        self.with_role(now_ms, |role, _, ctx| Some(role.leader_mut()?.confirm_leadership(ctx)))
    }

    /// Takes in what has happened.
    pub fn handle(&mut self, now_ms: i64, input: Input<P>) {
        match input {
            // To follow anybody would take back that it has no say.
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
        // Who looks for a leader is told in which epoch there is one.
        self.role.epoch().into_iter().for_each(|epoch| self.election.handle_established(epoch));
    }

    // --- between the roles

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

    /// Passes on what the election wants, and begins what it has decided.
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

    /// Leads, or learns from the leader.
    fn enter_role(&mut self, now_ms: i64, leader: ServerId) {
        if leader == self.me {
            return self.start_leading(now_ms);
        }
        let early = core::mem::take(&mut self.early_learners).into_keys();
        self.effects.extend(early.map(|server| Effect::Disconnect(server, None)));
        self.connect(now_ms, leader);
    }

    fn connect(&mut self, now_ms: i64, leader: ServerId) {
        self.role =
            Role::Connecting(LeaderLink { leader, epoch: 0, due_ms: now_ms + self.timing.init_ms });
        self.effects.push_back(Effect::Connect(leader));
    }

    fn start_leading(&mut self, now_ms: i64) {
        if self.history.is_lost() {
            // Others may still go by what it said before.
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
        // Alone it is a quorum already, perhaps.
        self.with_role(now_ms, |role, _, ctx| {
            if let Role::Leading(leader) = role {
                leader.choose_epoch(ctx);
            }
        });
    }

    /// Has the present role do something.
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

    /// The same. If that is over it looks for another leader, or asks the same one for everything.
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

    // --- what happens to it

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
        // It was elected, and has gone before it could lead.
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

    /// The disk has done something. If it did nothing for long, this server has a say again.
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

    fn handle_accepted_epoch_saved(&mut self, now_ms: i64, epoch: i64) {
        self.record_disk_progress(now_ms);
        self.with_role(now_ms, |role, history, ctx| {
            role.handle_accepted_epoch_saved(epoch, history, ctx)
        });
    }

    fn handle_current_epoch_saved(&mut self, now_ms: i64, epoch: i64) {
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
