//! Membership changes without `reconfig`: the operator edits the lists and restarts the servers.

use anyhow::{Result, ensure};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{Kind, Settings, ours, wait_until};
use rustix::process::Signal;

use crate::ensemble::reconfig::support::{
    assert_present, disabled, signal, three_of, write_through,
};

const FIVE: [Id; 5] = [1, 2, 3, 4, 5];

fn restart_with(ensemble: &mut Ensemble, id: Id, members: &[Id]) -> Result<()> {
    ensemble.launch(id, &Kind::under_test(), &ensemble.voters(members))
}

/// Servers 1 to 3 have the short list and server 3 leads. Servers 4 and 5 have the long list.
fn three_and_two_new() -> Result<Ensemble> {
    let mut ensemble = three_of([&Kind::under_test(); 3], disabled)?;
    [4, 5].iter().try_for_each(|id| restart_with(&mut ensemble, *id, &FIVE))?;
    ensemble.wait_until_serving(&FIVE)?;
    Ok(ensemble)
}

/// Servers 1 and 2 are a quorum of the short list, and servers 3 to 5 are one of the long list.
/// Apache ZooKeeper elects a leader in each.
#[test]
fn growth_with_the_leader_restarted_first_loses_nothing() -> Result<()> {
    let mut ensemble = three_and_two_new()?;
    let mut written = write_through(&ensemble, &FIVE)?;
    ensemble.kill(&[3])?;
    ensemble.leader()?;
    written.extend(write_through(&ensemble, &[1, 2])?);
    restart_with(&mut ensemble, 3, &FIVE)?;
    wait_until("the servers with the long list wait or serve", TIMEOUT, || {
        let has_waited = ensemble[3].log().contains("a quorum of another server's member");
        Ok(has_waited || ensemble.mode(3).is_some())
    })?;
    let serving: Vec<Id> = FIVE.into_iter().filter(|id| ensemble.mode(*id).is_some()).collect();
    written.extend(write_through(&ensemble, &serving)?);
    let leaders = ensemble.leaders();
    ensure!(leaders == [1] || leaders == [2], "the leaders are {leaders:?}");
    for id in [3 - leaders[0], leaders[0]] {
        restart_with(&mut ensemble, id, &FIVE)?;
        written.extend(write_through(&ensemble, &[id])?);
    }
    assert_present(&ensemble, &FIVE, &written)
}

/// The old leader is back before the others have elected its successor, so both lists elect at once.
#[test]
fn growth_with_the_leader_restarted_at_once_elects_one_leader() -> Result<()> {
    let mut ensemble = three_and_two_new()?;
    let mut written = write_through(&ensemble, &FIVE)?;
    signal(&mut ensemble, &[1, 2], Signal::STOP)?;
    restart_with(&mut ensemble, 3, &FIVE)?;
    signal(&mut ensemble, &[1, 2], Signal::CONT)?;
    for id in [1, 2] {
        written.extend(write_through(&ensemble, &[id])?);
        restart_with(&mut ensemble, id, &FIVE)?;
    }
    assert_present(&ensemble, &FIVE, &written)
}

#[test]
fn growth_with_the_leader_restarted_last_keeps_serving() -> Result<()> {
    let mut ensemble = three_and_two_new()?;
    let mut written = Vec::new();
    for id in [1, 2, 3] {
        assert_eq!(ensemble.leaders(), [3]);
        restart_with(&mut ensemble, id, &FIVE)?;
        ensemble.wait_until_serving(&[id])?;
        written.extend(write_through(&ensemble, &FIVE)?);
    }
    ensemble.kill(&[1, 2])?;
    assert_present(&ensemble, &[3, 4, 5], &written)
}

#[test]
fn shrinking_by_rolling_restart_keeps_serving() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(5)).customize(disabled).start()?;
    let mut written = write_through(&ensemble, &FIVE)?;
    ensemble.kill(&[4, 5])?;
    for id in [1, 2, 3] {
        restart_with(&mut ensemble, id, &[1, 2, 3])?;
        written.extend(write_through(&ensemble, &[id])?);
    }
    ensemble.kill(&[1])?;
    assert_present(&ensemble, &[2, 3], &written)
}

/// Three of five servers are lost. The survivors restart one by one with a list of their own.
fn shrink_to_survivors(is_enabled: bool) -> Result<()> {
    let kinds = ours(5);
    let customize = |_, settings: Settings| settings.line(format!("reconfigEnabled={is_enabled}"));
    let mut ensemble = Ensemble::dynamic(&kinds).customize(customize).start()?;
    let mut written = write_through(&ensemble, &FIVE)?;
    assert_present(&ensemble, &[1, 2], &written)?;
    ensemble.kill(&[3, 4, 5])?;
    if is_enabled {
        // A running survivor would pass its versioned list back to the restarted one.
        ensemble.kill(&[1, 2])?;
    }
    [1, 2].iter().try_for_each(|id| restart_with(&mut ensemble, *id, &[1, 2]))?;
    written.extend(write_through(&ensemble, &[1, 2])?);
    assert_eq!(ensemble.config(1)?.ids(), [1, 2]);
    ensemble.respawn(&[1, 2])?;
    assert_present(&ensemble, &[1, 2], &written)
}

#[test]
fn the_survivors_of_a_disaster_serve_with_a_shorter_list() -> Result<()> {
    shrink_to_survivors(false)
}

#[test]
fn the_survivors_of_a_disaster_replace_a_versioned_list() -> Result<()> {
    shrink_to_survivors(true)
}
