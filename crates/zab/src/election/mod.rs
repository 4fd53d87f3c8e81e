//! Fast leader election, compatible with Java's `FastLeaderElection` so that both kinds of server
//! can take part in one election.
//!
//! Each server votes for the best candidate that it knows, and notifies all voters when its vote
//! changes. Once a quorum agrees, the server waits briefly for a better candidate and then decides.
//! A server that starts later learns the leader from the others' replies.
//! [`tally`] counts the votes. [`reachability`] and [`hold`] have the rules that Java lacks.
//!
//! # Invariants
//! - Within a round a server's vote only improves, and the round number never decreases while it is
//!   looking.
//! - A server is elected only if a quorum, itself included, voted for it in one round. With an
//!   oracle, it may be that quorum alone.

mod hold;
mod reachability;
mod tally;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeSet, VecDeque};
use core::cmp::Ordering;

use base::{Epoch, ServerId, Zxid, mutant};

pub(crate) use self::hold::Hold;
use self::reachability::Reachability;
use self::tally::{Ballot, Tally};
use crate::config::ConfigState;
use crate::timing::ElectionTimeouts;
use crate::vote::{Notification, State, Vote};

/// How many times longer the final wait is if only the oracle makes the quorum. The other voter may
/// have a newer history, and its connection may still be opening.
const ORACLE_SETTLE_FACTOR: i64 = 5;

/// The epoch and zxid of a server that has never had a leader or a transaction.
pub(crate) const EMPTY: (Epoch, Zxid) = (Epoch::ZERO, Zxid::ZERO);

/// An output of the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Sends a notification. It supersedes any unsent notification for the same server.
    Notify(ServerId, Notification),
    /// The election has chosen this candidate, which may be this server.
    Elected(Vote),
    /// The elected leader cannot establish an epoch: it has moved on, or too many voters have.
    Abandoned,
}

/// What an election borrows from its peer, for one call.
#[derive(Clone, Copy)]
pub struct ElectionContext<'a> {
    pub now_ms: i64,
    pub config: &'a ConfigState,
}

/// One server's election state. [`Election::start`] starts an election. After the decision, it
/// keeps answering servers that are still looking.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Election {
    me: ServerId,
    timeouts: ElectionTimeouts,
    /// The election round (Java's `logicalclock`). Only votes of the same round are compared.
    round: i64,
    stage: Stage,
    reachability: Reachability,
    /// True if the leader has named this server as its successor, until the next role begins.
    is_successor: bool,
    /// This server helps no candidate with an older history to a quorum.
    least: (Epoch, Zxid),
    /// Why this server, which is empty, begins each election without supporting another.
    hold: Option<Hold>,
    /// True from [`Election::appoint`] until the next result.
    is_appointed: bool,
    effects: VecDeque<Effect>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// No election has started.
    Idle,
    Looking(Search),
    Found(Found),
}

/// The state after a leader was elected.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Found {
    /// The reply to servers that are still looking.
    notification: Notification,
    /// Voters that have since started another round, or ended this one with a better candidate;
    /// `None` once the epoch is established. Before that, no server can direct them to this leader.
    defectors: Option<BTreeSet<ServerId>>,
    /// The epoch in the leader's latest vote. A repeated, older one may have decided the election.
    leader_epoch: Epoch,
}

