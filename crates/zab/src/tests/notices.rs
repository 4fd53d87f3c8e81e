//! Commit at the follower: who gets a notice, and model checks of what follows one.

use std::iter::from_fn;
use std::vec::Vec;

use base::{ServerId, sample_or};

use super::cluster::{Action, Cluster};
use super::exhaustive::{Budget, SAMPLE_STATES, TIMING, explore, settle};
use super::gray_faults::GrayFault;
use super::reconfig::{line, list};
use crate::{ConfigChange, ConfigState, Effect, Input, Packet};

const FOLLOWER: ServerId = ServerId(1);
const OTHER: ServerId = ServerId(2);
const LEADER: ServerId = ServerId(3);

/// Starts the servers, which know ids unless they are in `java`, and commits one transaction. The
/// voter with the highest id leads.
fn start(mut cluster: Cluster, java: &[i64]) -> Cluster {
    let ids: Vec<_> = cluster.servers.keys().rev().copied().collect();
    for id in &ids {
        cluster.servers.get_mut(id).unwrap().knows_ids = !java.contains(&id.0);
        cluster.act(Action::Start(*id));
    }

    let serves = |cluster: &Cluster, id| cluster.servers[id].peer.as_ref()?.serving_epoch();
    settle(&mut cluster);
    while let Some(id) = ids.iter().find(|id| serves(&cluster, id).is_none()) {
        cluster.act(Action::PassTime(*id));
        settle(&mut cluster);
    }

    cluster.act(Action::Propose(leader_of(&cluster)));
    settle(&mut cluster);
    assert_eq!(cluster.committed.len(), 1);
    cluster
}

fn leader_of(cluster: &Cluster) -> ServerId {
    *cluster.leaders.values().last().expect("an epoch is established")
}

fn voters(count: i64) -> Cluster {
    let mut cluster = start(Cluster::new(count, 0, TIMING), &[]);
    cluster.keeps_quorum_of_copies = true;
    cluster
}

/// The servers that get a notice if the leader logs a proposal before any other does.
fn noticed(cluster: &Cluster) -> Vec<i64> {
    let mut leader = cluster.servers[&leader_of(cluster)].peer.clone().unwrap();
    let zxid = leader.propose(0, 7).unwrap();
    leader.handle(0, Input::Persisted(leader.history().position(zxid)));

    let receiver = |effect| match effect {
        Effect::Send(to, Packet::Logged(logged)) if logged == zxid => Some(to.0),
        _ => None,
    };
    from_fn(|| leader.poll_effect()).filter_map(receiver).collect()
}

#[test]
fn only_a_follower_that_is_a_quorum_with_the_leader_gets_a_notice() {
    for (voters, observers, java, expected) in [
        (2, 0, &[][..], &[1][..]),
        (3, 0, &[], &[1, 2]),
        (3, 1, &[], &[1, 2]),
        (3, 0, &[1], &[2]),
        (4, 0, &[], &[]),
        (5, 0, &[], &[]),
    ] {
        let cluster = start(Cluster::new(voters, observers, TIMING), java);
        assert_eq!(noticed(&cluster), expected, "{voters} voters, {observers} observers, {java:?}");
    }
}

#[test]
fn a_follower_gets_no_notice_under_an_oracle_or_as_an_observer_master() {
    let mut with_oracle = Cluster::new(2, 0, TIMING);
    with_oracle.has_oracle = true;
    let mut with_masters = Cluster::new(3, 0, TIMING);
    with_masters.observer_masters = Some(1);

    for cluster in [with_oracle, with_masters] {
        assert_eq!(noticed(&start(cluster, &[])), [0; 0]);
    }
}

#[test]
fn a_follower_gets_no_notice_during_a_change() {
    let mut cluster = Cluster::new(3, 0, TIMING);
    for server in cluster.servers.values_mut() {
        server.config = Some(ConfigState::dynamic(list([1, 2, 3]).into()));
    }
    let mut cluster = start(cluster, &[]);
    assert_eq!(noticed(&cluster), [1, 2]);

    // Both configurations have the same voters, so the commit rule alone would allow a notice.
    let joining = line(4, "observer");
    let change = ConfigChange { joining: &joining, ..ConfigChange::default() };
    cluster.reconfigure(LEADER, &change).unwrap();
    assert_eq!(noticed(&cluster), [0; 0]);

    settle(&mut cluster);
    assert_eq!(noticed(&cluster), [1, 2]);
}

/// Three voters, of which `FOLLOWER` has received a proposal and its notice. `OTHER` hears nothing,
/// until the search heals it.
fn after_a_notice() -> Cluster {
    let mut cluster = voters(3);
    cluster.inject(OTHER, GrayFault::Silence);

    let deliver = Action::Deliver(LEADER, FOLLOWER);
    for action in [Action::Propose(LEADER), Action::Write(LEADER), deliver, deliver] {
        cluster.act(action);
    }
    assert_eq!(cluster.committed.len(), 1, "a notice alone has committed");
    cluster
}

