//! Tests how members connect to peers and which peers they accept.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::{ServerId, Zxid};
use compat::bad_clients::connect_bad_client;
use compat::client::{Session, encoded};
use compat::ensemble::Ensemble;
use compat::load::{self, BurstEnd, Load};
use compat::network::Network;
use compat::slow_disk::with_fsync_delay;
use compat::workspace;
use compat::{Kind, Server, ports, wait_until};
use wire::{CreateMode, ElectionGreeting, LearnerInfo, OpCode, PacketKind, QuorumPacket};

use crate::{ACKNOWLEDGED, TIMEOUT, WORKERS, ours};

/// Sends garbage, nothing, and other protocols to the quorum and election ports.
#[test]
fn bad_clients_on_peer_ports_cause_no_election() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = Ensemble::start(&ours(3), folder.path())?;
    let leader = ensemble.leader()?;
    let elections = || ensemble.servers[leader].log().matches("looking for a leader").count();
    let before = elections();
    let mut load = Load::new(ensemble.addr(leader), WORKERS, workspace::seed()?)?;
    let mut bad_clients = Vec::new();
    load.burst(ensemble.addr(leader), ACKNOWLEDGED, BurstEnd::Drained, || {
        for address in (0..3).flat_map(|member| ensemble.peer_addrs(member)) {
            bad_clients.extend(
                (0..200).map(|n| connect_bad_client(address, n)).collect::<Result<Vec<_>, _>>()?,
            );
        }
        Ok(())
    })?;
    load.burst(ensemble.addr(leader), ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    ensure!(ensemble.leader()? == leader, "the leader changed");
    ensure!(elections() == before, "the leader stepped down");
    Ok(())
}

fn packet(kind: PacketKind, epoch: i64, data: &[u8]) -> Vec<u8> {
    let zxid = Zxid(epoch << 32);
    encoded(&QuorumPacket { kind: kind as i32, zxid, data: Some(data), identities: None })
}

fn info(kind: PacketKind, id: i64, epoch: i64) -> Vec<u8> {
    let info =
        LearnerInfo { server: ServerId(id), protocol: LearnerInfo::PROTOCOL, config_version: 0 };
    packet(kind, epoch, &encoded(&info))
}

fn greeting(id: i64) -> Vec<u8> {
    let mut bytes = Vec::new();
    ElectionGreeting { server: ServerId(id), addresses: vec!["127.0.0.1:1".into()] }
        .write(&mut bytes);
    bytes
}

fn send_and_wait_for_close(address: SocketAddr, payload: &[u8]) -> Result<()> {
    let mut socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(Duration::from_secs(30)))?;
    socket.write_all(payload)?;
    socket.read_to_end(&mut Vec::new()).map(drop).context("the server did not disconnect")
}

/// One of three members is down, so the quorum is lost if an invalid peer displaces the leader's
/// own vote.
#[test]
fn invalid_peers_are_rejected_with_a_reason() -> Result<()> {
    use PacketKind::{Ack, FollowerInfo, ObserverInfo, Request};
    let folder = tempfile::tempdir()?;
    let strict = |folder: &_| load::settings(folder).line("rookeeper.strictMembership=true");
    let mut ensemble = Ensemble::start_with(&ours(3), folder.path(), strict)?;
    ensemble.servers[2].kill9()?;
    let leader = ensemble.leader()?;
    let mut session = Session::open(ensemble.addr(leader), 40_000)?;
    let ([quorum, election], own) = (ensemble.peer_addrs(leader), i64::try_from(leader)? + 1);
    let close = [encoded(&session.id), encoded(&0), encoded(&OpCode::CloseSession.code())].concat();
    let out_of_order = [info(FollowerInfo, 3, 0), packet(Request, 0, &close), packet(Ack, 0, &[])];
    for (port, payload, reason) in [
        (quorum, info(FollowerInfo, 9, 0), "there is no line server.9 here"),
        (quorum, info(FollowerInfo, own, 0), "like this server's"),
        (quorum, info(ObserverInfo, 3, 0), "lists it as a participant"),
        (quorum, info(FollowerInfo, 3, 1 << 30), "its acceptedEpoch is implausible"),
        (quorum, packet(FollowerInfo, 0, &encoded(&3_i64)), "a ZooKeeper before 3.4"),
        (quorum, out_of_order.concat(), "unexpected packet"),
        (quorum, Vec::new(), "quorum port: handshake timed out"),
        (election, greeting(9), "election port: there is no line server.9 here"),
        (election, greeting(own), "election port: its myid"),
        (election, [greeting(3), encoded(&i32::MAX)].concat(), "malformed election message"),
        (election, Vec::new(), "election port: handshake timed out"),
    ] {
        send_and_wait_for_close(port, &payload).context(reason)?;
        ensemble.servers[leader].wait_for_log(reason)?;
        session.create("/n", b"", CreateMode::PersistentSequential).context(reason)?;
    }
    Ok(())
}

