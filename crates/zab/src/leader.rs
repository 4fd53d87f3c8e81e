//! A server that was elected, on its way to lead, and as it leads.
//!
//! 1. *Gathering*: a quorum wants to learn from it. The new epoch is greater than any that one of them has promised.
//! 2. *Promising*: a quorum promises to follow no older epoch, and none of it holds more than this server.
//! 3. *Synchronising*: a quorum holds the history with which the epoch begins. Then that is committed, all of it.
//! 4. *Leading*: what a quorum has logged is committed, in order.
//! 5. *Handing over*, when its end is planned: it proposes nothing more, and goes once all that it has proposed is decided. So its successor
//!    has all of its log, and whoever had a write under way has the answer.
//!
//! # Invariants
//! - Nobody is told of an epoch before the promise to keep to it is durable here.
//! - Whoever was sent NEWLEADER is sent every proposal behind it, in order.
//! - This server counts for a quorum like any other: by what it has made durable.

use alloc::collections::{BTreeMap, BTreeSet};

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::ahead::{AheadLearners, Rejection, is_ahead};
use crate::history::{History, Plan};
use crate::packet::{Packet, Question};
use crate::peer::{Effect, Ending, Epochs, Offence, Orders, Timing};
use crate::vote::Vote;

/// Epochs are the upper half of a signed number.
const EPOCH_MAX: i64 = i32::MAX as i64;

/// Nobody can be so far ahead: each epoch that somebody promises to keep to has had a quorum. Whoever says so could use up all there
/// are.
const EPOCHS_AHEAD_MAX: i64 = 1 << 16;

/// The longest that a hand-over keeps new writes waiting, in milliseconds, or a tick. A quorum that takes longer is in trouble.
const HAND_OVER_MS: i64 = 50;

/// How far it has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    /// Waits for a quorum that wants to learn.
    Gathering,
    /// Makes its own promise durable.
    Promising,
    /// Waits for the promises of a quorum.
    Promised,
    /// Makes durable that it takes part in the epoch.
    Adopting,
    /// Waits until a quorum holds its history.
    Synchronising,
    Leading,
}

/// What a leader knows of one who learns from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Learner {
    /// The epoch that it had promised to keep to.
    accepted: i64,
    /// What it held when it promised to keep to the new one.
    last: Option<Zxid>,
    /// Whether it has counted for itself what it holds, as a server does that runs alone.
    was_alone: bool,
    /// The decided history that it was sent up to there; it is sent what follows.
    fed: Option<Zxid>,
    /// What it holds durably, if it holds the history.
    acked: Option<Zxid>,
    /// What it holds of what it was sent behind that, as it says before it says so of the history (Java's before 3.9.3).
    early: Zxid,
    /// What it has not acknowledged yet, and since when this is so.
    owes: Debt,
    /// The last question that it answered.
    answered: Question,
    heard_ms: i64,
}

/// A leader, as it comes to be.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leader {
    me: ServerId,
    phase: Phase,
    /// The epoch to lead; until it is known the one promised last.
    epoch: i64,
    learners: BTreeMap<ServerId, Learner>,
    ahead: AheadLearners,
    /// Who has promised to keep to the epoch. A link that is lost takes no promise back.
    promised: BTreeSet<ServerId>,
    /// Who has this server's history of the time before the first epoch, if there is any.
    joined: BTreeSet<ServerId>,
    /// The epoch in which this server took part before.
    came_from: i64,
    /// The end of the history with which the epoch begins.
    initial: Zxid,
    /// The last question that all were asked, and the last that a quorum answered.
    asked: Question,
    confirmed: Question,
    /// What its own log owes.
    owes: Debt,
    /// Why it hands over, if it does.
    handing_over: Option<Ending>,
    /// When the present phase has taken too long; while it leads, the hand-over.
    ends_ms: i64,
    /// When it has something to do next.
    due_ms: i64,
}

/// A transaction that a server should have made durable, and since when, in milliseconds.
type Debt = Option<(Zxid, i64)>;

