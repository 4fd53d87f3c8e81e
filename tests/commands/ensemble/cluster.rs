//! `rookeeper cluster`, and the shell's `reconfig`.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use anyhow::Result;
use harness::ensemble::{Change, Ensemble, Id, Operator};
use harness::processes::server::Settings;
use harness::{JAVA, Kind};
use wire::OpCode;

/// Returns an ensemble without servers that allows only `srvr`, as a default installation does.
fn new_ensemble(line: &'static str) -> Result<Ensemble> {
    let customize = |_, settings: Settings| settings.line("4lw.commands.whitelist=srvr").line(line);
    Ensemble::dynamic(&[]).customize(customize).start()
}

fn launch_all(ensemble: &mut Ensemble, ids: &[Id], lines: &[String]) -> Result<()> {
    ids.iter().try_for_each(|id| ensemble.launch(*id, &Kind::under_test(), lines))?;
    ensemble.wait_until_serving(ids)
}

fn start(ids: &[Id]) -> Result<Ensemble> {
    let mut ensemble = new_ensemble("")?;
    let lines = ensemble.voters(ids);
    launch_all(&mut ensemble, ids, &lines)?;
    Ok(ensemble)
}

#[test]
fn add_waits_for_the_joiner_and_can_be_repeated() -> Result<()> {
    let mut ensemble = start(&[1])?;
    let operator = Operator::new(format!("{}/missing/chroot", ensemble.addr(1)));
    let (before, line) = (ensemble.config(1)?, ensemble.voter(2));
    operator.expect(&format!("add --dry-run {line}"), 0, "now server 2 is down")?;
    operator.expect(&format!("add --wait 1 {line}"), 1, "waited 1 s for server 2")?;
    assert_eq!(ensemble.config(1)?, before);

    let (lines, mut launched) = (ensemble.voters(&[1, 2]), None);
    operator.run_with(&format!("cluster add {line}"), 0, |line| {
        if line.contains("server 2 is down") {
            launched.get_or_insert_with(|| ensemble.launch(2, &Kind::under_test(), &lines));
        }
    })?;
    launched.expect("the command reports what it waits for")?;
    let after = ensemble.config(2)?;
    assert_eq!(after.voters(), [1, 2]);

    let repeated = operator.json(&format!("add {line}"))?;
    assert_eq!(repeated["changed"], false);
    assert_eq!(repeated["version"], format!("{:x}", after.version));
    operator.expect(&format!("add {}", ensemble.observer(2)), 1, "already a member")?;
    // Server 2 answers at this address, so it proves nothing about a server 3.
    let mistaken = line.replace("server.2", "server.3");
    operator.expect(&format!("add --wait 1 {mistaken}"), 1, "a server with another id")?;
    Ok(())
}

#[test]
fn add_offers_the_observer_role_for_a_joiner_that_finds_no_leader() -> Result<()> {
    let mut ensemble = new_ensemble("")?;
    let lines = ensemble.voters(&[1, 2, 3]);
    launch_all(&mut ensemble, &[1, 2], &lines[..2])?;
    ensemble.launch(3, &Kind::rookeeper(), &ensemble.voters(&[3, 4]))?;
    ensemble.wait_until_not_serving(&[3])?;
    let (operator, line) = (Operator::new(ensemble.addrs(&[1])), &lines[2]);
    operator.expect(&format!("add --wait 1 {line}"), 1, "use cluster add --via-observer")?;

    ensemble.launch(3, &Kind::rookeeper(), &lines)?;
    operator.expect(&format!("add --via-observer --dry-run {line}"), 0, "would make server 3")?;
    assert_eq!(ensemble.config(1)?.ids(), [1, 2]);
    operator.expect(&format!("add --via-observer {line}"), 0, "server 3 is now a voter")?;
    assert_eq!(ensemble.config(3)?.voters(), [1, 2, 3]);
    Ok(())
}

#[test]
fn add_refuses_a_server_that_leads_its_own_ensemble() -> Result<()> {
    let mut ensemble = start(&[1])?;
    let line = ensemble.voter(2);
    launch_all(&mut ensemble, &[2], std::slice::from_ref(&line))?;
    let operator = Operator::new(ensemble.addrs(&[1]));
    operator.expect(&format!("add --wait 1 {line}"), 1, "another configuration")?;
    let observer = ensemble.observer(2);
    operator.expect(
        &format!("add --via-observer --wait 1 {observer}"),
        1,
        "another configuration",
    )?;
    operator.expect(&format!("add --via-observer {line}"), 1, "at least two voters")?;
    assert_eq!(ensemble.config(1)?.ids(), [1]);
    Ok(())
}

