//! A server on its way to a leader's history: discovery and synchronisation. Then it is a [`Follower`], or an [`Observer`].
//!
//! # Invariants
//! - What it says it holds is durable: the history before the epoch's number, and both before the acknowledgement
//!   (ZOOKEEPER-4643, 4646).
//! - It acknowledges the history before any proposal behind it (ZOOKEEPER-4685).
//! - It never goes back to an older epoch than it has promised to keep to.

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::ahead::is_ahead;
use crate::follower::Follower;
use crate::history::{History, Ticket};
use crate::observer::Observer;
use crate::packet::Packet;
use crate::peer::{Effect, Orders};
use crate::role::Role;
use crate::tie::{Departure, Owed, Tie, deliver, log};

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
}

impl Phase {
    /// Whether it knows how its log becomes the leader's, and has what the rest continues.
    const fn hears_transactions(self) -> bool {
        match self {
            Phase::Greeting | Phase::Promising | Phase::Promised | Phase::Copying(_) => false,
            Phase::Catching | Phase::Logging(_) | Phase::Adopting | Phase::Ready => true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Learner {
    pub(crate) tie: Tie,
    phase: Phase,
    /// What the leader has committed, and is applied as soon as the epoch is established.
    committed: Zxid,
    /// What it will have to acknowledge then, if it votes.
    owed: Owed,
    /// The epoch in which nothing that it holds is of use.
    stranded: Option<i64>,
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
            tie: Tie { leader, epoch: 0, due_ms: orders.now_ms + orders.timing.init_ms },
            phase: Phase::Greeting,
            committed: Zxid::ZERO,
            owed: Owed::default(),
            stranded,
        }
    }

    fn begin(&self) -> Zxid {
        Zxid(self.tie.epoch << 32)
    }

    /// Returns what it has become, once the epoch is established.
    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<Option<Role>, Departure> {
        self.hear(orders);
        match (self.phase, packet) {
            (_, Packet::Ping(question)) => {
                // Before it has acknowledged the history, an answer would be taken for that.
                if self.phase == Phase::Ready {
                    orders.send(self.tie.leader, Packet::Pong(question));
                }
            }
            (Phase::Greeting, Packet::NewEpoch(epoch)) => self.promise(epoch, history, orders)?,
            (Phase::Greeting | Phase::Promised, Packet::Rejected(end)) => {
                // The leader may have judged by a vote that this server cast for another.
                let is_ahead = is_ahead(orders.epochs.current, history.last(), end);
                return Err(if is_ahead { Departure::Ahead(end) } else { Departure::Lost });
            }
            (Phase::Promised, Packet::Diff(_) | Packet::Trunc(_))
                if self.last(history) == Zxid::NONE =>
            {
                return Err(Departure::Nonsense);
            }
            (Phase::Promised, Packet::Diff(decided)) => {
                self.phase = Phase::Catching;
                if is_planted(Mutant::EpochBeforeHistory) {
                    orders.adopt(self.tie.epoch);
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
                history.discard_state();
                orders.effects.push_back(Effect::TakeState(ticket));
            }
            (Phase::Catching, Packet::NewLeader(epoch))
                if epoch == self.tie.epoch && self.committed <= history.last() =>
            {
                self.phase = Phase::Logging(history.last());
                if is_planted(Mutant::HistoryAckedEarly) {
                    orders.send(self.tie.leader, Packet::Ack(self.begin()));
                }
                self.persisted(history, orders);
            }
            (Phase::Ready, Packet::UpToDate) => return self.serve(history, orders).map(Some),
            (Phase::Catching, Packet::Proposal(zxid, _))
                if !history.holds(zxid) && !history.continues_with(zxid) =>
            {
                return Err(Departure::Gap);
            }
            (phase, Packet::Proposal(zxid, txn)) if phase.hears_transactions() => {
                self.owed.add(zxid);
                log(zxid, txn, history, orders)?;
            }
            (phase, Packet::Commit(zxid)) if phase.hears_transactions() => {
                self.commit(zxid, history, orders)?;
            }
            (phase, Packet::Inform(zxid, txn)) if phase.hears_transactions() => {
                log(zxid, txn, history, orders)?;
                self.commit(zxid, history, orders)?;
            }
            _ => return Err(Departure::Nonsense),
        }
        Ok(None)
    }

    fn promise<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        let accepted = orders.epochs.accepted;
        let goes_back = is_planted(Mutant::OldEpochJoined);
        // An observer's promise counts for nobody's leadership, and binds it to nothing.
        if epoch < accepted && orders.votes() && !goes_back {
            return Err(Departure::OldEpoch(epoch));
        }
        self.tie.epoch = epoch;
        if epoch > accepted || goes_back || is_planted(Mutant::EpochUsedAgain) {
            self.phase = Phase::Promising;
            orders.save_accepted(epoch);
        } else {
            // Given before, perhaps to another: it says nothing of this leader.
            self.phase = Phase::Promised;
            orders
                .send(self.tie.leader, Packet::Promise { current: None, last: self.last(history) });
        }
        Ok(())
    }

    pub(crate) fn accepted_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        if self.phase == Phase::Promising && epoch == self.tie.epoch {
            self.phase = Phase::Promised;
            let last = self.last(history);
            // Java's leaders give way to whoever took part in a later epoch, even if it has nothing left of that.
            let current = if last == Zxid::NONE { 0 } else { orders.epochs.current };
            orders.send(self.tie.leader, Packet::Promise { current: Some(current), last });
        }
    }