/// As [`after_a_notice`], and `FOLLOWER` has committed the proposal. Its ACK is in flight.
fn ahead_of_the_leader() -> Cluster {
    let mut cluster = after_a_notice();
    cluster.act(Action::Write(FOLLOWER));

    let committed = |id| cluster.servers[id].peer.as_ref().unwrap().history().committed();
    assert_eq!(committed(&FOLLOWER), committed(&LEADER).next());
    cluster
}

#[test]
fn a_follower_that_returns_keeps_its_commit_and_gets_no_commit_of_it() {
    for returns_as_java in [false, true] {
        let mut cluster = ahead_of_the_leader();
        cluster.act(Action::Crash(FOLLOWER));
        cluster.servers.get_mut(&FOLLOWER).unwrap().knows_ids = !returns_as_java;
        cluster.act(Action::Start(FOLLOWER));
        cluster.handle(FOLLOWER, Input::Unreachable(OTHER));

        let mut received = Vec::new();
        while let Some(action) = cluster.in_flight().first().copied() {
            if action == Action::Deliver(LEADER, FOLLOWER) {
                received.extend(cluster.next_packet(LEADER, FOLLOWER));
            }
            cluster.act(action);
        }

        let (last, _) = cluster.committed[1];
        assert!(received.contains(&Packet::Diff(last)), "{received:?}");
        assert!(received.contains(&Packet::UpToDate), "{received:?}");
        assert!(!received.contains(&Packet::Commit(last)), "{received:?}");
        assert_eq!(cluster.servers[&LEADER].peer.as_ref().unwrap().history().committed(), last);
    }
}

fn assert_explored(cluster: Cluster, budget: Budget) {
    let states = explore(cluster, budget);
    std::println!("{budget:?}: {states} states");
    assert!(states > sample_or(SAMPLE_STATES, 5_000), "{states}");
}

/// Events in order, with this many exceptions.
const fn reordered(count: u8) -> Budget {
    Budget { reorderings: Some(count), ..Budget::NOTHING }
}

#[test]
fn notices_are_safe_in_every_order() {
    assert_explored(voters(3), Budget { proposals: 3, ..Budget::NOTHING });
}

#[test]
fn notices_are_safe_with_a_crash_and_a_loss_at_every_step() {
    assert_explored(voters(3), Budget { proposals: 2, crashes: 1, losses: 1, ..reordered(1) });
}

/// `ROOKEEPER_WIDE_CHECK` adds a proposal and a timeout.
#[test]
fn a_commit_on_a_notice_is_safe_at_every_step() {
    let wide = u8::from(std::env::var("ROOKEEPER_WIDE_CHECK").is_ok());
    let budget = Budget { crashes: 2, proposals: wide, timeouts: wide, ..reordered(1) };

    for returns_as_java in [false, true] {
        let mut cluster = ahead_of_the_leader();
        cluster.servers.get_mut(&FOLLOWER).unwrap().knows_ids = !returns_as_java;
        assert_explored(cluster, budget);
    }
}

/// The follower rejoins while the proposal still waits for its disk.
#[test]
fn a_log_that_returns_counts_only_once_it_is_durable_at_every_step() {
    let mut cluster = after_a_notice();
    cluster.inject(FOLLOWER, GrayFault::Stall);
    cluster.act(Action::CutLinks(FOLLOWER));
    assert_explored(cluster, Budget { crashes: 1, losses: 1, timeouts: 1, ..reordered(1) });
}

#[test]
fn five_voters_commit_with_three_logs_at_every_step() {
    assert_explored(voters(5), Budget { proposals: 2, ..reordered(3) });
}

/// The follower crashes after its commit. Then the leader crashes for good, at any later
/// point, and the other two elect a leader.
fn lose_the_leader_after_each_event() {
    let mut cluster = ahead_of_the_leader();
    cluster.keeps_quorum_of_copies = false;
    cluster.act(Action::Crash(FOLLOWER));
    cluster.act(Action::Start(FOLLOWER));

    while let Some(action) = cluster.in_flight().first().copied() {
        cluster.act(action);

        let mut rest = cluster.clone();
        rest.act(Action::Crash(LEADER));
        rest.inject(OTHER, GrayFault::Heal);
        for id in [FOLLOWER, OTHER].repeat(10) {
            settle(&mut rest);
            rest.act(Action::PassTime(id));
        }
        assert_ne!(leader_of(&rest), LEADER);
    }
}

#[test]
fn a_commit_on_a_notice_outlasts_the_follower_and_then_the_leader() {
    lose_the_leader_after_each_event();
}

#[cfg(rookeeper_mutants)]
#[test]
#[should_panic = "commit"]
fn a_truncation_of_a_noticed_proposal_loses_a_write() {
    base::plant(Some(base::Mutant::NoticedTailTruncated));
    lose_the_leader_after_each_event();
}
