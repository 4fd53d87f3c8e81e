//! A quorum runs on old data, and a member with newer data returns.

use base::ServerId;

use super::known_faults::in_any_order;
use super::random::Run;
use super::world::Action;

const STALE: ServerId = ServerId(3);

impl Run {
    /// Servers 1 and 2 start from a copy of epoch 1, and commit one transaction in epoch 2.
    fn restore_majority(&mut self) -> ServerId {
        self.world.was_restored = true;
        [1, 2].into_iter().for_each(|id| self.world.remember(id, 1, &[(1, 1)]));
        self.start(&[1, 2]);
        self.agree();
        self.decide(1);
        self.agree()
    }

    fn pass_ms(&mut self, ms: i64) {
        let end_ms = self.world.now_ms + ms;
        self.go_on_without(|_| false, |run| run.world.now_ms > end_ms);
    }

    fn assert_stays_out(&mut self, current: i64, log: &[(i64, i64)]) {
        let leader = self.restore_majority();
        self.world.remember(STALE.0, current, log);
        let kept = self.world.logged(STALE);
        self.start(&[STALE.0]);
        self.go_on_without(|_| false, |run| run.world.servers[&STALE].is_quarantined);
        assert!(self.leads(leader) && self.world.leaders.len() == 1, "the leader was deposed");

        // The remaining voter and the quarantined one must not form a quorum, even after a restart.
        self.crash(leader);
        self.pass_ms(super::random::TIMING.sync_ms);
        self.crash(STALE);
        self.start(&[STALE.0]);
        self.pass_ms(super::random::TIMING.sync_ms);
        assert_eq!(self.world.leaders.len(), 1);

        self.start(&[leader.0]);
        self.go_on_without(|_| false, |run| run.world.leaders.len() == 2);
        self.pass_ms(super::random::TIMING.sync_ms);
        let peer = self.world.servers[&STALE].peer.as_ref().unwrap();
        assert!(peer.follows().is_none() && peer.leads().is_none());
        assert_eq!(self.world.logged(STALE), kept);
    }
}

#[test]
fn a_member_of_a_later_epoch_stays_out() {
    in_any_order(|run| run.assert_stays_out(4, &[(1, 1), (2, 1), (3, 1), (4, 1)]));
    in_any_order(|run| run.assert_stays_out(4, &[(1, 1)]));
}

#[test]
fn a_member_with_more_of_the_same_epoch_number_stays_out() {
    in_any_order(|run| run.assert_stays_out(2, &[(1, 1), (2, 1), (2, 2)]));
}

#[test]
fn a_member_that_only_accepted_a_later_epoch_gets_back_in() {
    in_any_order(|run| {
        run.restore_majority();
        run.world.remember(STALE.0, 1, &[(1, 1), (1, 2)]);
        run.world.accept(STALE.0, 7);
        run.start(&[STALE.0]);
        run.see_that_all_are_equal();
    });
}

#[test]
fn a_leader_that_no_quorum_confirms_quarantines_no_member() {
    in_any_order(|run| {
        let leader = run.restore_majority();
        run.world.remember(STALE.0, 4, &[(1, 1), (2, 1), (4, 1)]);
        run.start(&[STALE.0]);
        let from_follower = |action: &Action| matches!(action, Action::Deliver(from, to) if *to == leader && *from != STALE);
        run.go_on_without(from_follower, |run| !run.leads(leader));
        assert!(!run.world.servers[&STALE].is_quarantined);
    });
}
