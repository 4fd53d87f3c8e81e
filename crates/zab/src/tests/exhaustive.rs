//! Bounded model checking: explores every order of events, within a budget of faults.

use std::collections::HashSet;
use std::vec::Vec;

use base::{ServerId, Zxid, sample_or};

use super::cluster::{Action, Cluster};
use super::failover::FAST;
use super::fingerprint::fingerprint;
use super::gray_faults::GrayFault;
use crate::{ElectionCause, ElectionTimeouts, LeaderLostReason, StepDownReason, Timing};

/// All timeouts are zero, so any timer may fire at any moment.
pub(super) const TIMING: Timing = Timing {
    failover_ms: None,
    tick_ms: 0,
    init_ms: 0,
    sync_ms: 0,
    backoff_ms_max: 0,
    election: ElectionTimeouts { settle_ms: 0, resend_ms_min: 0, resend_ms_max: 0 },
    epoch_txns_max: u32::MAX,
    in_flight_max: 1000,
};

/// How many optional events may still occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Budget {
    pub(super) crashes: u8,
    /// Losses of a notification, or of links with their in-flight packets.
    pub(super) losses: u8,
    pub(super) timeouts: u8,
    pub(super) proposals: u8,
    /// Silent servers, stalled disks and transfers of the leadership.
    pub(super) gray_faults: u8,
    /// How often one clock may gain a second.
    pub(super) leaps: u8,
    /// How often an in-flight event may run out of turn; `None` means without limit.
    pub(super) reorderings: Option<u8>,
}

impl Budget {
    /// No faults, in any order.
    pub(super) const NOTHING: Budget = Budget {
        crashes: 0,
        losses: 0,
        timeouts: 0,
        proposals: 0,
        gray_faults: 0,
        leaps: 0,
        reorderings: None,
    };

    /// The budget left after `action`; `None` if the budget does not allow it.
    fn after(mut self, action: Action, is_its_turn: bool) -> Option<Budget> {
        let left = match action {
            _ if is_its_turn => return Some(self),
            Action::Crash(_) | Action::Damage(_) => &mut self.crashes,
            Action::CutLinks(_) | Action::LoseVote(..) => &mut self.losses,
            Action::PassTime(_) => &mut self.timeouts,
            Action::Propose(_) => &mut self.proposals,
            Action::Gray(_, GrayFault::Drift(_)) => &mut self.leaps,
            Action::Gray(_, GrayFault::Silence | GrayFault::Stall | GrayFault::Transfer) => {
                &mut self.gray_faults
            }
            Action::Gray(_, GrayFault::Heal)
            | Action::Start(_)
            | Action::Write(_)
            | Action::Deliver(..)
            | Action::Notify(..) => {
                let Some(left) = &mut self.reorderings else { return Some(self) };
                left
            }
        };
        *left = left.checked_sub(1)?;
        Some(self)
    }
}

/// A plain `cargo test` ends each search after this many states.
pub(super) const SAMPLE_STATES: usize = 1500;

fn is_cut_short(states: usize) -> bool {
    sample_or(states > SAMPLE_STATES, false)
}

/// Visits every reachable state, and returns their number. The cluster checks the invariants.
pub(super) fn explore(cluster: Cluster, budget: Budget) -> usize {
    explore_causes(cluster, budget).0
}

/// Visits every reachable state. Returns their number, and why roles have ended on the way.
fn explore_causes(mut cluster: Cluster, budget: Budget) -> (usize, HashSet<ElectionCause>) {
    cluster.causes.clear();
    let mut causes = HashSet::new();
    let mut seen = HashSet::from([fingerprint(&(fingerprint(&cluster), budget))]);
    let mut next = Vec::from([(cluster, budget)]);
    while !is_cut_short(seen.len())
        && let Some((cluster, budget)) = next.pop()
    {
        let (mut due, faults) = (cluster.in_flight(), cluster.possible_faults());
        due.extend(
            cluster
                .servers
                .iter()
                .filter(|(_, it)| it.peer.is_none())
                .map(|(id, _)| Action::Start(*id)),
        );
        due.extend(cluster.gray.repairs());
        let before = fingerprint(&cluster);
        for action in due.iter().chain(&faults) {
            let Some(budget) = budget.after(*action, due.first() == Some(action)) else { continue };
            let mut after = cluster.clone();
            after.act(*action);
            causes.extend(after.causes.drain(..));
            let after_hash = fingerprint(&after);
            if after_hash != before && seen.insert(fingerprint(&(after_hash, budget))) {
                next.push((after, budget));
            }
        }
    }
    (seen.len(), causes)
}

