//! Ensembles of both implementations, with either one leading.

use std::fs::File;
use std::io::Read;

use anyhow::Result;
use harness::ensemble::Operator;
use harness::ensemble::{Change, Ensemble, Ports, TIMEOUT};
use harness::{JAVA, Kind, wait_until};
use rustix::process::Signal;
use wire::CreateMode;

use crate::ensemble::reconfig::changes::move_peer_ports;
use crate::ensemble::reconfig::support::{
    assert_present, assert_settled, leave_pending, signal, three_of, write_through,
};

/// Server 3 leads and is of the kind `leading`. Server 1 and the joiner 4 are of the `other` kind,
/// and one of them succeeds it.
fn run_changes(leading: &Kind, other: &Kind) -> Result<()> {
    let mut ensemble = three_of([other, &Kind::under_test(), leading], |_, settings| settings)?;
    let (all, written) = ([1, 2, 3, 4], write_through(&ensemble, &[1, 2, 3])?);
    let mut bystander = ensemble.session(1)?;
    ensemble.join(&[4], other)?;
    let mut weighted = ensemble.voters(&all);
    weighted.extend(["group.1=1:2:3", "group.2=4"].map(String::from));
    for (change, mode) in [
        (Change::add(&[ensemble.voter(4)]), "follower"),
        (Change::add(&[ensemble.observer(4)]), "observer"),
        (Change::remove(&[2]), "observer"),
        (Change::add(&ensemble.voters(&[2, 4])), "follower"),
        (Change::bulk(&weighted), "follower"),
        (Change::bulk(&ensemble.voters(&all)), "follower"),
    ] {
        let config = ensemble.reconfig(1, &change)?;
        ensemble.wait_for_mode(4, mode)?;
        assert_settled(&ensemble, &all, &config)?;
    }
    ensemble.ports.insert(4, Ports { client: Ports::free().client, ..ensemble.ports[&4] });
    let change = move_peer_ports(&mut ensemble, 4);
    assert_settled(&ensemble, &all, &ensemble.reconfig(1, &change)?)?;
    bystander.create("/ephemeral", b"", CreateMode::Ephemeral)?;

    let config = ensemble.reconfig_with_handover(1, &Change::remove(&[2, 3]))?;
    assert_settled(&ensemble, &all, &config)?;
    let successor = ensemble.leader()?;
    assert_eq!(ensemble[successor].kind(), other);
    let config = ensemble.reconfig(3, &Change::add(&[ensemble.voter(3)]))?;
    assert_settled(&ensemble, &all, &config)?;
    bystander.reconnect_with_retry(ensemble.addr(3))?.set_data("/ephemeral", b"")?;
    assert_present(&ensemble, &all, &written)
}

#[test]
fn our_members_follow_the_changes_of_a_java_leader() -> Result<()> {
    run_changes(&JAVA, &Kind::under_test())
}

#[test]
fn java_members_follow_the_changes_of_our_leader() -> Result<()> {
    run_changes(&Kind::under_test(), &JAVA)
}

/// The restarted voter begins with the first election round, and the joiners are in a later one.
#[test]
fn our_joiners_elect_with_a_java_voter_that_restarts_during_their_change() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[JAVA]).start()?;
    ensemble.join(&[2, 3], &Kind::rookeeper())?;
    let written = write_through(&ensemble, &[1, 2, 3])?;
    let change = Change::add(&ensemble.voters(&[2, 3]));
    let _waiting = leave_pending(&mut ensemble, &change, &[2, 3], &[1])?;
    // Otherwise a joiner has the newest history, and Java cannot follow a joiner.
    let log = ensemble[1].files().join("log.100000001");
    wait_until("the voter has logged the change", TIMEOUT, || {
        let mut head = Vec::new();
        File::open(&log)?.take(16 << 10).read_to_end(&mut head)?;
        Ok(String::from_utf8_lossy(&head).contains("server.3="))
    })?;
    ensemble.kill(&[1])?;
    signal(&mut ensemble, &[2, 3], Signal::CONT)?;
    ensemble.respawn(&[1])?;
    let config = ensemble.wait_for_config(1, |config| config.ids() == [1, 2, 3])?;
    assert_settled(&ensemble, &[1, 2, 3], &config)?;
    assert_present(&ensemble, &[1, 2, 3], &written)
}

/// ZooKeeper 3.9 cannot parse a secure port, neither in a proposal nor later in a DIFF.
#[test]
fn java_rejoins_once_a_secure_port_is_removed() -> Result<()> {
    let ours = Kind::rookeeper();
    let mut ensemble = three_of([&JAVA, &ours, &ours], |_, settings| settings)?;
    let secure = format!("{};{}", ensemble.observer(4), Ports::free().client);
    Operator::new(ensemble.addrs(&[3])).expect(&format!("add {secure}"), 1, "server 1 runs 3.9")?;

    // The first time, the leader has the changes in memory, and the second time on disk.
    for writes in [0, 600] {
        write_through(&ensemble, &[1])?;
        ensemble.kill(&[1])?;
        ensemble.reconfig(3, &Change::add(std::slice::from_ref(&secure)))?;
        let undone = ensemble.reconfig(3, &Change::remove(&[4]))?;

        let mut session = ensemble.session(3)?;
        (0..writes).try_for_each(|_| session.set_data("/", b"").map(drop))?;
        ensemble[1].restart()?;
        assert_settled(&ensemble, &[1, 2, 3], &undone)?;
    }
    Ok(())
}