/// Models a rescheduled pod. The member with the higher id initiates the connection, and that
/// member keeps running.
#[test]
fn a_member_comes_back_under_its_name_with_another_address() -> Result<()> {
    let (folder, first) = (tempfile::tempdir()?, ports::free(6));
    let hosts = folder.path().join("hosts");
    let begin = |id: u16| {
        let mut settings = load::settings(&folder.path().join(id.to_string()));
        let script = format!("mount --bind {} /etc/hosts && exec \"$@\"", hosts.display());
        let wrapper = ["unshare", "--mount", "--map-root-user", "sh", "-c", &script, "sh"];
        (settings.wrapper, settings.port) =
            (wrapper.map(String::from).into(), Some(first + id - 1));
        let line = |id| format!("server.{id}=zoo{id}:{}:{}", first + 1 + id, first + 3 + id);
        settings.lines.extend([line(1), line(2), "initLimit=10".into(), "syncLimit=5".into()]);
        fs::create_dir_all(&settings.data_dir)?;
        fs::write(settings.data_dir.join("myid"), id.to_string())?;
        Server::spawn(Kind::under_test(), &settings)
    };
    fs::write(&hosts, "127.0.0.11 zoo1\n127.0.0.12 zoo2\n")?;
    let mut ensemble = Ensemble { servers: vec![begin(1)?, begin(2)?], proxy: None };
    ensemble.wait_for_write(0)?;
    fs::write(&hosts, "127.0.0.13 zoo1\n127.0.0.12 zoo2\n")?;
    ensemble.servers[0].respawn()?;
    ensemble.wait_for_write(0)
}

/// Two members connect to an unreachable host. If `cnxTimeout` were ignored, the first would also
/// have timed out (after five seconds) by the time the second does.
#[test]
fn a_call_is_given_up_after_cnx_timeout() -> Result<()> {
    const GIVEN_UP: &str = "connect timed out";
    Network::run_isolated("peers::a_call_is_given_up_after_cnx_timeout", 3, |network| {
        let folder = tempfile::tempdir()?;
        let mut ensemble = Ensemble::start_on(network, &ours(3), folder.path(), |folder| {
            let timeout_ms = if folder.ends_with("1") { 3_600_000 } else { 6000 };
            load::settings(folder).line(format!("cnxTimeout={timeout_ms}"))
        })?;
        network.drop_packets(&[(0, 2), (1, 2)])?;
        ensemble.servers[..2].iter_mut().try_for_each(Server::respawn)?;
        ensemble.servers[1].wait_for_log(GIVEN_UP)?;
        ensure!(!ensemble.servers[0].log().contains(GIVEN_UP), "{}", ensemble.logs());
        ensemble.wait_for_write(0)
    })
}

#[test]
fn a_peer_type_that_the_server_line_contradicts_is_warned_of() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = Ensemble::start_with(&ours(2), folder.path(), |folder| {
        load::settings(folder).line("peerType=observer")
    })?;
    ensemble.servers[0].wait_for_log("the line server.1 differs and takes precedence")
}

#[test]
fn loading_member_rejects_peers_and_clients() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&ours(2), folder.path())?;
    ensemble.servers[0].kill9()?;
    let files = ensemble.servers[0].data_dir().join("version-2");
    fs::remove_dir_all(&files)?;
    // The server blocks in its first fsync.
    let settings = with_fsync_delay(ensemble.servers[0].settings().clone(), 100_000_000);
    let mut loading = Server::spawn(Kind::under_test(), &settings)?;
    wait_until("version-2 exists", TIMEOUT, || Ok(files.exists()))
        .with_context(|| loading.log_tail())?;
    for address in ensemble.peer_addrs(0) {
        ensure!(TcpStream::connect(address).is_err(), "{address} accepts connections");
    }
    // A loading server answers four-letter words and closes client connections (C-045).
    ensure!(loading.four_letter("ruok")? == "imok");
    ensure!(loading.four_letter("srvr")?.contains("not currently serving"));
    let mut client = TcpStream::connect(loading.addr())?;
    client.set_read_timeout(Some(Duration::from_secs(30)))?;
    client.write_all(&encoded(&45))?;
    let closed = client.read(&mut [0]).map_err(|error| error.kind());
    ensure!(matches!(closed, Ok(0) | Err(std::io::ErrorKind::ConnectionReset)), "{closed:?}");
    ensure!(loading.is_running(), "{}", loading.log_tail());
    Ok(())
}
