//! Regression tests for known bugs in ZooKeeper's synchronization and election, named by issue
//! (`docs/internals/known-zookeeper-bugs.md`). Each runs under many schedules. The cluster checks
//! that no committed transaction is lost or changed, and that each epoch has one leader.

use std::vec::Vec;

use base::ServerId;

use super::cluster::Action;
use super::random::{Run, TIMING};
use crate::{Input, Timing};

const SEEDS: u64 = 40;

impl Run {
    pub(super) fn start(&mut self, ids: &[i64]) {
        ids.iter().for_each(|id| self.cluster.act(Action::Start(ServerId(*id))));
    }

    pub(super) fn crash(&mut self, id: ServerId) {
        self.cluster.act(Action::Crash(id));
    }

    fn crash_all(&mut self) {
        self.running().into_iter().for_each(|id| self.crash(id));
    }

    /// Runs one in-flight event, or advances time if there is none.
    fn step(&mut self) {
        if !self.step_in_flight() {
            self.pass_time();
        }
    }

    fn steps_in_flight(&mut self, count: usize) {
        for _ in 0..count {
            self.step_in_flight();
        }
    }

    fn running(&self) -> Vec<ServerId> {
        let servers = self.cluster.servers.iter();
        servers.filter(|(_, server)| server.peer.is_some()).map(|(id, _)| *id).collect()
    }

    pub(super) fn leads(&self, id: ServerId) -> bool {
        self.cluster.servers[&id].peer.as_ref().is_some_and(|peer| peer.leading_epoch().is_some())
    }

    /// The leader, if all running servers follow it.
    fn leader(&self) -> Option<ServerId> {
        let peers = || self.cluster.servers.values().filter_map(|server| server.peer.as_ref());
        let serve =
            peers().all(|peer| peer.leading_epoch().is_some() || peer.followed_leader().is_some());
        self.running().into_iter().find(|id| serve && self.leads(*id))
    }

    /// Runs until all running servers follow one leader.
    pub(super) fn await_leader(&mut self) -> ServerId {
        for _ in 0..200 {
            self.settle();
            if let Some(leader) = self.leader() {
                return leader;
            }
            self.pass_time();
        }
        panic!("no leader is elected: {:#?}", self.cluster);
    }

    pub(super) fn commit(&mut self, count: usize) {
        let (leader, before) = (self.await_leader(), self.cluster.committed.len());
        (0..count).for_each(|_| self.cluster.act(Action::Propose(leader)));
        self.settle();
        assert_eq!(self.cluster.committed.len(), before + count);
    }

    /// The leader logs a transaction that no other server receives, and crashes.
    fn crash_leader_with_uncommitted(&mut self) -> ServerId {
        let leader = self.await_leader();
        self.cluster.act(Action::Propose(leader));
        self.cluster.act(Action::Write(leader));
        self.crash(leader);
        leader
    }

    /// Isolates a leader until it has stepped down and the others have elected a new one.
    fn elect_without(&mut self, lost: ServerId) -> ServerId {
        let concerns = |action: &Action| match action {
            Action::Deliver(from, to) | Action::Notify(from, to) => *from == lost || *to == lost,
            _ => false,
        };
        let before = self.cluster.leaders.len();
        self.run_holding_back(concerns, |run| {
            run.cluster.leaders.len() > before && !run.leads(lost)
        });
        self.cluster.leaders.values().next_back().copied().unwrap()
    }

    /// Runs all events except the held ones, until the condition holds.
    pub(super) fn run_holding_back(
        &mut self,
        is_held: impl Fn(&Action) -> bool,
        until: impl Fn(&Run) -> bool,
    ) {
        let end_ms = self.cluster.now_ms + 10 * TIMING.sync_ms;
        while !until(self) {
            assert!(
                self.cluster.now_ms < end_ms,
                "the awaited state is not reached: {:#?}",
                self.cluster
            );
            let mut actions = self.cluster.in_flight();
            actions.retain(|action| !is_held(action));
            match actions.get(self.prng.pick(actions.len().max(1))) {
                Some(action) => self.cluster.act(*action),
                None => self.pass_time(),
            }
        }
    }

    /// Asserts that every running server has exactly the committed transactions.
    pub(super) fn assert_converged(&mut self) {
        self.await_leader();
        for id in self.running() {
            assert_eq!(self.cluster.servers[&id].state, self.cluster.committed, "{id:?}");
        }
    }

    fn others(&self, than: ServerId) -> Vec<i64> {
        let ids = self.cluster.servers.keys();
        ids.filter(|id| **id != than).map(|id| id.0).collect()
    }
}

/// Runs a scenario under many random schedules.
pub(super) fn in_any_order(script: impl Fn(&mut Run)) {
    for seed in 0..SEEDS {
        script(&mut Run::of_three(seed, TIMING));
    }
}

