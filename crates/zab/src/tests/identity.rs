//! Ensembles get an id, keep the data of others out, and keep no member of their own out (C-150).

use std::collections::BTreeSet;
use std::format;
use std::string::ToString;
use std::sync::Arc;
use std::vec::Vec;

use base::{Epoch, ServerId, Zxid, sample_or};

use super::cluster::{Action, Cluster};
use super::known_faults::in_any_order;
use super::random::{Run, TIMING};
use super::reconfig::list;
use crate::{
    ConfigState, EnsembleId, Identity, IdentityReport, Input, Membership, Notification, Obstacle,
    QuorumConfig, State, StoredIdentity, Vote,
};

const OTHER: EnsembleId = EnsembleId(0xabcd);

/// A history that is longer and newer than any that these tests write.
const NEWER: (u32, &[(i64, i64)]) = (9, &[(1, 1), (1, 2), (9, 1)]);

/// A history whose zxids these tests also use.
const OLDER: (u32, &[(i64, i64)]) = (1, &[(1, 1)]);

fn stored(is_committed: bool) -> Option<StoredIdentity> {
    let identity = Identity { id: OTHER, is_committed, is_clone: false };
    Some(StoredIdentity { identity, epoch: Epoch::ZERO, fork: crate::Fork::default() })
}

fn cloned() -> Option<StoredIdentity> {
    let identity = Identity { id: OTHER, is_committed: true, is_clone: true };
    Some(StoredIdentity { identity, epoch: Epoch::MAX, fork: crate::Fork::default() })
}

impl Run {
    /// Starts servers of this release, or servers that know no ids.
    pub(super) fn start_as(&mut self, ids: &[i64], knows_ids: bool) {
        for id in ids.iter().copied().map(ServerId) {
            self.crash(id);
            self.cluster.servers.get_mut(&id).unwrap().knows_ids = knows_ids;
        }
        self.start(ids);
    }

    fn set_volume(
        &mut self,
        id: i64,
        data: (u32, &[(i64, i64)]),
        identity: Option<StoredIdentity>,
    ) {
        self.crash(ServerId(id));
        self.cluster.set_disk(id, data.0, data.1);
        self.cluster.servers.get_mut(&ServerId(id)).unwrap().identity = identity;
    }

    fn committed_id(&self, id: ServerId) -> Option<EnsembleId> {
        let identity = &self.cluster.servers[&id].identity.as_ref()?.identity;
        identity.is_committed.then_some(identity.id)
    }

    /// Asserts that all servers serve, and have stored the same committed id.
    fn await_common_id(&mut self) -> EnsembleId {
        self.await_leader();
        self.pass_ms(TIMING.tick_ms);
        self.settle();
        let ids: BTreeSet<_> =
            self.cluster.servers.keys().map(|it| self.committed_id(*it)).collect();
        assert_eq!(ids.len(), 1, "{:#?}", self.cluster);
        ids.into_iter().flatten().next().expect("the ensemble has an id")
    }

    fn serves(&self, id: i64) -> bool {
        let peer = self.cluster.servers[&ServerId(id)].peer.as_ref();
        peer.is_some_and(|peer| peer.serving_epoch().is_some())
    }

    /// Starts server 3 beside 1 and 2, which have written. It must not disturb them, win their next
    /// election, or form a quorum with one of them.
    fn assert_third_stays_out(&mut self) {
        let (files, epochs) = (self.cluster.files(3), self.cluster.leaders.len());
        self.start_as(&[3], true);
        self.pass_ms(TIMING.init_ms);
        assert_eq!(self.cluster.leaders.len(), epochs, "the leader was deposed");
        assert!(self.cluster.servers[&ServerId(3)].peer.as_ref().unwrap().is_excluded());
        self.crash(ServerId(2));
        self.pass_ms(2 * TIMING.init_ms);
        assert_eq!(self.cluster.leaders.len(), epochs, "two ensembles formed one quorum");
        self.start(&[2]);
        self.run_holding_back(|_| false, |run| run.serves(1) && run.serves(2));
        self.pass_ms(TIMING.sync_ms);
        assert!(!self.serves(3));
        assert_eq!(self.cluster.files(3), files);
    }
}