/// What a server owes that holds this much of the log, and owed that before.
fn owed(before: Debt, held: Zxid, last: Zxid, now_ms: i64) -> Debt {
    match before {
        _ if held >= last => None,
        Some((owed, since_ms)) if held < owed => Some((owed, since_ms)),
        _ => Some((last, now_ms)),
    }
}

fn is_overdue<P>(debt: Debt, orders: &Orders<'_, P>) -> bool {
    debt.is_some_and(|(_, since_ms)| orders.now_ms - since_ms > orders.timing.sync_ms)
}

/// Why a server does not lead, or not any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Abdication {
    /// No quorum came in time, or one is not heard of any more.
    Alone,
    /// Somebody holds more than this server does.
    Behind(ServerId),
    /// A voter has accepted a newer epoch without taking part in it. It can follow no older one,
    /// so a new epoch is needed. (Java's leaders stay, and leave that voter out.)
    Outdated(ServerId),
    /// The epoch has no zxids left.
    Exhausted,
    /// It has no database.
    Empty,
    /// Its disk does nothing, and the others can do without it, or have not begun to follow.
    DiskStands,
}

impl Leader {
    pub(crate) fn new(me: ServerId, epochs: Epochs, initial: Zxid, due_ms: i64) -> Leader {
        Leader {
            me,
            phase: Phase::Gathering,
            epoch: epochs.accepted,
            learners: BTreeMap::new(),
            ahead: AheadLearners::default(),
            promised: BTreeSet::from([me]),
            joined: BTreeSet::new(),
            came_from: epochs.current,
            initial,
            asked: 0,
            confirmed: 0,
            owes: None,
            handing_over: None,
            ends_ms: due_ms,
            due_ms,
        }
    }

    pub(crate) fn is_leading(&self) -> bool {
        self.phase == Phase::Leading
    }

    pub(crate) fn epoch(&self) -> i64 {
        self.epoch
    }

