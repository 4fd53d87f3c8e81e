//! Changes of the membership: by reconfiguration, and by rolling restart.

use std::format;
use std::string::String;
use std::vec::Vec;

use base::{ServerId, sample_or};

use super::cluster::{Action, Cluster};
use super::random::{Run, TIMING};
use crate::{ConfigChange, ConfigState, Peer, QuorumConfig, ReconfigError};

pub(super) fn line(id: i64, role: &str) -> String {
    format!("server.{id}=h{id}:1:2:{role};3")
}

pub(super) fn members(ids: impl IntoIterator<Item = i64>) -> String {
    ids.into_iter().map(|id| line(id, "participant")).collect::<Vec<_>>().join(",")
}

pub(super) fn list(ids: impl IntoIterator<Item = i64>) -> QuorumConfig {
    QuorumConfig::parse(&members(ids).replace(',', "\n")).unwrap()
}

impl Run {
    /// Voters 1 to 3 with a leader, and joiners up to `servers` that follow without a vote.
    fn with_joiners(seed: u64, servers: i64) -> Run {
        let mut run = Run::of_three(seed, TIMING);
        run.cluster = Cluster::new(servers, 0, TIMING);
        for id in 1..=servers {
            run.restart(id, ConfigState::dynamic(list([1, 2, 3, id]).into()));
            if id >= 3 {
                run.converge();
            }
        }
        run
    }

    pub(super) fn restart(&mut self, id: i64, config: ConfigState) {
        self.cluster.act(Action::Crash(ServerId(id)));
        self.cluster.servers.get_mut(&ServerId(id)).unwrap().config = Some(config);
        self.cluster.act(Action::Start(ServerId(id)));
    }

