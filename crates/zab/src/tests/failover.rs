//! Fast failover: detection, the pre-vote, and planned changes of the leader.

use base::ServerId;

use super::cluster::{Action, Cluster};
use super::random::{Run, TIMING};
use crate::{Input, Peer, Timing, TransferError};

pub(crate) const FAST: Timing = Timing { failover_ms: Some(600), ..TIMING };

impl Run {
    /// Starts the servers, and returns their leader once it has fast failover on.
    fn with_failover(seed: u64, voters: i64, observers: i64) -> (Run, ServerId) {
        let mut run = Run::of_three(seed, FAST);
        run.cluster = Cluster::new(voters, observers, FAST);
        (1..=voters + observers).for_each(|id| run.start(&[id]));
        run.commit(1);
        run.run_for(1000, |_| false);
        let leader = run.await_leader();
        assert_eq!(run.running_peer(leader).failover_timeout_ms(), Some(600));
        (run, leader)
    }

    fn running_peer(&self, id: ServerId) -> &Peer<u32> {
        self.cluster.servers[&id].peer.as_ref().unwrap()
    }

    fn run_for(&mut self, ms: i64, is_held: impl Fn(&Action) -> bool) {
        let end_ms = self.cluster.now_ms + ms;
        self.run_holding_back(is_held, |run| run.cluster.now_ms >= end_ms);
    }

    /// Runs until another epoch is established, and returns its leader and the time that it took.
    fn await_next_epoch(&mut self, is_held: impl Fn(&Action) -> bool) -> (ServerId, i64) {
        let (epochs, start_ms) = (self.cluster.leaders.len(), self.cluster.now_ms);
        self.run_holding_back(is_held, |run| run.cluster.leaders.len() > epochs);
        (*self.cluster.leaders.values().last().unwrap(), self.cluster.now_ms - start_ms)
    }
}

/// The sender and the receiver of a message.
fn ends(action: &Action) -> Option<(ServerId, ServerId)> {
    let (Action::Deliver(from, to) | Action::Notify(from, to)) = *action else { return None };
    Some((from, to))
}

fn other_than(server: ServerId) -> ServerId {
    ServerId(server.0 % 3 + 1)
}

#[test]
fn a_silent_leader_is_replaced_in_under_a_second() {
    for (seed, voters) in (0..20).zip([3, 5].into_iter().cycle()) {
        let (mut run, leader) = Run::with_failover(seed, voters, 1);
        let is_cut =
            |action: &Action| ends(action).is_some_and(|it| leader == it.0 || leader == it.1);
        let (next, took_ms) = run.await_next_epoch(is_cut);
        assert!(next != leader && (500..1000).contains(&took_ms), "{next:?} after {took_ms} ms");
        run.run_for(1000, is_cut);
        assert_eq!(run.running_peer(ServerId(voters + 1)).followed_leader(), Some(next));
        assert_eq!(run.running_peer(leader).leading_epoch(), None);
    }
}

#[test]
fn a_follower_that_hears_no_leader_follows_until_sync_limit_without_an_election() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    let follower = other_than(leader);
    let is_cut = |action: &Action| ends(action) == Some((leader, follower));
    run.run_for(FAST.sync_ms - 500, is_cut);
    assert_eq!(run.running_peer(follower).followed_leader(), Some(leader));
    run.run_for(FAST.sync_ms, is_cut);
    assert_eq!(run.running_peer(follower).followed_leader(), None);
    assert_eq!(run.cluster.leaders.len(), 1);
}

#[test]
fn followers_under_backpressure_do_not_suspect_their_leader() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    run.settle();
    for follower in [other_than(leader), other_than(other_than(leader))] {
        run.cluster.handle(follower, Input::Backpressure);
    }
    run.run_for(3000, |action| matches!(action, Action::Deliver(from, _) if *from == leader));
    run.commit(1);
    assert_eq!(run.cluster.leaders.len(), 1);
}

#[test]
fn a_long_packet_on_its_way_is_no_silence() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    for _ in 0..10 {
        run.run_for(300, |action| ends(action).is_some_and(|(from, _)| from == leader));
        for follower in [other_than(leader), other_than(other_than(leader))] {
            run.cluster.handle(follower, Input::Receiving(leader));
        }
    }
    run.commit(1);
    assert_eq!(run.cluster.leaders.len(), 1);
}

#[test]
fn the_timeout_rises_on_slow_links_and_falls_again() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    let is_packet = |action: &Action| ends(action).is_some();
    run.run_for(400, is_packet);
    run.run_for(300, |_| false);
    let timeout_ms = |run: &Run| run.running_peer(other_than(leader)).failover_timeout_ms();
    assert!(timeout_ms(&run) > Some(1000), "{:?}", timeout_ms(&run));
    run.run_for(900, is_packet);
    // That outage has also made the detector back off, which lasts for minutes.
    (0..15).for_each(|_| run.run_for(20_000, |_| false));
    assert_eq!((timeout_ms(&run), run.cluster.leaders.len()), (Some(600), 1));
}

#[test]
fn it_is_off_until_every_voter_has_announced_support() {
    let mut run = Run::of_three(1, FAST);
    run.start(&[1, 2]);
    let leader = run.await_leader();
    run.run_for(3000, |_| false);
    assert_eq!(run.running_peer(leader).failover_timeout_ms(), None);
    run.start(&[3]);
    run.run_for(3000, |_| false);
    // The next leader knows of the old one's support, although that one is down.
    run.crash(leader);
    let next = run.await_leader();
    assert_eq!(run.running_peer(next).failover_timeout_ms(), Some(600));
}

