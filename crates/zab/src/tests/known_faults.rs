//! Faults of ZooKeeper's synchronisation and election, by their issues (`docs/design/known-faults.md`). Each is lived through in many
//! orders; the world itself looks that nothing decided is lost or changed, and that an epoch has one leader.

use std::vec::Vec;

use base::ServerId;

use super::random::{Run, TIMING};
use super::world::Action;
use crate::{Input, Timing};

const ORDERS: u64 = 40;

impl Run {
    pub(super) fn start(&mut self, ids: &[i64]) {
        ids.iter().for_each(|id| self.world.act(Action::Start(ServerId(*id))));
    }

    pub(super) fn crash(&mut self, id: ServerId) {
        self.world.act(Action::Crash(id));
    }

    fn crash_all(&mut self) {
        self.living().into_iter().for_each(|id| self.crash(id));
    }

    /// Something gets on, if need be the time.
    fn step(&mut self) {
        if !self.get_on() {
            self.pass_time();
        }
    }

    fn living(&self) -> Vec<ServerId> {
        let servers = self.world.servers.iter();
        servers.filter(|(_, server)| server.peer.is_some()).map(|(id, _)| *id).collect()
    }

    pub(super) fn leads(&self, id: ServerId) -> bool {
        self.world.servers[&id].peer.as_ref().is_some_and(|peer| peer.leads().is_some())
    }

    /// The leader, if all who live follow it.
    fn leader(&self) -> Option<ServerId> {
        let peers = || self.world.servers.values().filter_map(|server| server.peer.as_ref());
        let serve = peers().all(|peer| peer.leads().is_some() || peer.follows().is_some());
        self.living().into_iter().find(|id| serve && self.leads(*id))
    }

    /// Lets everything happen until there is one.
    pub(super) fn agree(&mut self) -> ServerId {
        for _ in 0..200 {
            self.settle();
            if let Some(leader) = self.leader() {
                return leader;
            }
            self.pass_time();
        }
        panic!("they find no leader: {:#?}", self.world);
    }

    pub(super) fn decide(&mut self, count: usize) {
        let (leader, before) = (self.agree(), self.world.decided.len());
        (0..count).for_each(|_| self.world.act(Action::Propose(leader)));
        self.settle();
        assert_eq!(self.world.decided.len(), before + count);
    }

    /// The leader logs something of which nobody else hears, and dies.
    fn leave_undecided(&mut self) -> ServerId {
        let leader = self.agree();
        self.world.act(Action::Propose(leader));
        self.world.act(Action::Write(leader));
        self.crash(leader);
        leader
    }

    /// Nothing reaches a leader or comes from it until the others have another, and it has given way.
    fn agree_without(&mut self, lost: ServerId) -> ServerId {
        let concerns = |action: &Action| match action {
            Action::Deliver(from, to) | Action::Notify(from, to) => *from == lost || *to == lost,
            _ => false,
        };
        let before = self.world.leaders.len();
        self.go_on_without(concerns, |run| run.world.leaders.len() > before && !run.leads(lost));
        self.world.leaders.values().next_back().copied().unwrap()
    }

    /// Everything happens but what is held up.
    pub(super) fn go_on_without(
        &mut self,
        is_held: impl Fn(&Action) -> bool,
        until: impl Fn(&Run) -> bool,
    ) {
        let end_ms = self.world.now_ms + 10 * TIMING.sync_ms;
        while !until(self) {
            assert!(self.world.now_ms < end_ms, "it never comes to that: {:#?}", self.world);
            let mut actions = self.world.under_way();
            actions.retain(|action| !is_held(action));
            match actions.get(self.prng.pick(actions.len().max(1))) {
                Some(action) => self.world.act(*action),
                None => self.pass_time(),
            }
        }
    }

    /// All who live have what was decided, and nothing else.
    pub(super) fn see_that_all_are_equal(&mut self) {
        self.agree();
        for id in self.living() {
            assert_eq!(self.world.servers[&id].state, self.world.decided, "{id:?}");
        }
    }

    fn others(&self, than: ServerId) -> Vec<i64> {
        let ids = self.world.servers.keys();
        ids.filter(|id| **id != than).map(|id| id.0).collect()
    }
}

/// Lives through it in many orders.
pub(super) fn in_any_order(script: impl Fn(&mut Run)) {
    for seed in 0..ORDERS {
        script(&mut Run::of_three(seed, TIMING));
    }
}

#[test]
fn fault_01_1154_1156_what_one_server_alone_has_is_taken_back() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(2);
        let lost = run.leave_undecided();
        run.decide(1);
        run.start(&[lost.0]);
        run.see_that_all_are_equal();
        assert_eq!(run.world.decided.len(), 3);
    });
}

