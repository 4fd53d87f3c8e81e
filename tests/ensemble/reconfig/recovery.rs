//! Restarts with a change pending, and members that have missed a change.
//!
//! Apache ZooKeeper can hang in the tests with several joiners: if the old members vote for one
//! joiner, the other joiners ignore that vote, because their lists do not name the candidate.

use std::fs;

use anyhow::Result;
use harness::Kind;
use harness::ensemble::{Change, Config, Ensemble, Id, Ports};
use rustix::process::Signal;

use crate::ensemble::reconfig::support::{
    NEXT, assert_present, assert_settled, leave_pending, signal, three, three_of, write_through,
};

/// Stopped servers that share one history. The tests write the files that a crash would leave.
struct Stopped {
    ensemble: Ensemble,
    old: Config,
    written: Vec<String>,
}

impl Stopped {
    /// Servers 1 and 2 are the voters. `joiners` have followed without a vote.
    fn new(observers: &[Id], joiners: &[Id]) -> Result<Stopped> {
        let kind = Kind::under_test();
        let mut ensemble = Ensemble::dynamic(&[kind.clone(), kind.clone()]).start()?;
        let lines: Vec<String> = observers.iter().map(|id| ensemble.observer(*id)).collect();
        let old = ensemble.reconfig(1, &Change::add(&lines))?;
        observers.iter().try_for_each(|id| ensemble.launch(*id, &kind, &old.lines()))?;
        ensemble.join(joiners, &kind)?;
        let all = [&[1, 2], observers, joiners].concat();
        let written = write_through(&ensemble, &[1, 2])?;
        ensemble.wait_until_active(&all, &old)?;
        ensemble.kill(&all)?;
        Ok(Stopped { ensemble, old, written })
    }

    /// Returns a configuration whose version is later in the same epoch.
    fn next(&self, lines: &[String]) -> Result<Config> {
        Ok(Config { version: self.old.version + 0x100, ..Config::parse(&lines.join("\n"))? })
    }

    fn start_with_pending(&mut self, ids: &[Id], next: &Config) -> Result<()> {
        let text = format!("{}\nversion={:x}", next.lines().join("\n"), next.version);
        ids.iter().try_for_each(|id| fs::write(self.ensemble.folder(*id).join(NEXT), &text))?;
        self.ensemble.respawn(ids)
    }

    fn start_as_joiners(&mut self, ids: &[Id]) -> Result<()> {
        ids.iter().try_for_each(|id| {
            let lines = [self.old.lines(), self.ensemble.voters(&[*id])].concat();
            self.ensemble.launch(*id, &Kind::under_test(), &lines)
        })
    }

    fn start_with_active(&mut self, ids: &[Id], next: &Config) -> Result<()> {
        let name = format!("zoo.cfg.dynamic.{:x}", next.version);
        ids.iter().try_for_each(|id| self.ensemble.configure_dynamic(*id, &name, &next.lines()))?;
        self.ensemble.respawn(ids)
    }

    fn assert_recovered(&self, ids: &[Id], next: &Config) -> Result<()> {
        assert_settled(&self.ensemble, ids, next)?;
        assert_present(&self.ensemble, ids, &self.written)
    }
}

#[test]
fn a_change_that_only_the_old_members_know_is_completed() -> Result<()> {
    let mut stopped = Stopped::new(&[], &[3, 4, 5])?;
    let next = stopped.next(&stopped.ensemble.voters(&[1, 2, 3, 4, 5]))?;
    stopped.start_with_pending(&[1, 2], &next)?;
    stopped.start_as_joiners(&[3, 4, 5])?;
    stopped.assert_recovered(&[1, 2, 3, 4, 5], &next)
}

#[test]
fn a_change_that_makes_the_old_members_observers_on_other_ports_is_completed() -> Result<()> {
    let mut stopped = Stopped::new(&[], &[3, 4, 5])?;
    let moved = [(1, Ports::free()), (2, Ports::free())];
    let observers = moved.map(|(id, ports)| ports.line(id, "observer"));
    let next = stopped.next(&[&observers, &stopped.ensemble.voters(&[3, 4, 5])[..]].concat())?;

    // A joiner knows only the old ports, so it could reach no member after the move.
    stopped.start_as_joiners(&[3, 4, 5])?;
    stopped.ensemble.wait_until_not_serving(&[3, 4, 5])?;
    stopped.start_with_pending(&[1, 2], &next)?;

    stopped.ensemble.ports.extend(moved);
    stopped.ensemble.wait_for_mode(1, "observer")?;
    stopped.ensemble.wait_for_mode(2, "observer")?;
    stopped.assert_recovered(&[1, 2, 3, 4, 5], &next)
}