fn started(voters: i64) -> Cluster {
    let mut cluster = Cluster::new(voters, 0, TIMING);
    (1..=voters).for_each(|id| cluster.act(Action::Start(ServerId(id))));
    cluster
}

#[test]
fn two_servers_are_safe_in_every_order() {
    let budget = Budget { crashes: 1, losses: 1, timeouts: 1, proposals: 1, ..Budget::NOTHING };
    let states = explore(started(2), budget);
    assert!(states > sample_or(SAMPLE_STATES, 10_000), "{states}");
}

#[test]
fn three_servers_establish_an_epoch_in_every_order() {
    let budget = Budget { timeouts: 1, ..Budget::NOTHING };
    let states = explore(started(3), budget);
    assert!(states > sample_or(SAMPLE_STATES, 50_000), "{states}");
}

/// One server is a former leader with an entry that no other has, and one has missed an epoch.
#[test]
fn three_servers_whose_logs_differ_agree_in_every_order() {
    let mut cluster = Cluster::new(3, 0, TIMING);
    cluster.set_disk(1, 2, &[(1, 1), (2, 1)]);
    cluster.set_disk(2, 2, &[(1, 1)]);
    cluster.set_disk(3, 1, &[(1, 1), (1, 2)]);
    cluster.committed = Vec::from([(Zxid(1 << 32 | 1), 1)]);
    (1..=3).for_each(|id| cluster.act(Action::Start(ServerId(id))));
    let budget = Budget { timeouts: 1, ..Budget::NOTHING };
    let states = explore(cluster, budget);
    assert!(states > sample_or(SAMPLE_STATES, 10_000), "{states}");
}

pub(super) fn settle(cluster: &mut Cluster) {
    while let Some(next) = cluster.in_flight().first().copied() {
        cluster.act(next);
    }
}

/// A cluster with an established leader and nothing in flight.
fn established() -> Cluster {
    let mut cluster = started(3);
    settle(&mut cluster);
    while cluster.leaders.is_empty() {
        // End the wait for a better candidate.
        cluster.act(Action::PassTime(ServerId(3)));
        settle(&mut cluster);
    }
    cluster
}

/// An established cluster with one transaction committed everywhere, and a second that only the
/// leader has logged.
fn half_committed() -> Cluster {
    let mut cluster = established();
    let leader = cluster.leaders.values().next().copied().expect("an epoch is established");
    cluster.act(Action::Propose(leader));
    settle(&mut cluster);
    cluster.act(Action::Propose(leader));
    cluster.act(Action::Write(leader));
    cluster
}

#[test]
fn an_ensemble_survives_a_crash_in_every_order() {
    let budget = Budget { crashes: 1, ..Budget::NOTHING };
    let states = explore(established(), budget);
    assert!(states > sample_or(SAMPLE_STATES, 20_000), "{states}");
}

#[test]
fn a_partly_replicated_proposal_is_safe_in_every_order() {
    let states = explore(half_committed(), Budget { losses: 1, ..Budget::NOTHING });
    assert!(states > sample_or(SAMPLE_STATES, 5_000), "{states}");
}