/// Though the others have decided nothing since, and hold less.
#[test]
fn fault_02_2832_an_epoch_without_transactions_counts_all_the_same() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(2);
        let lost = run.leave_undecided();
        run.agree();
        let others = run.others(lost);
        run.crash(ServerId(others[0]));
        run.start(&[lost.0]);
        run.see_that_all_are_equal();
        assert_eq!(run.world.decided.len(), 2);
    });
    // Or have gone on behind such an epoch: a lower zxid is not always a part of theirs.
    in_any_order(|run| {
        run.world.remember(1, 2, &[(1, 1), (2, 1)]);
        run.world.remember(2, 4, &[(1, 1), (4, 1)]);
        run.world.decided = run.world.logged(ServerId(2));
        run.start(&[1, 2]);
        run.see_that_all_are_equal();
    });
}

#[test]
fn fault_03_1549_1558_what_is_not_decided_is_not_applied() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(1);
        let leader = run.agree();
        run.world.act(Action::Propose(leader));
        run.world.act(Action::Write(leader));
        assert_eq!(run.world.servers[&leader].state, run.world.decided);
        // Nor when it leads again and passes that on: it may fall before a quorum has it.
        run.crash_all();
        run.start(&[leader.0, run.others(leader)[0]]);
        let epochs = run.world.leaders.len();
        while run.world.leaders.len() == epochs {
            assert_eq!(run.world.decided.len(), 1);
            run.step();
        }
        run.see_that_all_are_equal();
    });
}

/// It goes on meanwhile, and keeps in mind what it has to cut off its log.
#[test]
fn fault_04_2678_2845_a_state_that_lives_on_is_what_the_log_makes() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(2);
        let old = run.agree();
        run.world.act(Action::Propose(old));
        run.world.act(Action::Write(old));
        run.world.act(Action::CutLinks(old));
        run.agree_without(old);
        run.decide(1);
        run.see_that_all_are_equal();
        assert_eq!(run.world.logged(old), run.world.decided);
    });
}

/// Transactions go on while a server takes a whole state, and it may die or lose its link at any moment of that.
#[test]
fn fault_05_06_3104_3642_what_is_decided_while_a_state_is_taken_follows_it() {
    for dies_after in 0..60 {
        for seed in 0..8 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2]);
            run.decide(9);
            let leader = run.agree();
            run.start(&[3]);
            for step in 0..dies_after {
                if step % 5 == 0 {
                    run.world.act(Action::Propose(leader));
                }
                run.get_on();
            }
            let blow = if seed % 2 == 0 { Action::Crash } else { Action::CutLinks };
            run.world.act(blow(ServerId(3)));
            run.start(&[3]);
            run.decide(1);
            run.see_that_all_are_equal();
        }
    }
}

/// All die at any moment of a new epoch's beginning, and what each has of log and epochs fits together.
#[test]
fn fault_08_09_13_3911_4643_4646_1653_2307_a_crash_while_an_epoch_begins_loses_nothing() {
    for dies_after in 0..80 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            run.decide(2);
            let lost = run.leave_undecided();
            run.pass_time();
            (0..dies_after).for_each(|_| {
                run.get_on();
            });
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.see_that_all_are_equal();
            assert!(run.world.decided.len() >= 2, "{lost:?} died first");
        }
    }
}

/// With the number of an epoch and without its history it would be elected, and the other's log be cut.
#[test]
fn fault_09_4643_who_dies_while_it_catches_up_does_not_pass_for_ahead() {
    for dies_after in 0..40 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2]);
            run.decide(3);
            run.crash_all();
            run.start(&[2, 3]);
            (0..dies_after).for_each(|_| run.step());
            run.crash_all();
            run.start(&[1, 3]);
            run.see_that_all_are_equal();
        }
    }
}

/// Proposals come before a learner has acknowledged the history, and commits before it serves.
#[test]
fn fault_10_3023_4394_4685_a_learner_joins_among_proposals() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.decide(3);
        let leader = run.agree();
        run.start(&[3]);
        for _ in 0..30 {
            run.world.act(Action::Propose(leader));
            run.get_on();
        }
        run.see_that_all_are_equal();
        assert_eq!(run.world.decided.len(), 33);
    });
}

/// Who has learned what it lacked leads, and teaches others.
#[test]
fn fault_11_4785_4925_what_was_learned_late_is_passed_on_whole() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.decide(4);
        run.start(&[3]);
        let first = run.agree();
        run.crash(first);
        run.decide(2);
        run.start(&[first.0]);
        run.see_that_all_are_equal();
    });
}