impl Found {
    fn new(notification: Notification) -> Found {
        let leader_epoch = notification.vote.epoch;
        Found { notification, defectors: Some(BTreeSet::new()), leader_epoch }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Search {
    /// This server's vote for itself.
    own: Vote,
    /// A joiner's vote for itself, if it has logged the pending change. It may then have committed
    /// transactions that no old voter has, so it supports no older history. It casts this vote only
    /// as a last resort, because Java servers that have missed the change ignore it.
    reserve: Option<Vote>,
    /// The vote for the best candidate of this round.
    vote: Vote,
    tally: Tally,
    /// A candidate that too few voters hear, or that has just failed to establish its epoch. It gets
    /// no vote until the next resend.
    shunned: Option<ServerId>,
    /// True while this server supports no other candidate, and decides nothing.
    is_holding: bool,
    /// When a hold for an absent voter ends.
    hold_ends_ms: Option<i64>,
    /// When the election is decided, unless a better candidate appears.
    decide_at_ms: Option<i64>,
    resend_at_ms: i64,
    /// The current resend interval.
    wait_ms: i64,
}

impl Search {
    fn new(own: Vote, now_ms: i64, timeouts: &ElectionTimeouts) -> Search {
        Search {
            own,
            reserve: None,
            vote: own,
            tally: Tally::default(),
            shunned: None,
            is_holding: false,
            hold_ends_ms: None,
            decide_at_ms: None,
            resend_at_ms: now_ms + timeouts.resend_ms_min,
            wait_ms: timeouts.resend_ms_min,
        }
    }

    /// True if this server would give up `old` for `new`.
    fn prefers(&self, new: Vote, old: Vote, ctx: ElectionContext<'_>) -> bool {
        is_better(new, old, ctx)
            && !self.is_holding
            && self.shunned != Some(new.leader)
            && self.reserve.is_none_or(|own| (new.epoch, new.zxid) >= (own.epoch, own.zxid))
    }
}

impl Election {
    /// Creates the state, without starting an election.
    #[must_use]
    pub fn new(me: ServerId, timeouts: ElectionTimeouts) -> Election {
        Election {
            me,
            timeouts,
            round: 0,
            stage: Stage::Idle,
            reachability: Reachability::default(),
            is_successor: false,
            least: EMPTY,
            hold: None,
            is_appointed: false,
            effects: VecDeque::new(),
        }
    }

    pub fn set_successor(&mut self, is_successor: bool) {
        self.is_successor = is_successor;
    }

    /// The zxid with which this server stands, if its log ends at `last`. A named successor has the
    /// leader's whole log, and adds one to win in the first round.
    pub fn candidacy(&self, last: Zxid) -> Zxid {
        if self.is_successor { last.next() } else { last }
    }

    /// If set, this server votes only for candidates that it has heard from in the same round. It
    /// could not follow any other.
    pub fn set_ignores_relayed_votes(&mut self, ignores: bool) {
        self.reachability.set_ignores_relayed_votes(ignores);
    }

    /// Starts an election. `own` is this server's vote for itself, or [`Vote::NONE`] if it
    /// has no vote.
    pub fn start(&mut self, own: Vote, ctx: ElectionContext<'_>) {
        self.is_appointed = false;
        // A peer may have claimed the maximum round. Saturating still lets the voters agree in it.
        self.round = self.round.saturating_add(1);

        // A joiner begins without a vote for itself, which Java servers that have missed the change
        // would ignore.
        let is_joiner = !ctx.config.committed().is_voter(self.me) && !has_no_database(own);
        let reserve = Some(own).filter(|_| is_joiner && own.zxid >= ctx.config.latest_version());
        let own = if is_joiner { Vote::NONE } else { own };

        let shunned = self.reachability.shunned_after(self.unestablished_leader());
        let is_holding = self.hold.is_some();
        let mut search =
            Search { reserve, shunned, is_holding, ..Search::new(own, ctx.now_ms, &self.timeouts) };

        self.propose(&mut search, own, ctx);
        self.try_decide(search, ctx);
    }

    /// The other server that was elected, until this one has joined its epoch.
    fn unestablished_leader(&self) -> Option<ServerId> {
        let Stage::Found(found @ Found { defectors: Some(_), .. }) = &self.stage else {
            return None;
        };
        Some(found.notification.vote.leader).filter(|leader| *leader != self.me)
    }

    /// Takes a leader without an election, because a reconfiguration has named it.
    pub fn skip(&mut self, vote: Vote, ctx: ElectionContext<'_>) {
        self.is_appointed = false;
        let notification =
            Notification { state: self.state_under(vote, ctx), vote, round: self.round };
        self.stage = Stage::Found(Found::new(notification));
    }

    /// Takes the leader that the evidence of all voters names. It needs no votes, so it is not
    /// abandoned for a lack of them.
    pub fn appoint(&mut self, vote: Vote, ctx: ElectionContext<'_>) {
        self.skip(vote, ctx);
        self.is_appointed = true;
    }

    pub fn is_appointed(&self) -> bool {
        self.is_appointed
    }

    pub fn set_least_history(&mut self, least: (Epoch, Zxid), ctx: ElectionContext<'_>) {
        if core::mem::replace(&mut self.least, least) != least {
            self.recount(ctx);
        }
    }

    fn is_too_old(&self, vote: Vote) -> bool {
        self.least > EMPTY && (vote.epoch, vote.zxid) < self.least
    }

    /// Handles a notification from another server.
    pub fn receive(
        &mut self,
        from: ServerId,
        notification: Notification,
        ctx: ElectionContext<'_>,
    ) {
        // The sender of a pre-vote still follows its leader, and takes no part in an election.
        if notification.state == State::Suspecting {
            return;
        }
        self.reachability.set_lost(from, notification.is_abstention(), ctx.config);

        let Some(search) = self.take_search() else {
            self.receive_after_decision(from, notification, ctx);
            return;
        };

        // A server replies only if the sender counts its vote. Otherwise the two could reply to each
        // other forever.
        let is_counted = ctx.config.config_of(from).is_voter(self.me);
        let needs_reply =
            !ctx.config.is_voter(from) || self.needs_our_vote(search.vote, notification, ctx);
        if notification.state == State::Looking && is_counted && needs_reply {
            let mine = self.looking(search.vote);
            self.effects.push_back(Effect::Notify(from, mine));
        }

        self.receive_while_looking(search, from, notification, ctx);
    }

    /// This server's vote, or its result. `None` before the first election.
    pub fn notification(&self) -> Option<Notification> {
        match &self.stage {
            Stage::Looking(search) => Some(self.looking(search.vote)),
            Stage::Found(found) => Some(found.notification),
            Stage::Idle => None,
        }
    }

    /// Tells a server that suspects its leader what this server does.
    pub fn answer_pre_vote(&mut self, from: ServerId) {
        let answer = self.notification().map(|answer| Effect::Notify(from, answer));
        self.effects.extend(answer);
    }

    /// Tells the voters whom this server follows, and whether it suspects that leader.
    pub fn announce_leader(&mut self, is_suspected: bool, ctx: ElectionContext<'_>) {
        let Stage::Found(Found { notification, .. }) = self.stage else { return };
        let state = if is_suspected { State::Suspecting } else { notification.state };

        for voter in ctx.config.voters() {
            if voter != self.me && voter != notification.vote.leader {
                self.effects
                    .push_back(Effect::Notify(voter, Notification { state, ..notification }));
            }
        }
    }

    /// Sends a pre-vote to the elected leader itself, which answers it.
    pub fn ask_leader(&mut self) {
        if let Stage::Found(Found { notification, .. }) = self.stage {
            let question = Notification { state: State::Suspecting, ..notification };
            self.effects.push_back(Effect::Notify(notification.vote.leader, question));
        }
    }

    /// Tells a server whom this server follows, if the election is decided.
    pub fn announce_result(&mut self, to: ServerId) {
        if let Stage::Found(found) = &self.stage {
            self.effects.push_back(Effect::Notify(to, found.notification));
        }
    }

    /// True if the voter is unreachable or abstains.
    pub fn is_lost(&self, voter: ServerId) -> bool {
        self.reachability.is_lost(voter)
    }

    /// Records that a server is unreachable, so that the election does not wait for its vote.
    pub fn handle_unreachable(&mut self, server: ServerId, ctx: ElectionContext<'_>) {
        self.reachability.set_lost(server, true, ctx.config);
        match self.take_search() {
            Some(search) => self.try_decide(search, ctx),
            None => self.check_viability(ctx),
        }
    }

    /// Counts the votes again, after the rule for a quorum has changed.
    pub fn recount(&mut self, ctx: ElectionContext<'_>) {
        if let Some(search) = self.take_search() {
            self.try_decide(search, ctx);
        }
    }

    /// Records the epoch that the elected leader has established. Later replies carry it. Returns
    /// that reply the first time.
    pub fn handle_established(&mut self, epoch: Epoch) -> Option<Notification> {
        let Stage::Found(found) = &mut self.stage else { return None };
        found.notification.vote.epoch = epoch;
        found.defectors.take().map(|_| found.notification)
    }

    /// Returns the next effect.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When [`Election::tick`] is next due, on the monotonic clock, in milliseconds.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        match &self.stage {
            Stage::Looking(search) => {
                let due_ms = search.decide_at_ms.or(search.hold_ends_ms);
                Some(due_ms.map_or(search.resend_at_ms, |ms| ms.min(search.resend_at_ms)))
            }
            Stage::Idle | Stage::Found(_) => None,
        }
    }

