//! Tests of leader election over a network that reorders notifications.

use std::collections::{BTreeMap, BTreeSet};
use std::vec::Vec;

use base::{Prng, ServerId, Zxid};

use super::*;
use crate::config::QuorumConfig;
use crate::quorum::{Quorum, WeightedVoter};

fn ensemble(voters: i64, observers: i64) -> ConfigState {
    QuorumConfig::new(
        Quorum::Majority((1..=voters).map(ServerId).collect()),
        (voters + 1..=voters + observers).map(ServerId).collect(),
    )
    .into()
}

fn at(now_ms: i64, config: &ConfigState) -> ElectionContext<'_> {
    ElectionContext { now_ms, config }
}

fn vote(epoch: u32, zxid: i64, leader: i64) -> Vote {
    Vote { epoch: Epoch(epoch), zxid: Zxid(zxid), leader: ServerId(leader) }
}

/// Servers and their in-flight notifications. A notification replaces an earlier one between the
/// same two servers.
struct Net {
    now_ms: i64,
    prng: Prng,
    config: ConfigState,
    servers: BTreeMap<ServerId, Election>,
    in_flight: BTreeMap<(ServerId, ServerId), Notification>,
    elected: BTreeMap<ServerId, ServerId>,
}

impl Net {
    fn new(seed: u64) -> Net {
        Net {
            now_ms: 0,
            prng: Prng::new(seed),
            config: ensemble(3, 0),
            servers: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            elected: BTreeMap::new(),
        }
    }

    fn start(&mut self, own: Vote, me: i64) {
        let mut election = Election::new(ServerId(me), ElectionTimeouts::default());
        election.start(own, at(self.now_ms, &self.config));
        self.servers.insert(ServerId(me), election);
        self.drain_effects(ServerId(me));
    }

    /// Executes a server's effects.
    fn drain_effects(&mut self, me: ServerId) {
        while let Some(effect) = self.servers.get_mut(&me).and_then(Election::poll_effect) {
            match effect {
                Effect::Notify(to, notification) => {
                    self.in_flight.insert((me, to), notification);
                }
                Effect::Elected(vote) => drop(self.elected.insert(me, vote.leader)),
                Effect::Abandoned => {}
            }
        }
    }

    fn kill(&mut self, server: i64) {
        let server = ServerId(server);
        self.servers.remove(&server);
        self.elected.remove(&server);
        self.in_flight.retain(|(from, to), _| *from != server && *to != server);
        for (me, election) in &mut self.servers {
            if *me != server {
                election.handle_unreachable(server, at(self.now_ms, &self.config));
            }
        }
        self.servers
            .keys()
            .copied()
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|me| self.drain_effects(me));
    }

    /// Delivers a random notification. Returns false if there is none.
    fn deliver(&mut self) -> bool {
        let index = usize::try_from(self.prng.below(self.in_flight.len() as u64)).unwrap();
        let Some((from, to)) = self.in_flight.keys().nth(index).copied() else { return false };
        let notification = self.in_flight.remove(&(from, to)).unwrap();
        if let Some(election) = self.servers.get_mut(&to) {
            election.receive(from, notification, at(self.now_ms, &self.config));
            self.drain_effects(to);
        }
        true
    }

    /// Runs until all servers have decided. Time advances only when nothing is in flight.
    fn run(&mut self) {
        for _ in 0..10_000 {
            if self.deliver() {
                continue;
            }
            let due =
                self.servers.iter().filter_map(|(me, e)| Some((e.poll_timeout()?, *me))).min();
            let Some((due_ms, me)) = due else { return };
            self.now_ms = self.now_ms.max(due_ms);
            self.servers.get_mut(&me).unwrap().tick(at(self.now_ms, &self.config));
            self.drain_effects(me);
        }
        panic!("the election does not end: {:?}", self.elected);
    }

    /// The leader that all servers have elected.
    fn leader(&self) -> i64 {
        assert_eq!(self.elected.len(), self.servers.len());
        let leaders: BTreeSet<ServerId> = self.elected.values().copied().collect();
        assert_eq!(leaders.len(), 1, "{:?}", self.elected);
        leaders.first().unwrap().0
    }
}