    /// Who learns from it, and whether each holds the history.
    pub(crate) fn learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        self.learners.iter().map(|(server, learner)| (*server, learner.acked.is_some()))
    }

    pub(crate) fn due_ms(&self) -> i64 {
        self.handing_over.map_or(self.due_ms, |_| self.due_ms.min(self.ends_ms))
    }

    /// The begin of the epoch: what acknowledges the history.
    fn begin(&self) -> Zxid {
        Zxid(self.epoch << 32)
    }

    fn enter(&mut self, phase: Phase, orders: &Orders<'_, impl Sized>) {
        self.phase = phase;
        self.ends_ms = orders.now_ms + orders.timing.init_ms;
        self.due_ms = self.ends_ms;
    }

    /// Looks around every half tick from now on.
    fn stay_awake(&mut self, orders: &Orders<'_, impl Sized>) {
        self.due_ms = orders.now_ms + orders.timing.tick_ms / 2;
    }

    // --- what learners say

    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Abdication> {
        self.hear_of(from, orders.now_ms);
        match packet {
            Packet::Info { accepted } => self.greet(from, accepted, history, orders)?,
            Packet::Promise { current, last } => {
                self.note_promise(from, current, last, history, orders)?;
            }
            Packet::Ack(zxid) => self.note_ack(from, zxid, history, orders),
            Packet::Pong(question) => self.note_answer(from, question, orders),
            // Only a leader says so.
            Packet::NewEpoch(_)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::Proposal(..)
            | Packet::Commit(_)
            | Packet::Inform(..)
            | Packet::NewLeader(_)
            | Packet::UpToDate
            | Packet::Rejected(_)
            | Packet::Ping(_) => self.drop_learner(from, Offence::OutOfTurn, orders),
        }
        Ok(())
    }

    /// The learner is there.
    pub(crate) fn hear_of(&mut self, server: ServerId, now_ms: i64) {
        if let Some(learner) = self.learners.get_mut(&server) {
            learner.heard_ms = now_ms;
        }
    }

    /// The learner takes more of the state that it was sent. An epoch has more time for that, if it can come about then.
    pub(crate) fn state_moves<P>(&mut self, server: ServerId, orders: &mut Orders<'_, P>) {
        self.hear_of(server, orders.now_ms);
        let heard_since_ms = orders.now_ms - orders.timing.init_ms;
        let comes = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some() || learner.heard_ms >= heard_since_ms,
            None => server == self.me,
        };
        if self.phase == Phase::Synchronising && orders.ensemble.quorum.is_met(comes) {
            self.ends_ms = orders.now_ms + orders.timing.init_ms;
        }
    }

    fn greet<P: Clone>(
        &mut self,
        from: ServerId,
        accepted: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Abdication> {
        if from == self.me {
            self.drop_learner(from, Offence::Stranger, orders);
            return Ok(());
        }
        if !(0..(self.epoch + EPOCHS_AHEAD_MAX).min(EPOCH_MAX)).contains(&accepted) {
            self.drop_learner(from, Offence::UnlikelyEpoch, orders);
            return Ok(());
        }
        self.ahead.release(from);
        let vote = self.ahead.take_vote(from);
        if self.is_leading() && accepted > self.epoch && orders.ensemble.quorum.is_voter(from) {
            let end = self.end(history);
            match vote {
                Some(_) if is_planted(Mutant::AheadMemberDeposes) => {
                    return Err(Abdication::Outdated(from));
                }
                Some(vote) if is_ahead(vote.epoch, vote.zxid, end) => {
                    self.reject(from, end, true, orders);
                }
                Some(_) => return Err(Abdication::Outdated(from)),
                // The voter will look for a leader again, and send its vote.
                None => {
                    orders.hang_up(from, None);
                    self.lose(from);
                }
            }
            return Ok(());
        }
        let learner = Learner {
            accepted,
            last: None,
            was_alone: false,
            fed: None,
            acked: None,
            early: Zxid::ZERO,
            owes: None,
            answered: 0,
            heard_ms: orders.now_ms,
        };
        self.learners.insert(from, learner);
        match self.phase {
            Phase::Gathering => self.choose_epoch(orders),
            _ if accepted > self.epoch && orders.ensemble.quorum.is_voter(from) => {
                return Err(Abdication::Outdated(from));
            }
            Phase::Promising => {}
            Phase::Promised | Phase::Adopting | Phase::Synchronising | Phase::Leading => {
                orders.send(from, Packet::NewEpoch(self.epoch));
            }
        }
        Ok(())
    }

    /// The last zxid, or the start of the epoch if that has no transaction yet.
    fn end<P: Clone>(&self, history: &History<P>) -> Zxid {
        history.last().max(self.begin())
    }

    /// Records the vote of a looking voter, or forgets it if the voter is unreachable.
    pub(crate) fn record_vote(&mut self, voter: ServerId, vote: Option<Vote>) {
        match vote {
            Some(vote) => self.ahead.record_vote(voter, vote),
            None => drop(self.ahead.take_vote(voter)),
        }
    }

    /// Rejects a learner that is ahead, as soon as a quorum has confirmed this leader.
    fn reject<P>(
        &mut self,
        learner: ServerId,
        end: Zxid,
        awaits_epoch: bool,
        orders: &mut Orders<'_, P>,
    ) {
        self.lose(learner);
        self.ahead.hold(learner, Rejection { question: self.asked + 1, end, awaits_epoch });
        self.ask(orders);
    }

    /// Greater than any that somebody has promised to keep to, once a quorum is there.
    pub(crate) fn choose_epoch<P>(&mut self, orders: &mut Orders<'_, P>) {
        let is_there = |server| server == self.me || self.learners.contains_key(&server);
        if self.phase == Phase::Gathering && orders.ensemble.quorum.is_met(is_there) {
            let promised = self.learners.values().map(|learner| learner.accepted);
            let next = i64::from(!is_planted(Mutant::EpochUsedAgain));
            self.epoch = promised.fold(self.epoch, i64::max) + next;
            if is_planted(Mutant::OldEpochJoined) {
                self.epoch = i64::from(self.initial.epoch().0) + 1;
            }
            self.enter(Phase::Promising, orders);
            orders.save_accepted(self.epoch);
        }
    }

    /// Its own promise is durable: others may be asked for theirs.
    pub(crate) fn accepted_saved<P>(&mut self, epoch: i64, orders: &mut Orders<'_, P>) {
        if self.phase == Phase::Promising && epoch == self.epoch {
            self.enter(Phase::Promised, orders);
            for server in self.learners.keys() {
                orders.send(*server, Packet::NewEpoch(epoch));
            }
            self.count_promises(orders);
        }
    }

    fn note_promise<P: Clone>(
        &mut self,
        from: ServerId,
        current: Option<i64>,
        last: Zxid,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Abdication> {
        let end = self.end(history);
        if self.is_leading() && last > end && self.learners.contains_key(&from) {
            self.reject(from, end, false, orders);
            return Ok(());
        }
        let Some(learner) = self.learners.get_mut(&from) else { return Ok(()) };
        learner.last = Some(last);
        if last.epoch().0 == 0 && last > Zxid::ZERO {
            // Another epoch may have had another history: whoever led it saves its number before anybody follows.
            if current.is_some_and(|epoch| epoch > 0 && epoch == self.came_from) {
                self.joined.insert(from);
            }
            learner.was_alone = !self.joined.contains(&from);
        }
        let quorum = &orders.ensemble.quorum;
        if self.phase <= Phase::Promised && quorum.is_voter(from) {
            let mine = (orders.epochs.current, self.initial);
            match current {
                // Whoever has no database has lost what it knew.
                _ if last == Zxid::NONE => {}
                // It could lead, and would do it better.
                Some(epoch) if (epoch, last) > mine && quorum.may_lead(from) => {
                    return Err(Abdication::Behind(from));
                }
                Some(_) => drop(self.promised.insert(from)),
                // It has promised the same to somebody else, perhaps: only another epoch helps.
                None if !self.promised.contains(&from) => return Err(Abdication::Outdated(from)),
                None => {}
            }
        }
        match self.phase {
            Phase::Gathering | Phase::Promising => {
                self.drop_learner(from, Offence::OutOfTurn, orders)
            }
            Phase::Promised => self.count_promises(orders),
            Phase::Adopting => {}
            Phase::Synchronising | Phase::Leading => self.feed(from, history, orders),
        }
        Ok(())
    }

    fn count_promises<P>(&mut self, orders: &mut Orders<'_, P>) {
        if orders.ensemble.quorum.is_met(|server| self.promised.contains(&server)) {
            self.enter(Phase::Adopting, orders);
            orders.adopt(self.epoch);
        }
    }

    /// It takes part in the epoch, durably: its history is what others get.
    pub(crate) fn current_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        if self.phase == Phase::Adopting && epoch == self.epoch {
            self.enter(Phase::Synchronising, orders);
            self.stay_awake(orders);
            let servers: alloc::vec::Vec<ServerId> = self.learners.keys().copied().collect();
            servers.into_iter().for_each(|server| self.feed(server, history, orders));
            self.count_histories(history, orders);
        }
    }

    /// Sends what the learner lacks; from then on it gets all that follows.
    fn feed<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        let Some(learner) = self.learners.get_mut(&server) else { return };
        let Some(last) = learner.last.filter(|_| learner.fed.is_none()) else { return };
        // Before the epoch is established its whole history is to be committed with it.
        let decided = if self.phase == Phase::Leading { history.committed() } else { self.initial };
        learner.fed = Some(decided);
        // Equal numbers say nothing where both have counted for themselves.
        let plan = if learner.was_alone { Plan::Copy } else { history.plan(last, decided) };
        let from = match plan {
            Plan::Continue(from) => {
                orders.send(server, Packet::Diff(decided));
                from
            }
            Plan::CutTo(to) => {
                orders.send(
                    server,
                    match is_planted(Mutant::TailNotTakenBack) {
                        true => Packet::Diff(decided),
                        false => Packet::Trunc(to),
                    },
                );
                to
            }
            Plan::Copy => {
                let at = history.applied();
                let since = history.may_have_logged(last).then_some(last);
                orders.effects.push_back(Effect::SendState { to: server, at, since });
                if is_planted(Mutant::StateGetsNoRest) { history.last() } else { at }
            }
        };
        let votes = orders.ensemble.quorum.is_voter(server);
        let hole = usize::from(is_planted(Mutant::HoleInDifference));
        for (zxid, txn) in history.after(from).skip(hole) {
            if *zxid <= decided {
                orders.send(server, Packet::Proposal(*zxid, txn.clone()));
                orders.send(server, Packet::Commit(*zxid));
            } else if votes {
                orders.send(server, Packet::Proposal(*zxid, txn.clone()));
            }
        }
        orders.send(server, Packet::NewLeader(self.epoch));
    }

    fn note_ack<P: Clone>(
        &mut self,
        from: ServerId,
        zxid: Zxid,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        let (begin, is_leading) = (self.begin(), self.is_leading());
        let Some(learner) = self.learners.get_mut(&from).filter(|learner| learner.fed.is_some())
        else {
            return self.drop_learner(from, Offence::OutOfTurn, orders);
        };
        let is_first = learner.acked.is_none();
        if is_first && zxid != begin {
            learner.early = learner.early.max(zxid);
            return;
        }
        if self.initial.epoch().0 == 0 && self.initial > Zxid::ZERO {
            self.joined.insert(from);
        }
        // The first is for all that it was sent as decided: that is acknowledged by nothing else.
        learner.acked = learner.acked.max(Some(zxid.max(learner.early))).max(learner.fed);
        if is_first && (is_leading || is_planted(Mutant::EpochNotAwaited)) {
            orders.send(from, Packet::UpToDate);
            self.catch_up_on_commits(from, history.committed(), orders);
        }
        self.count(history, orders);
    }

    /// Java's followers before 3.9.3 end themselves when they hear of a commit between NEWLEADER and UPTODATE (ZOOKEEPER-4394): until then
    /// it is kept from them.
    fn catch_up_on_commits<P>(&self, voter: ServerId, committed: Zxid, orders: &mut Orders<'_, P>) {
        let fed = self.learners.get(&voter).and_then(|learner| learner.fed);
        let Some(fed) = fed.filter(|_| orders.ensemble.quorum.is_voter(voter)) else { return };
        let mut next = fed.max(self.begin()).next();
        while next <= committed {
            orders.send(voter, Packet::Commit(next));
            next = next.next();
        }
    }

    // --- what is decided

    /// More of the log is durable somewhere: more may be decided.
    pub(crate) fn count<P: Clone>(&mut self, history: &mut History<P>, orders: &mut Orders<'_, P>) {
        match self.phase {
            Phase::Synchronising => self.count_histories(history, orders),
            Phase::Leading => self.count_acks(history, orders),
            Phase::Gathering | Phase::Promising | Phase::Promised | Phase::Adopting => {}
        }
    }

    /// The epoch is established once a quorum holds its history: all of that is committed.
    fn count_histories<P: Clone>(&mut self, history: &mut History<P>, orders: &mut Orders<'_, P>) {
        let holds = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some(),
            None => server == self.me && history.persisted() >= self.initial,
        };
        if !orders.ensemble.quorum.is_met(holds) {
            return;
        }
        self.phase = Phase::Leading;
        self.stay_awake(orders);
        history.commit(self.initial);
        orders.effects.push_back(Effect::Commit(self.initial));
        orders.effects.push_back(Effect::Established(self.epoch));
        for (server, learner) in &mut self.learners {
            if learner.acked.is_some() {
                // Nobody was asked whether it is there while others came as far.
                learner.heard_ms = orders.now_ms;
                orders.send(*server, Packet::UpToDate);
            }
        }
    }

    /// Commits what a quorum holds, one by one: each tells of itself alone.
    fn count_acks<P: Clone>(&mut self, history: &mut History<P>, orders: &mut Orders<'_, P>) {
        let holds = |server, zxid| match self.learners.get(&server) {
            Some(learner) => {
                learner.acked >= Some(zxid)
                    || is_planted(Mutant::AnyAckCounts) && learner.acked.is_some()
            }
            None => {
                let has_logged =
                    history.persisted() >= zxid || is_planted(Mutant::LeaderCountsEarly);
                server == self.me && has_logged
            }
        };
        let is_met = |zxid| {
            orders.ensemble.quorum.is_met(|server| holds(server, zxid))
                || is_planted(Mutant::LeaderCommitsAlone) && history.persisted() >= zxid
        };
        let decided: alloc::vec::Vec<(Zxid, P)> = history
            .after(history.committed())
            .take_while(|(zxid, _)| is_met(*zxid))
            .cloned()
            .collect();
        for (zxid, txn) in decided {
            history.commit(zxid);
            for (server, learner) in self.learners.iter().filter(|(_, it)| it.fed.is_some()) {
                match orders.ensemble.quorum.is_voter(*server) {
                    true if learner.acked.is_some() => orders.send(*server, Packet::Commit(zxid)),
                    true => {}
                    false => orders.send(*server, Packet::Inform(zxid, txn.clone())),
                }
            }
            orders.effects.push_back(Effect::Commit(zxid));
        }
    }

    /// Proposes a transaction, unless it hands over; its zxid.
    pub(crate) fn propose<P: Clone>(
        &mut self,
        txn: P,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Option<Zxid> {
        let last = self.end(history);
        let mut zxid = last.next();
        if last.counter() >= orders.timing.epoch_txns_max {
            match is_planted(Mutant::CounterRunsOver) {
                true => zxid = Zxid((self.epoch + 1) << 32 | 1),
                false => {
                    self.hand_over(Ending::Led(Abdication::Exhausted), orders.now_ms, orders.timing)
                }
            }
        }
        if self.handing_over.is_some() {
            return None;
        }
        history.push(zxid, txn.clone());
        orders.effects.push_back(Effect::Append(history.ticket(zxid), txn.clone()));
        for (server, _) in self.learners.iter().filter(|(_, learner)| learner.fed.is_some()) {
            if orders.ensemble.quorum.is_voter(*server) {
                orders.send(*server, Packet::Proposal(zxid, txn.clone()));
            }
        }
        Some(zxid)
    }

    /// Begins to hand over, unless it does so already.
    pub(crate) fn hand_over(&mut self, why: Ending, now_ms: i64, timing: &Timing) {
        if self.handing_over.is_none() {
            self.handing_over = Some(why);
            self.ends_ms = now_ms + HAND_OVER_MS.min(timing.tick_ms);
        }
    }

    /// Why it goes, once nothing is undecided any more, or that has taken too long.
    pub(crate) fn has_handed_over<P: Clone>(
        &self,
        history: &History<P>,
        now_ms: i64,
    ) -> Option<Ending> {
        self.handing_over
            .filter(|_| history.committed() >= history.last() || now_ms >= self.ends_ms)
    }

    // --- whether it still leads

    /// Asks all who follow whether they still do; the question's number.
    pub(crate) fn ask<P>(&mut self, orders: &mut Orders<'_, P>) -> Question {
        self.asked += 1;
        self.repeat_question(orders);
        // Alone it is a quorum already, perhaps.
        self.count_answers(orders);
        self.asked
    }

    fn repeat_question<P>(&self, orders: &mut Orders<'_, P>) {
        for (server, _) in self.learners.iter().filter(|(_, learner)| learner.fed.is_some()) {
            orders.send(*server, Packet::Ping(self.asked));
        }
    }

    fn note_answer<P>(&mut self, from: ServerId, question: Question, orders: &mut Orders<'_, P>) {
        if let Some(learner) = self.learners.get_mut(&from) {
            // Nobody answers what was not asked.
            learner.answered = learner.answered.max(question.min(self.asked));
            self.count_answers(orders);
        }
    }

    /// Who followed when it answered a question did so when that was asked.
    fn count_answers<P>(&mut self, orders: &mut Orders<'_, P>) {
        let answered = |server| match self.learners.get(&server) {
            Some(learner) => learner.answered,
            None if server == self.me => self.asked,
            None => 0,
        };
        let is_met = |question: &Question| {
            orders.ensemble.quorum.is_met(|server| answered(server) >= *question)
                || is_planted(Mutant::SyncUnconfirmed)
        };
        let questions = self.learners.values().map(|learner| learner.answered).chain([self.asked]);
        let confirmed = questions.filter(is_met).max().unwrap_or(0);
        if confirmed > self.confirmed {
            self.confirmed = confirmed;
            orders.effects.push_back(Effect::Confirmed(confirmed));
            for (learner, rejection) in self.ahead.take_confirmed(confirmed) {
                orders.send(learner, Packet::Rejected(rejection.end));
                if rejection.awaits_epoch {
                    // A Java server sees only this, logs that the epoch is too old, and leaves.
                    orders.send(learner, Packet::NewEpoch(self.epoch));
                }
            }
        }
    }

    // --- time and loss

    pub(crate) fn lose(&mut self, server: ServerId) {
        self.learners.remove(&server);
        self.ahead.release(server);
    }

    fn drop_learner<P>(&mut self, server: ServerId, why: Offence, orders: &mut Orders<'_, P>) {
        orders.hang_up(server, Some(why));
        self.lose(server);
    }

    /// Time has come: while it leads, to see who is still there; before that it has taken too long.
    pub(crate) fn tick<P: Clone>(
        &mut self,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Abdication> {
        if orders.now_ms < self.due_ms {
            return Ok(());
        }
        let heard_since_ms = orders.now_ms - orders.timing.sync_ms;
        let is_there = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some() && learner.heard_ms >= heard_since_ms,
            None => server == self.me,
        };
        let stays = self.is_leading() && is_planted(Mutant::LeaderStaysAlone);
        match self.phase {
            Phase::Synchronising if orders.now_ms < self.ends_ms => {
                // Who has the history already has to hear that it goes on.
                self.stay_awake(orders);
                self.repeat_question(orders);
                return Ok(());
            }
            // Nobody else is waited for.
            Phase::Promising | Phase::Adopting => return Err(Abdication::DiskStands),
            Phase::Gathering | Phase::Promised | Phase::Synchronising | Phase::Leading => {}
        }
        if !self.is_leading() || !orders.ensemble.quorum.is_met(is_there) && !stays {
            return Err(Abdication::Alone);
        }
        self.owes = owed(self.owes, history.persisted(), history.last(), orders.now_ms);
        let can_do_without = || orders.ensemble.quorum.is_met(|it| it != self.me && is_there(it));
        if is_overdue(self.owes, orders) && can_do_without() {
            return Err(Abdication::DiskStands);
        }
        self.stay_awake(orders);
        self.drop_the_stuck(history.last(), orders);
        self.repeat_question(orders);
        Ok(())
    }

    /// Hangs up on whoever is silent for too long, and on voters who are there and acknowledge nothing: a new connection may
    /// help, and they know that they lag.
    fn drop_the_stuck<P>(&mut self, last: Zxid, orders: &mut Orders<'_, P>) {
        let (now_ms, timing) = (orders.now_ms, orders.timing);
        let mut stuck = alloc::vec::Vec::new();
        for (server, learner) in &mut self.learners {
            let patience_ms = if learner.acked.is_some() { timing.sync_ms } else { timing.init_ms };
            learner.owes = learner.acked.and_then(|acked| owed(learner.owes, acked, last, now_ms));
            let is_stuck =
                is_overdue(learner.owes, orders) && orders.ensemble.quorum.is_voter(*server);
            if now_ms - learner.heard_ms > patience_ms {
                stuck.push((*server, Offence::Silence));
            } else if is_stuck {
                stuck.push((*server, Offence::Stuck));
            }
        }
        stuck.into_iter().for_each(|(server, why)| self.drop_learner(server, why, orders));
    }
}