    /// Runs the timers: decides the election, or resends the vote.
    pub fn tick(&mut self, ctx: ElectionContext<'_>) {
        let Some(search) = self.take_search() else { return };

        let is_due = |due_ms: i64| due_ms <= ctx.now_ms;
        if search.decide_at_ms.is_some_and(is_due) {
            self.decide(&search, search.vote, self.round, ctx);
        } else if search.hold_ends_ms.is_some_and(is_due) {
            self.end_hold(search, ctx);
        } else if is_due(search.resend_at_ms) {
            self.resend_vote(search, ctx);
        } else {
            self.stage = Stage::Looking(search);
        }
    }

    /// Repeats this server's vote, or changes it if the round cannot be decided that way.
    fn resend_vote(&mut self, mut search: Search, ctx: ElectionContext<'_>) {
        let has_resent = search.wait_ms > self.timeouts.resend_ms_min;
        search.wait_ms = (search.wait_ms * 2).min(self.timeouts.resend_ms_max);
        search.resend_at_ms = ctx.now_ms + search.wait_ms;

        // If no other candidate has found a quorum, the shunned one may be the only one that can.
        let is_undecided = search.decide_at_ms.is_none();
        if is_undecided {
            search.shunned = None;
        }

        // Votes only improve within a round, so voters that hear different candidates would never
        // come to agree in this one.
        let is_stuck = has_resent && is_undecided && !search.is_holding;
        if is_stuck && self.reachability.is_split(self.me, search.vote, &search.tally, ctx.config) {
            search.shunned = reachability::shunned_after_split(self.me, search.vote, &search.tally);
            self.start_next_round(search, ctx);
            return;
        }

        // A joiner that has refused every candidate stands itself, as the last resort.
        let has_refused = search.vote == Vote::NONE
            && search.tally.votes().any(|other| other.leader != Vote::NONE.leader);
        if has_refused && let Some(own) = search.reserve {
            search.own = own;
            self.propose(&mut search, own, ctx);
            self.try_decide(search, ctx);
            return;
        }

        self.broadcast(search.vote, ctx);
        self.stage = Stage::Looking(search);
    }

