//! Seeded random runs of thousands of steps.

use std::vec::Vec;

use base::{Epoch, Prng, ServerId, sample_or};

use super::cluster::{Action, Cluster, Server};
use super::failover::FAST;
use super::gray_faults::GrayFault;
use crate::{ElectionCause, ElectionTimeouts, Input, LeaderLostReason, StepDownReason, Timing};

pub(super) const TIMING: Timing = Timing {
    failover_ms: None,
    tick_ms: 1000,
    init_ms: 10_000,
    sync_ms: 5000,
    backoff_ms_max: 1000,
    election: ElectionTimeouts { settle_ms: 200, resend_ms_min: 200, resend_ms_max: 60_000 },
    epoch_txns_max: u32::MAX,
    in_flight_max: 1000,
};

pub(super) struct Run {
    pub(super) cluster: Cluster,
    pub(super) voters: i64,
    pub(super) prng: Prng,
}

impl Run {
    pub(super) fn new(seed: u64) -> Run {
        let mut prng = Prng::new(seed);
        let voters = [1, 2, 3, 3, 3, 5][usize::try_from(prng.below(6)).unwrap()];
        let observers = i64::try_from(prng.below(2)).unwrap();
        Run { cluster: Cluster::new(voters, observers, TIMING), voters, prng }
    }

    /// Three voters that are not started yet.
    pub(super) fn of_three(seed: u64, timing: Timing) -> Run {
        Run { cluster: Cluster::new(3, 0, timing), voters: 3, prng: Prng::new(seed) }
    }

    pub(super) fn any_server(&mut self) -> ServerId {
        ServerId(1 + i64::try_from(self.prng.below(self.cluster.servers.len() as u64)).unwrap())
    }

    /// Runs a random in-flight event. Returns false if there is none.
    pub(super) fn step_in_flight(&mut self) -> bool {
        let actions = self.cluster.in_flight();
        let index = usize::try_from(self.prng.below(actions.len() as u64)).unwrap();
        actions.get(index).map(|action| self.cluster.act(*action)).is_some()
    }

    /// Runs until nothing is in flight.
    pub(super) fn settle(&mut self) {
        for _ in 0..200_000 {
            if !self.step_in_flight() {
                return;
            }
        }
        panic!("the messages never stop: {:#?}", self.cluster);
    }

    pub(super) fn pass_time(&mut self) {
        let servers = self.cluster.servers.iter();
        let due = servers.filter_map(|(id, server)| {
            Some((server.peer.as_ref()?.poll_timeout()? - self.cluster.gray.gain_ms(*id), *id))
        });
        if let Some((due_ms, id)) = due.min() {
            self.cluster.now_ms = self.cluster.now_ms.max(due_ms);
            self.cluster.act(Action::PassTime(id));
        }
    }

    /// True if any one server can lose its log, and the others are witnesses of every commit.
    fn can_lose_a_log(&self) -> bool {
        let is_witness = |server: &Server| !server.is_lost && server.epochs.current > Epoch::ZERO;
        self.voters > 2
            && !self.cluster.has_oracle
            && self.cluster.changes.is_empty()
            && self.cluster.servers.values().all(|server| is_witness(server))
    }

    pub(super) fn run_with_faults(&mut self, steps: usize, damages: bool) {
        for _ in 0..steps {
            let id = self.any_server();
            match self.prng.below(1000) {
                0..3 => self.cluster.act(Action::Crash(id)),
                3..5 => self.cluster.act(Action::CutLinks(id)),
                5..10 => self.cluster.act(Action::Start(id)),
                10..110 => self.cluster.act(Action::Propose(id)),
                // Sometimes a timer fires while events are still in flight.
                110 => self.pass_time(),
                111 if damages || self.can_lose_a_log() => self.cluster.act(Action::Damage(id)),
                _ if self.step_in_flight() => {}
                _ => self.pass_time(),
            }
        }
    }
}

