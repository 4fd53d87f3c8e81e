//! Which election and quorum metrics each event moves, by role. Apache ZooKeeper and Rookeeper go
//! through the same events, and must both meet the same expectations.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use harness::admin::DEADLINE;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::{JAVA, Kind, Release, Settings, Status, wait_until};
use wire::CreateMode;

const OBSERVER: Id = 4;

/// The metrics that are compared. `syncs` is `diff_count` and `snap_count`, and `inflight_syncs`
/// is their `inflight_*`, because the choice between DIFF and SNAP is not the metrics'.
const COMPARED: &str = "looking_count election_time unavailable_time leader_unavailable_time \
    follower_sync_time observer_sync_time quit_leading_due_to_disloyal_voter syncs inflight_syncs \
    revalidate_count proposal_count commit_count quorum_ack_latency ack_latency proposal_latency \
    proposal_ack_creation_latency learner_proposal_received_count learner_commit_received_count \
    commit_propagation_latency";

const BEGINS_TO_LEAD: &str =
    "looking_count election_time unavailable_time leader_unavailable_time syncs inflight_syncs";
const BEGINS_TO_FOLLOW: &str = "looking_count election_time unavailable_time follower_sync_time";
const BEGINS_TO_OBSERVE: &str = "looking_count unavailable_time observer_sync_time";
const SYNCS_A_LEARNER: &str = "syncs inflight_syncs";

const LEADS_A_WRITE: &str =
    "proposal_count commit_count quorum_ack_latency ack_latency proposal_ack_creation_latency";
const FOLLOWS_A_WRITE: &str = "learner_proposal_received_count learner_commit_received_count \
    proposal_latency proposal_ack_creation_latency commit_propagation_latency";
const OBSERVES_A_WRITE: &str = "learner_commit_received_count commit_propagation_latency";

/// The value of each counter, and the number of samples of each summary.
type Counts = BTreeMap<&'static str, u64>;

fn read_counts(ensemble: &Ensemble, id: Id) -> Result<Counts> {
    let mut counts = Counts::new();
    for (key, value) in Status::mntr(ensemble.addr(id))?.rows() {
        let name = match key.trim_start_matches("zk_").trim_start_matches("cnt_") {
            "diff_count" | "snap_count" => "syncs",
            "inflight_diff_count" | "inflight_snap_count" => "inflight_syncs",
            "1_ack_latency" | "2_ack_latency" | "3_ack_latency" => "ack_latency",
            name => name,
        };
        if let Some(name) = COMPARED.split_whitespace().find(|it| *it == name) {
            *counts.entry(name).or_default() += value.parse::<u64>()?;
        }
    }
    Ok(counts)
}

/// Three voters and an observer, with each member's counts after the last event.
struct Scenario {
    ensemble: Ensemble,
    before: BTreeMap<Id, Counts>,
}

impl Scenario {
    /// Waits until exactly these metrics have moved since the last call. On the members that are
    /// not listed and run, none may have.
    fn expect(&mut self, event: &str, expected: &[(Id, &str)]) -> Result<()> {
        let mut ids = self.ensemble.ids();
        ids.retain(|id| self.ensemble[*id].is_running());
        self.ensemble.wait_until_serving(&ids)?;

        for id in ids {
            let names = expected.iter().filter(|it| it.0 == id);
            let names = BTreeSet::from_iter(names.flat_map(|it| it.1.split_whitespace()));
            let before = self.before.remove(&id).unwrap_or_default();

            let mut moved = BTreeSet::new();
            let waited = wait_until("the expected metrics have moved", DEADLINE, || {
                let now = read_counts(&self.ensemble, id)?;
                let has_moved = |name: &&str| now[name] > before.get(name).copied().unwrap_or(0);
                moved = now.keys().copied().filter(has_moved).collect();
                self.before.insert(id, now);
                Ok(moved == names)
            });
            waited.with_context(|| {
                let mode = self.ensemble.mode(id).unwrap_or_default();
                format!("{event}: the {mode} moved {moved:?} instead of {names:?}")
            })?;
        }
        Ok(())
    }