/// Injects writes, crashes and losses at every step and server, from the first start on. All orders
/// would be too many, so in-flight events run out of turn only a few times (Emmi, Qadeer and
/// Rakamaric, "Delay-Bounded Scheduling", POPL 2011). `ROOKEEPER_WIDE_CHECK` widens the bound, one
/// dimension at a time.
#[test]
fn writes_crashes_and_losses_are_safe_at_every_step() {
    let one =
        Budget { crashes: 1, losses: 1, proposals: 1, reorderings: Some(1), ..Budget::NOTHING };
    let wider = [
        Budget { crashes: 2, losses: 2, proposals: 2, reorderings: Some(0), ..one },
        Budget { timeouts: 1, ..one },
        Budget { reorderings: Some(2), ..one },
    ];
    let budgets: &[Budget] =
        if std::env::var("ROOKEEPER_WIDE_CHECK").is_ok() { &wider } else { &[one] };
    for budget in budgets {
        let states = explore(started(3), *budget);
        std::println!("{budget:?}: {states} states");
        assert!(states > sample_or(SAMPLE_STATES, 5_000), "{states}");
    }
}

/// Servers 2 and 3 have committed a write, and 2 is then wiped. The others run Java, or do not.
fn explore_wipe(knows_ids: bool) -> usize {
    let mut cluster = Cluster::new(3, 0, TIMING);
    cluster.set_disk(1, 1, &[(1, 1)]);
    cluster.set_disk(3, 1, &[(1, 1), (1, 2)]);
    cluster.committed = cluster.logged(ServerId(3));
    for (id, server) in &mut cluster.servers {
        server.knows_ids = knows_ids || *id == ServerId(2);
    }

    (1..=2).for_each(|id| cluster.act(Action::Start(ServerId(id))));
    explore(cluster, Budget { timeouts: 2, losses: 1, reorderings: Some(1), ..Budget::NOTHING })
}

#[test]
fn an_empty_voter_elects_no_stale_one_at_any_step() {
    for knows_ids in [true, false] {
        let states = explore_wipe(knows_ids);
        assert!(states > sample_or(SAMPLE_STATES, 5_000), "{states}");
    }
}

#[cfg(rookeeper_mutants)]
#[test]
#[should_panic = "commit"]
fn an_empty_voter_that_counts_as_a_witness_is_found() {
    base::plant(Some(base::Mutant::EmptyVoterIsWitness));
    explore_wipe(true);
}

const SILENT: ElectionCause = ElectionCause::LeaderLost(LeaderLostReason::Silent);
const STALLED: ElectionCause = ElectionCause::SteppedDown(StepDownReason::DiskStalled);

/// Events in order, unless a test allows more.
const IN_ORDER: Budget = Budget { reorderings: Some(0), ..Budget::NOTHING };

/// Explores three voters with fast failover and one commit, after these faults. Server 3 leads.
/// Some path must end a role for each of the `expected` causes. `ROOKEEPER_WIDE_CHECK` allows one more
/// leap of a clock.
fn explore_failover(faults: &[(i64, GrayFault)], mut budget: Budget, expected: &[ElectionCause]) {
    let (mut cluster, leader) = (Cluster::new(3, 0, FAST), ServerId(3));
    (1..=3).for_each(|id| cluster.act(Action::Start(ServerId(id))));
    settle(&mut cluster);
    cluster.act(Action::Propose(leader));
    settle(&mut cluster);
    assert_eq!(cluster.committed.len(), 1);
    faults.iter().for_each(|(id, fault)| cluster.inject(ServerId(*id), *fault));
    budget.leaps += u8::from(std::env::var("ROOKEEPER_WIDE_CHECK").is_ok());
    let (states, causes) = explore_causes(cluster, budget);
    std::println!("{faults:?}, {budget:?}: {states} states");
    assert!(
        is_cut_short(states) || expected.iter().all(|cause| causes.contains(cause)),
        "{causes:?}"
    );
}

/// Both followers have just sent their pre-votes.
const SUSPECTED: [(i64, GrayFault); 3] =
    [(3, GrayFault::Silence), (1, GrayFault::Drift(700)), (2, GrayFault::Drift(700))];

