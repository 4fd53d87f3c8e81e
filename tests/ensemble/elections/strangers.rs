//! Only members get the data and a vote (C-243).
//!
//! Most of these servers listen on loopback addresses of their own, and all call from 127.0.0.1. So
//! no caller is at the address of its line, as behind NAT or a proxy on loopback.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};

use anyhow::{Context, Result, ensure};
use base::{ServerId, Zxid};
use harness::client::encoded;
use harness::ensemble::{Change, Ensemble, Id, Operator, TIMEOUT};
use harness::network::Network;
use harness::{JAVA, Kind, Server, Settings, load, ours, wait_until};
use wire::{EXTENSIONS, LEARNER_DATA, LearnerData, LearnerInfo, PacketKind, QuorumPacket};

use crate::ensemble::identity::restores::create;
use crate::ensemble::reconfig::support::{assert_present, disabled, epoch, write_through};

const MEMBERS: [Id; 3] = [1, 2, 3];

/// The line of a voter at 127.0.0.`host`.
fn line_at(ensemble: &Ensemble, id: Id, host: Id) -> String {
    ensemble.voter(id).replacen("127.0.0.1", &format!("127.0.0.{host}"), 1)
}

fn lines(ensemble: &Ensemble, ids: &[Id]) -> Vec<String> {
    ids.iter().map(|id| line_at(ensemble, *id, 10 + id)).collect()
}

/// The members' lines, but with another address for server 3.
fn lines_with_3_elsewhere(ensemble: &Ensemble) -> Vec<String> {
    [lines(ensemble, &[1, 2]), vec![line_at(ensemble, 3, 99)]].concat()
}

fn launch(ensemble: &mut Ensemble, ids: &[Id], listed: &[Id]) -> Result<()> {
    let lines = lines(ensemble, listed);
    ids.iter().try_for_each(|id| ensemble.launch(*id, &Kind::under_test(), &lines))
}

/// Three voters, of which 1 or 2 leads. They have had no secret, so each has confirmed its calls.
fn start(customize: impl Fn(Id, Settings) -> Settings) -> Result<Ensemble> {
    let mut ensemble = Ensemble::dynamic(&[]).customize(customize).start()?;
    for ids in [&[1, 2][..], &[3]] {
        launch(&mut ensemble, ids, &MEMBERS)?;
        ensemble.wait_until_serving(ids)?;
    }
    write_through(&ensemble, &MEMBERS)?;
    Ok(ensemble)
}

fn wipe(ensemble: &mut Ensemble, id: Id) -> Result<()> {
    ensemble.kill(&[id])?;
    Ok(fs::remove_dir_all(ensemble[id].files())?)
}

/// Waits until `server` reports that it is refused for this reason. Fails once it serves.
fn wait_until_refused(server: &Server, reason: &str) -> Result<()> {
    wait_until("the server is refused", TIMEOUT, || {
        let report = server.four_letter("srvrcause").unwrap_or_default();
        ensure!(!report.contains("Mode: "), "it has the data:\n{report}");
        Ok(report.contains("kept-out") && report.contains(reason))
    })
    .with_context(|| server.log_tail())
}

/// Starts an ordinary server with the id `id` on the fourth host, while member 3 is down.
fn check_another_host_gets_no_data(id: Id, reason: &str) -> Result<()> {
    Network::run_isolated(4, |network| {
        let mut ensemble = Ensemble::of(&ours(3)).network(network).start()?;
        ensemble.kill(&[3])?;
        create(&mut ensemble, 1, "/private")?;
        let leader = ensemble.leader()?;

        let mut settings = load::settings(&ensemble.folder(9));
        settings.host = Network::address(3);
        settings.wrapper = network.wrapper(3);
        let mut lines = ensemble[1].settings().lines.clone();
        lines.retain(|line| line.starts_with("server."));
        lines.push(format!("server.{id}={}:2888:3888", settings.host));
        ensemble.add(id, Kind::under_test(), settings, &lines)?;

        let stranger = &ensemble[id];
        wait_until_refused(stranger, reason)?;
        let report = ensemble[leader].four_letter("srvrcause")?;
        ensure!(report.contains(&format!("refuses server {id} from 10.0.3.2")), "{report}");
        ensure!(ensemble.metric(leader, "zk_learners")? == 1);

        // C-244
        ensure!(stranger.four_letter("ruok")?.contains("not currently serving"));
        stranger.run(["4lw", "ruok"]).expect_exit(0);
        Ok(())
    })
}