    pub(super) fn converge(&mut self) {
        for _ in 0..150 {
            self.settle();
            self.pass_time();
        }
        self.settle();
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = &Peer<u32>> {
        self.cluster.servers.values().filter_map(|server| server.peer.as_ref())
    }

    pub(super) fn leaders(&self) -> Vec<i64> {
        self.peers().filter(|peer| peer.leading_epoch().is_some()).map(|peer| peer.id().0).collect()
    }

    pub(super) fn change_to(&mut self, members: &str) -> Result<(), ReconfigError> {
        let change = ConfigChange { members: Some(members), ..ConfigChange::default() };
        self.cluster.reconfigure(ServerId(self.leaders()[0]), &change)
    }

    /// Asserts that all running servers follow one leader, and get its next transaction.
    pub(super) fn assert_one_history(&mut self, seed: u64) {
        let [leader] = self.leaders()[..] else { panic!("seed {seed}: {:#?}", self.cluster) };
        let committed = self.cluster.committed.len();
        self.cluster.act(Action::Propose(ServerId(leader)));
        self.settle();
        assert_eq!(self.cluster.committed.len(), committed + 1, "seed {seed}");
        for (id, server) in self.cluster.servers.iter().filter(|(_, it)| it.peer.is_some()) {
            let is_current = server.state == self.cluster.committed;
            assert!(is_current, "seed {seed}: {id:?} lags: {:#?}", self.cluster);
        }
    }

    fn assert_voters(&self, ids: impl IntoIterator<Item = i64>) {
        let expected = list(ids).quorum;
        for peer in self.peers() {
            assert_eq!((&peer.config().quorum, &peer.membership().pending), (&expected, &None));
        }
    }
}

#[test]
fn the_first_leader_gives_the_configuration_a_version() {
    let run = Run::with_joiners(1, 4);
    run.assert_voters(1..=3);
    assert!(run.peers().all(|peer| peer.config().version.0 == 1 << 32));
}

#[test]
fn adding_and_removing_followers_keeps_the_epoch() {
    let mut run = Run::with_joiners(1, 5);
    let leader = run.leaders()[0];
    for voters in [Vec::from([1, 2, 3, 4, 5]), Vec::from([leader, 4, 5])] {
        run.change_to(&members(voters.clone())).unwrap();
        assert_eq!(run.change_to(&members(1..=3)), Err(ReconfigError::InProgress));
        run.settle();
        run.assert_voters(voters);
    }
    run.assert_one_history(1);
    assert_eq!(run.cluster.leaders.len(), 1);
}

#[test]
fn a_change_needs_a_synchronized_quorum_of_followers() {
    let mut run = Run::with_joiners(1, 4);
    run.change_to(&format!("{},{}", members(1..=3), line(4, "observer"))).unwrap();
    run.settle();
    let leader = run.leaders()[0];
    for voters in [[leader, 4], [leader, 9]] {
        assert_eq!(run.change_to(&members(voters)), Err(ReconfigError::NoQuorum));
    }
}

#[test]
fn a_removed_leader_names_a_successor_that_leads_without_an_election() {
    let mut run = Run::with_joiners(1, 4);
    let start_ms = run.cluster.now_ms;
    run.change_to(&members([4])).unwrap();
    run.settle();
    assert_eq!((run.leaders(), run.cluster.now_ms), ([4].into(), start_ms));
    run.converge();
    run.assert_voters([4]);
    run.assert_one_history(1);
}

/// The leader drops the writes that arrive while the change is pending, and its caller has given
/// them zxids. So the epoch cannot go on.
#[test]
fn a_sole_voter_that_changes_its_port_begins_a_new_epoch() {
    let mut run = Run::with_joiners(1, 3);
    let leader = run.leaders()[0];
    for members in [members([leader]), format!("server.{leader}=h{leader}:7:2:participant;3")] {
        run.change_to(&members).unwrap();
        run.converge();
    }
    assert_eq!(run.cluster.leaders.len(), 2);
    run.assert_one_history(1);
}

/// The old leader is a quorum of the old configuration alone. It has saved the change but not
/// logged it, so the only follower that has logged it must lead. Another follower knows nothing of
/// it.
#[test]
fn a_change_that_only_one_follower_has_logged_does_not_stall_the_election() {
    for (seed, has_no_weight) in (0..20).zip([false, true].into_iter().cycle()) {
        let mut run = Run::with_joiners(seed, 3);
        let leader = ServerId(run.leaders()[0]);
        let [logger, other] = [leader.0 % 3 + 1, (leader.0 + 1) % 3 + 1];
        let weights =
            format!("{},group.1=1:2:3,weight.{logger}=0,weight.{other}=0", members(1..=3));
        run.change_to(&if has_no_weight { weights } else { members([leader.0]) }).unwrap();
        run.converge();
        run.change_to(&members([logger, other])).unwrap();
        let logger = ServerId(logger);
        let (saves, receives) = (Action::Write(logger), Action::Deliver(leader, logger));
        for action in [Action::Write(leader), receives, saves, saves, Action::Crash(leader)] {
            run.cluster.act(action);
        }
        run.converge();
        run.start(&[leader.0]);
        run.converge();
        run.assert_one_history(seed);
        // No epoch was lost to an attempt of the old leader.
        let epochs: Vec<u32> = run.cluster.leaders.keys().map(|epoch| epoch.0).collect();
        assert_eq!(epochs, [1, 2], "seed {seed}");
    }
}

/// A joiner that restarts with its initial list votes for itself, until it learns the configuration.
/// A voter with the pending change must not keep that vote alive.
#[test]
fn the_first_vote_of_a_joiner_that_has_missed_the_change_does_not_stall_the_election() {
    for seed in 0..60 {
        let mut run = Run::with_joiners(seed, 6);
        let leader = run.leaders()[0];
        run.change_to(&members([leader])).unwrap();
        run.settle();
        // This joiner lags, so it supports the vote and keeps it alive in later rounds.
        run.crash(ServerId(5));
        run.commit(1);
        run.change_to(&members(4..=6)).unwrap();
        run.cluster.act(Action::Write(ServerId(leader)));
        (1..=6).for_each(|id| run.cluster.act(Action::Crash(ServerId(id))));
        (4..=6).for_each(|id| run.restart(id, ConfigState::dynamic(list([leader, id]).into())));
        run.start(&[leader]);
        run.converge();
        run.assert_one_history(seed);
    }
}

/// Only the leader has saved the change, and no server has logged it. The old quorum needs a voter
/// that knows nothing of it, and so ignores the candidates that only the change lets lead.
#[test]
fn a_change_that_no_server_has_logged_does_not_stall_the_election() {
    for (seed, has_no_weight) in (0..40).zip([false, true].into_iter().cycle()) {
        let mut run = Run::with_joiners(seed, 4);
        let old = match has_no_weight {
            true => format!("{},group.1=1:2:3,weight.3=0", members(1..=3)),
            false => members(1..=2),
        };
        run.change_to(&old).unwrap();
        run.converge();
        let leader = run.await_leader();
        run.change_to(&members(1..=4)).unwrap();
        run.cluster.act(Action::Write(leader));
        if has_no_weight {
            run.cluster.act(Action::Deliver(leader, ServerId(3)));
            run.cluster.act(Action::Write(ServerId(3)));
        }
        (1..=4).for_each(|id| run.cluster.act(Action::Crash(ServerId(id))));
        run.start(&[leader.0, 3]);
        run.restart(4, ConfigState::dynamic(list([1, 2, 4]).into()));
        run.settle();
        run.start(&[3 - leader.0]);
        run.converge();
        run.assert_one_history(seed);
    }
}

#[test]
fn the_old_quorum_alone_does_not_serve_while_a_change_is_pending() {
    let mut run = Run::with_joiners(1, 6);
    run.change_to(&members(4..=6)).unwrap();
    (4..=6).for_each(|id| run.cluster.act(Action::Crash(ServerId(id))));
    run.converge();
    assert_eq!(run.leaders(), [0; 0]);
    (4..=5).for_each(|id| run.cluster.act(Action::Start(ServerId(id))));
    run.converge();
    run.assert_voters(4..=6);
    run.assert_one_history(1);
}

#[test]
fn random_changes_among_faults_keep_one_history() {
    let mut changes = 0;
    for seed in 0..sample_or(6, 150) {
        let mut run = Run::with_joiners(seed, 6);
        for _ in 0..40 {
            let roles = ["participant", "participant", "observer"];
            let lines = (1..=6).filter_map(|id| {
                Some(line(id, roles.get(usize::try_from(run.prng.below(5)).unwrap())?))
            });
            let members = lines.collect::<Vec<_>>().join(",");
            if !run.leaders().is_empty() {
                changes += usize::from(run.change_to(&members).is_ok());
            }
            let steps = run.prng.below(400);
            run.run_with_faults(usize::try_from(steps).unwrap(), false);
            let id = run.any_server();
            run.cluster.act(Action::Start(id));
        }
        (1..=6).for_each(|id| run.cluster.act(Action::Start(ServerId(id))));
        (0..4).for_each(|_| run.converge());
        run.assert_one_history(seed);
        let first = run.peers().next().unwrap().membership();
        assert!(run.peers().all(|peer| peer.membership() == first), "seed {seed}");
    }
    assert!(changes > sample_or(40, 1000), "{changes} changes");
}

/// A leader that restarts first has a quorum of the new list with the two new servers, while the
/// two other old servers have a quorum of the old list.
#[test]
fn growth_by_rolling_restart_never_has_two_leaders() {
    for seed in 0..60 {
        let mut run = Run::of_three(seed, TIMING);
        run.cluster = Cluster::new(5, 0, TIMING);
        (1..=3).for_each(|id| run.restart(id, list(1..=3).into()));
        run.converge();
        let mut order = Vec::from([4, 5, 3, 2, 1]);
        while !order.is_empty() {
            let next = if seed == 0 { 0 } else { run.prng.below(order.len() as u64) };
            run.restart(order.remove(usize::try_from(next).unwrap()), list(1..=5).into());
            run.converge();
            let leaders = run.leaders();
            assert!(leaders.len() <= 1, "seed {seed}: {leaders:?} lead");
            // The new list needs three running servers that count each other's votes.
            if !order.contains(&4) && !order.contains(&5) {
                run.assert_one_history(seed);
            }
        }
    }
}

#[test]
fn shrinking_to_the_survivors_works_once_each_has_the_new_list() {
    let mut run = Run::of_three(1, TIMING);
    run.cluster = Cluster::new(5, 0, TIMING);
    (1..=5).for_each(|id| run.restart(id, list(1..=5).into()));
    run.converge();
    (3..=5).for_each(|id| run.cluster.act(Action::Crash(ServerId(id))));
    run.restart(2, list(1..=2).into());
    run.converge();
    assert_eq!(run.leaders(), [0; 0]);
    run.restart(1, list(1..=2).into());
    run.converge();
    run.assert_one_history(1);
}

impl Run {
    /// Runs the events in flight, except those that are held.
    fn settle_without(&mut self, held: &[Action]) {
        while let Some(action) = self.cluster.in_flight().iter().find(|it| !held.contains(it)) {
            self.cluster.act(*action);
        }
    }
}

#[test]
fn a_leader_that_succeeds_itself_at_a_new_port_starts_a_new_epoch() {
    let mut run = Run::with_joiners(1, 3);
    let leader = run.leaders()[0];
    run.change_to(&format!("server.{leader}=h{leader}:7:8")).unwrap();
    run.converge();
    assert_eq!((run.leaders(), run.cluster.leaders.len()), ([leader].into(), 2));
}

/// The leader has crashed during a change, and only joiner 4 has its last commit.
fn with_joiner_ahead() -> Run {
    let mut run = Run::with_joiners(1, 5);
    let leader = ServerId(run.leaders()[0]);
    let old: Vec<ServerId> = (1..=3).map(ServerId).filter(|id| *id != leader).collect();
    run.change_to(&members([leader.0, 4, 5])).unwrap();
    run.cluster.act(Action::Propose(leader));
    // One old follower gets only the change, and the other nothing. No commit arrives.
    run.cluster.act(Action::Deliver(leader, old[0]));
    (0..2).for_each(|_| run.cluster.act(Action::Deliver(leader, ServerId(4))));
    run.settle_without(&[1, 2, 3, 4, 5].map(|id| Action::Deliver(leader, ServerId(id))));
    assert_eq!(run.cluster.committed.len(), 2);
    run.cluster.act(Action::Crash(leader));
    run
}

#[test]
fn a_joiner_with_commits_that_all_old_voters_lack_becomes_the_leader() {
    let mut run = with_joiner_ahead();
    run.converge();
    assert_eq!((run.leaders(), run.cluster.leaders.len()), ([4].into(), 2));
    run.assert_one_history(1);
}

/// A container writes its configuration anew at each start, which discards the pending one.
#[test]
fn a_joiner_that_restarts_with_its_first_list_recovers_the_change_in_its_log() {
    let mut run = with_joiner_ahead();
    run.restart(4, ConfigState::dynamic(list(1..=4).into()));
    run.converge();
    assert_eq!(run.leaders(), [4]);
    run.assert_one_history(1);
}

#[test]
fn a_leader_with_the_new_list_also_commits_on_a_quorum_of_the_old_list() {
    let mut run = Run::of_three(1, TIMING);
    run.cluster = Cluster::new(5, 0, TIMING);
    (1..=2).for_each(|id| run.restart(id, list(1..=3).into()));
    (3..=5).for_each(|id| run.restart(id, list(1..=5).into()));
    run.converge();
    assert_eq!(run.leaders(), [3]);
    run.cluster.act(Action::Propose(ServerId(3)));
    run.settle_without(&[1, 2].map(|id| Action::Deliver(ServerId(3), ServerId(id))));
    assert_eq!(run.cluster.committed, []);
    (1..=2).for_each(|id| run.cluster.act(Action::Crash(ServerId(id))));
    assert_eq!(run.cluster.committed.len(), 1, "the old list stops an established leader");
}