#[test]
fn fault_01_1154_1156_uncommitted_tail_is_truncated() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(2);
        let lost = run.crash_leader_with_uncommitted();
        run.commit(1);
        run.start(&[lost.0]);
        run.assert_converged();
        assert_eq!(run.cluster.committed.len(), 3);
    });
}

/// The tail is truncated even though the others have committed nothing since, and have shorter
/// logs.
#[test]
fn fault_02_2832_an_empty_epoch_still_counts() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(2);
        let lost = run.crash_leader_with_uncommitted();
        run.await_leader();
        let others = run.others(lost);
        run.crash(ServerId(others[0]));
        run.start(&[lost.0]);
        run.assert_converged();
        assert_eq!(run.cluster.committed.len(), 2);
    });
    // The others have continued after such an epoch: a lower zxid does not imply a prefix of their
    // log.
    in_any_order(|run| {
        run.cluster.set_disk(1, 2, &[(1, 1), (2, 1)]);
        run.cluster.set_disk(2, 4, &[(1, 1), (4, 1)]);
        run.cluster.committed = run.cluster.logged(ServerId(2));
        run.start(&[1, 2]);
        run.assert_converged();
    });
}

#[test]
fn fault_03_1549_1558_uncommitted_transactions_are_not_applied() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(1);
        let leader = run.await_leader();
        run.cluster.act(Action::Propose(leader));
        run.cluster.act(Action::Write(leader));
        assert_eq!(run.cluster.servers[&leader].state, run.cluster.committed);
        // Nor is it applied when the server leads again and replicates it: the leader may fail
        // before a quorum has it.
        run.crash_all();
        run.start(&[leader.0, run.others(leader)[0]]);
        let epochs = run.cluster.leaders.len();
        while run.cluster.leaders.len() == epochs {
            assert_eq!(run.cluster.committed.len(), 1);
            run.step();
        }
        run.assert_converged();
    });
}

/// The old leader keeps running, and its tree must not keep what is truncated from its log.
#[test]
fn fault_04_2678_2845_retained_tree_matches_the_log() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(2);
        let old = run.await_leader();
        run.cluster.act(Action::Propose(old));
        run.cluster.act(Action::Write(old));
        run.cluster.act(Action::CutLinks(old));
        run.elect_without(old);
        run.commit(1);
        run.assert_converged();
        assert_eq!(run.cluster.logged(old), run.cluster.committed);
    });
}

/// Writes continue during a snapshot transfer, and the learner crashes or loses its link at every
/// step.
#[test]
fn fault_05_06_3104_3642_commits_during_a_snapshot_transfer_follow_it() {
    for crash_after in 0..60 {
        for seed in 0..8 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2]);
            run.commit(9);
            let leader = run.await_leader();
            run.start(&[3]);
            for step in 0..crash_after {
                if step % 5 == 0 {
                    run.cluster.act(Action::Propose(leader));
                }
                run.step_in_flight();
            }
            let fault = if seed % 2 == 0 { Action::Crash } else { Action::CutLinks };
            run.cluster.act(fault(ServerId(3)));
            run.start(&[3]);
            run.commit(1);
            run.assert_converged();
        }
    }
}

/// All servers crash at every step of establishing an epoch. Each one's log and epoch files must
/// stay consistent.
#[test]
fn fault_08_09_13_3911_4643_4646_1653_2307_a_crash_while_an_epoch_begins_loses_nothing() {
    for crash_after in 0..80 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            run.commit(2);
            let lost = run.crash_leader_with_uncommitted();
            run.pass_time();
            run.steps_in_flight(crash_after);
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.assert_converged();
            assert!(run.cluster.committed.len() >= 2, "{lost:?} crashed first");
        }
    }
}

/// With the new `currentEpoch` but not its history, the server would be elected and the other's log
/// truncated.
#[test]
fn fault_09_4643_a_crash_during_sync_does_not_advance_the_epoch() {
    for crash_after in 0..40 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            // An empty server would get a snapshot, and no DIFF.
            run.start(&[1, 2, 3]);
            run.commit(1);
            run.crash(ServerId(3));
            run.commit(3);
            run.crash_all();
            run.start(&[2, 3]);
            (0..crash_after).for_each(|_| run.step());
            run.crash_all();
            run.start(&[1, 3]);
            run.assert_converged();
        }
    }
}

/// Proposals arrive before the learner has acknowledged NEWLEADER, and commits before UPTODATE.
#[test]
fn fault_10_3023_4394_4685_a_learner_joins_among_proposals() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.commit(3);
        let leader = run.await_leader();
        run.start(&[3]);
        for _ in 0..30 {
            run.cluster.act(Action::Propose(leader));
            run.step_in_flight();
        }
        run.assert_converged();
        assert_eq!(run.cluster.committed.len(), 33);
    });
}

