//! Members on one machine that have the same quorum port (C-239).

use anyhow::{Result, ensure};
use harness::ensemble::{Change, Ensemble, Id, SUPER_USER, TIMEOUT};
use harness::{JAVA, Kind, Release, Settings, Workspace, ours, ports, wait_until};
use rustix::process::Signal;

use crate::ensemble::reconfig::support::write_through;

/// Waits until exactly these running members listen on their quorum ports.
fn wait_for_listeners(ensemble: &Ensemble, expected: &[Id]) -> Result<()> {
    let listens = |id: &Id| ports::listens(ensemble[*id].pid(), ensemble.ports[id].quorum);
    let what = format!("only {expected:?} listen on a quorum port");
    wait_until(&what, TIMEOUT, || {
        Ok(ensemble.ids().into_iter().filter(listens).eq(expected.to_vec()))
    })
}

/// Kills the leader, waits for a write through each other member, and starts it again. Returns it.
fn replace_leader(ensemble: &mut Ensemble) -> Result<Id> {
    let ids = ensemble.leader_first()?;
    wait_for_listeners(ensemble, &ids[..1])?;

    ensemble.kill(&ids[..1])?;
    ids[1..].iter().try_for_each(|id| ensemble.wait_for_write(*id))?;

    ensemble.respawn(&ids[..1])?;
    ensemble.wait_until_serving(&ids)?;
    Ok(ids[0])
}

fn survive_kills(ensemble: &mut Ensemble) -> Result<()> {
    replace_leader(ensemble)?;
    replace_leader(ensemble)?;
    ensemble.assert_same_tree(&ensemble.ids())
}

#[test]
fn members_with_one_quorum_port_survive_the_leaders_kill() -> Result<()> {
    survive_kills(&mut Ensemble::of(&ours(4)).observers(1).shared_quorum_port().start()?)
}

/// Among equal histories the highest id wins, so the leadership passes between servers 2 and 3.
#[test]
fn java_members_share_the_port_in_any_role() -> Result<()> {
    let kinds = [JAVA, Kind::rookeeper(), Kind::Java(Release::V3_10)];
    let mut ensemble = Ensemble::of(&kinds).shared_quorum_port().start()?;

    let mut killed = Vec::new();
    while !killed.contains(&2) || killed.iter().all(|id| *id == 2) {
        ensure!(killed.len() < 10, "only one kind has led: {killed:?}");
        killed.push(replace_leader(&mut ensemble)?);
    }
    ensemble.assert_same_tree(&[1, 2, 3])
}

#[test]
fn other_spellings_of_the_address_are_shared_too() -> Result<()> {
    for (hosts, line) in [
        (["127.0.0.1", "localhost", "0.0.0.0"], "quorumListenOnAllIPs=false"),
        (["127.0.0.1", "127.0.0.2", "127.0.0.3"], "quorumListenOnAllIPs=true"),
    ] {
        let customize = |_, settings: Settings| settings.line(line);
        let mut ensemble =
            Ensemble::dynamic(&[]).shared_quorum_port().customize(customize).start()?;
        let with_host = |(id, host)| ensemble.voter(id).replacen("127.0.0.1", host, 1);
        let lines = Vec::from_iter((1..).zip(hosts).map(with_host));

        (1..=3).try_for_each(|id| ensemble.launch(id, &Kind::rookeeper(), &lines))?;
        ensemble.wait_until_serving(&[1, 2, 3])?;
        survive_kills(&mut ensemble)?;
    }
    Ok(())
}

#[test]
fn a_leader_passes_the_port_to_its_successor() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).shared_quorum_port().start()?;
    let workspace = Workspace::without_server();
    for _ in 0..3 {
        let successor = ensemble.next(ensemble.leader()?);
        let options = format!("--server {} --auth digest:{SUPER_USER}", ensemble.connect_string());
        workspace.stdout(&format!("rookeeper cluster transfer-leader {successor} {options}"));

        ensemble.wait_until_serving(&[1, 2, 3])?;
        wait_for_listeners(&ensemble, &[successor])?;
    }

    let ids = ensemble.leader_first()?;
    ensemble.reconfig_with_handover(ids[0], &Change::remove(&ids[..1]))?;
    write_through(&ensemble, &ids)?;
    wait_for_listeners(&ensemble, &[ensemble.leader()?])?;

    let has_reached_itself = ensemble.servers.values().any(|it| it.log().contains("its myid is"));
    ensure!(!has_reached_itself, "a former leader has connected to itself");
    Ok(())
}

/// The others elect a leader that cannot bind, and its learner reaches the paused one instead.
#[test]
fn a_paused_leader_holds_the_port_until_it_runs_again() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).shared_quorum_port().start()?;
    let ids = ensemble.leader_first()?;
    write_through(&ensemble, &ids)?;

    ensemble[ids[0]].signal(Signal::STOP)?;
    let cannot_bind = |id: &Id| ensemble[*id].log().contains("cannot listen on an address");
    wait_until("a new leader finds the port in use", TIMEOUT, || Ok(ids.iter().any(cannot_bind)))?;
    ensemble[ids[0]].signal(Signal::CONT)?;

    ids.iter().try_for_each(|id| ensemble.wait_for_write(*id))?;
    ensemble.assert_same_tree(&ids)
}

#[test]
fn a_reconfiguration_begins_and_ends_the_sharing() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).start()?;
    let ids = ensemble.leader_first()?;
    let (leader, mover) = (ids[0], ids[1]);
    let own_port = ensemble.ports[&mover].quorum;
    let move_to = |ensemble: &mut Ensemble, port| {
        ensemble.ports.entry(mover).and_modify(|ports| ports.quorum = port);
        ensemble.reconfig(leader, &Change::add(&[ensemble.voter(mover)]))
    };
    wait_for_listeners(&ensemble, &[1, 2, 3])?;

    let shared_port = ensemble.ports[&ids[2]].quorum;
    move_to(&mut ensemble, shared_port)?;
    wait_for_listeners(&ensemble, &[leader])?;
    let has_left = || Ok(!ports::listens(ensemble[mover].pid(), own_port));
    wait_until("the former port is closed", TIMEOUT, has_left)?;

    move_to(&mut ensemble, own_port)?;
    wait_for_listeners(&ensemble, &[1, 2, 3])?;

    move_to(&mut ensemble, shared_port)?;
    ensemble.kill(&[leader])?;
    ensemble.wait_for_write(mover)?;
    wait_for_listeners(&ensemble, &[ensemble.leader()?])
}
