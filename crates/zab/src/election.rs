//! How servers agree on whom to follow.
//!
//! Everybody votes for the best candidate that it has heard of, and tells all voters when it changes its mind. Once a
//! quorum votes alike, it waits a little for somebody better, and then decides. Whoever comes later hears from the others
//! whom they follow. As Java's servers do it (`FastLeaderElection`), so that both can take part in one election.
//!
//! # Invariants
//! - A server's vote only ever gets better within a round, and a round's number never falls.
//! - A server leads only if a quorum voted for it in one round, its own vote included.

#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Mutant, ServerId, Zxid, is_planted};

use crate::config::QuorumConfig;
use crate::vote::{Notification, State, Vote};

/// How patient a search is, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ElectionTimeouts {
    /// How long a quorum waits for a better candidate, unless all have voted who can.
    pub settle_ms: i64,
    /// How long to wait for others before they are told again, at first: twice as long each time.
    pub resend_ms_min: i64,
    /// The longest such wait, and so how long an observer may not know of a leader after an outage. Java's is a minute.
    pub resend_ms_max: i64,
}

impl Default for ElectionTimeouts {
    fn default() -> ElectionTimeouts {
        ElectionTimeouts { settle_ms: 200, resend_ms_min: 200, resend_ms_max: 10_000 }
    }
}

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Tells a server; what it has not been told yet of earlier notifications it need not hear any more.
    Notify(ServerId, Notification),
    /// The search is over: this is whom to follow, or to be.
    Elected(ServerId),
    /// Nothing will come of that: so many look for another leader that this one gets no quorum, or it does so itself.
    Abandoned,
}

/// A server's part in elections. It begins with [`Election::look`], and goes on answering those who look when its own search is
/// over.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Election {
    me: ServerId,
    ensemble: QuorumConfig,
    timeouts: ElectionTimeouts,
    /// The number of the election, which all who vote in it share.
    round: i64,
    stage: Stage,
    /// Servers that cannot be reached, or have no say: nobody waits for their votes.
    lost: BTreeSet<ServerId>,
    effects: VecDeque<Effect>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// It has not begun.
    Idle,
    Looking(Search),
    Found(Found),
}

/// A leader was found.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Found {
    /// What others are told who look.
    notification: Notification,
    /// Voters who have begun another search since, as long as that leader does not lead yet: nobody else can tell them of it.
    defectors: Option<BTreeSet<ServerId>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Search {
    /// For this server itself.
    own: Vote,
    /// For the best candidate of the round.
    vote: Vote,
    /// What voters said last in this round.
    received: BTreeMap<ServerId, Notification>,
    /// What those said last who have a leader, whatever their round.
    out_of_election: BTreeMap<ServerId, Notification>,
    /// When it is decided unless somebody better comes.
    decide_at_ms: Option<i64>,
    resend_at_ms: i64,
    /// How long the next wait is.
    wait_ms: i64,
}

impl Search {
    fn new(own: Vote, now_ms: i64, timeouts: &ElectionTimeouts) -> Search {
        Search {
            own,
            vote: own,
            received: BTreeMap::new(),
            out_of_election: BTreeMap::new(),
            decide_at_ms: None,
            resend_at_ms: now_ms + timeouts.resend_ms_min,
            wait_ms: timeouts.resend_ms_min,
        }
    }
}

impl Election {
    /// Takes no part yet.
    #[must_use]
    pub fn new(me: ServerId, ensemble: QuorumConfig, timeouts: ElectionTimeouts) -> Election {
        let (lost, effects) = (BTreeSet::new(), VecDeque::new());
        Election { me, ensemble, timeouts, round: 0, stage: Stage::Idle, lost, effects }
    }

    /// Begins to look for a leader. `own` is the vote for this server itself; [`Vote::NONE`] if it has none.
    pub fn start(&mut self, now_ms: i64, own: Vote) {
        // Somebody may have claimed the last one: whoever votes in it still agrees.
        self.round = self.round.saturating_add(1);
        let mut search = Search::new(own, now_ms, &self.timeouts);
        self.propose(&mut search, own);
        self.try_decide(now_ms, search);
    }

    /// A server has said something.
    pub fn receive(&mut self, now_ms: i64, from: ServerId, notification: Notification) {
        match notification.state == State::Looking && has_no_database(notification.vote) {
            true => self.mark_lost(from),
            false => drop(self.lost.remove(&from)),
        }
        let Some(search) = self.take_search() else {
            return self.receive_after_decision(from, notification);
        };
        let quorum = &self.ensemble.quorum;
        // Two who have no vote, or one and a voter, could answer each other for ever.
        let is_behind = quorum.is_voter(self.me) && self.needs_our_vote(search.vote, notification);
        if notification.state == State::Looking && (is_behind || !quorum.is_voter(from)) {
            let mine = self.looking(search.vote);
            self.effects.push_back(Effect::Notify(from, mine));
        }
        self.receive_while_looking(now_ms, search, from, notification);
    }

    /// A server cannot be reached: nobody need wait for what it would say.
    pub fn handle_unreachable(&mut self, now_ms: i64, server: ServerId) {
        self.mark_lost(server);
        match self.take_search() {
            Some(search) => self.try_decide(now_ms, search),
            None => self.check_viability(),
        }
    }