    fn kill(&mut self, id: Id) -> Result<()> {
        self.before.remove(&id);
        self.ensemble[id].kill9()
    }

    /// What a transaction moves on each member.
    fn of_transaction(&self) -> Result<Vec<(Id, &'static str)>> {
        let leader = self.ensemble.leader()?;
        let of_voter = |id| (id, if id == leader { LEADS_A_WRITE } else { FOLLOWS_A_WRITE });
        Ok(vec![of_voter(1), of_voter(2), of_voter(3), (OBSERVER, OBSERVES_A_WRITE)])
    }

    /// Returns the new leader.
    fn expect_election(&mut self, event: &str) -> Result<Id> {
        let leader = self.ensemble.leader()?;
        let of_voter = |id| (id, if id == leader { BEGINS_TO_LEAD } else { BEGINS_TO_FOLLOW });
        self.expect(
            event,
            &[of_voter(1), of_voter(2), of_voter(3), (OBSERVER, BEGINS_TO_OBSERVE)],
        )?;
        Ok(leader)
    }
}

/// By default, Java samples `ack_latency` for only one transaction in a thousand (C-237).
fn settings(folder: &Path) -> Settings {
    let settings = Settings::new(folder).line("maxSessionTimeout=600000");
    settings.property("zookeeper.leader.ackLoggingFrequency=1")
}

fn go_through_the_events(kind: Kind) -> Result<()> {
    let builder = Ensemble::of(&vec![kind.clone(); 4]).observers(1).settings(settings);
    let mut scenario = Scenario { ensemble: builder.start()?, before: BTreeMap::new() };
    let leader = scenario.expect_election("the first start")?;
    let follower = leader % 3 + 1;

    let session = Session::open(scenario.ensemble.addr(OBSERVER), 600_000)?;
    scenario.expect("a new session", &scenario.of_transaction()?)?;

    let mut session = session.reconnect(scenario.ensemble.addr(follower % 3 + 1))?;
    let mut of_move = vec![(leader, "revalidate_count")];
    // Rookeeper orders a session's move by a transaction (C-129).
    if matches!(kind, Kind::Rookeeper(_)) {
        of_move.extend(scenario.of_transaction()?);
    }
    scenario.expect("a session that moves", &of_move)?;

    for (learner, begins) in [(follower, BEGINS_TO_FOLLOW), (OBSERVER, BEGINS_TO_OBSERVE)] {
        scenario.kill(learner)?;
        session.create("/n", b"", CreateMode::PersistentSequential)?;
        scenario.expect("a write", &scenario.of_transaction()?)?;

        scenario.ensemble[learner].restart()?;
        scenario.expect("a learner's restart", &[(leader, SYNCS_A_LEARNER), (learner, begins)])?;
    }
    drop(session);

    scenario.kill(leader)?;
    let old_leader = leader;
    let leader = scenario.expect_election("the leader's kill")?;
    scenario.ensemble[old_leader].restart()?;
    scenario.expect("its return", &[(leader, SYNCS_A_LEARNER), (old_leader, BEGINS_TO_FOLLOW)])?;

    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    followers.iter().try_for_each(|id| scenario.kill(*id))?;
    scenario.ensemble.wait_until_not_serving(&[leader, OBSERVER])?;
    scenario.ensemble[followers[0]].restart()?;
    scenario.expect_election("a lost quorum").map(drop)
}

#[test]
fn each_role_moves_the_metrics_that_it_moves_in_java() -> Result<()> {
    go_through_the_events(Kind::rookeeper())
}

#[test]
fn java_3_9_meets_the_expectations() -> Result<()> {
    go_through_the_events(JAVA)
}

#[test]
fn java_3_10_meets_the_expectations() -> Result<()> {
    go_through_the_events(Kind::Java(Release::V3_10))
}
