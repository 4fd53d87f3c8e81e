//! A running ensemble replaces its history with a snapshot.

use base::{Epoch, ServerId, sample_or};

use super::cluster::{Action, RESTORED};
use super::random::{Run, TIMING};
use crate::Input;

impl Run {
    /// Starts a restore on a server, as its caller would.
    fn restore(&mut self, id: ServerId, least: Epoch) {
        let peer = self.cluster.servers[&id].peer.as_ref();
        let Some(peer) = peer.filter(|peer| !peer.is_restoring()) else { return };
        let (zxid, leader) = (peer.restore_zxid(least).unwrap(), peer.followed_leader());
        self.cluster.handle(id, Input::Restore(zxid));
        leader.into_iter().for_each(|leader| self.cluster.handle(leader, Input::HandOver));
    }

    fn restores(&self) -> usize {
        self.cluster.committed.iter().filter(|(_, txn)| *txn == RESTORED).count()
    }

    fn start_all(&mut self) {
        (1..=3).for_each(|id| self.cluster.act(Action::Start(ServerId(id))));
        self.converge();
    }
}

#[test]
fn any_voter_restores_in_an_epoch_above_the_snapshots() {
    let mut run = Run::of_three(1, TIMING);
    run.start_all();
    for id in 1..=3 {
        let least = Epoch(10 * u32::try_from(id).unwrap());
        run.restore(ServerId(id), least);
        run.converge();
        assert_eq!(run.cluster.leaders.last_key_value(), Some((&least.next(), &ServerId(id))));
        run.assert_one_history(1);
    }
    assert_eq!(run.restores(), 3);
}

#[test]
fn restores_among_faults_keep_one_history() {
    let mut restores = 0;
    for seed in 0..sample_or(3, 60) {
        let mut run = Run::of_three(seed, TIMING);
        run.start_all();
        for _ in 0..20 {
            let id = run.any_server();
            run.restore(id, Epoch::ZERO);
            run.run_with_faults(400, false);
        }
        run.start_all();
        run.assert_one_history(seed);
        restores += run.restores();
    }
    assert!(restores > sample_or(3, 100), "{restores} restores");
}
