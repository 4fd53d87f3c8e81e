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

use crate::ensemble::Ensemble;
use crate::vote::{Notification, State, Vote};

/// How patient a search is, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Patience {
    /// How long a quorum waits for a better candidate, unless all have voted who can.
    pub settle_ms: i64,
    /// How long to wait for others before they are told again, at first: twice as long each time.
    pub resend_ms_min: i64,
    /// The longest such wait, and so how long an observer may not know of a leader after an outage. Java's is a minute.
    pub resend_ms_max: i64,
}

impl Default for Patience {
    fn default() -> Patience {
        Patience { settle_ms: 200, resend_ms_min: 200, resend_ms_max: 10_000 }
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
    Dissolved,
}

/// A server's part in elections. It begins with [`Election::look`], and goes on answering those who look when its own search is
/// over.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Election {
    me: ServerId,
    ensemble: Ensemble,
    patience: Patience,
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
    said: Notification,
    /// Voters who have begun another search since, as long as that leader does not lead yet: nobody else can tell them of it.
    strays: Option<BTreeSet<ServerId>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Search {
    /// For this server itself.
    own: Vote,
    /// For the best candidate of the round.
    vote: Vote,
    /// What voters said last in this round.
    heard: BTreeMap<ServerId, Notification>,
    /// What those said last who have a leader, whatever their round.
    settled: BTreeMap<ServerId, Notification>,
    /// When it is decided unless somebody better comes.
    decides_ms: Option<i64>,
    resends_ms: i64,
    /// How long the next wait is.
    wait_ms: i64,
}

impl Search {
    fn new(own: Vote, now_ms: i64, patience: &Patience) -> Search {
        Search {
            own,
            vote: own,
            heard: BTreeMap::new(),
            settled: BTreeMap::new(),
            decides_ms: None,
            resends_ms: now_ms + patience.resend_ms_min,
            wait_ms: patience.resend_ms_min,
        }
    }
}

impl Election {
    /// Takes no part yet.
    #[must_use]
    pub fn new(me: ServerId, ensemble: Ensemble, patience: Patience) -> Election {
        let (lost, effects) = (BTreeSet::new(), VecDeque::new());
        Election { me, ensemble, patience, round: 0, stage: Stage::Idle, lost, effects }
    }

    /// Begins to look for a leader. `own` is the vote for this server itself; [`Vote::NONE`] if it has none.
    pub fn look(&mut self, now_ms: i64, own: Vote) {
        // Somebody may have claimed the last one: whoever votes in it still agrees.
        self.round = self.round.saturating_add(1);
        let mut search = Search::new(own, now_ms, &self.patience);
        self.propose(&mut search, own);
        self.consider(now_ms, search);
    }

    /// A server has said something.
    pub fn receive(&mut self, now_ms: i64, from: ServerId, said: Notification) {
        match said.state == State::Looking && has_no_database(said.vote) {
            true => self.mark_lost(from),
            false => drop(self.lost.remove(&from)),
        }
        let Some(search) = self.take_search() else { return self.hear_later(from, said) };
        let quorum = &self.ensemble.quorum;
        // Two who have no vote, or one and a voter, could answer each other for ever.
        let is_behind = quorum.is_voter(self.me) && self.is_news(search.vote, said);
        if said.state == State::Looking && (is_behind || !quorum.is_voter(from)) {
            let mine = self.looking(search.vote);
            self.effects.push_back(Effect::Notify(from, mine));
        }
        self.weigh(now_ms, search, from, said);
    }

    /// A server cannot be reached: nobody need wait for what it would say.
    pub fn lose(&mut self, now_ms: i64, server: ServerId) {
        self.mark_lost(server);
        match self.take_search() {
            Some(search) => self.consider(now_ms, search),
            None => self.see_who_comes(),
        }
    }

    /// Only voters are waited for. Any id may connect, so the set must not grow with the others.
    fn mark_lost(&mut self, server: ServerId) {
        if self.ensemble.quorum.is_voter(server) {
            self.lost.insert(server);
        }
    }

    /// The leader that was found leads, in this epoch: that is what others are told from now on.
    pub fn established(&mut self, epoch: i64) {
        if let Stage::Found(found) = &mut self.stage {
            found.said.vote.epoch = epoch;
            found.strays = None;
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
            Stage::Looking(search) => {
                Some(search.decides_ms.map_or(search.resends_ms, |ms| ms.min(search.resends_ms)))
            }
            Stage::Idle | Stage::Found(_) => None,
        }
    }