#[test]
fn a_server_that_no_line_lists_gets_no_data() -> Result<()> {
    check_another_host_gets_no_data(4, "no member has a line server.4")
}

#[test]
fn a_server_with_the_id_of_a_member_that_is_down_gets_no_data() -> Result<()> {
    check_another_host_gets_no_data(3, "is not the server at the address of the line server.3")
}

/// Starts server 2 once server 1 has the vote of the running server 3, and waits until both serve.
fn elect_beside_stranger(ensemble: &mut Ensemble) -> Result<()> {
    ensemble[3].wait_for_log("cannot connect to peer's election port")?;
    launch(ensemble, &[1], &MEMBERS)?;
    ensemble[3].wait_for_log("peer reachable again")?;

    launch(ensemble, &[2], &MEMBERS)?;
    ensemble.wait_until_serving(&[1, 2])?;
    ensemble[1].wait_for_log("refuses server 3")
}

/// Among equal histories, the highest id would win each election.
#[test]
fn a_stranger_with_the_highest_id_stops_no_founding_and_changes_no_list() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    let newer_list = lines_with_3_elsewhere(&ensemble);
    ensemble.configure_dynamic(3, "zoo.cfg.dynamic.900000000", &newer_list)?;
    ensemble.spawn(3, &Kind::under_test())?;

    elect_beside_stranger(&mut ensemble)?;

    assert_eq!(ensemble.config(1)?.lines(), lines(&ensemble, &MEMBERS));
    assert_eq!(epoch(&ensemble, 1)?, 1);
    assert_eq!(ensemble.mode(3), None);
    Ok(())
}

#[test]
fn a_stranger_with_newer_data_wins_no_election() -> Result<()> {
    let mut ensemble = start(disabled)?;
    let written = write_through(&ensemble, &[1, 2])?;

    // Server 3 becomes an ensemble of its own, and then claims its id again.
    wipe(&mut ensemble, 3)?;
    ensemble.kill(&[1, 2])?;
    launch(&mut ensemble, &[3], &[3])?;
    ensemble.wait_for_write(3)?;
    ensemble.respawn(&[3])?;
    ensemble.wait_for_write(3)?;
    ensemble.kill(&[3])?;
    // Without an id, its data would vote as Java's does.
    fs::remove_file(ensemble[3].files().join("rookeeper.ensemble"))?;
    let elsewhere = lines_with_3_elsewhere(&ensemble);
    ensemble.launch(3, &Kind::under_test(), &elsewhere)?;

    elect_beside_stranger(&mut ensemble)?;

    assert_present(&ensemble, &[1, 2], &written)
}

/// The two have the same source address.
#[test]
fn a_stranger_does_not_displace_the_running_member_with_its_id() -> Result<()> {
    let ensemble = start(disabled)?;
    let elections = || ensemble[3].log().matches("looking for a leader").count();
    let before = elections();

    let mut settings = load::settings(&ensemble.folder(9)).line("initLimit=10").line("syncLimit=5");
    settings.lines.extend(lines(&ensemble, &[1, 2]));
    let ports = ensemble.ports[&9];
    settings.lines.push(format!("server.3=127.0.0.99:{}:{}", ports.quorum, ports.election));
    settings.write_myid(3)?;
    let stranger = Server::spawn(Kind::under_test(), &settings)?;

    wait_until_refused(&stranger, "lacks the ensemble's secret")?;
    write_through(&ensemble, &[3])?;
    assert_eq!(elections(), before, "{}", ensemble.logs());
    Ok(())
}