    /// Withdraws this server's vote, which takes a new round.
    fn start_next_round(&mut self, mut search: Search, ctx: ElectionContext<'_>) {
        self.round = self.round.saturating_add(1);
        search.tally.clear_round();

        let own = search.own;
        self.propose(&mut search, own, ctx);
        self.try_decide(search, ctx);
    }

    /// Takes the running election's state, if any. The caller must put it back or decide.
    fn take_search(&mut self) -> Option<Search> {
        match core::mem::replace(&mut self.stage, Stage::Idle) {
            Stage::Looking(search) => Some(search),
            stage @ (Stage::Idle | Stage::Found(_)) => {
                self.stage = stage;
                None
            }
        }
    }

    /// True if the sender has not seen this server's vote. A vote of the same round may have
    /// reached it while it still followed the old leader. Java servers do not reply then, and wait
    /// for their resend 200 ms later.
    fn needs_our_vote(
        &self,
        mine: Vote,
        notification: Notification,
        ctx: ElectionContext<'_>,
    ) -> bool {
        if notification.round != self.round {
            return notification.round < self.round;
        }

        let theirs = notification.vote;
        if has_no_database(mine) || has_no_database(theirs) {
            return false;
        }

        // This vote may be better only because the other candidate's list needs new hosts. The
        // sender may not know that list, and would reply in turn.
        let depends_on_list = mine <= theirs && ctx.config.needs_new_hosts(theirs.leader);
        !depends_on_list && is_better(mine, theirs, ctx)
    }