    /// Only voters are waited for. Any id may connect, so the set must not grow with the others.
    fn mark_lost(&mut self, server: ServerId) {
        if self.ensemble.quorum.is_voter(server) {
            self.lost.insert(server);
        }
    }

    /// The leader that was found leads, in this epoch: that is what others are told from now on.
    pub fn handle_established(&mut self, epoch: i64) {
        if let Stage::Found(found) = &mut self.stage {
            found.notification.vote.epoch = epoch;
            found.defectors = None;
        }
    }

    /// What is to be done next.
    #[must_use]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// When [`Election::tick`] has something to do next, in milliseconds of the monotonic clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<i64> {
        match &self.stage {
            Stage::Looking(search) => Some(
                search.decide_at_ms.map_or(search.resend_at_ms, |ms| ms.min(search.resend_at_ms)),
            ),
            Stage::Idle | Stage::Found(_) => None,
        }
    }

    /// Time has come for something.
    pub fn tick(&mut self, now_ms: i64) {
        let Stage::Looking(search) = &mut self.stage else { return };
        if search.decide_at_ms.is_some_and(|due_ms| due_ms <= now_ms) {
            let search = search.clone();
            return self.decide(&search, search.vote, self.round);
        }
        if search.resend_at_ms <= now_ms {
            search.wait_ms = (search.wait_ms * 2).min(self.timeouts.resend_ms_max);
            search.resend_at_ms = now_ms + search.wait_ms;
            let vote = search.vote;
            self.broadcast(vote);
        }
    }

    // --- the search

    /// The search that is on, to be gone on with or ended.
    fn take_search(&mut self) -> Option<Search> {
        match core::mem::replace(&mut self.stage, Stage::Idle) {
            Stage::Looking(search) => Some(search),
            stage @ (Stage::Idle | Stage::Found(_)) => {
                self.stage = stage;
                None
            }
        }
    }

    /// Whether who says so has not heard of our vote. One of this round may have come while it still followed the last leader; Java's
    /// servers leave it at that until they say theirs again, 200 ms later.
    fn needs_our_vote(&self, mine: Vote, notification: Notification) -> bool {
        let could_agree = !has_no_database(mine) && !has_no_database(notification.vote);
        notification.round < self.round
            || notification.round == self.round
                && could_agree
                && self.is_better(mine, notification.vote)
    }

    /// Takes in what a server says when the search is over here.
    fn receive_after_decision(&mut self, from: ServerId, notification: Notification) {
        let Stage::Found(found) = &mut self.stage else { return };
        let is_looking = notification.state == State::Looking;
        if is_looking {
            self.effects.push_back(Effect::Notify(from, found.notification));
        }
        let Some(defectors) = &mut found.defectors else { return };
        match is_looking && notification.round != found.notification.round {
            true if self.ensemble.quorum.is_voter(from) => drop(defectors.insert(from)),
            true => {}
            false => drop(defectors.remove(&from)),
        }
        self.check_viability();
    }

    /// A server follows this one, whatever it has said before.
    pub fn record_follower(&mut self, by: ServerId) {
        if let Stage::Found(Found { defectors: Some(defectors), .. }) = &mut self.stage {
            defectors.remove(&by);
        }
    }

    /// Nobody need wait for a leader who looks for another, nor be one for whom no quorum has time.
    fn check_viability(&mut self) {
        let Stage::Found(Found { notification, defectors: Some(defectors) }) = &self.stage else {
            return;
        };
        let supports = |server| !defectors.contains(&server) && !self.lost.contains(&server);
        let is_futile = match notification.vote.leader == self.me {
            true => !defectors.is_empty() && !self.ensemble.quorum.is_met(supports),
            false => defectors.contains(&notification.vote.leader),
        };
        if is_futile {
            self.effects.push_back(Effect::Abandoned);
        }
    }

    /// Takes in what a server says while a leader is looked for.
    fn receive_while_looking(
        &mut self,
        now_ms: i64,
        mut search: Search,
        from: ServerId,
        notification: Notification,
    ) {
        let quorum = &self.ensemble.quorum;
        let counts = quorum.is_voter(from) && quorum.is_voter(notification.vote.leader);
        // When all but decided, only somebody better opens another round.
        let is_late = search.decide_at_ms.is_some()
            && notification.round != self.round
            && !self.is_better(notification.vote, search.vote);
        match notification.state {
            _ if !counts || is_late => {}
            State::Looking => self.handle_looking_vote(&mut search, from, notification),
            State::Following | State::Leading if is_planted(Mutant::LeadersUnheard) => {}
            State::Following | State::Leading => {
                if self.should_join(&mut search, from, notification) {
                    return self.decide(&search, notification.vote, notification.round);
                }
            }
            State::Observing => {}
        }
        self.try_decide(now_ms, search);
    }

    /// Somebody votes; ours changes if its candidate is better.
    fn handle_looking_vote(
        &mut self,
        search: &mut Search,
        from: ServerId,
        notification: Notification,
    ) {
        if has_no_database(search.own)
            || has_no_database(notification.vote)
            || notification.round < self.round
        {
            return;
        }
        if notification.round > self.round {
            self.round = notification.round;
            search.received.clear();
            let is_better = self.is_better(notification.vote, search.own);
            self.propose(search, if is_better { notification.vote } else { search.own });
        } else if self.is_better(notification.vote, search.vote) {
            self.propose(search, notification.vote);
        }
        search.received.insert(from, notification);
    }

    /// Somebody has a leader. Whether that is ours: a quorum follows it, with us if it is of this round, and it says itself that it
    /// leads.
    fn should_join(&self, search: &mut Search, from: ServerId, notification: Notification) -> bool {
        let Notification { vote, round, .. } = notification;
        let leads = |votes: &BTreeMap<ServerId, Notification>| match vote.leader == self.me {
            true => round == self.round,
            false => votes.get(&vote.leader).is_some_and(|leader| leader.state == State::Leading),
        };
        if round == self.round {
            search.received.insert(from, notification);
            let follows = |other: &Notification| match other.state {
                State::Looking => (other.vote, other.round) == (vote, round),
                State::Following | State::Leading | State::Observing => {
                    other.vote.leader == vote.leader
                }
            };
            let votes = !has_no_database(search.own);
            let supports = |server| {
                server == self.me && votes || search.received.get(&server).is_some_and(follows)
            };
            if self.ensemble.quorum.is_met(supports) && leads(&search.received) {
                return true;
            }
        }
        search.out_of_election.insert(from, notification);
        let follows = |other: &Notification| {
            (other.vote.leader, other.vote.epoch) == (vote.leader, vote.epoch)
        };
        self.is_quorum(&search.out_of_election, follows) && leads(&search.out_of_election)
    }

    fn is_quorum(
        &self,
        votes: &BTreeMap<ServerId, Notification>,
        agrees: impl Fn(&Notification) -> bool,
    ) -> bool {
        self.ensemble.quorum.is_met(|server| votes.get(&server).is_some_and(&agrees))
    }

    fn is_better(&self, new: Vote, old: Vote) -> bool {
        let is_newer = match is_planted(Mutant::GreatestIdWins) {
            true => new.leader > old.leader,
            false => new > old,
        };
        let may_lead = |vote: Vote| self.ensemble.quorum.may_lead(vote.leader);
        may_lead(new) && (is_newer || !may_lead(old))
    }

    fn looking(&self, vote: Vote) -> Notification {
        Notification { state: State::Looking, vote, round: self.round }
    }

    /// Votes, and tells everybody.
    fn propose(&mut self, search: &mut Search, vote: Vote) {
        search.vote = vote;
        search.decide_at_ms = None;
        if self.ensemble.quorum.is_voter(self.me) && !has_no_database(search.own) {
            search.received.insert(self.me, self.looking(vote));
        }
        self.broadcast(vote);
    }

    fn broadcast(&mut self, vote: Vote) {
        let mine = self.looking(vote);
        let others = self.ensemble.quorum.voters().filter(|voter| *voter != self.me);
        self.effects.extend(others.map(|voter| Effect::Notify(voter, mine)));
    }

    /// Decides if a quorum votes as we do, and nobody is left who could bring a better candidate; else goes on.
    fn try_decide(&mut self, now_ms: i64, mut search: Search) {
        let mine = (search.vote, self.round);
        let agrees = |notification: &Notification| (notification.vote, notification.round) == mine;
        if self.is_quorum(&search.received, agrees) {
            let has_agreed = |voter| search.received.get(&voter).is_some_and(agrees);
            let mut voters = self.ensemble.quorum.voters();
            if voters.all(|voter| has_agreed(voter) || self.lost.contains(&voter)) {
                drop(voters);
                return self.decide(&search, search.vote, self.round);
            }
            search.decide_at_ms.get_or_insert(now_ms + self.timeouts.settle_ms);
        } else {
            search.decide_at_ms = None;
        }
        self.stage = Stage::Looking(search);
    }

    /// Ends the search. Whoever votes otherwise may not have been listened to: it is told, and need not ask again.
    fn decide(&mut self, search: &Search, vote: Vote, round: i64) {
        let state = match vote.leader {
            leader if leader == self.me => State::Leading,
            _ if self.ensemble.quorum.is_voter(self.me) => State::Following,
            _ => State::Observing,
        };
        self.round = round;
        let found = Notification { state, vote, round };
        let knows = |voter| {
            search.received.get(&voter).is_some_and(|notification| notification.vote == vote)
        };
        let others = self.ensemble.quorum.voters().filter(|voter| *voter != self.me);
        let unaware = others.filter(|voter| !knows(*voter));
        self.effects.extend(unaware.map(|voter| Effect::Notify(voter, found)));
        self.stage = Stage::Found(Found { notification: found, defectors: Some(BTreeSet::new()) });
        self.effects.push_back(Effect::Elected(vote.leader));
    }
}

/// Such a server waits for a leader to give it one, and has no say in who that is. One that is about to end says the same of itself.
fn has_no_database(vote: Vote) -> bool {
    vote.zxid == Zxid::NONE
}