/// Server 3 is down, and the wiped server 2 runs Java, which votes for the stale one at once.
#[test]
fn a_leader_awaits_every_voter_beside_an_empty_one_that_runs_java() {
    in_any_order(|run| {
        run.start_as(&[1, 2, 3], true);
        run.commit(1);
        run.await_common_id();
        run.crash(ServerId(1));
        run.commit(1);

        run.crash(ServerId(3));
        run.set_volume(2, (0, &[]), None);
        run.start_as(&[2], false);
        run.start(&[1]);
        run.pass_ms(3 * TIMING.init_ms);
        assert!(!run.serves(1), "the stale member serves");

        run.start(&[3]);
        run.commit(1);
        run.assert_converged();
    });
}

#[test]
fn a_wiped_server_that_an_old_vote_has_elected_excludes_no_member() {
    let (me, other) = (ServerId(1), ServerId(2));
    for has_data in [false, true] {
        let mut cluster = Cluster::new(2, 0, TIMING);
        cluster.set_disk(1, OLDER.0, OLDER.1);
        let server = cluster.servers.get_mut(&me).unwrap();
        (server.identity, server.knows_ids) = (stored(true), true);
        cluster.act(Action::Start(me));

        let report = IdentityReport { has_data, is_blank: true, ..IdentityReport::default() };
        let vote = Vote { epoch: Epoch(1), zxid: Zxid(1 << 32 | 2), leader: other };
        let notification = Notification { state: State::Leading, vote, round: 1 };
        cluster.handle(me, Input::Identified(other, Some(Arc::new(report))));
        cluster.handle(me, Input::Notified(other, notification));
        assert_eq!(cluster.servers[&me].peer.as_ref().unwrap().is_excluded(), has_data);
    }
}

#[test]
fn a_new_ensemble_has_an_id_and_an_empty_member_adopts_it() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        run.commit(1);
        let founded = run.committed_id(ServerId(1));
        run.set_volume(3, (0, &[]), stored(true));
        run.start_as(&[3], true);
        assert_eq!(Some(run.await_common_id()), founded);
    });
}

#[test]
fn a_member_with_another_id_stays_out() {
    for data in [NEWER, OLDER] {
        in_any_order(|run| {
            run.start_as(&[1, 2, 3], true);
            run.commit(2);
            run.set_volume(3, data, stored(true));
            run.commit(1);
            run.assert_third_stays_out();
        });
    }
}

/// The zxids of the volume are also the ensemble's, so a DIFF would continue its other data.
#[test]
fn data_without_an_id_is_replaced_by_a_snapshot() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        run.commit(2);
        run.set_volume(3, OLDER, None);
        run.start_as(&[3], true);
        run.await_common_id();
        assert_eq!(run.cluster.logged(ServerId(3)), run.cluster.logged(ServerId(1)));
    });
}

/// Server 3 has the newest data, and no id.
#[test]
fn data_without_an_id_can_win_an_election() {
    in_any_order(|run| {
        run.set_volume(1, OLDER, stored(true));
        run.set_volume(2, OLDER, stored(true));
        run.set_volume(3, NEWER, None);
        run.cluster.committed = run.cluster.logged(ServerId(3));
        run.start_as(&[1, 3], true);
        run.await_leader();
        run.start_as(&[2], true);
        assert_eq!(run.await_common_id(), OTHER);
        run.assert_converged();
    });
}