#[test]
fn a_pre_vote_is_safe_at_every_step() {
    let budget = Budget { leaps: 1, proposals: 1, reorderings: Some(1), ..IN_ORDER };
    explore_failover(&SUSPECTED, budget, &[SILENT]);
}

#[test]
fn a_hand_over_is_safe_at_every_step() {
    let budget = Budget { leaps: 1, proposals: 1, crashes: 1, ..IN_ORDER };
    let transferred = ElectionCause::SteppedDown(StepDownReason::Transferred(ServerId(1)));
    explore_failover(&[(1, GrayFault::Transfer)], budget, &[transferred]);
}

#[test]
fn an_acceptance_counts_for_one_leader_at_every_step() {
    let transferred = ElectionCause::SteppedDown(StepDownReason::Transferred(ServerId(1)));
    let budget = Budget { crashes: 2, losses: 1, ..IN_ORDER };
    explore_failover(&[(1, GrayFault::Transfer)], budget, &[transferred]);
}

#[test]
fn an_elected_server_yields_safely_at_every_step() {
    let budget = Budget { leaps: 1, crashes: 1, ..IN_ORDER };
    explore_failover(&[(2, GrayFault::Stall), (2, GrayFault::Transfer)], budget, &[STALLED]);
}

#[test]
fn any_gray_fault_is_safe_at_every_step() {
    let budget = Budget { gray_faults: 1, leaps: 1, proposals: 1, ..IN_ORDER };
    explore_failover(&[(1, GrayFault::LEAP)], budget, &[SILENT]);
}

#[cfg(rookeeper_mutants)]
#[test]
#[should_panic = "a deposed leader is confirmed"]
fn a_confirmation_without_a_quorum_is_found() {
    base::plant(Some(base::Mutant::SyncUnconfirmed));
    explore_failover(&SUSPECTED, Budget { leaps: 1, ..IN_ORDER }, &[]);
}

/// Explores an ensemble whose leader is cut off with one learner, and is replaced by the others.
fn explore_minority(voters: i64, observers: i64) -> usize {
    let mut cluster = Cluster::new(voters, observers, FAST);
    let servers: Vec<_> = (1..=voters + observers).rev().map(ServerId).collect();
    servers.iter().for_each(|id| cluster.act(Action::Start(*id)));
    settle(&mut cluster);
    while cluster.leaders.is_empty() {
        servers.iter().for_each(|id| cluster.inject(*id, GrayFault::Drift(100)));
        settle(&mut cluster);
    }

    // The observer, if there is one, has the highest id.
    let leader = cluster.leaders.values().next().copied().expect("an epoch is established");
    let learners: Vec<_> = servers.into_iter().filter(|id| *id != leader).collect();
    for id in [leader, learners[0]] {
        cluster.inject(id, GrayFault::Silence);
    }
    while cluster.leaders.len() < 2 {
        learners[1..].iter().for_each(|id| cluster.inject(*id, GrayFault::Drift(100)));
        settle(&mut cluster);
    }

    explore(cluster, Budget { proposals: 1, losses: 1, ..IN_ORDER })
}

#[test]
fn a_minority_confirms_no_forwarded_sync() {
    for (voters, observers) in [(5, 0), (3, 1)] {
        let states = explore_minority(voters, observers);
        assert!(states > 20, "{states}");
    }
}

#[cfg(rookeeper_mutants)]
#[test]
#[should_panic = "a late sync confirms a deposed leader"]
fn a_sync_that_a_minority_confirms_is_found() {
    base::plant(Some(base::Mutant::SyncUnconfirmed));
    explore_minority(5, 0);
}

#[test]
fn one_follower_confirms_its_sync_among_three_voters() {
    let cluster = established();
    let leader = cluster.leaders.values().next().expect("an epoch is established");
    let peer = cluster.servers[leader].peer.as_ref().expect("the leader runs");

    let confirming = (1..=4).map(ServerId).filter(|id| peer.is_confirmed_by(*id));
    let followers = (1..=3).map(ServerId).filter(|id| id != leader);
    assert!(confirming.eq(followers));
}