/// The others' line for server 3 leads nowhere, like a name whose record is stale.
#[test]
fn a_member_at_a_new_address_is_admitted_with_the_secret_and_waits_without_it() -> Result<()> {
    let mut ensemble = start(disabled)?;
    let elsewhere = lines_with_3_elsewhere(&ensemble);

    // Nobody could follow it there, so server 1 gets the longer history.
    ensemble.kill(&[3])?;
    write_through(&ensemble, &[1])?;

    // Its vote counts, because server 1 has no quorum without it.
    ensemble.kill(&[2])?;
    ensemble.launch(3, &Kind::under_test(), &elsewhere)?;
    let written = write_through(&ensemble, &[3])?;

    wipe(&mut ensemble, 3)?;
    ensemble.respawn(&[2])?;
    assert_present(&ensemble, &[2], &written)?;
    ensemble.respawn(&[3])?;
    wait_until_refused(&ensemble[3], "lacks the ensemble's secret")?;

    launch(&mut ensemble, &[3], &MEMBERS)?;
    assert_present(&ensemble, &[3], &written)?;
    assert_eq!(ensemble[3].four_letter("ruok")?, "imok");
    Ok(())
}

/// The others would have to call it back at its old address.
#[test]
fn the_lowest_id_at_a_new_address_is_admitted_with_the_secret_and_is_not_ready_without_it()
-> Result<()> {
    let mut ensemble = start(disabled)?;
    let elsewhere = [vec![line_at(&ensemble, 1, 99)], lines(&ensemble, &[2, 3])].concat();
    ensemble.kill(&[1])?;
    let written = write_through(&ensemble, &[2])?;

    ensemble.launch(1, &Kind::under_test(), &elsewhere)?;
    assert_present(&ensemble, &[1], &written)?;

    wipe(&mut ensemble, 1)?;
    ensemble.respawn(&[1])?;
    wait_until("the server is refused", TIMEOUT, || {
        ensure!(ensemble[1].four_letter("ruok").ok().as_deref() != Some("imok"), "it is ready");
        Ok(ensemble[1].four_letter("srvrcause").is_ok_and(|it| it.contains("kept-out")))
    })
}

/// With one member down, the rollout would go on to the last copy.
#[test]
fn an_empty_member_is_not_ready_beside_data_without_a_leader() -> Result<()> {
    let mut ensemble = start(disabled)?;
    ensemble.kill(&[2])?;
    wipe(&mut ensemble, 3)?;
    ensemble.wait_until_not_serving(&[1])?;

    ensemble.launch(3, &Kind::under_test(), &lines_with_3_elsewhere(&ensemble))?;
    ensemble[1].wait_for_log("refuses server 3")?;

    ensure!(ensemble[3].four_letter("ruok")?.contains("not currently serving"));
    Ok(())
}

/// The members do not list it, so they show it no pass.
#[test]
fn cluster_add_adds_the_lowest_id() -> Result<()> {
    const OLD: [Id; 3] = [2, 3, 4];
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    launch(&mut ensemble, &OLD, &OLD)?;
    let written = write_through(&ensemble, &OLD)?;
    launch(&mut ensemble, &[1], &[1, 2, 3, 4])?;

    let add = format!("add --wait 50 {}", line_at(&ensemble, 1, 11));
    Operator::new(ensemble.addrs(&[2])).expect(&add, 0, "is now")?;

    ensure!(!ensemble[1].log().contains("refuses server"), "{}", ensemble[1].log());
    assert_present(&ensemble, &[1], &written)
}

/// Sends the first packet of a Java follower with id 3, with these further bytes. Returns whether the
/// leader answers.
fn is_java_follower_admitted(ensemble: &Ensemble, further: &[u8]) -> Result<bool> {
    let info =
        LearnerInfo { server: ServerId(3), protocol: LearnerInfo::PROTOCOL, config_version: 0 };
    let data = [&encoded(&info), further].concat();
    let kind = PacketKind::FollowerInfo as i32;
    let packet = QuorumPacket { kind, zxid: Zxid::ZERO, data: Some(&data), identities: None };

    let leader = ensemble.leader()?;
    let host = Ipv4Addr::new(127, 0, 0, 10 + u8::try_from(leader)?);
    let mut socket = TcpStream::connect((host, ensemble.ports[&leader].quorum))?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.write_all(&encoded(&packet))?;
    Ok(socket.read(&mut [0])? > 0)
}