#[test]
fn best_vote_wins_in_any_delivery_order() {
    for seed in 0..3000 {
        let mut net = Net::new(seed);
        let voters = 1 + i64::try_from(net.prng.below(5)).unwrap();
        net.config = ensemble(voters, 1);
        let mut draw = || u32::try_from(net.prng.below(3)).unwrap();
        let own: Vec<Vote> = (1..=voters).map(|me| vote(draw(), draw().into(), me)).collect();
        own.iter().for_each(|vote| net.start(*vote, vote.leader.0));
        net.start(Vote::NONE, voters + 1);
        net.run();
        assert_eq!(net.leader(), own.iter().max().unwrap().leader.0, "seed {seed}: {own:?}");
    }
}

#[test]
fn late_server_follows_the_established_leader() {
    for seed in 0..300 {
        let mut net = Net::new(seed);
        net.start(vote(1, 5, 1), 1);
        net.start(vote(1, 5, 2), 2);
        net.run();
        assert_eq!(net.leader(), 2);
        for me in [1, 2] {
            net.servers.get_mut(&ServerId(me)).unwrap().handle_established(Epoch(2));
        }
        net.start(vote(1, 9, 3), 3);
        net.run();
        assert_eq!(net.leader(), 2, "a later candidate must not depose the leader");
    }
}

#[test]
fn survivors_elect_a_new_leader() {
    for seed in 0..300 {
        let mut net = Net::new(seed);
        (1..=3).for_each(|me| net.start(vote(1, 5, me), me));
        net.run();
        assert_eq!(net.leader(), 3);
        let start_ms = net.now_ms;
        net.kill(3);
        for me in [1, 2] {
            net.servers
                .get_mut(&ServerId(me))
                .unwrap()
                .start(vote(2, 7, me), at(start_ms, &net.config));
            net.drain_effects(ServerId(me));
        }
        net.run();
        assert_eq!(net.leader(), 2);
        assert_eq!(net.now_ms, start_ms, "the election must not wait for an unreachable server");
    }
}

#[test]
fn vote_is_resent_to_a_server_that_starts_looking_later() {
    for (seed, [first, second]) in (0..100).zip([[1, 2], [2, 1]].into_iter().cycle()) {
        let mut net = Net::new(seed);
        (1..=3).for_each(|me| net.start(vote(1, 5, me), me));
        net.run();
        net.servers.values_mut().for_each(|election| _ = election.handle_established(Epoch(2)));
        let start_ms = net.now_ms;
        net.kill(3);
        for me in [first, second] {
            net.servers
                .get_mut(&ServerId(me))
                .unwrap()
                .start(vote(2, 7, me), at(start_ms, &net.config));
            net.drain_effects(ServerId(me));
            while net.deliver() {}
        }
        net.run();
        assert_eq!((net.leader(), net.now_ms), (2, start_ms), "seed {seed}");
    }
}

/// The zero-weight voter has the highest id and the same history as the others.
#[test]
fn zero_weight_voter_does_not_delay_the_election() {
    for seed in 0..300 {
        let mut net = Net::new(seed);
        let members =
            (1..=4).map(|id| (ServerId(id), WeightedVoter { group: 1, weight: u32::from(id < 4) }));
        net.config =
            QuorumConfig::new(Quorum::Hierarchical(members.collect()), BTreeSet::new()).into();
        (1..=4).for_each(|me| net.start(vote(1, 5, me), me));
        net.run();
        assert_eq!((net.leader(), net.now_ms), (3, 0), "seed {seed}");
    }
}

#[test]
fn minority_elects_no_leader() {
    let mut election = Election::new(ServerId(1), ElectionTimeouts::default());
    let config = ensemble(3, 0);
    election.start(vote(0, 0, 1), at(0, &config));
    (2..=3).for_each(|server| election.handle_unreachable(ServerId(server), at(0, &config)));
    for _ in 0..20 {
        election.tick(at(election.poll_timeout().unwrap(), &config));
    }
    while let Some(effect) = election.poll_effect() {
        assert!(matches!(effect, Effect::Notify(..)), "{effect:?}");
    }
}