fn announce_loading(run: &mut Run, loader: ServerId, to: ServerId) {
    let loading = IdentityReport { is_loading: true, ..IdentityReport::default() };
    let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid::NONE, leader: loader };
    let abstention = Notification { state: State::Looking, vote, round: 0 };
    run.cluster.handle(to, Input::Identified(loader, Some(Arc::new(loading))));
    run.cluster.handle(to, Input::Notified(loader, abstention));
}

#[test]
fn an_empty_voter_waits_for_one_that_is_loading() {
    in_any_order(|run| {
        run.set_volume(1, OLDER, stored(true));
        run.start_as(&[1, 2], true);

        announce_loading(run, ServerId(3), ServerId(2));
        run.pass_ms(3 * TIMING.init_ms);

        assert!(run.cluster.leaders.is_empty(), "the stale member leads");
        let empty = run.cluster.servers[&ServerId(2)].peer.as_ref().unwrap();
        assert_eq!(empty.obstacle(), Some(Obstacle::AwaitsLoader(ServerId(3))));
    });
}

/// A power cut has let only the first leader store the first epoch. Its follower looks wiped (C-229).
#[test]
fn an_interrupted_first_epoch_waits_for_the_third_voter() {
    in_any_order(|run| {
        run.set_volume(2, (1, &[]), None);
        run.start_as(&[1, 2], true);
        run.pass_ms(3 * TIMING.init_ms);

        let empty = run.cluster.servers[&ServerId(1)].peer.as_ref().unwrap();
        assert_eq!(empty.obstacle(), Some(Obstacle::AwaitsWitness(ServerId(3))));
        run.start_as(&[3], true);
        run.await_common_id();
    });
}

/// C-243
#[test]
fn empty_voters_found_no_ensemble_without_a_voter_that_is_claimed_to_have_data() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        (1..=2).for_each(|id| run.cluster.handle(ServerId(id), Input::DataClaimed(ServerId(3))));
        run.pass_ms(3 * TIMING.init_ms);
        assert!(run.cluster.leaders.is_empty(), "an empty member leads");

        // The voter's own report overrides the claim.
        run.start_as(&[3], true);
        run.await_common_id();
    });
}

/// The report of a voter that is loading shows no data, and takes the place of the claim.
#[test]
fn empty_voters_found_no_ensemble_when_the_claimed_voter_begins_to_load() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        for id in [1, 2].map(ServerId) {
            run.cluster.handle(id, Input::DataClaimed(ServerId(3)));
            run.cluster.handle(id, Input::Unreachable(ServerId(3)));
        }
        run.pass_ms(3 * TIMING.init_ms);

        (1..=2).for_each(|id| announce_loading(run, ServerId(3), ServerId(id)));
        run.pass_ms(3 * TIMING.init_ms);
        assert!(run.cluster.leaders.is_empty(), "an empty member leads");

        // The loader closes its connections before it takes part in the election.
        (1..=2).for_each(|id| run.cluster.handle(ServerId(id), Input::Unreachable(ServerId(3))));
        run.pass_ms(3 * TIMING.init_ms);
        assert!(run.cluster.leaders.is_empty(), "an empty member leads after the load");
    });
}

#[test]
fn existing_data_gets_an_id_once_every_member_knows_ids() {
    in_any_order(|run| {
        run.start(&[1, 2, 3]);
        for id in 1..=3 {
            run.commit(1);
            run.pass_ms(TIMING.tick_ms);
            assert!((1..=3).all(|id| run.cluster.files(id).2.is_none()));
            run.start_as(&[id], true);
        }
        run.await_common_id();
    });
}

#[test]
fn a_restored_quorum_takes_the_id_of_the_member_that_returns() {
    in_any_order(|run| {
        [1, 2].into_iter().for_each(|id| run.set_volume(id, NEWER, None));
        run.set_volume(3, OLDER, stored(true));
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start_as(&[1, 2], true);
        run.commit(1);
        run.pass_ms(TIMING.init_ms);
        run.start_as(&[3], true);
        assert_eq!(run.await_common_id(), OTHER);
    });
}