/// A follower's disk has not done what it was given when that is taken back.
#[test]
fn fault_12_4712_what_waits_for_the_disk_does_not_come_behind_a_cut() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(1);
        let leader = run.agree();
        let slow = ServerId(run.others(leader)[0]);
        run.world.act(Action::Propose(leader));
        run.world.act(Action::Deliver(leader, slow));
        run.crash(leader);
        // It waits in the queue while the two that have never logged it agree.
        run.start(&[leader.0]);
        let concerns = |action: &Action| match action {
            Action::Deliver(from, to) | Action::Notify(from, to) => *from == slow || *to == slow,
            _ => *action == Action::Write(slow),
        };
        run.go_on_without(concerns, |run| run.world.leaders.len() > 1);
        assert!(run.world.under_way().contains(&Action::Write(slow)));
        run.decide(2);
        run.see_that_all_are_equal();
        assert_eq!((run.world.decided.len(), &run.world.logged(slow)), (3, &run.world.decided));
    });
}

/// Whoever was to lead dies at any moment, and comes back to those who have found another.
#[test]
fn fault_14_335_975_1081_1264_an_epoch_has_one_leader() {
    for dies_after in 0..60 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            run.start(&[1, 2, 3]);
            (0..dies_after).for_each(|_| {
                run.get_on();
            });
            run.crash(ServerId(3));
            let leader = run.agree();
            run.start(&[3]);
            assert_eq!(run.agree(), leader, "who comes back follows");
            run.decide(1);
            run.see_that_all_are_equal();
        }
    }
}

#[test]
fn fault_15_4352_a_new_server_gets_everything() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        run.decide(12);
        run.start(&[3]);
        run.see_that_all_are_equal();
        assert_eq!(run.world.servers[&ServerId(3)].state.len(), 12);
    });
}

/// The files with the epochs are gone; the log still tells of them.
#[test]
fn fault_16_582_an_epoch_does_not_come_again() {
    in_any_order(|run| {
        for id in 1..=3 {
            run.world.remember(id, 0, &[(5, 1), (5, 2)]);
        }
        run.world.decided = run.world.logged(ServerId(1));
        run.start(&[1, 2, 3]);
        run.decide(1);
        assert!(run.world.leaders.keys().all(|epoch| *epoch > 5), "{:?}", run.world.leaders);
        // And the other way round: no log tells of these.
        for _ in 0..2 {
            let epochs = run.world.leaders.len();
            run.crash_all();
            run.start(&[1, 2, 3]);
            run.agree();
            assert!(run.world.leaders.len() > epochs, "{:?}", run.world.leaders);
        }
    });
}

/// The longest log and the greatest id are of no use to who has missed an epoch.
#[test]
fn fault_17_1419_votes_do_not_go_round_in_a_circle() {
    in_any_order(|run| {
        run.world.remember(1, 2, &[(1, 1)]);
        run.world.remember(2, 2, &[(1, 1)]);
        run.world.remember(3, 1, &[(1, 1), (1, 2)]);
        run.world.decided = run.world.logged(ServerId(1));
        run.start(&[3, 2, 1]);
        assert_ne!(run.agree(), ServerId(3));
        run.see_that_all_are_equal();
    });
}

/// It does not begin an election of its own, and is not left outside.
#[test]
fn fault_18_1818_3109_who_comes_late_joins_at_once() {
    in_any_order(|run| {
        run.start(&[1, 2]);
        let leader = run.agree();
        let begun_ms = run.world.now_ms;
        run.start(&[3]);
        assert_eq!(run.agree(), leader);
        assert!(
            run.world.now_ms - begun_ms <= TIMING.tick_ms,
            "{} ms",
            run.world.now_ms - begun_ms
        );
    });
}

/// Its sockets take and give nothing, and nobody closes them.
#[test]
fn fault_20_4074_4203_a_leader_that_is_not_heard_gives_way() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        run.decide(1);
        let old = run.agree();
        assert_ne!(run.agree_without(old), old);
        run.decide(1);
        run.see_that_all_are_equal();
    });
}

#[test]
fn fault_22_1277_2789_an_epoch_without_zxids_is_followed_by_the_next() {
    let timing = Timing { epoch_txns_max: 4, ..TIMING };
    for seed in 0..ORDERS {
        let mut run = Run::of_three(seed, timing);
        run.start(&[1, 2, 3]);
        while run.world.decided.len() < 20 {
            let leader = run.agree();
            run.world.act(Action::Propose(leader));
        }
        run.see_that_all_are_equal();
        assert!(run.world.leaders.len() >= 5, "{:?}", run.world.leaders);
        assert!(run.world.decided.iter().all(|(zxid, _)| zxid.counter() <= 4));
    }
}