    /// What it says that it holds. In a new epoch that is the truth, whatever was before: it counts for who may lead.
    fn last<P: Clone>(&self, history: &History<P>) -> Zxid {
        if self.stranded == Some(self.tie.epoch) { Zxid::NONE } else { history.last() }
    }

    /// True from the leader's DIFF, TRUNC or SNAP until NEWLEADER is acknowledged.
    pub(crate) fn is_syncing(&self) -> bool {
        match self.phase {
            Phase::Copying(_) | Phase::Catching | Phase::Logging(_) | Phase::Adopting => true,
            Phase::Greeting | Phase::Promising | Phase::Promised | Phase::Ready => false,
        }
    }

    /// Whether this is the state that is on its way.
    pub(crate) fn awaits(&self, state: Ticket) -> bool {
        self.phase == Phase::Copying(state)
    }

    /// The leader has said something, or more of that state has come.
    pub(crate) fn hear<P>(&mut self, orders: &Orders<'_, P>) {
        self.tie.due_ms = orders.now_ms + orders.timing.init_ms;
    }

    /// The whole state has come.
    pub(crate) fn state_taken(&mut self, state: Ticket) {
        self.phase = Phase::Catching;
        self.committed = state.zxid;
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
        if self.phase == Phase::Catching {
            self.owed.waive(zxid);
        }
        if is_planted(Mutant::UndecidedShown) {
            deliver(self.committed, history, orders)?;
        }
        Ok(())
    }

    /// Once the history is whole and durable, so may be the epoch's number.
    pub(crate) fn persisted<P: Clone>(&mut self, history: &History<P>, orders: &mut Orders<'_, P>) {
        let Phase::Logging(end) = self.phase else { return };
        if is_planted(Mutant::ProposalsAckedFirst) && orders.votes() {
            self.owed.settle(history.persisted(), self.tie.leader, orders);
        }
        if history.persisted() >= end {
            self.phase = Phase::Adopting;
            orders.adopt(self.tie.epoch);
        }
    }

    pub(crate) fn current_saved<P>(&mut self, epoch: i64, orders: &mut Orders<'_, P>) {
        if self.phase == Phase::Adopting && epoch == self.tie.epoch {
            self.phase = Phase::Ready;
            orders.send(self.tie.leader, Packet::Ack(self.begin()));
        }
    }

    /// A quorum holds the epoch's history, which is committed with that.
    fn serve<P: Clone>(
        &mut self,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<Role, Departure> {
        deliver(self.committed, history, orders)?;
        orders.effects.push_back(Effect::Established(self.tie.epoch));
        let tie = Tie { due_ms: orders.now_ms + orders.timing.sync_ms, ..self.tie };
        let owed = core::mem::take(&mut self.owed);
        Ok(match orders.votes() {
            true => Role::Following(Follower::new(tie, owed, history, orders)),
            false => Role::Observing(Observer { tie }),
        })
    }
}