#[test]
fn an_id_that_was_not_committed_keeps_no_member_out() {
    in_any_order(|run| {
        run.start_as(&[1, 2, 3], true);
        run.commit(2);
        run.crash(ServerId(3));
        run.cluster.servers.get_mut(&ServerId(3)).unwrap().identity = stored(false);
        run.commit(1);
        run.start(&[3]);
        assert_ne!(run.await_common_id(), OTHER);
    });
}

/// All members return to Java at once, and server 3 joins only then.
#[test]
fn a_member_that_joined_under_java_belongs() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        run.commit(1);
        let founded = run.committed_id(ServerId(1));
        run.start_as(&[1, 2, 3], false);
        for id in 1..=3 {
            run.commit(1);
            run.start_as(&[id], true);
        }
        assert_eq!(Some(run.await_common_id()), founded);
    });
}

/// Server 1 is down while server 2 returns to Java and server 3 joins.
#[test]
fn a_member_that_was_away_follows_a_leader_that_joined_under_java() {
    in_any_order(|run| {
        run.start_as(&[1, 2], true);
        run.commit(1);
        run.crash(ServerId(1));
        run.start_as(&[2, 3], false);
        run.commit(1);
        run.start_as(&[2, 3], false);
        run.commit(1);
        run.start(&[1]);
        run.assert_converged();
    });
}

#[test]
fn restored_voters_take_the_id_of_an_observer_that_a_follower_serves() {
    in_any_order(|run| {
        run.cluster = Cluster::new(3, 1, TIMING);
        run.cluster.observer_masters = Some(run.prng.bits());
        (1..=3).for_each(|id| run.set_volume(id, NEWER, None));
        run.set_volume(4, OLDER, stored(true));
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start_as(&[1, 2, 3], true);
        run.commit(1);
        run.pass_ms(TIMING.init_ms);
        run.start_as(&[4], true);
        assert_eq!(run.await_common_id(), OTHER);
    });
}

#[test]
fn a_clone_stays_out_of_an_original_without_an_id() {
    in_any_order(|run| {
        [1, 2].into_iter().for_each(|id| run.set_volume(id, OLDER, None));
        run.set_volume(3, NEWER, cloned());
        run.start_as(&[1, 2], true);
        run.await_leader();
        run.assert_third_stays_out();
    });
}

#[test]
fn a_clone_stays_out_of_an_original_that_runs_java() {
    in_any_order(|run| {
        [1, 2].into_iter().for_each(|id| run.set_volume(id, OLDER, None));
        run.set_volume(3, OLDER, cloned());
        run.start_as(&[1, 2], false);
        run.await_leader();

        let files = run.cluster.files(3);
        run.start_as(&[3], true);
        run.pass_ms(2 * TIMING.init_ms);
        assert_eq!((run.serves(3), run.cluster.files(3)), (false, files));
    });
}

#[test]
fn a_clone_returns_to_java_and_back_one_member_at_a_time() {
    in_any_order(|run| {
        (1..=3).for_each(|id| run.set_volume(id, OLDER, cloned()));
        run.cluster.committed = run.cluster.logged(ServerId(1));
        run.start_as(&[1, 2, 3], true);
        for knows_ids in [false, true] {
            for id in 1..=3 {
                run.commit(1);
                run.assert_converged();
                run.start_as(&[id], knows_ids);
            }
        }
        assert_eq!(run.await_common_id(), OTHER);
    });
}

#[test]
fn a_standalone_server_that_becomes_a_member_founds_an_ensemble() {
    in_any_order(|run| {
        run.set_volume(2, (0, &[(0, 1), (0, 2)]), None);
        run.set_volume(3, OLDER, stored(true));
        run.start_as(&[1, 2], true);
        run.await_leader();
        run.commit(1);
        run.assert_third_stays_out();
    });
}

