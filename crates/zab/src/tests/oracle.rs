//! Two voters with an oracle.

use std::format;

use base::{ServerId, sample_or};

use super::cluster::{Action, Cluster};
use super::random::{Run, TIMING};
use super::reconfig::{line, list, members};
use crate::{ConfigState, Input, ReconfigError};

const FOLLOWER: ServerId = ServerId(1);
const LEADER: ServerId = ServerId(2);

impl Run {
    /// Starts the voters, which commit one transaction.
    fn with_oracle(seed: u64, voters: i64, observers: i64) -> Run {
        let mut run = Run::of_three(seed, TIMING);
        run.cluster = Cluster::new(voters, observers, TIMING);
        run.cluster.has_oracle = true;
        (1..=voters + observers).for_each(|id| run.start(&[id]));
        run.commit(1);
        run
    }

    fn answer(&mut self, id: ServerId, is_authorized: bool) {
        self.cluster.handle(id, Input::OracleAnswered(is_authorized.then_some(i64::MAX)));
    }

    /// True if a proposal of this server is committed without a timeout.
    fn commits(&mut self, id: ServerId) -> bool {
        let before = self.cluster.committed.len();
        self.cluster.act(Action::Propose(id));
        self.settle();
        self.cluster.committed.len() > before
    }
}

fn is_between_voters(action: &Action) -> bool {
    matches!(action, Action::Deliver(..) | Action::Notify(..))
}

#[test]
fn only_an_authorized_voter_continues_alone_and_the_others_rejoin_it() {
    for (survivor, other) in [(LEADER, FOLLOWER), (FOLLOWER, LEADER)] {
        let mut run = Run::with_oracle(1, 2, 1);
        run.crash(other);
        run.converge();
        assert_eq!(run.leaders(), [0; 0]);
        run.answer(survivor, true);
        run.commit(8);
        run.assert_converged();
        run.start(&[other.0]);
        assert_eq!(run.await_leader(), survivor);
        run.assert_converged();
    }
}

#[test]
fn an_authorized_leader_waits_for_a_live_follower_and_keeps_its_epoch_without_it() {
    let mut run = Run::with_oracle(1, 2, 0);
    run.answer(LEADER, true);
    run.cluster.act(Action::Propose(LEADER));
    let start_ms = run.cluster.now_ms;
    run.run_holding_back(is_between_voters, |run| run.cluster.committed.len() == 2);
    assert!(run.cluster.now_ms - start_ms >= TIMING.sync_ms - TIMING.tick_ms);
    run.converge();
    run.assert_one_history(1);
    assert_eq!(run.cluster.leaders.len(), 1);
}

/// C-102
#[test]
fn an_authorization_expires() {
    let mut run = Run::with_oracle(1, 2, 0);
    run.cluster.handle(LEADER, Input::OracleAnswered(Some(run.cluster.now_ms + 100)));
    run.crash(FOLLOWER);
    assert!(run.commits(LEADER));
    run.cluster.now_ms += 100;
    assert!(!run.commits(LEADER));
    run.converge();
    assert_eq!(run.leaders(), [0; 0]);
}

#[test]
fn an_authorized_voter_yields_to_a_newer_history_that_it_hears_of() {
    let mut run = Run::with_oracle(1, 2, 0);
    run.answer(LEADER, true);
    run.crash(FOLLOWER);
    run.commit(3);
    run.answer(LEADER, false);
    run.converge();
    run.start(&[FOLLOWER.0]);
    run.answer(FOLLOWER, true);
    assert_eq!(run.await_leader(), LEADER);
    run.assert_converged();
}

#[test]
fn the_oracle_has_no_say_among_three_voters() {
    let mut run = Run::with_oracle(1, 3, 0);
    let leader = run.await_leader();
    run.answer(leader, true);
    (1..=3).map(ServerId).filter(|id| *id != leader).for_each(|id| run.crash(id));
    assert!(!run.commits(leader));
    run.converge();
    assert_eq!(run.leaders(), [0; 0]);
}

#[test]
fn the_oracle_stands_in_only_for_the_partner_of_the_committed_configuration() {
    let mut run = Run::of_three(1, TIMING);
    run.cluster = Cluster::new(3, 0, TIMING);
    run.cluster.has_oracle = true;
    (1..=2).for_each(|id| run.restart(id, ConfigState::dynamic(list(1..=2).into())));
    run.converge();
    run.answer(LEADER, true);
    run.crash(FOLLOWER);
    for voters in [members(1..=3), members(2..=3)] {
        assert_eq!(run.change_to(&voters), Err(ReconfigError::NoQuorum));
    }
    run.change_to(&format!("{},{}", members(1..=2), line(9, "observer"))).unwrap();
    assert!(run.commits(LEADER));

    run.restart(3, ConfigState::dynamic(list(1..=3).into()));
    run.converge();
    run.change_to(&members(2..=3)).unwrap();
    run.crash(ServerId(3));
    assert!(!run.commits(LEADER), "the joiner has not logged the change");
    run.start(&[3]);
    run.converge();
    run.crash(ServerId(3));
    assert!(run.commits(LEADER), "the oracle stays");
}

/// The follower has missed commits, and is then authorized (C-103).
#[test]
fn a_wrong_answer_loses_commits_but_the_voters_converge() {
    let mut run = Run::with_oracle(1, 2, 0);
    let shared = run.cluster.committed.clone();
    run.answer(LEADER, true);
    run.cluster.act(Action::Propose(LEADER));
    run.run_holding_back(is_between_voters, |run| run.cluster.committed.len() == 2);
    run.answer(LEADER, false);
    run.cluster.committed = shared;
    run.answer(FOLLOWER, true);
    run.run_holding_back(is_between_voters, |run| run.leads(FOLLOWER) && !run.leads(LEADER));
    run.converge();
    run.assert_one_history(1);
    assert_eq!(run.cluster.committed.len(), 2);
}

/// Each voter leads an epoch that the other never hears of (C-103).
#[test]
fn voters_that_lead_alone_never_choose_the_same_epoch() {
    let mut run = Run::with_oracle(1, 2, 0);
    [FOLLOWER, LEADER].into_iter().for_each(|id| run.crash(id));
    for id in [FOLLOWER, LEADER] {
        run.start(&[id.0]);
        run.answer(id, true);
        assert_eq!(run.await_leader(), id);
        run.crash(id);
    }
    assert_eq!(run.cluster.leaders.len(), 3);
}

/// The oracle moves only once a transaction has been committed while neither voter was authorized.
#[test]
fn a_correct_oracle_loses_nothing_under_faults() {
    let mut alone = 0;
    for seed in 0..sample_or(3, 60) {
        let mut run = Run::with_oracle(seed, 2, 1);
        for _ in 0..6 {
            let authorized = ServerId(1 + i64::from(run.prng.one_in(2)));
            for _ in 0..40 {
                run.answer(authorized, true);
                let other = &run.cluster.servers[&ServerId(3 - authorized.0)];
                alone += usize::from(other.peer.is_none() && run.leads(authorized));
                run.run_with_faults(40, false);
            }
            run.answer(authorized, false);
            run.start(&[1, 2, 3]);
            (0..2).for_each(|_| run.converge());
            run.assert_one_history(seed);
        }
    }
    assert!(alone > sample_or(10, 200), "a voter led alone {alone} times");
}