#[test]
fn the_named_successor_leads_at_once_and_has_every_proposal() {
    for seed in 0..30 {
        let (mut run, leader) = Run::with_failover(seed, 3, 1);
        let successor = ServerId((leader.0 + i64::from(seed % 2 == 0)) % 3 + 1);
        (0..3).for_each(|_| run.cluster.act(Action::Propose(leader)));
        run.cluster.handle(leader, Input::TransferLeadership(successor));
        assert_eq!(run.await_next_epoch(|_| false), (successor, 0));
        assert_eq!(run.cluster.committed.len(), 4);
    }
}

#[test]
fn a_hand_over_waits_longer_on_slow_links() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    let is_packet = |action: &Action| ends(action).is_some();
    run.run_for(400, is_packet);
    run.run_for(300, |_| false);
    run.cluster.handle(leader, Input::TransferLeadership(other_than(leader)));
    run.run_for(100, is_packet);
    assert!(run.running_peer(leader).leading_epoch().is_some());
    assert_eq!(run.await_next_epoch(|_| false).0, other_than(leader));
}

#[test]
fn an_observer_gives_up_each_hung_master_before_init_limit() {
    let (mut run, observer) = (Run::of_three(1, FAST), ServerId(4));
    run.cluster = Cluster::new(3, 1, FAST);
    run.cluster.observer_masters = Some(1);
    run.start(&[1, 2, 3, 4]);
    run.run_for(3000, |_| false);
    assert!(run.running_peer(observer).followed_leader().is_some());
    for _ in 0..8 {
        run.run_for(1000, |action| matches!(action, Action::Deliver(_, to) if *to == observer));
        let left_ms = run.running_peer(observer).poll_timeout().unwrap() - run.cluster.now_ms;
        assert!(left_ms < FAST.init_ms / 2, "it waits another {left_ms} ms");
    }
}

#[test]
fn an_observer_learns_of_the_next_leader_without_a_timeout() {
    for seed in 0..30 {
        let (mut run, leader) = Run::with_failover(seed, 3, 1);
        run.crash(leader);
        let (next, _) = run.await_next_epoch(|_| false);
        run.settle();
        assert_eq!(run.running_peer(ServerId(4)).followed_leader(), Some(next), "seed {seed}");
    }
}

#[test]
fn only_a_synchronized_voter_can_be_named() {
    let (mut run, leader) = Run::with_failover(1, 3, 1);
    run.crash(other_than(leader));
    run.settle();
    let (mut peer, now_ms) = (run.running_peer(leader).clone(), run.cluster.now_ms);
    assert_eq!(peer.check_transfer(now_ms, other_than(leader)), Err(TransferError::NotReady));
    assert_eq!(peer.check_transfer(now_ms, ServerId(4)), Err(TransferError::NotEligible));
    assert_eq!(peer.check_transfer(now_ms, other_than(other_than(leader))), Ok(()));
}

/// Stalls a server's disk with a full queue, and returns for how long it keeps its role.
fn fill_log_queue(run: &mut Run, server: ServerId) -> i64 {
    let (leader, start_ms) = (run.await_leader(), run.cluster.now_ms);
    run.cluster.act(Action::Propose(leader));
    while run.running_peer(server).serving_epoch().is_some() {
        assert!(run.cluster.now_ms < start_ms + FAST.init_ms, "{server:?} keeps its role");
        run.cluster.handle(server, Input::LogQueueFull);
        run.run_for(100, |action| *action == Action::Write(server));
    }
    assert!(run.running_peer(server).is_disk_stalled());
    run.cluster.now_ms - start_ms
}

#[test]
fn a_stalled_leader_with_a_full_queue_hands_over_and_its_successor_backs_off() {
    let (mut run, mut leader) = Run::with_failover(1, 3, 0);
    for expected_ms in [1000..1400, FAST.sync_ms..FAST.sync_ms + 400] {
        let took_ms = fill_log_queue(&mut run, leader);
        let next = run.await_leader();
        assert!(next != leader && expected_ms.contains(&took_ms), "{next:?} after {took_ms} ms");
        leader = next;
        run.run_for(3000, |_| false);
    }
}

#[test]
fn a_stalled_learner_with_a_full_queue_leaves() {
    let (mut run, leader) = Run::with_failover(1, 3, 1);
    for learner in [other_than(leader), ServerId(4)] {
        let took_ms = fill_log_queue(&mut run, learner);
        assert!((1000..1400).contains(&took_ms), "{learner:?} after {took_ms} ms");
        run.run_for(1000, |_| false);
        assert_eq!(run.running_peer(learner).followed_leader(), Some(leader));
    }
}

#[test]
fn a_pause_of_the_process_is_no_disk_stall() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    let follower = other_than(leader);
    run.cluster.act(Action::Propose(leader));
    run.run_for(100, |action| *action == Action::Write(follower));
    run.cluster.now_ms += 2000;
    run.cluster.act(Action::PassTime(follower));
    run.cluster.act(Action::CutLinks(follower));
    assert!(!run.running_peer(follower).is_disk_stalled());
}

#[test]
fn a_stalled_leader_stays_while_no_other_log_advances() {
    let (mut run, leader) = Run::with_failover(1, 3, 0);
    run.cluster.act(Action::Propose(leader));
    run.run_for(FAST.sync_ms - 500, |action| matches!(action, Action::Write(_)));
    (1..=3).for_each(|id| run.cluster.handle(ServerId(id), Input::LogQueueFull));
    run.run_for(100, |action| matches!(action, Action::Write(_)));
    assert!((1..=3).all(|id| run.running_peer(ServerId(id)).serving_epoch().is_some()));
}