/// A server that has caught up becomes the leader, and synchronizes others.
#[test]
fn fault_11_4785_4925_a_late_learner_serves_complete_diffs_as_leader() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.commit(4);
        run.start(&[3]);
        let first = run.await_leader();
        run.crash(first);
        run.commit(2);
        run.start(&[first.0]);
        run.assert_converged();
    });
}

/// An append is still queued for a follower's disk when it is truncated.
#[test]
fn fault_12_4712_queued_appends_do_not_survive_truncation() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(1);
        let leader = run.await_leader();
        let slow = ServerId(run.others(leader)[0]);
        run.cluster.act(Action::Propose(leader));
        run.cluster.act(Action::Deliver(leader, slow));
        run.crash(leader);
        // The append stays queued while the two servers that never logged it elect a leader.
        run.start(&[leader.0]);
        let concerns = |action: &Action| match action {
            Action::Deliver(from, to) | Action::Notify(from, to) => *from == slow || *to == slow,
            _ => *action == Action::Write(slow),
        };
        run.run_holding_back(concerns, |run| run.cluster.leaders.len() > 1);
        assert!(run.cluster.in_flight().contains(&Action::Write(slow)));
        run.commit(2);
        run.assert_converged();
        assert_eq!(
            (run.cluster.committed.len(), &run.cluster.logged(slow)),
            (3, &run.cluster.committed)
        );
    });
}

/// The elected server crashes at every step, and returns after the others have a new leader.
#[test]
fn fault_14_335_975_1081_1264_an_epoch_has_one_leader() {
    for crash_after in 0..60 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            run.steps_in_flight(crash_after);
            run.crash(ServerId(3));
            let leader = run.await_leader();
            run.start(&[3]);
            assert_eq!(run.await_leader(), leader, "a restarted server must follow the leader");
            run.commit(1);
            run.assert_converged();
        }
    }
}

#[test]
fn fault_15_4352_a_new_server_gets_the_whole_history() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.commit(12);
        run.start(&[3]);
        run.assert_converged();
        assert_eq!(run.cluster.servers[&ServerId(3)].state.len(), 12);
    });
}

/// The epoch files are lost, but the log still shows the epoch.
#[test]
fn fault_16_582_an_epoch_is_never_reused() {
    in_any_order(|run| {
        for id in 1..=3 {
            run.cluster.set_disk(id, 0, &[(5, 1), (5, 2)]);
        }
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start(&[1, 2, 3]);
        run.commit(1);
        assert!(run.cluster.leaders.keys().all(|epoch| epoch.0 > 5), "{:?}", run.cluster.leaders);
        // The reverse case: epochs that appear in no log.
        for _ in 0..2 {
            let epochs = run.cluster.leaders.len();
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.await_leader();
            assert!(run.cluster.leaders.len() > epochs, "{:?}", run.cluster.leaders);
        }
    });
}

/// A server that has missed an epoch loses, despite the longest log and the highest id.
#[test]
fn fault_17_1419_vote_order_has_no_cycles() {
    in_any_order(|run| {
        run.cluster.set_disk(1, 2, &[(1, 1)]);
        run.cluster.set_disk(2, 2, &[(1, 1)]);
        run.cluster.set_disk(3, 1, &[(1, 1), (1, 2)]);
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start(&[3, 2, 1]);
        assert_ne!(run.await_leader(), ServerId(3));
        run.assert_converged();
    });
}

/// The late server neither forces a new election nor is left out.
#[test]
fn fault_18_1818_3109_a_late_server_joins_at_once() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        let leader = run.await_leader();
        let start_ms = run.cluster.now_ms;
        run.start(&[3]);
        assert_eq!(run.await_leader(), leader);
        assert!(
            run.cluster.now_ms - start_ms <= TIMING.tick_ms,
            "{} ms",
            run.cluster.now_ms - start_ms
        );
    });
}

/// The leader's connections stay open but carry no data.
#[test]
fn fault_20_4074_4203_an_isolated_leader_steps_down() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.commit(1);
        let old = run.await_leader();
        assert_ne!(run.elect_without(old), old);
        run.commit(1);
        run.assert_converged();
    });
}

#[test]
fn fault_22_1277_2789_zxid_rollover_starts_a_new_epoch() {
    let timing = Timing { epoch_txns_max: 4, ..TIMING };
    for seed in 0..SEEDS {
        let mut run = Run::of_three(seed, timing);
        run.start(&[1, 2, 3]);
        while run.cluster.committed.len() < 20 {
            let leader = run.await_leader();
            run.cluster.act(Action::Propose(leader));
        }
        run.assert_converged();
        assert!(run.cluster.leaders.len() >= 5, "{:?}", run.cluster.leaders);
        assert!(run.cluster.committed.iter().all(|(zxid, _)| zxid.counter() <= 4));
    }
}

