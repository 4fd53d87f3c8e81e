//! One server of an ensemble: it looks for a leader, and then leads or learns, until that ends and it looks again.
//!
//! # What may be concluded from an effect
//! - Effects are carried out in their order. What concerns the disk, log and epochs alike, becomes durable in that order and is
//!   reported in it.
//! - [`Effect::Commit`]: everything up to there is decided for ever, and is to be applied.
//! - [`Effect::Looking`]: nobody is to be told anything on behalf of the ensemble until the next [`Effect::Established`].

use alloc::collections::{BTreeMap, VecDeque};

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::election::{self, Election, Patience};
use crate::ensemble::Ensemble;
use crate::history::{History, Ticket};
use crate::leader::{Abdication, Leader};
use crate::learner::Learner;
use crate::packet::{Packet, Question};
use crate::role::Role;
use crate::tie::{Departure, Tie};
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
const REST_MS: i64 = 25;

/// More doublings than the longest rest has.
const REST_DOUBLINGS: u32 = 10;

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
    pub rest_ms_max: i64,
    /// Each step of an election.
    pub election: Patience,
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
    Persisted(Ticket),
    /// [`Effect::SaveAcceptedEpoch`] is durable.
    AcceptedEpochSaved(i64),
    /// [`Effect::SaveCurrentEpoch`] is durable.
    CurrentEpochSaved(i64),
    /// More of the state has come that [`Effect::TakeState`] asked for.
    StateGrows,
    /// A learner has taken more of the state that [`Effect::SendState`] asked for.
    StateMoves(ServerId),
    /// All of it has come, and lies durably beside log and state.
    StateTaken(Ticket),
    /// The server was told to end. A leader hands over first; [`Ending::Left`] tells that the others can do without it.
    Dismissed,
    /// The state is wrong. A learner stops serving, and asks its leader for a snapshot.
    Resync,
    /// The time of [`Peer::poll_timeout`] has come.
    TimePassed,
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
    SendState {
        /// Whom.
        to: ServerId,
        /// The last transaction that is part of it.
        at: Zxid,
        /// The last that the learner has, if its log may be the begin of this server's ([`History::may_have_logged`]).
        since: Option<Zxid>,
    },
    /// Ends a link, because of this if the other side is to blame.
    HangUp(ServerId, Option<Offence>),
    /// Adds a transaction to the log, and reports once it is durable.
    Append(Ticket, P),
    /// Cuts the log behind a transaction, and reports that once it is durable; of the state, what came behind it goes too.
    Truncate(Ticket),
    /// Takes the whole state from the link to the leader, and keeps it and what is appended behind it aside until
    /// [`Effect::SaveCurrentEpoch`]. Nothing else is read from the link before [`Input::StateTaken`].
    /// The old state is discarded. If [`Effect::Looking`] comes first, it is rebuilt from the whole log.
    TakeState(Ticket),
    /// Makes `acceptedEpoch` durable.
    SaveAcceptedEpoch(i64),
    /// Makes `currentEpoch` durable, and in the same moment puts a state that was taken in the place of log and state: what
    /// belongs to an epoch must not be there without its number.
    SaveCurrentEpoch(i64),
    /// Applies everything up to a transaction.
    Commit(Zxid),
    /// When this was asked by [`Peer::confirm`], or later, this server still led.
    Confirmed(Question),
    /// This server serves, in this epoch.
    Established(i64),
    /// It looks for a leader, for this reason if it had one: all links are over, and a state that lies aside is dropped.
    Looking(Option<Ending>),
}

/// Why a server hangs up on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Offence {
    /// It has this server's id.
    Stranger,
    /// It claims to have promised to keep to an epoch that there cannot be.
    UnlikelyEpoch,
    /// It says what is not for it to say, or not yet.
    OutOfTurn,
    /// It proposes what is no transaction.
    NoTransaction,
    /// Nothing was heard of it in time.
    Silence,
    /// It is heard, and acknowledges nothing.
    Stuck,
}

/// Why a server has no leader any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Ending {
    /// It led.
    Led(Abdication),
    /// It learned.
    Learned(Departure),
    /// It was [dismissed](Input::Dismissed), and tells the others not to wait for its vote.
    Left,
}