    /// Handles a notification after this server has decided.
    fn receive_after_decision(
        &mut self,
        from: ServerId,
        notification: Notification,
        ctx: ElectionContext<'_>,
    ) {
        let Stage::Found(found) = &mut self.stage else { return };
        if notification.state == State::Looking {
            self.effects.push_back(Effect::Notify(from, found.notification));
        } else if from == found.notification.vote.leader {
            found.leader_epoch = notification.vote.epoch;
        }

        let Some(defectors) = &mut found.defectors else { return };
        if !has_moved_on(notification, found.notification) {
            defectors.remove(&from);
        } else if ctx.config.is_voter(from) {
            defectors.insert(from);
        }

        self.check_viability(ctx);
    }

    /// The latest epoch that a vote for the elected leader has named.
    pub fn elected_epoch(&self) -> Option<Epoch> {
        let Stage::Found(found) = &self.stage else { return None };
        Some(found.leader_epoch)
    }

    /// The last zxid with which the leader was elected.
    pub fn elected_zxid(&self) -> Option<Zxid> {
        let Stage::Found(found) = &self.stage else { return None };
        Some(found.notification.vote.zxid)
    }

    /// Records that a server has connected as a learner, which overrides its earlier notifications.
    pub fn record_follower(&mut self, by: ServerId) {
        if let Stage::Found(Found { defectors: Some(defectors), .. }) = &mut self.stage {
            defectors.remove(&by);
        }
    }

    /// Abandons the result if the elected leader has moved on, or if this server was elected
    /// and can no longer get a quorum.
    fn check_viability(&mut self, ctx: ElectionContext<'_>) {
        let Stage::Found(Found { notification, defectors: Some(defectors), .. }) = &self.stage
        else {
            return;
        };

        let supports = |server| !defectors.contains(&server) && !self.reachability.is_lost(server);
        let leader = notification.vote.leader;
        let is_futile = if leader == self.me {
            !defectors.is_empty() && !ctx.config.is_election_quorum(supports)
        } else {
            defectors.contains(&leader)
        };

        if is_futile && !self.is_appointed {
            self.effects.push_back(Effect::Abandoned);
        }
    }