/// The leader runs out of zxids or shuts down while its proposals are in flight.
#[test]
fn a_leader_commits_all_proposals_before_handing_over() {
    for (seed, is_shutdown) in (0..SEEDS).flat_map(|seed| [(seed, false), (seed, true)]) {
        let epoch_txns_max = if is_shutdown { u32::MAX } else { 3 };
        let mut run = Run::of_three(seed, Timing { epoch_txns_max, ..TIMING });
        run.start(&[1, 2, 3]);
        let leader = run.await_leader();
        (0..3).for_each(|_| run.cluster.act(Action::Propose(leader)));
        if is_shutdown {
            run.cluster.handle(leader, Input::Shutdown);
        }
        run.cluster.act(Action::Propose(leader));
        while run.leads(leader) {
            assert!(run.step_in_flight(), "the hand-over waits with nothing in flight");
        }
        assert_eq!(
            run.cluster.servers[&leader].state.len(),
            3,
            "the leader must apply its proposals before it steps down"
        );
        assert_eq!(run.cluster.committed.len(), 3);
    }
}

/// The election completes without a timeout, and without the old leader becoming unreachable.
#[test]
fn election_does_not_wait_for_a_leader_that_shut_down() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        let old = run.await_leader();
        run.cluster.handle(old, Input::Shutdown);
        run.settle();
        assert!(
            run.others(old).into_iter().any(|id| run.leads(ServerId(id))),
            "{:#?}",
            run.cluster
        );
    });
}

#[test]
fn hand_over_times_out_without_acks() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        let (leader, start_ms) = (run.await_leader(), run.cluster.now_ms);
        run.cluster.act(Action::Propose(leader));
        run.cluster.handle(leader, Input::Shutdown);
        run.run_holding_back(
            |action| matches!(action, Action::Deliver(..)),
            |run| !run.leads(leader),
        );
        assert_eq!(run.cluster.now_ms - start_ms, 50);
    });
}

/// The learner still has everything that it acknowledged, and the quorum needs its ACKEPOCH.
#[test]
fn a_learner_that_needs_a_snapshot_still_votes_in_the_next_epoch() {
    for crash_after in 0..80 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            let uncommitted: Vec<(i64, i64)> = (1..=20).map(|counter| (1, counter)).collect();
            run.cluster.set_disk(1, 1, &uncommitted);
            run.cluster.set_disk(3, 2, &[&uncommitted[..12], &[(2, 1)]].concat());
            run.cluster.committed = run.cluster.logged(ServerId(3));
            run.start(&[1, 3]);
            run.pass_time();
            run.steps_in_flight(crash_after);
            run.crash(ServerId(3));
            run.start(&[3]);
            run.assert_converged();
        }
    }
}

/// The elected leader or its learner would wait in vain for the restarted server. Both must start a
/// new election without a timeout.
#[test]
fn a_restart_during_discovery_causes_no_timeout() {
    for restarts_after in 0..60 {
        for seed in 0..8 {
            let mut run = Run::of_three(seed as u64, TIMING);
            run.start(&[1, 2, 3]);
            let leader = run.await_leader();
            let start_ms = run.cluster.now_ms;
            run.crash(leader);
            run.steps_in_flight(restarts_after);
            let restarted = ServerId(run.others(leader)[seed % 2]);
            run.crash(restarted);
            run.start(&[restarted.0]);
            run.await_leader();
            let took_ms = run.cluster.now_ms - start_ms;
            assert!(took_ms < TIMING.init_ms / 2, "after {restarts_after}, {seed}: {took_ms} ms");
        }
    }
}

/// Java servers take equal zxids for equal transactions, so their trees diverge permanently.
#[test]
fn formerly_standalone_servers_converge() {
    for others in [&[(0, 1), (0, 2)][..], &[(0, 1), (0, 2), (0, 3), (0, 4)]] {
        in_any_order(|run| {
            run.cluster.set_disk(1, 0, others);
            run.cluster.set_disk(2, 0, &[(0, 1), (0, 2), (0, 3)]);
            run.start(&[1, 2, 3]);
            let leader = run.await_leader();
            // Nothing has been committed since, and a server that rejoins needs no further data.
            let other = ServerId(run.others(leader)[0]);
            run.crash(other);
            run.start(&[other.0]);
            run.commit(1);
            run.assert_converged();
        });
    }
    // One server has led an epoch that no learner joined.
    in_any_order(|run| {
        run.cluster.set_disk(1, 1, &[(0, 1), (0, 2), (0, 3)]);
        run.cluster.set_disk(2, 0, &[(0, 1), (0, 2), (0, 3)]);
        run.start(&[2, 3]);
        run.await_leader();
        run.start(&[1]);
        run.commit(1);
        run.assert_converged();
    });
}