/// What the parts of a peer decide with, and whom they tell.
pub(crate) struct Orders<'a, P> {
    pub(crate) me: ServerId,
    pub(crate) now_ms: i64,
    pub(crate) timing: &'a Timing,
    pub(crate) ensemble: &'a Ensemble,
    pub(crate) epochs: &'a mut Epochs,
    generations: &'a mut u64,
    replaced: &'a mut Option<History<P>>,
    pub(crate) effects: &'a mut VecDeque<Effect<P>>,
}

impl<P> Orders<'_, P> {
    pub(crate) fn votes(&self) -> bool {
        self.ensemble.quorum.is_voter(self.me)
    }

    pub(crate) fn send(&mut self, to: ServerId, packet: Packet<P>) {
        self.effects.push_back(Effect::Send(to, packet));
    }

    pub(crate) fn hang_up(&mut self, on: ServerId, why: Option<Offence>) {
        self.effects.push_back(Effect::HangUp(on, why));
    }

    /// For a log that is another than before.
    pub(crate) fn next_generation(&mut self) -> u64 {
        *self.generations += 1;
        *self.generations
    }

    /// Orders the promise to keep to an epoch to be made durable. It binds from now on: the disk may be slow, and nothing lower
    /// may be ordered behind it.
    pub(crate) fn save_accepted(&mut self, epoch: i64) {
        self.epochs.accepted = epoch;
        self.effects.push_back(Effect::SaveAcceptedEpoch(epoch));
    }

    /// Orders it to be made durable that this server takes part in an epoch, with the state that it has taken for it.
    pub(crate) fn adopt(&mut self, epoch: i64) {
        *self.replaced = None;
        self.effects.push_back(Effect::SaveCurrentEpoch(epoch));
    }
}

/// How a server's disk keeps up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Disk {
    Works,
    /// It was too slow to lead with, and has not caught up: what it may never hold is not to count.
    Lags,
    /// It has done nothing for long. Until it does this server has no say: the others would elect it for what it knows, again and
    /// again, and it could not lead.
    Stands,
}

/// A server of an ensemble, all of what it decides by.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer<P> {
    me: ServerId,
    ensemble: Ensemble,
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
    early: BTreeMap<ServerId, i64>,
    /// How often in a row it has tried to lead or to learn in vain.
    failures: u32,
    /// The epoch whose history it cannot go back to from what it holds: there it asks for everything.
    stranded: Option<i64>,
    disk: Disk,
    is_dismissed: bool,
    /// True once this server has been found [ahead](Departure::Ahead) of a confirmed leader.
    is_quarantined: bool,
    effects: VecDeque<Effect<P>>,
}

