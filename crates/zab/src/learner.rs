//! A server that learns from a leader: a follower, which votes, or an observer, which does not.
//!
//! # Invariants
//! - What it says it holds is durable: the history before the epoch's number, and both before the acknowledgement
//!   (ZOOKEEPER-4643, 4646).
//! - It acknowledges the history before any proposal behind it (ZOOKEEPER-4685).
//! - It never goes back to an older epoch than it has promised to keep to.

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::duty::{Duty, Follower};
use crate::history::{History, Ticket};
use crate::packet::Packet;
use crate::peer::{Effect, Orders};

/// How far it has come with its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// It has said that it wants to learn, and waits for the epoch.
    Greeting,
    /// Its promise to keep to the epoch is being made durable.
    Promising,
    /// It waits to hear how its log becomes the leader's.
    Promised,
    /// The whole state is on its way.
    Copying(Ticket),
    /// It gets what it lacks.
    Catching,
    /// It has all up to here, and makes that durable. What comes later does not have to be: a leader under load never pauses.
    Logging(Zxid),
    /// It makes durable that it takes part in the epoch.
    Adopting,
    /// It waits until a quorum has come as far.
    Ready,
    Serving,
}

impl Phase {
    /// Whether it knows how its log becomes the leader's, and has what the rest continues.
    const fn hears_transactions(self) -> bool {
        match self {
            Phase::Greeting | Phase::Promising | Phase::Promised | Phase::Copying(_) => false,
            Phase::Catching
            | Phase::Logging(_)
            | Phase::Adopting
            | Phase::Ready
            | Phase::Serving => true,
        }
    }
}

/// Why a server does not learn from its leader any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Departure {
    /// Nothing was heard in time.
    Silence,
    /// The connection ended, or never came about.
    Lost,
    /// It wants to lead an epoch that is over.
    OldEpoch(i64),
    /// It takes back so much that nothing is left to go on from: this server turns to it once more, and asks for everything.
    NothingLeft,
    /// It said what no leader says now.
    Nonsense,
}

/// A learner's side of its link to a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Learner {
    leader: ServerId,
    phase: Phase,
    epoch: i64,
    /// What the leader has committed, and is applied as soon as the epoch is established.
    committed: Zxid,
    duty: Duty,
    /// The epoch in which nothing that it holds is of use.
    stranded: Option<i64>,
    heard_ms: i64,
    patience_ms: i64,
}

impl Learner {
    /// The link to the leader is open: the first word is this server's.
    pub(crate) fn greet<P>(
        leader: ServerId,
        stranded: Option<i64>,
        orders: &mut Orders<'_, P>,
    ) -> Learner {
        orders.send(leader, Packet::Info { accepted: orders.epochs.accepted });
        Learner {
            leader,
            phase: Phase::Greeting,
            epoch: 0,
            committed: Zxid::ZERO,
            duty: match orders.ensemble.quorum.is_voter(orders.me) {
                true => Duty::Follower(Follower::default()),
                false => Duty::Observer,
            },
            stranded,
            heard_ms: orders.now_ms,
            patience_ms: orders.timing.init_ms,
        }
    }

    pub(crate) fn leader(&self) -> ServerId {
        self.leader
    }

    pub(crate) fn epoch(&self) -> i64 {
        self.epoch
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.phase == Phase::Serving
    }

    pub(crate) fn due_ms(&self) -> i64 {
        self.heard_ms + self.patience_ms
    }

