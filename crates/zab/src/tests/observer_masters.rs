//! Observers that followers serve.

use std::collections::BTreeSet;
use std::format;
use std::vec::Vec;

use base::{ServerId, sample_or};

use super::cluster::{Action, Cluster};
use super::random::{Run, TIMING};
use super::reconfig::{line, list, members};
use crate::{ConfigState, Peer, QuorumConfig};

const OBSERVER: ServerId = ServerId(4);

impl Run {
    /// Three voters and two observers that are not started yet.
    fn with_masters(seed: u64) -> Run {
        let mut run = Run::of_three(seed, TIMING);
        run.cluster = Cluster::new(3, 2, TIMING);
        run.cluster.observer_masters = Some(seed * 100);
        run
    }

    pub(super) fn peer(&self, id: ServerId) -> &Peer<u32> {
        self.cluster.servers[&id].peer.as_ref().unwrap()
    }

    fn master(&self) -> ServerId {
        self.peer(OBSERVER).followed_leader().expect("the observer is served")
    }
}

#[test]
fn observers_spread_over_the_followers_and_fail_over() {
    let mut masters = BTreeSet::new();
    for seed in 0..10 {
        let mut run = Run::with_masters(seed);
        run.start(&[1, 2, 3]);
        // Odd seeds exceed the retained history, and so need a snapshot.
        run.commit(if seed % 2 == 0 { 2 } else { 12 });
        run.start(&[4]);
        let leader = run.await_leader();
        let first = run.master();
        assert_ne!(first, leader);
        assert_eq!(run.peer(leader).learners().count(), 2);
        masters.insert((leader, first));
        run.commit(3);
        run.assert_converged();
        // Pings keep an idle observer connected.
        run.converge();
        assert_eq!(run.master(), first);
        run.crash(first);
        run.commit(3);
        assert!(![first, leader].contains(&run.master()));
        run.assert_converged();
    }
    let leaders: BTreeSet<ServerId> = masters.iter().map(|(leader, _)| *leader).collect();
    assert!(masters.len() > leaders.len(), "every seed picks the same follower: {masters:?}");
}

/// C-100
#[test]
fn a_master_that_lags_refuses_an_observer_until_it_has_caught_up() {
    let mut run = Run::with_masters(1);
    run.start(&[1, 2, 3]);
    run.commit(1);
    run.start(&[4]);
    let leader = run.await_leader();
    let fast = run.master();
    let slow = ServerId(6 - leader.0 - fast.0);
    let is_held = |action: &Action| *action == Action::Deliver(leader, slow);
    run.cluster.act(Action::Propose(leader));
    run.run_holding_back(is_held, |run| run.cluster.servers[&OBSERVER].state.len() == 2);
    run.crash(fast);
    let end_ms = run.cluster.now_ms + TIMING.sync_ms / 2;
    run.run_holding_back(is_held, |run| {
        assert_eq!(run.peer(OBSERVER).followed_leader(), None);
        run.cluster.now_ms >= end_ms
    });
    run.assert_converged();
    assert_eq!(run.master(), slow);
}

#[test]
fn a_master_drops_an_observer_that_is_silent() {
    let mut run = Run::with_masters(1);
    run.start(&[1, 2, 3]);
    run.commit(1);
    run.start(&[4]);
    run.await_leader();
    let master = run.master();
    let is_held = |action: &Action| *action == Action::Deliver(OBSERVER, master);
    run.run_holding_back(is_held, |run| run.peer(master).learners().count() == 0);
}

/// C-100
#[test]
fn an_observer_turns_to_the_leader_if_no_follower_serves_it() {
    for voters in [1, 3] {
        let mut run = Run::of_three(1, TIMING);
        run.cluster = Cluster::new(voters, 1, TIMING);
        run.start(&(1..=voters).collect::<Vec<_>>());
        let (leader, observer) = (run.await_leader(), ServerId(voters + 1));
        let start_ms = run.cluster.now_ms;
        run.cluster.observer_masters = Some(1);
        run.start(&[observer.0]);
        run.run_holding_back(|_| false, |run| run.peer(observer).followed_leader().is_some());
        assert_eq!(run.peer(observer).followed_leader(), Some(leader));
        assert_eq!(run.cluster.now_ms - start_ms >= TIMING.init_ms, voters > 1);
    }
}

#[test]
fn an_observer_follows_reconfigurations_through_its_master() {
    let mut run = Run::with_masters(1);
    let with_observer =
        |voters: &[i64]| format!("{},{}", members(voters.to_vec()), line(4, "observer"));
    let first = QuorumConfig::parse(&with_observer(&[1, 2, 3]).replace(',', "\n")).unwrap();
    (1..=4).for_each(|id| run.restart(id, ConfigState::dynamic(first.clone().into())));
    run.converge();
    run.restart(5, ConfigState::dynamic(list([1, 2, 3, 5]).into()));
    run.converge();
    let (leader, master) = (run.leaders()[0], run.master());
    run.change_to(&with_observer(&[leader, master.0, 5])).unwrap();
    while run.step_in_flight() {
        assert_eq!(run.master(), master, "the link stays");
    }
    assert!(run.peer(OBSERVER).config().is_voter(ServerId(5)));
    run.crash(master);
    run.converge();
    assert_eq!(run.master(), ServerId(5));
    run.change_to(&members([leader, 4, 5])).unwrap();
    run.converge();
    assert_eq!(run.master(), ServerId(leader));
    run.assert_one_history(1);
}

#[test]
fn observers_behind_masters_get_the_committed_history_under_faults() {
    let mut committed = 0;
    for seed in 0..sample_or(5, 100) {
        let mut run = Run::with_masters(seed);
        run.start(&[1, 2, 3, 4, 5]);
        run.run_with_faults(8000, false);
        run.start(&[1, 2, 3, 4, 5]);
        (0..4).for_each(|_| run.converge());
        run.assert_one_history(seed);
        committed += run.cluster.committed.len();
    }
    assert!(committed > sample_or(150, 3000), "{committed} transactions");
}