impl<P: Clone> Peer<P> {
    /// A server that has recovered what it held, and looks for a leader.
    #[must_use]
    pub fn new(
        me: ServerId,
        ensemble: Ensemble,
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
            early: BTreeMap::new(),
            failures: 0,
            stranded: None,
            disk: Disk::Works,
            is_dismissed: false,
            is_quarantined: false,
            effects: VecDeque::new(),
        };
        peer.look(now_ms, None);
        peer
    }

    /// Restores a quarantine that was recorded before the start. Call it before the first
    /// [`Peer::poll_effect`]: it withdraws the vote that [`Peer::new`] has queued.
    pub fn restore_quarantine(&mut self, now_ms: i64) {
        self.is_quarantined = true;
        self.effects.clear();
        self.election = Election::new(self.me, self.ensemble.clone(), self.timing.election);
        self.look(now_ms, None);
    }

    /// True if this server stays out of the ensemble until an operator intervenes.
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    /// True if this server takes no part in elections any more.
    fn abstains(&self) -> bool {
        self.is_dismissed || self.is_quarantined
    }

    /// What this server holds.
    #[must_use]
    pub fn history(&self) -> &History<P> {
        &self.history
    }

    /// The epoch that it leads, if it does.
    #[must_use]
    pub fn leads(&self) -> Option<i64> {
        self.role.leader().map(Leader::epoch)
    }

    /// Whom it follows, if it is served.
    #[must_use]
    pub fn follows(&self) -> Option<ServerId> {
        self.role.served_tie().map(|tie| tie.leader)
    }

    /// The leader whose history this server is receiving or making durable.
    #[must_use]
    pub fn syncs_with(&self) -> Option<ServerId> {
        let Role::Learning(learner) = &self.role else { return None };
        learner.is_syncing().then_some(learner.tie.leader)
    }

    /// Whether it knows of no leader to be.
    #[must_use]
    pub fn is_looking(&self) -> bool {
        matches!(self.role, Role::Looking | Role::Resting(..))
    }

    /// The members as this server knows them.
    #[must_use]
    pub fn ensemble(&self) -> &Ensemble {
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
            .act(now_ms, |role, history, orders| role.leader_mut()?.propose(txn, history, orders));
        self.end_hand_over(now_ms);
        proposed
    }

    /// The state holds everything up to there, of what [`Effect::Commit`] asked for.
    /// `size` weighs a transaction, in bytes.
    pub fn note_applied(&mut self, zxid: Zxid, size: impl Fn(&P) -> usize) {
        self.history.let_go(zxid, size);
    }

    /// The zxid that [`Peer::propose`] gives next, if this server leads.
    #[must_use]
    pub fn next_zxid(&self) -> Option<Zxid> {
        self.leads().map(|epoch| self.history.last().max(Zxid(epoch << 32)).next())
    }

    /// Asks whether this server still leads: another may have been elected and not be heard of here. What a quorum
    /// answers is told by [`Effect::Confirmed`].
    pub fn confirm(&mut self, now_ms: i64) -> Option<Question> {
        self.act(now_ms, |role, _, orders| Some(role.leader_mut()?.ask(orders)))
    }

    /// Takes in what has happened.
    pub fn handle(&mut self, now_ms: i64, input: Input<P>) {
        match input {
            // To follow anybody would take back that it has no say.
            Input::Notified(..) if self.abstains() => {}
            Input::Notified(from, said) => self.notified(now_ms, from, said),
            Input::Unreachable(server) => self.unreachable(now_ms, server),
            Input::Connected(leader) => self.connected(now_ms, leader),
            Input::Received(from, packet) => self.received(now_ms, from, packet),
            Input::Disconnected(server) => self.disconnected(now_ms, server),
            Input::Persisted(ticket) => self.persisted(now_ms, ticket),
            Input::AcceptedEpochSaved(epoch) => self.accepted_saved(now_ms, epoch),
            Input::CurrentEpochSaved(epoch) => self.current_saved(now_ms, epoch),
            Input::StateGrows => self.state_grows(now_ms),
            Input::StateMoves(server) => self.act(now_ms, |role, _, orders| {
                if let Role::Leading(leader) = role {
                    leader.state_moves(server, orders);
                }
            }),
            Input::StateTaken(state) => self.state_taken(state),
            Input::Dismissed => self.dismissed(now_ms),
            Input::Resync => self.resync(now_ms),
            Input::TimePassed => self.tick(now_ms),
        }
        self.end_hand_over(now_ms);
        self.follow_election(now_ms);
        // Who looks for a leader is told in which epoch there is one.
        self.role.epoch().into_iter().for_each(|epoch| self.election.established(epoch));
    }

    // --- between the roles

    fn look(&mut self, now_ms: i64, why: Option<Ending>) {
        self.is_quarantined |= matches!(why, Some(Ending::Learned(Departure::Ahead(_))));
        let why = if self.is_dismissed { Some(Ending::Left) } else { why };
        let had_leader = self.role.epoch().is_some();
        self.failures = if why.is_none() || had_leader { 0 } else { self.failures + 1 };
        self.role = Role::Looking;
        if why == Some(Ending::Led(Abdication::DiskStands)) {
            self.disk = Disk::Stands;
        }
        if let Some(history) = self.replaced.take()
            && !is_planted(Mutant::HistoryOutlivesState)
        {
            self.history = history;
        }
        self.effects.push_back(Effect::Looking(why));
        let vote = |zxid| Vote { epoch: self.epochs.current, zxid, leader: self.me };
        let own = match self.disk {
            _ if !self.ensemble.quorum.is_voter(self.me) => Vote::NONE,
            _ if self.abstains() => vote(Zxid::NONE),
            Disk::Works => vote(self.history.last()),
            Disk::Lags => vote(self.history.persisted()),
            Disk::Stands => vote(Zxid::NONE),
        };
        self.election.look(now_ms, own);
        self.follow_election(now_ms);
    }

    /// Passes on what the election wants, and begins what it has decided.
    fn follow_election(&mut self, now_ms: i64) {
        while let Some(effect) = self.election.poll_effect() {
            match effect {
                election::Effect::Notify(to, said) => {
                    self.effects.push_back(Effect::Notify(to, said));
                }
                election::Effect::Elected(leader) if self.failures == 0 => {
                    self.begin(now_ms, leader);
                }
                election::Effect::Elected(leader) => {
                    let rest_ms = REST_MS << self.failures.min(REST_DOUBLINGS);
                    self.role =
                        Role::Resting(leader, now_ms + rest_ms.min(self.timing.rest_ms_max));
                }
                election::Effect::Dissolved => {
                    let why = match matches!(self.role, Role::Leading(_)) {
                        true => Ending::Led(Abdication::Alone),
                        false => Ending::Learned(Departure::Lost),
                    };
                    self.look(now_ms, Some(why));
                }
            }
        }
    }

    /// Leads, or learns from the leader.
    fn begin(&mut self, now_ms: i64, leader: ServerId) {
        if leader == self.me {
            return self.begin_to_lead(now_ms);
        }
        let early = core::mem::take(&mut self.early).into_keys();
        self.effects.extend(early.map(|server| Effect::HangUp(server, None)));
        self.connect(now_ms, leader);
    }

    fn connect(&mut self, now_ms: i64, leader: ServerId) {
        self.role =
            Role::Connecting(Tie { leader, epoch: 0, due_ms: now_ms + self.timing.init_ms });
        self.effects.push_back(Effect::Connect(leader));
    }

    fn begin_to_lead(&mut self, now_ms: i64) {
        if self.history.is_lost() {
            // Others may still go by what it said before.
            return self.look(now_ms, Some(Ending::Led(Abdication::Empty)));
        }
        let due_ms = now_ms + self.timing.init_ms;
        let initial = self.history.last();
        self.role = Role::Leading(Leader::new(self.me, self.epochs, initial, due_ms));
        for (server, accepted) in core::mem::take(&mut self.early) {
            self.received(now_ms, server, Packet::Info { accepted });
        }
        // Alone it is a quorum already, perhaps.
        self.act(now_ms, |role, _, orders| {
            if let Role::Leading(leader) = role {
                leader.choose_epoch(orders);
            }
        });
    }

    /// Has the present role do something.
    fn act<R>(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Orders<'_, P>) -> R,
    ) -> R {
        let mut orders = Orders {
            me: self.me,
            now_ms,
            timing: &self.timing,
            ensemble: &self.ensemble,
            epochs: &mut self.epochs,
            generations: &mut self.generations,
            replaced: &mut self.replaced,
            effects: &mut self.effects,
        };
        act(&mut self.role, &mut self.history, &mut orders)
    }

    /// The same. If that is over it looks for another leader, or asks the same one for everything.
    fn try_act(
        &mut self,
        now_ms: i64,
        act: impl FnOnce(&mut Role, &mut History<P>, &mut Orders<'_, P>) -> Result<(), Ending>,
    ) {
        let Err(why) = self.act(now_ms, act) else { return };
        match self.role.tie().copied() {
            Some(Tie { leader, epoch, .. }) if why == Ending::Learned(Departure::NothingLeft) => {
                self.stranded = Some(epoch);
                self.effects.push_back(Effect::HangUp(leader, None));
                self.connect(now_ms, leader);
            }
            Some(Tie { epoch, .. }) if why == Ending::Learned(Departure::Gap) => {
                self.stranded = Some(epoch);
                self.look(now_ms, Some(why));
            }
            Some(_) | None => self.look(now_ms, Some(why)),
        }
    }

    fn end_hand_over(&mut self, now_ms: i64) {
        let ended = self.role.leader().and_then(|it| it.has_handed_over(&self.history, now_ms));
        if let Some(why) = ended {
            self.look(now_ms, Some(why));
        }
    }

    // --- what happens to it

    fn dismissed(&mut self, now_ms: i64) {
        self.is_dismissed = true;
        match self.role.leader_mut() {
            Some(leader) => leader.hand_over(Ending::Left, now_ms, &self.timing),
            None => self.look(now_ms, Some(Ending::Left)),
        }
    }

    fn resync(&mut self, now_ms: i64) {
        if let Some(tie) = self.role.served_tie() {
            self.stranded = Some(tie.epoch);
            self.look(now_ms, Some(Ending::Learned(Departure::Resync)));
        }
    }

    fn notified(&mut self, now_ms: i64, from: ServerId, said: Notification) {
        if let Some(leader) = self.role.leader_mut()
            && said.state == State::Looking
            && self.ensemble.quorum.is_voter(from)
        {
            leader.record_vote(from, Some(said.vote));
        }
        self.election.receive(now_ms, from, said);
    }

    fn unreachable(&mut self, now_ms: i64, server: ServerId) {
        if let Some(leader) = self.role.leader_mut() {
            leader.record_vote(server, None);
        }
        self.election.lose(now_ms, server);
        // It was elected, and has gone before it could lead.
        if matches!(self.role, Role::Connecting(tie) if tie.leader == server) {
            self.look(now_ms, Some(Ending::Learned(Departure::Lost)));
        }
    }

    fn connected(&mut self, now_ms: i64, to: ServerId) {
        let stranded = self.stranded;
        self.act(now_ms, |role, _, orders| {
            if matches!(role, Role::Connecting(tie) if tie.leader == to) {
                *role = Role::Learning(Learner::greet(to, stranded, orders));
            }
        });
    }

    fn received(&mut self, now_ms: i64, from: ServerId, packet: Packet<P>) {
        if let (Role::Looking | Role::Resting(..), Packet::Info { accepted }) =
            (&self.role, &packet)
            && !self.history.is_lost()
            && self.disk != Disk::Stands
            && !self.abstains()
        {
            self.early.insert(from, *accepted);
            return;
        }
        if let (Role::Leading(_), Packet::Info { .. }) = (&self.role, &packet) {
            self.election.followed(from);
        }
        self.try_act(now_ms, |role, history, orders| role.receive(from, packet, history, orders));
    }

    fn disconnected(&mut self, now_ms: i64, server: ServerId) {
        self.early.remove(&server);
        self.try_act(now_ms, |role, _, _| role.disconnected(server));
    }

    fn persisted(&mut self, now_ms: i64, ticket: Ticket) {
        if let Some(replaced) = &mut self.replaced {
            replaced.persist(ticket);
        }
        let is_of_this_log = self.history.persist(ticket);
        self.disk_moves(now_ms);
        if is_of_this_log {
            self.act(now_ms, Role::persisted);
        }
    }

    /// The disk has done something. If it did nothing for long, this server has a say again.
    fn disk_moves(&mut self, now_ms: i64) {
        let has_all = self.history.persisted() >= self.history.last();
        let disk = if has_all || self.disk == Disk::Works { Disk::Works } else { Disk::Lags };
        let before = core::mem::replace(&mut self.disk, disk);
        if before == Disk::Stands && matches!(self.role, Role::Looking) {
            self.look(now_ms, None);
        }
    }

    fn accepted_saved(&mut self, now_ms: i64, epoch: i64) {
        self.disk_moves(now_ms);
        self.act(now_ms, |role, history, orders| role.accepted_saved(epoch, history, orders));
    }

    fn current_saved(&mut self, now_ms: i64, epoch: i64) {
        self.epochs.current = self.epochs.current.max(epoch);
        self.disk_moves(now_ms);
        self.act(now_ms, |role, history, orders| role.current_saved(epoch, history, orders));
    }

    fn state_grows(&mut self, now_ms: i64) {
        self.act(now_ms, |role, _, orders| {
            if let Role::Learning(learner) = role {
                learner.hear(orders);
            }
        });
    }

    fn state_taken(&mut self, state: Ticket) {
        if let Role::Learning(learner) = &mut self.role
            && learner.awaits(state)
        {
            learner.state_taken(state);
            self.stranded = None;
            let taken = self.history.behind_state(state);
            self.replaced = Some(core::mem::replace(&mut self.history, taken));
        }
    }

    fn tick(&mut self, now_ms: i64) {
        self.election.tick(now_ms);
        if let Role::Resting(leader, due_ms) = self.role
            && due_ms <= now_ms
        {
            return self.begin(now_ms, leader);
        }
        self.try_act(now_ms, |role, history, orders| role.tick(history, orders));
    }
}