#[test]
fn observers_are_added_and_promoted_from_one_voter_to_three() -> Result<()> {
    let mut ensemble = start(&[1])?;
    let operator = Operator::new(ensemble.addrs(&[1]));
    for id in [2, 3] {
        let line = ensemble.observer(id);
        let lines = [ensemble.config(1)?.lines(), vec![line.clone()]].concat();
        ensemble.launch(id, &Kind::under_test(), &lines)?;
        operator.expect(&format!("add {line}"), 0, "is now an observer")?;
        assert_eq!(ensemble.mode(id).as_deref(), Some("observer"));
        operator.expect(&format!("add {}", ensemble.voter(id)), 1, "cluster promote")?;
        let before = ensemble.config(1)?;
        operator.expect(&format!("promote --dry-run {id}"), 0, "would make server")?;
        assert_eq!(ensemble.config(1)?, before);

        let output = operator.expect(&format!("promote {id}"), 0, "is now a voter")?;
        assert_eq!(output.contains("remove server"), id == 2, "only one voter needs the detour");
        operator.expect(&format!("promote {id}"), 0, "already a voter")?;
    }
    assert_eq!(ensemble.config(3)?.voters(), [1, 2, 3]);
    assert_eq!(operator.states()?, "follower follower follower");
    operator.expect("promote 4", 1, "not a member")?;
    Ok(())
}

#[test]
fn remove_hands_over_from_the_leader_down_to_one_voter() -> Result<()> {
    let mut ensemble = start(&[1, 2, 3])?;
    let mut ids = vec![1, 2, 3];
    while ids.len() > 1 {
        let leader = ensemble.leader()?;
        let operator = Operator::new(ensemble.addrs(&[leader]));
        operator.expect(&format!("remove {leader}"), 0, "is removed and can be stopped")?;
        ensemble.kill(&[leader])?;
        ids.retain(|id| *id != leader);
        assert_eq!(ensemble.config(ids[0])?.ids(), ids);
        Operator::new(ensemble.addrs(&ids)).expect(
            &format!("remove {leader}"),
            0,
            "not a member",
        )?;
    }
    Operator::new(ensemble.addrs(&ids)).expect(&format!("remove {}", ids[0]), 1, "only voter")?;
    Ok(())
}