    /// Handles a notification while this server is looking.
    fn receive_while_looking(
        &mut self,
        mut search: Search,
        from: ServerId,
        notification: Notification,
        ctx: ElectionContext<'_>,
    ) {
        // A joiner's empty vote counts for its round, which the voters must catch up with.
        let is_empty =
            notification.state == State::Looking && notification.vote.leader == Vote::NONE.leader;
        let counts = ctx.config.is_voter(from)
            && (is_empty || ctx.config.is_voter(notification.vote.leader));
        if !counts {
            self.try_decide(search, ctx);
            return;
        }

        // A voter in a later round has withdrawn its vote, on which the final wait may rest.
        if search.decide_at_ms.is_some() && notification.round > self.round {
            self.withdraw_vote(&mut search, from, ctx);
        }

        // During the final wait, only a better candidate opens another round.
        let is_late = search.decide_at_ms.is_some()
            && !ctx.config.is_oracle_active()
            && notification.round != self.round
            && !is_better(notification.vote, search.vote, ctx);
        match notification.state {
            _ if is_late => {}
            State::Looking => self.handle_looking_vote(&mut search, from, notification, ctx),
            State::Following | State::Leading => {
                mutant!(LeaderVotesIgnored, return self.try_decide(search, ctx));
                let own = self.ballot_toward(notification.vote, &search);
                if search.tally.record_decided(own, from, notification, ctx.config) {
                    self.decide(&search, notification.vote, notification.round, ctx);
                    return;
                }
            }
            State::Observing | State::Suspecting => {}
        }

        self.try_decide(search, ctx);
    }

    /// Removes a voter's vote, and cancels the final wait if the result has depended on that voter.
    fn withdraw_vote(&self, search: &mut Search, voter: ServerId, ctx: ElectionContext<'_>) {
        search.tally.withdraw(voter);
        if voter == search.vote.leader || !search.tally.has_quorum(self.ballot(search), ctx.config)
        {
            search.decide_at_ms = None;
        }
    }

    /// Handles the vote of a looking server, and adopts it if its candidate is better.
    fn handle_looking_vote(
        &mut self,
        search: &mut Search,
        from: ServerId,
        notification: Notification,
        ctx: ElectionContext<'_>,
    ) {
        // Java ignores an empty vote, and so never learns a joiner's later round from it. The
        // joiner therefore considers a vote of an earlier round, until it has cast one.
        let is_undecided = search.vote == Vote::NONE && !ctx.config.is_observer(self.me);
        let is_outdated = notification.round < self.round && !is_undecided;
        if is_outdated || has_no_database(search.own) || has_no_database(notification.vote) {
            return;
        }

        let is_heard =
            self.reachability.hears_candidate(from, notification, self.round, &search.tally);

        if notification.round > self.round {
            // Votes do not carry over to a new round, so this server starts again from its own.
            self.round = notification.round;
            search.tally.clear_round();
            let is_better = is_heard && search.prefers(notification.vote, search.own, ctx);
            self.propose(search, if is_better { notification.vote } else { search.own }, ctx);
        } else if is_heard && search.prefers(notification.vote, search.vote, ctx) {
            self.propose(search, notification.vote, ctx);
        }

        search.tally.record(from, notification);
    }

    /// This server's state once the vote has won.
    fn state_under(&self, vote: Vote, ctx: ElectionContext<'_>) -> State {
        match vote.leader {
            leader if leader == self.me => State::Leading,
            _ if ctx.config.is_observer(self.me) => State::Observing,
            _ => State::Following,
        }
    }

    fn looking(&self, vote: Vote) -> Notification {
        Notification { state: State::Looking, vote, round: self.round }
    }

    /// Changes this server's vote, and broadcasts it.
    fn propose(&mut self, search: &mut Search, vote: Vote, ctx: ElectionContext<'_>) {
        search.vote = vote;
        search.decide_at_ms = None;

        if ctx.config.is_voter(self.me) && !has_no_database(search.own) {
            search.tally.record(self.me, self.looking(vote));
        }

        self.broadcast(vote, ctx);
    }

    fn broadcast(&mut self, vote: Vote, ctx: ElectionContext<'_>) {
        let mine = self.looking(vote);
        let others = ctx.config.voters().filter(|voter| *voter != self.me);
        self.effects.extend(others.map(|voter| Effect::Notify(voter, mine)));
    }

    fn ballot(&self, search: &Search) -> Ballot {
        Ballot {
            me: self.me,
            vote: search.vote,
            round: self.round,
            abstains: has_no_database(search.own),
        }
    }