    fn begin(&self) -> Zxid {
        Zxid(self.epoch << 32)
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        self.heard_ms = orders.now_ms;
        match (self.phase, packet) {
            (_, Packet::Ping(question)) => {
                // Before it has acknowledged the history, an answer would be taken for that.
                if matches!(self.phase, Phase::Ready | Phase::Serving) {
                    orders.send(self.leader, Packet::Pong(question));
                }
            }
            // It follows this server in turn: they have heard of different elections.
            (_, Packet::Info { .. }) => return Err(Departure::Lost),
            (Phase::Greeting, Packet::NewEpoch(epoch)) => self.promise(epoch, history, orders)?,
            (Phase::Promised, Packet::Diff(_) | Packet::Trunc(_))
                if self.last(history) == Zxid::NONE =>
            {
                return Err(Departure::Nonsense);
            }
            (Phase::Promised, Packet::Diff(decided)) => {
                self.phase = Phase::Catching;
                if is_planted(Mutant::EpochBeforeHistory) {
                    orders.adopt(self.epoch);
                }
                // Java's leaders name the begin of their epoch if nothing has been decided in it. What is missing has a word of its
                // own.
                self.committed = decided.min(history.last());
            }
            (Phase::Promised, Packet::Trunc(to)) => {
                // The begin of an epoch is no transaction, and as good a place.
                let is_place = history.holds(to) || to.counter() == 0;
                if to < history.committed() || !is_place {
                    return Err(Departure::Nonsense);
                }
                if to < history.base() {
                    return Err(Departure::NothingLeft);
                }
                self.phase = Phase::Catching;
                self.committed = to.min(history.last());
                history.cut(to, orders.next_generation());
                orders.effects.push_back(Effect::Truncate(history.ticket(to)));
            }
            (Phase::Promised, Packet::Snap(at)) => {
                let ticket = Ticket { generation: orders.next_generation(), zxid: at };
                self.phase = Phase::Copying(ticket);
                orders.effects.push_back(Effect::TakeState(ticket));
            }
            (Phase::Catching, Packet::NewLeader(epoch))
                if epoch == self.epoch && self.committed <= history.last() =>
            {
                self.phase = Phase::Logging(history.last());
                if is_planted(Mutant::HistoryAckedEarly) {
                    orders.send(self.leader, Packet::Ack(self.begin()));
                }
                self.settle(history, orders);
            }
            (Phase::Ready, Packet::UpToDate) => self.serve(history, orders),
            (phase, Packet::Proposal(zxid, txn)) if phase.hears_transactions() => {
                self.log(zxid, txn, history, orders)?;
            }
            (phase, Packet::Commit(zxid)) if phase.hears_transactions() => {
                self.commit(zxid, history, orders)?;
            }
            (phase, Packet::Inform(zxid, txn)) if phase.hears_transactions() => {
                self.log(zxid, txn, history, orders)?;
                self.commit(zxid, history, orders)?;
            }
            _ => return Err(Departure::Nonsense),
        }
        Ok(())
    }