#[test]
fn remove_keeps_a_quorum_of_the_members_that_are_up() -> Result<()> {
    let mut ensemble = start(&[1, 2, 3])?;
    let leader = ensemble.leader()?;
    let (down, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    ensemble.kill(&[down])?;
    let (operator, before) = (Operator::new(ensemble.addrs(&[other])), ensemble.config(other)?);
    operator.expect("list", 0, "2 of 3 voters up")?;
    let output = operator.expect(&format!("remove {other}"), 1, "the quorum would be lost")?;
    assert!(output.contains(&format!("server {down} is down")));
    operator.expect(&format!("remove --version 1 {down}"), 1, "someone else has changed it")?;
    operator.expect(&format!("remove --dry-run {down}"), 0, "would remove")?;
    let anonymous = Operator { auth: None, ..Operator::new(ensemble.addrs(&[other])) };
    anonymous.expect(&format!("remove --dry-run {down}"), 1, "superDigest")?;
    assert_eq!(ensemble.config(other)?, before);

    let removed = operator.json(&format!("remove --version {:x} {down}", before.version))?;
    assert_eq!(removed["changed"], true);
    assert_eq!(operator.states()?, "follower follower");
    Ok(())
}

#[test]
fn change_by_someone_else_during_the_wait_ends_the_command() -> Result<()> {
    let ensemble = start(&[1])?;
    let (operator, mut changed) = (Operator::new(ensemble.addrs(&[1])), None);
    let output = operator.run_with(&format!("cluster add {}", ensemble.voter(2)), 1, |line| {
        if line.contains("server 2 is down") {
            changed
                .get_or_insert_with(|| ensemble.reconfig(1, &Change::add(&[ensemble.observer(3)])));
        }
    })?;
    changed.expect("the command reports what it waits for")?;
    assert!(output.contains("someone else has changed it"));
    Ok(())
}

#[test]
fn a_line_without_a_client_port_is_added_and_promoted() -> Result<()> {
    let mut ensemble = new_ensemble("")?;
    let peer = |line: String| line.split(';').next().unwrap_or_default().to_owned();
    let lines = [ensemble.voter(1), ensemble.observer(2)].map(peer);
    let own = [1, 2].map(|id| [format!("clientPort={}", ensemble.ports[&id].client)]);
    launch_all(&mut ensemble, &[1], &[&lines[..1], &own[0]].concat())?;
    let (operator, add) = (Operator::new(ensemble.addrs(&[1, 2])), format!("add {}", lines[1]));
    launch_all(&mut ensemble, &[2], &[&lines[..], &own[1]].concat())?;
    operator.expect(&add, 0, "server 2 is now an observer")?;
    operator.expect("promote 2", 0, "server 2 is now a voter")?;
    assert_eq!(ensemble.config(2)?.lines(), [1, 2].map(|id| peer(ensemble.voter(id))));

    // The address is in --server, so it is no guess.
    let operator = Operator::new(ensemble.addrs(&[1, 3]));
    operator.expect(
        &format!("add --dry-run {}", peer(ensemble.voter(3))),
        0,
        "server 3 is down",
    )?;
    Ok(())
}

#[test]
fn members_without_client_addresses_are_found_and_disabled_reconfig_is_explained() -> Result<()> {
    let mut ensemble = new_ensemble("reconfigEnabled=false")?;
    let peer = |line: &String| line.split(';').next().unwrap_or_default().to_owned();
    let lines: Vec<String> = ensemble.voters(&[1, 2, 3]).iter().map(peer).collect();
    // The client port of server 3 does not follow the pattern of the others.
    let elsewhere = ensemble.ports[&4].client;
    ensemble.ports.entry(3).and_modify(|ports| ports.client = elsewhere);
    for id in [1, 2, 3] {
        let own = [format!("clientPort={}", ensemble.ports[&id].client)];
        ensemble.launch(id, &Kind::under_test(), &[&lines[..], &own].concat())?;
    }
    ensemble.wait_until_serving(&[1, 2, 3])?;
    let operator = Operator::new(ensemble.addrs(&[1]));
    assert_eq!(operator.states()?, "follower follower follower");
    operator.expect("list", 0, "and not checked: 127.0.0.1:")?;
    operator.expect("list", 0, "this port is a guess; if it serves only TLS")?;

    let listed = Operator::new(ensemble.addrs(&[1, 3])).run_with("cluster list", 0, |_| {})?;
    assert!(listed.contains("3 of 3 voters up") && !listed.contains("not checked"), "{listed}");
    operator.expect("remove 3", 1, "set reconfigEnabled=true")?;
    Ok(())
}

#[test]
fn hierarchical_quorum_is_listed_and_changed_only_by_the_shell() -> Result<()> {
    let ensemble = start(&[1, 2])?;
    let operator = Operator::new(ensemble.addrs(&[1]));
    let file = ensemble.folder(1).join("members");
    let hierarchy = ["group.1=1:2", "weight.1=3", "weight.2=1"];
    std::fs::write(&file, ensemble.voters(&[1, 2]).join("\n") + "\n" + &hierarchy.join("\n"))?;
    let version = ensemble.config(1)?.version;
    let reconfig = format!("shell reconfig -v {version:x} -file {}", file.display());
    assert!(operator.run_with(&reconfig, 0, |_| {})?.contains("Committed new configuration:"));
    assert!(operator.run_with(&reconfig, 1, |_| {})?.contains("version No is not valid"));
    assert_eq!(ensemble.config(1)?.hierarchy, hierarchy);
    operator.expect("list", 0, "group 1: 1 (weight 3), 2 (weight 1)")?;
    operator.expect("remove 2", 1, "reconfig -file")?;
    Ok(())
}

/// What a proxy drops of the first `reconfig` that would change the members.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Request,
    Reply,
}

/// Forwards one connection, until one side closes it or the `pending` loss occurs.
fn forward(
    client: &TcpStream,
    server: SocketAddr,
    pending: &Mutex<Option<Loss>>,
) -> io::Result<()> {
    let (server, is_cut) = (TcpStream::connect(server)?, AtomicBool::new(false));
    let requests = || -> io::Result<()> {
        loop {
            let (mut input, mut length) = (client, [0; 4]);
            input.read_exact(&mut length)?;
            let mut frame = vec![0; u32::from_be_bytes(length) as usize];
            input.read_exact(&mut frame)?;
            // The command's check of its access names an impossible version.
            let is_change = frame[4..8] == OpCode::Reconfig.code().to_be_bytes()
                && !frame.ends_with(&i64::MAX.to_be_bytes());
            let loss = pending.lock().ok().and_then(|mut loss| loss.take_if(|_| is_change));
            if loss == Some(Loss::Request) {
                return Ok(());
            }
            is_cut.fetch_or(loss.is_some(), Ordering::SeqCst);
            (&server).write_all(&[&length[..], &frame].concat())?;
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            let (mut output, mut bytes) = (client, [0; 4096]);
            while let Ok(count @ 1..) = (&server).read(&mut bytes)
                && !is_cut.load(Ordering::SeqCst)
                && output.write_all(&bytes[..count]).is_ok()
            {}
            client.shutdown(Shutdown::Both)
        });
        let result = requests();
        result.and(server.shutdown(Shutdown::Both))
    })
}