    /// Time has come for something.
    pub fn tick(&mut self, now_ms: i64) {
        let Stage::Looking(search) = &mut self.stage else { return };
        if search.decides_ms.is_some_and(|due_ms| due_ms <= now_ms) {
            let search = search.clone();
            return self.decide(&search, search.vote, self.round);
        }
        if search.resends_ms <= now_ms {
            search.wait_ms = (search.wait_ms * 2).min(self.patience.resend_ms_max);
            search.resends_ms = now_ms + search.wait_ms;
            let vote = search.vote;
            self.tell_all(vote);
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
    fn is_news(&self, mine: Vote, said: Notification) -> bool {
        let could_agree = !has_no_database(mine) && !has_no_database(said.vote);
        said.round < self.round
            || said.round == self.round && could_agree && self.is_better(mine, said.vote)
    }

    /// Takes in what a server says when the search is over here.
    fn hear_later(&mut self, from: ServerId, said: Notification) {
        let Stage::Found(found) = &mut self.stage else { return };
        let searches = said.state == State::Looking;
        if searches {
            self.effects.push_back(Effect::Notify(from, found.said));
        }
        let Some(strays) = &mut found.strays else { return };
        match searches && said.round != found.said.round {
            true if self.ensemble.quorum.is_voter(from) => drop(strays.insert(from)),
            true => {}
            false => drop(strays.remove(&from)),
        }
        self.see_who_comes();
    }

    /// A server follows this one, whatever it has said before.
    pub fn followed(&mut self, by: ServerId) {
        if let Stage::Found(Found { strays: Some(strays), .. }) = &mut self.stage {
            strays.remove(&by);
        }
    }

    /// Nobody need wait for a leader who looks for another, nor be one for whom no quorum has time.
    fn see_who_comes(&mut self) {
        let Stage::Found(Found { said, strays: Some(strays) }) = &self.stage else { return };
        let comes = |server| !strays.contains(&server) && !self.lost.contains(&server);
        let is_vain = match said.vote.leader == self.me {
            true => !strays.is_empty() && !self.ensemble.quorum.is_met(comes),
            false => strays.contains(&said.vote.leader),
        };
        if is_vain {
            self.effects.push_back(Effect::Dissolved);
        }
    }

    /// Takes in what a server says while a leader is looked for.
    fn weigh(&mut self, now_ms: i64, mut search: Search, from: ServerId, said: Notification) {
        let quorum = &self.ensemble.quorum;
        let counts = quorum.is_voter(from) && quorum.is_voter(said.vote.leader);
        // When all but decided, only somebody better opens another round.
        let is_late = search.decides_ms.is_some()
            && said.round != self.round
            && !self.is_better(said.vote, search.vote);
        match said.state {
            _ if !counts || is_late => {}
            State::Looking => self.compare(&mut search, from, said),
            State::Following | State::Leading if is_planted(Mutant::LeadersUnheard) => {}
            State::Following | State::Leading => {
                if self.joins(&mut search, from, said) {
                    return self.decide(&search, said.vote, said.round);
                }
            }
            State::Observing => {}
        }
        self.consider(now_ms, search);
    }

    /// Somebody votes; ours changes if its candidate is better.
    fn compare(&mut self, search: &mut Search, from: ServerId, said: Notification) {
        if has_no_database(search.own) || has_no_database(said.vote) || said.round < self.round {
            return;
        }
        if said.round > self.round {
            self.round = said.round;
            search.heard.clear();
            let is_better = self.is_better(said.vote, search.own);
            self.propose(search, if is_better { said.vote } else { search.own });
        } else if self.is_better(said.vote, search.vote) {
            self.propose(search, said.vote);
        }
        search.heard.insert(from, said);
    }

    /// Somebody has a leader. Whether that is ours: a quorum follows it, with us if it is of this round, and it says itself that it
    /// leads.
    fn joins(&self, search: &mut Search, from: ServerId, said: Notification) -> bool {
        let Notification { vote, round, .. } = said;
        let leads = |votes: &BTreeMap<ServerId, Notification>| match vote.leader == self.me {
            true => round == self.round,
            false => votes.get(&vote.leader).is_some_and(|leader| leader.state == State::Leading),
        };
        if round == self.round {
            search.heard.insert(from, said);
            let follows = |other: &Notification| match other.state {
                State::Looking => (other.vote, other.round) == (vote, round),
                State::Following | State::Leading | State::Observing => {
                    other.vote.leader == vote.leader
                }
            };
            let votes = !has_no_database(search.own);
            let comes = |server| {
                server == self.me && votes || search.heard.get(&server).is_some_and(follows)
            };
            if self.ensemble.quorum.is_met(comes) && leads(&search.heard) {
                return true;
            }
        }
        search.settled.insert(from, said);
        let follows = |other: &Notification| {
            (other.vote.leader, other.vote.epoch) == (vote.leader, vote.epoch)
        };
        self.is_quorum(&search.settled, follows) && leads(&search.settled)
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
        search.decides_ms = None;
        if self.ensemble.quorum.is_voter(self.me) && !has_no_database(search.own) {
            search.heard.insert(self.me, self.looking(vote));
        }
        self.tell_all(vote);
    }

    fn tell_all(&mut self, vote: Vote) {
        let mine = self.looking(vote);
        let others = self.ensemble.quorum.voters().filter(|voter| *voter != self.me);
        self.effects.extend(others.map(|voter| Effect::Notify(voter, mine)));
    }

    /// Decides if a quorum votes as we do, and nobody is left who could bring a better candidate; else goes on.
    fn consider(&mut self, now_ms: i64, mut search: Search) {
        let mine = (search.vote, self.round);
        let agrees = |said: &Notification| (said.vote, said.round) == mine;
        if self.is_quorum(&search.heard, agrees) {
            let has_said = |voter| search.heard.get(&voter).is_some_and(agrees);
            let mut voters = self.ensemble.quorum.voters();
            if voters.all(|voter| has_said(voter) || self.lost.contains(&voter)) {
                drop(voters);
                return self.decide(&search, search.vote, self.round);
            }
            search.decides_ms.get_or_insert(now_ms + self.patience.settle_ms);
        } else {
            search.decides_ms = None;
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
        let knows = |voter| search.heard.get(&voter).is_some_and(|said| said.vote == vote);
        let others = self.ensemble.quorum.voters().filter(|voter| *voter != self.me);
        let unaware = others.filter(|voter| !knows(*voter));
        self.effects.extend(unaware.map(|voter| Effect::Notify(voter, found)));
        self.stage = Stage::Found(Found { said: found, strays: Some(BTreeSet::new()) });
        self.effects.push_back(Effect::Elected(vote.leader));
    }
}

/// Such a server waits for a leader to give it one, and has no say in who that is. One that is about to end says the same of itself.
fn has_no_database(vote: Vote) -> bool {
    vote.zxid == Zxid::NONE
}