#[test]
fn server_without_a_database_does_not_vote() {
    for seed in 0..300 {
        let mut net = Net::new(seed);
        net.start(vote(0, -1, 3), 3);
        net.start(vote(0, 0, 1), 1);
        net.start(vote(0, 0, 2), 2);
        net.run();
        assert_eq!(net.leader(), 2);
    }
}

/// Notifications from a non-voter, or for one, have no effect.
#[test]
fn non_voters_are_ignored() {
    let mut election = Election::new(ServerId(1), ElectionTimeouts::default());
    let config = ensemble(3, 0);
    election.start(vote(0, 0, 1), at(0, &config));
    let before = election.clone();
    for state in [State::Following, State::Leading, State::Observing] {
        let notification = Notification { state, vote: vote(9, 9, 9), round: 9 };
        election.receive(ServerId(9), notification, at(0, &config));
        election.receive(ServerId(2), notification, at(0, &config));
    }
    assert_eq!(election, before);
}

/// Server 3 is unreachable when 2 wins, and returns before the other voter has counted the votes.
#[test]
fn a_result_is_abandoned_if_the_others_end_the_round_with_a_better_candidate() {
    let config = ensemble(3, 0);
    let ctx = at(0, &config);
    let report = |state, leader| Notification { state, vote: vote(1, 0, leader), round: 1 };
    for (me, other) in [(1, 2), (2, 1)] {
        let mut election = Election::new(ServerId(me), ElectionTimeouts::default());
        election.start(vote(1, 0, me), ctx);
        election.handle_unreachable(ServerId(3), ctx);
        let mut receive = |from, notification| {
            election.receive(ServerId(from), notification, ctx);
            core::iter::from_fn(|| election.poll_effect()).last()
        };
        assert_eq!(receive(other, report(State::Looking, 2)), Some(Effect::Elected(vote(1, 0, 2))));
        assert_eq!(receive(3, report(State::Leading, 3)), None);
        assert_eq!(receive(other, report(State::Following, 3)), Some(Effect::Abandoned));
    }
}

/// The leader has seen this server agree, so it sends it no further notification.
#[test]
fn a_vote_still_counts_after_its_voter_has_joined_the_new_epoch() {
    let config = ensemble(5, 0);
    let report = |state, epoch| Notification { state, vote: vote(epoch, 0, 5), round: 1 };
    let mut election = Election::new(ServerId(1), ElectionTimeouts::default());
    election.start(vote(1, 0, 1), at(0, &config));
    election.receive(ServerId(5), report(State::Looking, 1), at(0, &config));
    election.receive(ServerId(4), report(State::Looking, 1), at(0, &config));
    election.receive(ServerId(4), report(State::Following, 2), at(10, &config));
    election.tick(at(200, &config));
    let last = core::iter::from_fn(|| election.poll_effect()).last();
    assert_eq!(last, Some(Effect::Elected(vote(1, 0, 5))));
}

/// A healed link delivers a vote for server 3, and then the voter's result of a later round.
#[test]
fn a_vote_no_longer_counts_once_its_voter_is_in_a_later_round() {
    let config = ensemble(3, 0);
    let report = |state, leader, round| Notification { state, vote: vote(1, 0, leader), round };
    let won = Effect::Elected(vote(1, 0, 3));
    for (arrival_ms, expected) in [(100, &[][..]), (300, &[won, Effect::Abandoned])] {
        let mut election = Election::new(ServerId(3), ElectionTimeouts::default());
        election.start(vote(1, 0, 3), at(0, &config));
        election.receive(ServerId(2), report(State::Looking, 3, 1), at(0, &config));
        election.tick(at(arrival_ms, &config));
        election.receive(ServerId(2), report(State::Following, 1, 2), at(arrival_ms, &config));
        election.receive(ServerId(1), report(State::Looking, 1, 2), at(arrival_ms, &config));
        election.tick(at(400, &config));
        let effects = core::iter::from_fn(|| election.poll_effect());
        let results: Vec<_> = effects.filter(|it| !matches!(it, Effect::Notify(..))).collect();
        assert_eq!(results, expected);
    }
}