#[test]
fn old_members_join_a_configuration_that_is_already_active() -> Result<()> {
    let mut stopped = Stopped::new(&[], &[3, 4, 5])?;
    let next = stopped.next(&stopped.ensemble.voters(&[1, 2, 3, 4, 5]))?;
    stopped.start_with_active(&[3, 4, 5], &next)?;
    stopped.written.extend(write_through(&stopped.ensemble, &[3, 4, 5])?);
    stopped.start_with_pending(&[1, 2], &next)?;
    stopped.assert_recovered(&[1, 2, 3, 4, 5], &next)
}

#[test]
fn an_observer_becomes_a_voter_during_the_election() -> Result<()> {
    let mut stopped = Stopped::new(&[3], &[4])?;
    let next = stopped.next(&stopped.ensemble.voters(&[3, 4]))?;
    stopped.ensemble.respawn(&[3])?;
    stopped.start_with_active(&[4], &next)?;
    stopped.assert_recovered(&[3, 4], &next)
}

#[test]
fn the_next_leader_completes_the_change_of_a_killed_one() -> Result<()> {
    let mut ensemble = three()?;
    ensemble.join(&[4, 5], &Kind::under_test())?;
    let written = write_through(&ensemble, &[1, 2, 3])?;
    let change = Change::bulk(&ensemble.voters(&[1, 4, 5]));
    let _waiting = leave_pending(&mut ensemble, &change, &[4, 5], &[1, 2, 3])?;
    let pending = Config::parse(&fs::read_to_string(ensemble.folder(1).join(NEXT))?)?;
    ensemble.kill(&[3])?;
    signal(&mut ensemble, &[4, 5], Signal::CONT)?;
    assert_settled(&ensemble, &[1, 2, 4, 5], &pending)?;
    assert_present(&ensemble, &[1, 4, 5], &written)
}

/// Only the pending configuration names server 4, so Apache ZooKeeper would not start (C-097).
#[test]
fn a_joiner_restarts_from_its_own_files_while_its_change_is_pending() -> Result<()> {
    let kind = Kind::rookeeper();
    let mut ensemble = three_of([&kind; 3], |_, settings| settings)?;
    ensemble.join(&[4, 5], &kind)?;
    let written = write_through(&ensemble, &[1, 2, 3, 4])?;
    let change = Change::bulk(&ensemble.voters(&[4, 5]));
    let _waiting = leave_pending(&mut ensemble, &change, &[5], &[1, 2, 4])?;
    let pending = Config::parse(&fs::read_to_string(ensemble.folder(4).join(NEXT))?)?;
    ensemble.kill(&[1, 2, 3, 4, 5])?;
    ensemble.respawn(&[1, 2, 4])?;
    ensemble.launch(5, &kind, &ensemble.voters(&[1, 2, 3, 5]))?;
    assert_settled(&ensemble, &[4, 5], &pending)?;
    assert_present(&ensemble, &[4, 5], &written)
}

/// Server 1 knows only server 2 of the new members, and needs the others for a quorum.
#[test]
fn a_member_that_was_down_finds_partners_that_it_has_never_heard_of() -> Result<()> {
    let mut ensemble = three()?;
    ensemble.wait_until_active(&[1], &ensemble.config(3)?)?;
    ensemble.kill(&[1])?;
    ensemble.join(&[4, 5], &Kind::under_test())?;
    let config = ensemble.reconfig(3, &Change::add(&ensemble.voters(&[4, 5])))?;
    ensemble.wait_until_active(&[2, 4], &config)?;
    let written = write_through(&ensemble, &[2, 4])?;
    ensemble.kill(&[2, 3, 4, 5])?;
    ensemble.respawn(&[1, 2, 4])?;
    assert_settled(&ensemble, &[1, 2, 4], &config)?;
    assert_present(&ensemble, &[1], &written)
}