/// Starts all servers, and asserts that they get a leader and all committed transactions.
fn assert_recovers(run: &mut Run, seed: u64) {
    let ids: Vec<ServerId> = run.cluster.servers.keys().copied().collect();
    ids.iter().for_each(|id| run.cluster.act(Action::Start(*id)));
    // An observer may learn of the leader only when it resends its vote.
    let end_ms = run.cluster.now_ms + TIMING.election.resend_ms_max + 3 * TIMING.init_ms;
    while run.cluster.now_ms < end_ms {
        run.settle();
        run.pass_time();
    }
    run.settle();
    for (id, server) in &run.cluster.servers {
        let peer = server.peer.as_ref().unwrap();
        let serves = peer.leading_epoch().is_some() || peer.followed_leader().is_some();
        assert!(serves, "seed {seed}: {id:?} has no leader: {:#?}", run.cluster);
    }
    ids.iter().for_each(|id| run.cluster.act(Action::Propose(*id)));
    run.settle();
    for (id, server) in &run.cluster.servers {
        assert_eq!(server.state, run.cluster.committed, "seed {seed}: {id:?}");
    }
}

#[test]
fn fast_failover_is_safe_under_gray_faults() {
    let (mut committed, mut causes) = (0, Vec::new());
    let seeds =
        if std::env::var("ROOKEEPER_WIDE_CHECK").is_ok() { 3000 } else { sample_or(10, 100) };
    for seed in 0..seeds {
        let mut run = Run::new(seed);
        run.cluster = Cluster::new(run.voters, i64::from(seed % 2 == 0), FAST);
        for _ in 0..200 {
            let id = run.any_server();
            let fault = match run.prng.below(20) {
                0 => GrayFault::Silence,
                1 => GrayFault::Stall,
                2 => GrayFault::Transfer,
                3..10 => GrayFault::Drift(run.prng.below(1200).cast_signed()),
                _ => GrayFault::Heal,
            };
            run.cluster.act(Action::Start(id));
            run.cluster.inject(id, fault);
            run.run_with_faults(40, false);
        }
        run.cluster.gray.repairs().into_iter().for_each(|repair| run.cluster.act(repair));
        assert_recovers(&mut run, seed);
        committed += run.cluster.committed.len();
        causes.append(&mut run.cluster.causes);
    }
    assert!(committed > sample_or(500, 5000), "{committed} transactions");
    for cause in [
        ElectionCause::LeaderLost(LeaderLostReason::Silent),
        ElectionCause::SteppedDown(StepDownReason::DiskStalled),
        ElectionCause::SteppedDown(StepDownReason::Transferred(ServerId(1))),
    ] {
        let count = causes.iter().filter(|it| **it == cause).count();
        assert!(count > sample_or(0, 10), "{cause:?} occurs {count} times");
    }
}

#[test]
fn committed_transactions_survive_and_reach_every_server() {
    let (mut committed, mut epochs) = (0, 0);
    for seed in 0..sample_or(8, 400) {
        let mut run = Run::new(seed);
        run.run_with_faults(8000, false);
        assert_recovers(&mut run, seed);
        committed += run.cluster.committed.len();
        epochs += run.cluster.leaders.len();
    }
    assert!(
        epochs > sample_or(20, 1000) && committed > sample_or(600, 30_000),
        "{epochs} epochs, {committed} transactions"
    );
}

/// However many servers lose their logs, the rest may become unavailable but never continue without
/// a committed transaction.
#[test]
fn a_server_that_lost_its_log_does_not_vote() {
    let mut committed = 0;
    for seed in 0..sample_or(8, 200) {
        let mut run = Run::new(seed);
        run.run_with_faults(8000, true);
        committed += run.cluster.committed.len();
    }
    assert!(committed > sample_or(200, 5000), "{committed} transactions");
}

