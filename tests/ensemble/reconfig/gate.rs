//! `cluster ok-to-stop` with wrong server lines, and at each step of the manual's procedures that
//! change the members or their memory.

use std::fs;

use anyhow::{Result, ensure};
use harness::client::create_body;
use harness::ensemble::{Ensemble, Id, Operator};
use harness::{Kind, Settings, ours};
use wire::{CreateMode, OpCode};

use crate::ensemble::reconfig::support::{
    assert_present, disabled, start_three, three, three_of, write_through,
};

fn operator(ensemble: &Ensemble) -> Operator {
    Operator::new(ensemble.connect_string())
}

/// Server 1 has a wrong line for server 2, which it does not need while server 3 leads. `ports`
/// chooses that line's ports from the quorum and election ports of the servers 2 and 3.
fn check_wrong_line(cause: &str, ports: fn([u16; 2], [u16; 2]) -> [u16; 2]) -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).customize(disabled).start()?;
    let [second, third] = [2, 3].map(|id| ensemble.peer_addrs(id).map(|it| it.port()));
    let [quorum, election] = ports(second, third);

    let right = ensemble.voters(&[1, 2, 3]);
    let mut wrong = right.clone();
    let name = |[quorum, election]: [u16; 2]| format!("=127.0.0.1:{quorum}:{election}");
    wrong[1] = wrong[1].replace(&name(second), &format!("=localhost:{quorum}:{election}"));

    // Server 2 starts last, and so is the one that dials server 1.
    let kind = Kind::under_test();
    ensemble.launch(3, &kind, &right)?;
    ensemble.launch(1, &kind, &wrong)?;
    ensemble.wait_for_mode(3, "leader")?;
    ensemble.launch(2, &kind, &right)?;
    ensemble.wait_until_serving(&[1, 2])?;

    let answer = operator(&ensemble).expect("ok-to-stop 3 --timeout 30", 1, cause)?;
    ensure!(answer.contains("server 1 cannot open new connections to server 2"), "{answer}");
    operator(&ensemble).expect("ok-to-stop 1 --timeout 30", 0, "[rehearsal-failed]")?;

    // The rehearsals have disturbed no link, and the corrected member lets the leader go.
    ensure!(ensemble.leader()? == 3 && ensemble[3].log().matches("to LEADING").count() == 1);
    restart(&mut ensemble, 1, &[1, 2, 3])?;
    ensemble.stop_if_ok(3)
}

#[test]
fn a_line_with_the_address_of_another_member() -> Result<()> {
    check_wrong_line("server 3 answers at", |_, third| third)
}

#[test]
fn a_line_with_swapped_ports() -> Result<()> {
    check_wrong_line("election port", |[quorum, election], _| [election, quorum])
}

#[test]
fn a_line_with_the_quorum_port_of_another_member() -> Result<()> {
    check_wrong_line("answers at the quorum port", |[_, election], [quorum, _]| [quorum, election])
}

#[test]
fn a_line_that_misses_a_shared_quorum_port() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).customize(disabled).start()?;
    let [shared, unused] = [3, 4].map(|id| ensemble.peer_addrs(id)[0].port());
    let line = |id, port| {
        ensemble
            .voter(id)
            .replace(&format!(":{}:", ensemble.peer_addrs(id)[0].port()), &format!(":{port}:"))
    };
    let right = vec![line(1, shared), line(2, shared), line(3, shared)];
    let wrong = vec![line(1, shared), line(2, unused), line(3, shared)];
    let lines = |id| if id == 1 { wrong.clone() } else { right.clone() };
    start_three(&mut ensemble, [&Kind::under_test(); 3], lines)?;

    operator(&ensemble).expect("ok-to-stop 3 --timeout 30", 1, "quorum port")?;
    ensemble.stop_if_ok(1)
}

/// Restarts a member with the lines of `members`, after a yes.
fn restart(ensemble: &mut Ensemble, id: Id, members: &[Id]) -> Result<()> {
    ensemble.stop_if_ok(id)?;
    ensemble.launch(id, &Kind::under_test(), &ensemble.voters(members))?;
    ensemble.wait_for_write(id)
}

/// Restarts the followers among `ids`, and then their leader.
fn restart_all(ensemble: &mut Ensemble, ids: &[Id], members: &[Id]) -> Result<()> {
    let order = ensemble.leader_first()?.into_iter().rev().filter(|id| ids.contains(id));
    order.collect::<Vec<_>>().into_iter().try_for_each(|id| restart(ensemble, id, members))
}

