//! Faults of ZooKeeper's synchronisation and election, by their issues (`docs/design/known-faults.md`). Each is lived through in many
//! orders; the world itself looks that nothing decided is lost or changed, and that an epoch has one leader.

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

    /// Something gets on, if need be the time.
    fn step(&mut self) {
        if !self.step_in_flight() {
            self.pass_time();
        }
    }

    fn running(&self) -> Vec<ServerId> {
        let servers = self.cluster.servers.iter();
        servers.filter(|(_, server)| server.peer.is_some()).map(|(id, _)| *id).collect()
    }

    pub(super) fn leads(&self, id: ServerId) -> bool {
        self.cluster.servers[&id].peer.as_ref().is_some_and(|peer| peer.leading_epoch().is_some())
    }

    /// The leader, if all who live follow it.
    fn leader(&self) -> Option<ServerId> {
        let peers = || self.cluster.servers.values().filter_map(|server| server.peer.as_ref());
        let serve =
            peers().all(|peer| peer.leading_epoch().is_some() || peer.followed_leader().is_some());
        self.running().into_iter().find(|id| serve && self.leads(*id))
    }

    /// Lets everything happen until there is one.
    pub(super) fn await_leader(&mut self) -> ServerId {
        for _ in 0..200 {
            self.settle();
            if let Some(leader) = self.leader() {
                return leader;
            }
            self.pass_time();
        }
        panic!("they find no leader: {:#?}", self.cluster);
    }

    pub(super) fn commit(&mut self, count: usize) {
        let (leader, before) = (self.await_leader(), self.cluster.committed.len());
        (0..count).for_each(|_| self.cluster.act(Action::Propose(leader)));
        self.settle();
        assert_eq!(self.cluster.committed.len(), before + count);
    }

    /// The leader logs something of which nobody else hears, and dies.
    fn crash_leader_with_uncommitted(&mut self) -> ServerId {
        let leader = self.await_leader();
        self.cluster.act(Action::Propose(leader));
        self.cluster.act(Action::Write(leader));
        self.crash(leader);
        leader
    }

    /// Nothing reaches a leader or comes from it until the others have another, and it has given way.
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

    /// Everything happens but what is held up.
    pub(super) fn run_holding_back(
        &mut self,
        is_held: impl Fn(&Action) -> bool,
        until: impl Fn(&Run) -> bool,
    ) {
        let end_ms = self.cluster.now_ms + 10 * TIMING.sync_ms;
        while !until(self) {
            assert!(self.cluster.now_ms < end_ms, "it never comes to that: {:#?}", self.cluster);
            let mut actions = self.cluster.in_flight();
            actions.retain(|action| !is_held(action));
            match actions.get(self.prng.pick(actions.len().max(1))) {
                Some(action) => self.cluster.act(*action),
                None => self.pass_time(),
            }
        }
    }

    /// All who live have what was decided, and nothing else.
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

/// Lives through it in many orders.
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

/// Though the others have decided nothing since, and hold less.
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
    // Or have gone on behind such an epoch: a lower zxid is not always a part of theirs.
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
        // Nor when it leads again and passes that on: it may fall before a quorum has it.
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

/// It goes on meanwhile, and keeps in mind what it has to cut off its log.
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

/// Transactions go on while a server takes a whole state, and it may die or lose its link at any moment of that.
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

/// All die at any moment of a new epoch's beginning, and what each has of log and epochs fits together.
#[test]
fn fault_08_09_13_3911_4643_4646_1653_2307_a_crash_while_an_epoch_begins_loses_nothing() {
    for crash_after in 0..80 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            run.commit(2);
            let lost = run.crash_leader_with_uncommitted();
            run.pass_time();
            (0..crash_after).for_each(|_| {
                run.step_in_flight();
            });
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.assert_converged();
            assert!(run.cluster.committed.len() >= 2, "{lost:?} died first");
        }
    }
}

/// With the number of an epoch and without its history it would be elected, and the other's log be cut.
#[test]
fn fault_09_4643_a_crash_during_sync_does_not_advance_the_epoch() {
    for crash_after in 0..40 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2]);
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