/// The stalled server would win every election: it has the same history and the highest id.
#[test]
fn a_stalled_disk_does_not_block_the_election() {
    let mut run = Run::of_three(1, TIMING);
    let (first, stuck) = (ServerId(2), ServerId(3));
    let agree = |run: &mut Run, writes: bool| {
        let (elections, start_ms) = (run.cluster.leaders.len(), run.cluster.now_ms);
        while run.cluster.leaders.len() == elections {
            let mut actions = run.cluster.in_flight();
            actions.retain(|action| writes || *action != Action::Write(stuck));
            match actions.first() {
                Some(action) => run.cluster.act(*action),
                None => run.pass_time(),
            }
            // Make the leader time out before the learners that have connected to it.
            run.cluster.now_ms += 1;
            assert!(run.cluster.now_ms < start_ms + 3 * TIMING.init_ms / 2, "{:#?}", run.cluster);
        }
        run.cluster.leaders.values().next_back().copied()
    };
    run.cluster.act(Action::Start(ServerId(1)));
    run.cluster.act(Action::Start(first));
    assert_eq!(agree(&mut run, true), Some(first));
    run.cluster.act(Action::Start(stuck));
    run.settle();
    run.cluster.act(Action::Crash(first));
    run.cluster.act(Action::Start(first));
    assert_ne!(agree(&mut run, false), Some(stuck));
    // The server votes again once its disk resumes.
    run.settle();
    run.cluster.act(Action::Crash(ServerId(1)));
    run.cluster.act(Action::Crash(first));
    run.cluster.act(Action::Start(first));
    agree(&mut run, true);
}

/// The followers have the leader's proposal, so they commit it and continue without the leader.
#[test]
fn a_leader_with_a_stalled_disk_steps_down() {
    let mut run = Run::of_three(1, TIMING);
    (1..=3).for_each(|id| run.cluster.act(Action::Start(ServerId(id))));
    while run.cluster.leaders.is_empty() {
        run.settle();
        run.pass_time();
    }
    run.settle();
    let first = *run.cluster.leaders.values().next_back().unwrap();
    run.cluster.act(Action::Propose(first));
    let start_ms = run.cluster.now_ms;
    while run.cluster.leaders.values().next_back() == Some(&first) {
        let mut actions = run.cluster.in_flight();
        actions.retain(|action| *action != Action::Write(first));
        match actions.first() {
            Some(action) => run.cluster.act(*action),
            None => run.pass_time(),
        }
        assert!(run.cluster.now_ms < start_ms + 4 * TIMING.sync_ms, "{:#?}", run.cluster);
    }
    assert_eq!(run.cluster.committed.len(), 1);
}

/// Two of five servers are down, one learner is up to date, and the other's snapshot takes longer
/// than `initLimit`.
#[test]
fn a_new_leader_waits_while_a_snapshot_transfer_progresses() {
    let mut run = Run::new(1);
    run.cluster = Cluster::new(5, 0, TIMING);
    let log: Vec<(i64, i64)> = (1..=12).map(|counter| (1, counter)).collect();
    for id in [2, 3] {
        run.cluster.set_disk(id, 1, &log);
    }
    run.cluster.committed = run.cluster.logged(ServerId(3));
    (1..=3).for_each(|id| run.cluster.act(Action::Start(ServerId(id))));
    while run.cluster.snapshot_in_flight().is_none() {
        if !run.step_in_flight() {
            run.pass_time();
        }
    }
    let end_ms = run.cluster.now_ms + 4 * TIMING.init_ms;
    while run.cluster.now_ms < end_ms {
        let (leader, learner) =
            run.cluster.snapshot_in_flight().expect("a snapshot transfer has started");
        let mut actions = run.cluster.in_flight();
        actions.retain(|action| *action != Action::Deliver(leader, learner));
        if let Some(action) = actions.first() {
            run.cluster.act(*action);
            continue;
        }
        run.cluster.now_ms += TIMING.tick_ms / 10;
        run.cluster.handle(leader, Input::SnapshotSending(learner));
        run.cluster.handle(learner, Input::SnapshotReceiving);
        (1..=3).for_each(|id| run.cluster.act(Action::PassTime(ServerId(id))));
    }
    run.settle();
    assert_eq!(run.cluster.leaders.len(), 1, "{:#?}", run.cluster);
}