#[test]
fn members_are_added_and_removed_without_reconfiguration() -> Result<()> {
    // On its own host, the new member is not admitted before a voter has its line.
    Ensemble::on_hosts(|network| {
        let builder = Ensemble::dynamic(&[]).customize(disabled).network(network);
        let mut ensemble = builder.start()?;
        let kind = Kind::under_test();
        let lines = ensemble.voters(&[1, 2, 3]);
        start_three(&mut ensemble, [&kind; 3], |_| lines.clone())?;
        let written = write_through(&ensemble, &[1, 2, 3])?;

        let all = [1, 2, 3, 4, 5];
        for count in [3, 4] {
            let (old, members) = (&all[..count], &all[..=count]);
            let order = Vec::from_iter(ensemble.leader_first()?.into_iter().rev());
            ensemble.launch(all[count], &kind, &ensemble.voters(members))?;

            for id in order.into_iter().filter(|id| old.contains(id)) {
                restart(&mut ensemble, id, members)?;
                ensemble.wait_for_write(all[count])?;
            }
        }

        for count in [4, 3] {
            let (members, removed) = (&all[..count], all[count]);
            if ensemble.leader()? == removed {
                restart(&mut ensemble, removed, &all[..=count])?;
            }
            restart_all(&mut ensemble, members, members)?;

            // It no longer counts for any quorum.
            ensemble.stop_if_ok(removed)?;
            ensemble.servers.remove(&removed);
        }
        assert_present(&ensemble, &[1, 2, 3], &written)
    })
}

/// These are the steps for Kerberos.
#[test]
fn a_member_is_added_as_an_observer_first_without_reconfiguration() -> Result<()> {
    let kind = Kind::under_test();
    let mut ensemble = three_of([&kind; 3], disabled)?;

    for line in [ensemble.observer(4), ensemble.voter(4)] {
        let lines = [ensemble.voters(&[1, 2, 3]), vec![line]].concat();
        ensemble.launch(4, &kind, &lines)?;
        ensemble.wait_for_write(4)?;

        for id in ensemble.leader_first()?.into_iter().rev().filter(|id| *id != 4) {
            ensemble.stop_if_ok(id)?;
            ensemble.launch(id, &kind, &lines)?;
            [id, 4].into_iter().try_for_each(|id| ensemble.wait_for_write(id))?;
        }
    }

    let leader = ensemble.leader()?;
    ensemble.stop_if_ok(leader)
}

#[test]
fn members_are_added_changed_and_removed_by_reconfiguration() -> Result<()> {
    let kind = Kind::under_test();
    let mut ensemble = three()?;
    let written = write_through(&ensemble, &[1, 2, 3])?;

    // The two new members never exchange a vote, so neither knows what the other runs.
    let [fourth, fifth] = [ensemble.voter(4), ensemble.observer(5)];
    let members = ensemble.voters(&[1, 2, 3]);
    for (id, line) in [(4, &fourth), (5, &fifth)] {
        ensemble.launch(id, &kind, &[&members[..], std::slice::from_ref(line)].concat())?;
        ensemble.wait_until_serving(&[id])?;
    }
    for change in [format!("add {fourth}"), format!("add {fifth}"), "promote 5".into()] {
        operator(&ensemble).expect(&change, 0, "")?;
    }
    operator(&ensemble).expect("ok-to-stop 3 --timeout 30", 0, "voters 1, 2, 4, 5")?;

    // A working machine is replaced, and then one that has failed.
    operator(&ensemble).expect("remove 3", 0, "")?;
    ensemble.stop_if_ok(3)?;
    ensemble.servers.remove(&3);
    ensemble.servers.remove(&1);
    ensemble.wait_for_write(2)?;
    operator(&ensemble).expect("remove 1", 0, "")?;

    // A member keeps its id, and gets an empty disk.
    ensemble.stop_if_ok(4)?;
    fs::remove_dir_all(ensemble[4].files())?;
    ensemble[4].respawn()?;
    ensemble.wait_for_write(4)?;

    ensemble.rolling_restart(|settings| settings)?;
    assert_present(&ensemble, &[2, 4, 5], &written)
}

#[test]
fn reconfiguration_is_turned_on() -> Result<()> {
    let customize = |id, settings| if id <= 3 { disabled(id, settings) } else { settings };
    let mut ensemble = three_of([&Kind::under_test(); 3], customize)?;

    for id in [1, 2, 3] {
        ensemble.stop_if_ok(id)?;
        let file = ensemble.folder(id).join("zoo.cfg");
        fs::write(&file, fs::read_to_string(&file)?.replace("reconfigEnabled=false", ""))?;
        ensemble[id].respawn()?;
        ensemble.wait_for_write(id)?;
    }

    ensemble.join(&[4], &Kind::under_test())?;
    operator(&ensemble).expect(&format!("add {}", ensemble.voter(4)), 0, "")?;
    let leader = ensemble.leader()?;
    ensemble.stop_if_ok(leader)
}

#[test]
fn the_memory_limit_is_raised_while_all_members_are_low() -> Result<()> {
    let limit = |mib| move |it: Settings| it.line(format!("rookeeper.memoryLimit={mib}m"));
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let body = create_body("/n", Some(&vec![7; 100_000]), CreateMode::PersistentSequential);
    let create = |ensemble: &Ensemble, count| -> Result<()> {
        let mut session = harness::client::Session::open(ensemble.addr(1), 30_000)?;
        (0..count).try_for_each(|_| session.call(OpCode::Create, &body)?.into_body().map(drop))
    };
    create(&ensemble, 550)?;

    ensemble.kill_all()?;
    for id in 1..=3 {
        ensemble[id].respawn_with(limit(76))?;
    }
    ensemble.wait_until_ready()?;
    (1..=3).try_for_each(|id| ensemble[id].wait_for_log("finding=memory-low"))?;

    ensemble.rolling_restart(limit(256))?;
    create(&ensemble, 1)
}