/// It proposes more than the epoch has left, or is told to end, with all of that still under way.
#[test]
fn a_leader_hands_over_with_nothing_left_undecided() {
    for (seed, is_dismissed) in (0..ORDERS).flat_map(|seed| [(seed, false), (seed, true)]) {
        let epoch_txns_max = if is_dismissed { u32::MAX } else { 3 };
        let mut run = Run::of_three(seed, Timing { epoch_txns_max, ..TIMING });
        run.start(&[1, 2, 3]);
        let leader = run.agree();
        (0..3).for_each(|_| run.world.act(Action::Propose(leader)));
        if is_dismissed {
            run.world.tell(leader, Input::Dismissed);
        }
        run.world.act(Action::Propose(leader));
        while run.leads(leader) {
            assert!(run.get_on(), "it waits for nothing");
        }
        assert_eq!(run.world.servers[&leader].state.len(), 3, "its clients have their answers");
        assert_eq!(run.world.decided.len(), 3);
    }
}

/// No time passes, and nobody finds out that it is gone.
#[test]
fn nobody_waits_for_the_vote_of_a_leader_that_has_left() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        let old = run.agree();
        run.world.tell(old, Input::Dismissed);
        run.settle();
        assert!(run.others(old).into_iter().any(|id| run.leads(ServerId(id))), "{:#?}", run.world);
    });
}

#[test]
fn a_leader_that_nobody_answers_leaves_all_the_same() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        let (leader, begun_ms) = (run.agree(), run.world.now_ms);
        run.world.act(Action::Propose(leader));
        run.world.tell(leader, Input::Dismissed);
        run.go_on_without(|action| matches!(action, Action::Deliver(..)), |run| !run.leads(leader));
        assert_eq!(run.world.now_ms - begun_ms, 50);
    });
}

/// It holds all that it has ever acknowledged, and without its promise there is no quorum.
#[test]
fn who_cannot_go_back_so_far_has_a_say_in_the_next_epoch() {
    for dies_after in 0..80 {
        for seed in 0..4 {
            let mut run = Run::of_three(seed, TIMING);
            let undecided: Vec<(i64, i64)> = (1..=20).map(|counter| (1, counter)).collect();
            run.world.remember(1, 1, &undecided);
            run.world.remember(3, 2, &[&undecided[..12], &[(2, 1)]].concat());
            run.world.decided = run.world.logged(ServerId(3));
            run.start(&[1, 3]);
            run.pass_time();
            (0..dies_after).for_each(|_| {
                run.get_on();
            });
            run.crash(ServerId(3));
            run.start(&[3]);
            run.see_that_all_are_equal();
        }
    }
}

/// Whoever was elected, or is to be followed, waits for it in vain: both have to begin anew, and need not lose time first.
#[test]
fn who_restarts_before_the_epoch_is_there_keeps_nobody_waiting() {
    for restarts_after in 0..60 {
        for seed in 0..8 {
            let mut run = Run::of_three(seed as u64, TIMING);
            run.start(&[1, 2, 3]);
            let leader = run.agree();
            let begun_ms = run.world.now_ms;
            run.crash(leader);
            (0..restarts_after).for_each(|_| {
                run.get_on();
            });
            let restarted = ServerId(run.others(leader)[seed % 2]);
            run.crash(restarted);
            run.start(&[restarted.0]);
            run.agree();
            let took_ms = run.world.now_ms - begun_ms;
            assert!(took_ms < TIMING.init_ms / 2, "after {restarts_after}, {seed}: {took_ms} ms");
        }
    }
}

/// With Java's servers equal numbers pass for equal transactions, and trees differ for ever.
#[test]
fn servers_that_have_run_alone_come_to_agree() {
    for others in [&[(0, 1), (0, 2)][..], &[(0, 1), (0, 2), (0, 3), (0, 4)]] {
        in_any_order(|run| {
            run.world.remember(1, 0, others);
            run.world.remember(2, 0, &[(0, 1), (0, 2), (0, 3)]);
            run.start(&[1, 2, 3]);
            let leader = run.agree();
            // Nothing was decided since, and whoever comes again has to be told no more.
            let other = ServerId(run.others(leader)[0]);
            run.crash(other);
            run.start(&[other.0]);
            run.decide(1);
            run.see_that_all_are_equal();
        });
    }
    // One has led an epoch in which nobody followed it.
    in_any_order(|run| {
        run.world.remember(1, 1, &[(0, 1), (0, 2), (0, 3)]);
        run.world.remember(2, 0, &[(0, 1), (0, 2), (0, 3)]);
        run.start(&[2, 3]);
        run.agree();
        run.start(&[1]);
        run.decide(1);
        run.see_that_all_are_equal();
    });
}