#[test]
fn java_is_admitted_only_while_java_answers_at_its_line() -> Result<()> {
    let mut ensemble = start(|id, it| disabled(id, it).with_java_passwords())?;
    ensure!(!is_java_follower_admitted(&ensemble, b"")?, "admitted in place of a Rookeeper member");

    ensemble.kill(&[3])?;
    ensure!(
        !is_java_follower_admitted(&ensemble, b"")?,
        "admitted in place of a member that is down"
    );

    // Its vote counts too, because server 1 has no quorum without it.
    let lines = lines(&ensemble, &MEMBERS);
    ensemble.launch(3, &JAVA, &lines)?;
    let mut written = write_through(&ensemble, &[3])?;
    let report =
        LearnerData { identity: Some(b"data=false\nsecret=true"), zxid: Zxid::NONE, digest: 0 };
    let wants_secret = [EXTENSIONS, LEARNER_DATA, &encoded(&report)].concat();
    ensure!(!is_java_follower_admitted(&ensemble, &wants_secret)?, "a poser gets the secret");

    ensemble.kill(&[2])?;
    ensemble.respawn(&[1])?;
    written.extend(write_through(&ensemble, &[1])?);
    assert_present(&ensemble, &[1, 3], &written)
}

#[test]
fn new_servers_get_the_data_once_a_voter_lists_them() -> Result<()> {
    const FIVE: [Id; 5] = [1, 2, 3, 4, 5];
    let mut ensemble = start(disabled)?;
    let written = write_through(&ensemble, &[1])?;

    launch(&mut ensemble, &[4, 5], &FIVE)?;
    wait_until_refused(&ensemble[4], "no member has a line server.4")?;

    launch(&mut ensemble, &[3], &FIVE)?;
    assert_present(&ensemble, &FIVE, &written)
}

/// The two new servers are a quorum of their list while the first one restarts.
#[test]
fn refused_servers_found_no_ensemble_of_their_own() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&[]).customize(disabled).start()?;
    launch(&mut ensemble, &[1], &[1])?;
    let written = write_through(&ensemble, &[1])?;
    for id in [2, 3] {
        launch(&mut ensemble, &[id], &MEMBERS)?;
        wait_until_refused(&ensemble[id], "no member has a line")?;
    }

    // The refusal is reported for longer than empty voters wait for an absent one.
    ensemble.kill(&[1])?;
    wait_until("the refusal is no longer reported", TIMEOUT, || {
        ensure!(ensemble.leaders().is_empty(), "an empty server leads");
        Ok(!ensemble[3].four_letter("srvrcause")?.contains("refuses it"))
    })?;

    launch(&mut ensemble, &[1], &MEMBERS)?;
    assert_present(&ensemble, &MEMBERS, &written)
}

#[test]
fn a_removed_member_stays_admitted_until_its_process_ends() -> Result<()> {
    let mut ensemble = start(|_, it| it)?;
    let config = ensemble.reconfig(1, &Change::remove(&[3]))?;
    ensemble.wait_until_active(&[1, 2], &config)?;

    ensemble.respawn(&[1, 2])?;
    let written = write_through(&ensemble, &[1])?;
    assert_present(&ensemble, &[3], &written)?;

    launch(&mut ensemble, &[3], &MEMBERS)?;
    wait_until_refused(&ensemble[3], "no member has a line server.3")
}

#[test]
fn without_strict_membership_an_unlisted_server_follows() -> Result<()> {
    let mut ensemble = start(|id, it| disabled(id, it).line("rookeeper.strictMembership=false"))?;
    let written = write_through(&ensemble, &[1])?;

    launch(&mut ensemble, &[4], &[1, 2, 3, 4])?;

    assert_present(&ensemble, &[4], &written)
}