/// Proposals come before a learner has acknowledged the history, and commits before it serves.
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

/// Who has learned what it lacked leads, and teaches others.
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

/// A follower's disk has not done what it was given when that is taken back.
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
        // It waits in the queue while the two that have never logged it agree.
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

/// Whoever was to lead dies at any moment, and comes back to those who have found another.
#[test]
fn fault_14_335_975_1081_1264_an_epoch_has_one_leader() {
    for crash_after in 0..60 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            (0..crash_after).for_each(|_| {
                run.step_in_flight();
            });
            run.crash(ServerId(3));
            let leader = run.await_leader();
            run.start(&[3]);
            assert_eq!(run.await_leader(), leader, "who comes back follows");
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

/// The files with the epochs are gone; the log still tells of them.
#[test]
fn fault_16_582_an_epoch_is_never_reused() {
    in_any_order(|run| {
        for id in 1..=3 {
            run.cluster.set_disk(id, 0, &[(5, 1), (5, 2)]);
        }
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start(&[1, 2, 3]);
        run.commit(1);
        assert!(run.cluster.leaders.keys().all(|epoch| *epoch > 5), "{:?}", run.cluster.leaders);
        // And the other way round: no log tells of these.
        for _ in 0..2 {
            let epochs = run.cluster.leaders.len();
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.await_leader();
            assert!(run.cluster.leaders.len() > epochs, "{:?}", run.cluster.leaders);
        }
    });
}

/// The longest log and the greatest id are of no use to who has missed an epoch.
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

/// It does not begin an election of its own, and is not left outside.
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

/// Its sockets take and give nothing, and nobody closes them.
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

/// It proposes more than the epoch has left, or is told to end, with all of that still under way.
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
            assert!(run.step_in_flight(), "it waits for nothing");
        }
        assert_eq!(run.cluster.servers[&leader].state.len(), 3, "its clients have their answers");
        assert_eq!(run.cluster.committed.len(), 3);
    }
}

/// No time passes, and nobody finds out that it is gone.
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

/// It holds all that it has ever acknowledged, and without its promise there is no quorum.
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
            (0..crash_after).for_each(|_| {
                run.step_in_flight();
            });
            run.crash(ServerId(3));
            run.start(&[3]);
            run.assert_converged();
        }
    }
}

/// Whoever was elected, or is to be followed, waits for it in vain: both have to begin anew, and need not lose time first.
#[test]
fn a_restart_during_discovery_causes_no_timeout() {
    for restarts_after in 0..60 {
        for seed in 0..8 {
            let mut run = Run::of_three(seed as u64, TIMING);
            run.start(&[1, 2, 3]);
            let leader = run.await_leader();
            let start_ms = run.cluster.now_ms;
            run.crash(leader);
            (0..restarts_after).for_each(|_| {
                run.step_in_flight();
            });
            let restarted = ServerId(run.others(leader)[seed % 2]);
            run.crash(restarted);
            run.start(&[restarted.0]);
            run.await_leader();
            let took_ms = run.cluster.now_ms - start_ms;
            assert!(took_ms < TIMING.init_ms / 2, "after {restarts_after}, {seed}: {took_ms} ms");
        }
    }
}

/// With Java's servers equal numbers pass for equal transactions, and trees differ for ever.
#[test]
fn formerly_standalone_servers_converge() {
    for others in [&[(0, 1), (0, 2)][..], &[(0, 1), (0, 2), (0, 3), (0, 4)]] {
        in_any_order(|run| {
            run.cluster.set_disk(1, 0, others);
            run.cluster.set_disk(2, 0, &[(0, 1), (0, 2), (0, 3)]);
            run.start(&[1, 2, 3]);
            let leader = run.await_leader();
            // Nothing was decided since, and whoever comes again has to be told no more.
            let other = ServerId(run.others(leader)[0]);
            run.crash(other);
            run.start(&[other.0]);
            run.commit(1);
            run.assert_converged();
        });
    }
    // One has led an epoch in which nobody followed it.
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