/// Servers crash, lose their logs, and restart as either kind of server.
#[test]
fn no_member_is_kept_out_of_its_own_ensemble() {
    for seed in 0..sample_or(12, 300) {
        let mut run = Run::new(seed);
        let ids: Vec<i64> = run.cluster.servers.keys().map(|id| id.0).collect();
        run.cluster.observer_masters = (seed % 4 == 0).then_some(seed);
        let is_mixed = seed % 3 > 0;
        for _ in 0..20 {
            let (id, knows_ids) = (run.any_server(), !is_mixed || run.prng.below(3) > 0);
            if !is_mixed {
                run.cluster.servers.values_mut().for_each(|server| server.knows_ids = true);
            }
            run.start_as(&[id.0], knows_ids);
            let steps = run.prng.below(400).try_into().unwrap();
            run.run_with_faults(steps, false);
        }
        std::println!("seed {seed}");
        run.start_as(&ids, true);
        run.await_common_id();
        ids.iter().for_each(|id| run.cluster.act(Action::Propose(ServerId(*id))));
        run.settle();
        assert!(run.cluster.servers.values().all(|it| it.state == run.cluster.committed));
    }
}

/// The old voters 2 and 3 have left, and voter 4 has never synchronized.
#[test]
fn an_empty_new_voter_activates_only_the_pending_change() {
    let config = |counter: i64, voters: &[i64]| QuorumConfig {
        version: Zxid(1 << 32 | counter),
        ..list(voters.iter().copied())
    };
    let version_beside = |reported: QuorumConfig| {
        let mut run = Run::of_three(1, TIMING);
        run.cluster = Cluster::new(4, 0, TIMING);
        run.cluster.servers.values_mut().for_each(|server| server.knows_ids = true);
        run.set_volume(1, OLDER, stored(true));
        let (committed, pending) = (Arc::new(config(0, &[1, 2, 3])), Arc::new(config(1, &[1, 4])));
        run.restart(1, ConfigState::dynamic(Membership { committed, pending: Some(pending) }));
        run.restart(4, ConfigState::dynamic(reported.into()));
        run.converge();
        run.peers().next().unwrap().config().version
    };
    assert_eq!(version_beside(config(1, &[1, 4])), Zxid(1 << 32 | 1));
    assert_eq!(version_beside(config(2, &[1, 4])), Zxid(1 << 32));
}

#[test]
fn the_text_form_round_trips() {
    for stored in [stored(true), cloned()].into_iter().flatten() {
        assert_eq!(stored.to_string().parse(), Ok(stored));
        let edited = format!("{}later=1\n", stored.to_string().replace('\n', " \r\n"));
        assert_eq!(edited.parse(), Ok(stored));
        for identity in [None, Some(stored.identity)] {
            let shared = Some(Zxid::NONE);
            let report =
                IdentityReport { identity, has_data: true, shared, ..IdentityReport::default() };
            assert_eq!(report.to_string().parse(), Ok(report));
        }
    }

    let text = "id=000000000000abcd\ncommitted=true\njoined=1,2\nepoch=0\n";
    assert_eq!(text.parse().ok(), stored(true));
    for end in 0..text.len() - 1 {
        assert!(text[..end].parse::<StoredIdentity>().is_err(), "{end} bytes");
    }
}

/// Releases up to 0.1.2 ignore a file or a report without `joined`, and keep a clone apart only
/// while that is a list.
#[test]
fn the_text_form_has_the_fields_of_older_releases() {
    let texts = [stored(true), cloned()].map(|it| it.unwrap().to_string());
    assert_eq!(texts[0], "id=000000000000abcd\ncommitted=true\njoined=any\nepoch=0\n");
    assert!(texts[1].contains("\njoined=\nclone=true\nepoch="), "{texts:?}");

    let after_java = "id=000000000000abcd\ncommitted=true\njoined=any\nclone=true\nepoch=0\n";
    assert_eq!(after_java.parse().ok(), stored(true));
}