    /// The ballot toward a leader that others have chosen. It completes no quorum for a leader that
    /// this server must not help to elect.
    fn ballot_toward(&self, chosen: Vote, search: &Search) -> Ballot {
        let own = self.ballot(search);

        // An empty voter has checked the witnesses for its own choice only.
        let is_unchecked = self.least > EMPTY && chosen != search.vote;
        let refuses = search.is_holding || is_unchecked || self.is_too_old(chosen);
        Ballot { abstains: own.abstains || refuses, ..own }
    }

    /// Decides if a quorum agrees with this server's vote and no reachable voter could still bring
    /// a better candidate. Otherwise keeps looking, and starts the final wait if a quorum agrees.
    fn try_decide(&mut self, mut search: Search, ctx: ElectionContext<'_>) {
        let own = self.ballot(&search);
        if search.is_holding {
            self.schedule_end_of_hold(&mut search, ctx);
        } else if !self.is_too_old(search.vote) && search.tally.has_quorum(own, ctx.config) {
            let is_settled =
                |voter| search.tally.has_agreed(own, voter) || self.reachability.is_lost(voter);
            if ctx.config.voters().all(is_settled) {
                self.decide(&search, search.vote, self.round, ctx);
                return;
            }

            let factor = if ctx.config.is_oracle_active() { ORACLE_SETTLE_FACTOR } else { 1 };
            search.decide_at_ms.get_or_insert(ctx.now_ms + self.timeouts.settle_ms * factor);
        } else {
            search.decide_at_ms = None;
        }

        self.stage = Stage::Looking(search);
    }

    /// Ends the election. Voters not known to agree are notified of the result, because their votes
    /// may have been ignored and they would otherwise have to resend.
    fn decide(&mut self, search: &Search, vote: Vote, round: i64, ctx: ElectionContext<'_>) {
        assert!(ctx.config.is_voter(vote.leader), "{vote:?} has won, but is not for a voter");
        self.round = round;
        let found = Notification { state: self.state_under(vote, ctx), vote, round };

        let agrees = |voter: &ServerId| search.tally.get(*voter).is_some_and(|it| it.vote == vote);
        let unaware = ctx.config.voters().filter(|voter| *voter != self.me && !agrees(voter));
        self.effects.extend(unaware.map(|voter| Effect::Notify(voter, found)));

        self.stage = Stage::Found(Found::new(found));
        self.effects.push_back(Effect::Elected(vote));
    }
}

/// True if the vote abstains. Its server has no database and waits for a snapshot, or is shutting
/// down, quarantined or stalled.
fn has_no_database(vote: Vote) -> bool {
    vote.zxid == Zxid::NONE
}

/// True if the sender of `theirs` no longer supports the `result` that this server has decided on.
fn has_moved_on(theirs: Notification, result: Notification) -> bool {
    let is_looking = theirs.state == State::Looking;
    let has_other_leader = !is_looking && theirs.vote.leader != result.vote.leader;

    match theirs.round.cmp(&result.round) {
        Ordering::Less => is_looking,
        Ordering::Equal => has_other_leader && theirs.vote > result.vote,
        Ordering::Greater => is_looking || has_other_leader,
    }
}

/// The order of [`Vote`], among the candidates that may lead. Of two with equal histories, one that
/// may wait for new hosts loses.
fn is_better(new: Vote, old: Vote, ctx: ElectionContext<'_>) -> bool {
    let rank = |it: Vote| (it.epoch, it.zxid, !ctx.config.needs_new_hosts(it.leader), it.leader);
    let is_newer = rank(new) > rank(old);
    mutant!(GreatestIdWins, let is_newer = new.leader > old.leader);

    let may_lead = |vote: Vote| ctx.config.may_lead(vote.leader, vote.zxid);
    may_lead(new) && (is_newer || !may_lead(old))
}