    fn promise<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        let accepted = orders.epochs.accepted;
        let goes_back = is_planted(Mutant::OldEpochJoined);
        if epoch < accepted && self.duty != Duty::Observer && !goes_back {
            return Err(Departure::OldEpoch(epoch));
        }
        self.epoch = epoch;
        if epoch > accepted || goes_back || is_planted(Mutant::EpochUsedAgain) {
            self.phase = Phase::Promising;
            orders.save_accepted(epoch);
        } else {
            // Given before, perhaps to another: it says nothing of this leader.
            self.phase = Phase::Promised;
            orders.send(self.leader, Packet::Promise { current: None, last: self.last(history) });
        }
        Ok(())
    }

    pub(crate) fn accepted_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        if self.phase == Phase::Promising && epoch == self.epoch {
            self.phase = Phase::Promised;
            let last = self.last(history);
            // Java's leaders give way to whoever took part in a later epoch, even if it has nothing left of that.
            let current = if last == Zxid::NONE { 0 } else { orders.epochs.current };
            orders.send(self.leader, Packet::Promise { current: Some(current), last });
        }
    }

    /// What it says that it holds. In a new epoch that is the truth, whatever was before: it counts for who may lead.
    fn last<P: Clone>(&self, history: &History<P>) -> Zxid {
        if self.stranded == Some(self.epoch) { Zxid::NONE } else { history.last() }
    }

    /// Whether this is the state that is on its way.
    pub(crate) fn awaits(&self, state: Ticket) -> bool {
        self.phase == Phase::Copying(state)
    }

    /// More of that state has come.
    pub(crate) fn state_grows(&mut self, now_ms: i64) {
        self.heard_ms = now_ms;
    }

    /// The whole state has come.
    pub(crate) fn state_taken(&mut self, state: Ticket) {
        self.phase = Phase::Catching;
        self.committed = state.zxid;
    }

    fn log<P: Clone>(
        &mut self,
        zxid: Zxid,
        txn: P,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        if let Duty::Follower(follower) = &mut self.duty {
            follower.owe(zxid);
        }
        if self.is_serving() && is_planted(Mutant::AckedBeforeLogged) {
            orders.send(self.leader, Packet::Ack(zxid));
        }
        if history.holds(zxid) {
            return Ok(());
        }
        if !history.continues_with(zxid) {
            return Err(Departure::Nonsense);
        }
        history.push(zxid, txn.clone());
        orders.effects.push_back(Effect::Append(history.ticket(zxid), txn));
        Ok(())
    }

    fn commit<P: Clone>(
        &mut self,
        zxid: Zxid,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        if zxid > history.last() {
            return Err(Departure::Nonsense);
        }
        self.committed = self.committed.max(zxid);
        if let (Phase::Catching, Duty::Follower(follower)) = (self.phase, &mut self.duty) {
            // Part of the history, which is acknowledged as a whole.
            while follower.settle(zxid).is_some() {}
        }
        if self.is_serving() || is_planted(Mutant::UndecidedShown) {
            self.apply(history, orders);
        }
        Ok(())
    }

    fn apply<P: Clone>(&mut self, history: &mut History<P>, orders: &mut Orders<'_, P>) {
        if self.committed > history.committed() {
            history.commit(self.committed);
            orders.effects.push_back(Effect::Commit(self.committed));
        }
    }

    /// More of the log is durable.
    pub(crate) fn persisted<P: Clone>(
        &mut self,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        match self.phase {
            Phase::Logging(_) => {
                if is_planted(Mutant::ProposalsAckedFirst) {
                    self.acknowledge(history, orders);
                }
                self.settle(history, orders);
            }
            Phase::Serving => self.acknowledge(history, orders),
            Phase::Greeting
            | Phase::Promising
            | Phase::Promised
            | Phase::Copying(_)
            | Phase::Catching
            | Phase::Adopting
            | Phase::Ready => {}
        }
    }

    /// The history is whole. Once it is durable, so may be the epoch's number.
    fn settle<P: Clone>(&mut self, history: &History<P>, orders: &mut Orders<'_, P>) {
        if let Phase::Logging(end) = self.phase
            && history.persisted() >= end
        {
            self.phase = Phase::Adopting;
            orders.adopt(self.epoch);
        }
    }

    pub(crate) fn current_saved<P>(&mut self, epoch: i64, orders: &mut Orders<'_, P>) {
        if self.phase == Phase::Adopting && epoch == self.epoch {
            self.phase = Phase::Ready;
            orders.send(self.leader, Packet::Ack(self.begin()));
        }
    }

    /// A quorum holds the epoch's history, which is committed with that.
    fn serve<P: Clone>(&mut self, history: &mut History<P>, orders: &mut Orders<'_, P>) {
        self.phase = Phase::Serving;
        self.patience_ms = orders.timing.sync_ms;
        self.apply(history, orders);
        orders.effects.push_back(Effect::Established(self.epoch));
        self.acknowledge(history, orders);
    }

    /// Tells the leader of each proposal that is durable by now.
    fn acknowledge<P: Clone>(&mut self, history: &History<P>, orders: &mut Orders<'_, P>) {
        let Duty::Follower(follower) = &mut self.duty else { return };
        while let Some(zxid) = follower.settle(history.persisted()) {
            orders.send(self.leader, Packet::Ack(zxid));
        }
    }

    pub(crate) fn tick(&self, now_ms: i64) -> Result<(), Departure> {
        if now_ms < self.due_ms() { Ok(()) } else { Err(Departure::Silence) }
    }
}