#[test]
fn outcome_is_learned_after_a_lost_request_or_reply() -> Result<()> {
    let ensemble = start(&[1])?;
    for loss in [Loss::Request, Loss::Reply] {
        ensemble.reconfig(1, &Change::add(&[ensemble.observer(2)]))?;
        let (proxy, server) = (TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?, ensemble.addr(1));
        let operator = Operator::new(proxy.local_addr()?.to_string());
        let pending = Arc::new(Mutex::new(Some(loss)));
        thread::spawn(move || {
            for client in proxy.incoming().flatten() {
                let pending = pending.clone();
                thread::spawn(move || forward(&client, server, &pending));
            }
        });
        let output = operator.expect("remove 2", 0, "the reply was lost")?;
        assert_eq!(output.contains("no reply arrived; retrying"), loss == Loss::Request);
        assert_eq!(ensemble.config(1)?.ids(), [1]);
    }
    Ok(())
}

/// The command needs the permission of a `reconfig`, but not `reconfigEnabled` (C-126).
#[test]
fn transfer_leader_makes_a_follower_the_leader() -> Result<()> {
    let mut ensemble = new_ensemble("reconfigEnabled=false")?;
    let lines = [ensemble.voters(&[1, 2, 3]), vec![ensemble.observer(4)]].concat();
    launch_all(&mut ensemble, &[1, 2, 3, 4], &lines)?;
    let (operator, old) = (Operator::new(ensemble.addrs(&[4])), ensemble.leader()?);
    let anonymous = Operator { auth: None, ..Operator::new(ensemble.addrs(&[1])) };
    anonymous.expect("transfer-leader", 1, "no permission to write /zookeeper/config")?;
    operator.expect("transfer-leader 4", 1, "server 4 is an observer")?;
    operator.expect("transfer-leader 9", 1, "server 9 is not a member")?;
    operator.expect(&format!("transfer-leader {old}"), 0, "already the leader; nothing changed")?;
    assert_eq!(ensemble.leader()?, old);

    let chosen = operator.json("transfer-leader")?;
    assert_ne!(ensemble.leader()?, old);
    assert_eq!(chosen["leader"], ensemble.leader()?);
    assert_eq!((&chosen["changed"], &chosen["previousLeader"]), (&true.into(), &old.into()));
    operator.expect(&format!("transfer-leader {old}"), 0, "is now the leader")?;
    assert_eq!(ensemble.leader()?, old);

    let (down, up) = (old % 3 + 1, (old + 1) % 3 + 1);
    ensemble.wait_until_serving(&[down, up])?;
    ensemble.kill(&[down])?;
    operator.expect(&format!("transfer-leader --wait 1 {down}"), 1, "is down")?;
    operator.expect("transfer-leader", 0, &format!("server {up} is now the leader"))?;
    Ok(())
}

#[test]
fn transfer_leader_explains_why_it_cannot_work() -> Result<()> {
    let alone = start(&[1])?;
    Operator::new(alone.addrs(&[1])).expect("transfer-leader", 1, "only one voter may lead")?;

    let mut turned_off = new_ensemble("rookeeper.failoverTimeout=0")?;
    let lines = turned_off.voters(&[1, 2]);
    launch_all(&mut turned_off, &[1, 2], &lines)?;
    Operator::new(turned_off.addrs(&[1])).expect("transfer-leader", 1, "fast failover is off")?;

    let java_leads = Ensemble::dynamic(&[Kind::rookeeper(), JAVA]).start()?;
    let before = java_leads.config(2)?;
    Operator::new(java_leads.addrs(&[1])).expect("transfer-leader", 1, "cannot hand over")?;
    assert_eq!((java_leads.leader()?, java_leads.config(2)?), (2, before));
    Ok(())
}
