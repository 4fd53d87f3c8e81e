//! Tests how members connect to peers and which peers they accept.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::{ServerId, Zxid};
use harness::bad_clients::connect_bad_client;
use harness::client::{Session, encoded};
use harness::ensemble::{Ensemble, TIMEOUT};
use harness::load::{self, BurstEnd, Load};
use harness::network::Network;
use harness::slow_disk::with_fsync_delay;
use harness::{JAVA, Kind, Server, Settings, ours, ports, wait_until, workspace};
use rustix::net;
use wire::{CreateMode, ElectionGreeting, LearnerInfo, OpCode, PacketKind, QuorumPacket};

use crate::ensemble::failover::kills::{ACKNOWLEDGED, WORKERS};

/// Sends garbage, nothing, and other protocols to the quorum and election ports.
#[test]
fn bad_clients_on_peer_ports_cause_no_election() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).start()?;
    let leader = ensemble.leader()?;
    let elections = || ensemble[leader].log().matches("looking for a leader").count();
    let before = elections();
    let mut load = Load::new(ensemble.addr(leader), WORKERS, workspace::seed()?)?;
    let mut bad_clients = Vec::new();
    load.burst(ensemble.addr(leader), ACKNOWLEDGED, BurstEnd::Drained, || {
        for address in (1..=3).flat_map(|member| ensemble.peer_addrs(member)) {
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
    use PacketKind::{Ack, FollowerInfo, Request};
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&JAVA]).start()?;
    ensemble[3].kill9()?;
    let leader = ensemble.leader()?;
    let mut session = Session::open(ensemble.addr(leader), 40_000)?;
    let ([quorum, election], own) = (ensemble.peer_addrs(leader), i64::from(leader));
    let close = [encoded(&session.id), encoded(&0), encoded(&OpCode::CloseSession.code())].concat();
    let out_of_order = [info(FollowerInfo, 3, 0), packet(Request, 0, &close), packet(Ack, 0, &[])];
    for (port, payload, reason) in [
        (quorum, info(FollowerInfo, own, 0), "like this server's"),
        (quorum, info(FollowerInfo, 3, 1 << 30), "its acceptedEpoch is implausible"),
        (quorum, packet(FollowerInfo, 0, &encoded(&3_i64)), "a ZooKeeper before 3.4"),
        (quorum, out_of_order.concat(), "unexpected packet"),
        (quorum, Vec::new(), "quorum port: handshake timed out"),
        (election, greeting(own), "election port: its myid"),
        (election, [greeting(3), encoded(&i32::MAX)].concat(), "malformed election message"),
        (election, Vec::new(), "election port: handshake timed out"),
    ] {
        send_and_wait_for_close(port, &payload).context(reason)?;
        ensemble[leader].wait_for_log(reason)?;
        session.create("/n", b"", CreateMode::PersistentSequential).context(reason)?;
    }

    // An unlisted server is admitted from the members' address, so this one calls from another.
    let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
    net::bind(&socket, &SocketAddr::from(([127, 0, 0, 9], 0)))?;
    net::connect(&socket, &quorum)?;
    let mut socket = TcpStream::from(socket);
    socket.write_all(&info(FollowerInfo, 9, 0))?;
    ensemble[leader].wait_for_log("quorum port: no member has a line server.9")?;
    ensure!(socket.read(&mut [0])? == 0, "the server has answered");
    Ok(())
}

/// Models a rescheduled pod. The member with the higher id initiates the connection, and that
/// member keeps running.
#[test]
fn a_member_comes_back_under_its_name_with_another_address() -> Result<()> {
    let (folder, first) = (tempfile::tempdir()?, ports::free(6));
    let hosts = folder.path().join("hosts");
    fs::write(&hosts, "127.0.0.11 zoo1\n127.0.0.12 zoo2\n")?;
    let mut ensemble = Ensemble::of(&[]).start()?;
    for id in [1, 2] {
        let mut settings = load::settings(&ensemble.folder(id));
        let script = format!("mount --bind {} /etc/hosts && exec \"$@\"", hosts.display());
        let wrapper = ["unshare", "--mount", "--map-root-user", "sh", "-c", &script, "sh"];
        (settings.wrapper, settings.port) =
            (wrapper.map(String::from).into(), Some(first + id - 1));
        let line = |id| format!("server.{id}=zoo{id}:{}:{}", first + 1 + id, first + 3 + id);
        ensemble.add(id, Kind::under_test(), settings, &[line(1), line(2)])?;
    }
    ensemble.wait_for_write(1)?;
    fs::write(&hosts, "127.0.0.13 zoo1\n127.0.0.12 zoo2\n")?;
    ensemble[1].respawn()?;
    ensemble.wait_for_write(1)
}

/// Two members connect to an unreachable host. If `cnxTimeout` were ignored, the first would also
/// have timed out (after five seconds) by the time the second does.
#[test]
fn a_call_is_given_up_after_cnx_timeout() -> Result<()> {
    const GIVEN_UP: &str = "connect timed out";
    Network::run_isolated(3, |network| {
        let limit = |id, it: Settings| {
            it.line(if id == 1 { "cnxTimeout=3600000" } else { "cnxTimeout=6000" })
        };
        let mut ensemble = Ensemble::of(&ours(3)).network(network).customize(limit).start()?;
        network.block(&[(1, 3), (2, 3)])?;
        ensemble.respawn(&[1, 2])?;
        ensemble[2].wait_for_log(GIVEN_UP)?;
        ensure!(!ensemble[1].log().contains(GIVEN_UP), "{}", ensemble.logs());
        ensemble.wait_for_write(1)
    })
}

#[test]
fn a_peer_type_that_the_server_line_contradicts_is_warned_of() -> Result<()> {
    let of_member = |folder: &Path| load::settings(folder).line("peerType=observer");
    let ensemble = Ensemble::of(&ours(2)).settings(of_member).start()?;
    ensemble[1].wait_for_log("the line server.1 differs and takes precedence")
}

#[test]
fn loading_member_rejects_peers_and_clients() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(2)).start()?;
    ensemble[1].kill9()?;
    let files = ensemble[1].files();
    fs::remove_dir_all(&files)?;
    // The server blocks in its first fsync.
    let settings = with_fsync_delay(ensemble[1].settings().clone(), 100_000_000);
    let mut loading = Server::spawn(Kind::under_test(), &settings)?;
    wait_until("version-2 exists", TIMEOUT, || Ok(files.exists()))
        .with_context(|| loading.log_tail())?;
    for address in ensemble.peer_addrs(1) {
        ensure!(TcpStream::connect(address).is_err(), "{address} accepts connections");
    }
    // A loading server answers four-letter words and closes client connections (C-045).
    ensure!(loading.four_letter("ruoklive")? == "imok");
    ensure!(loading.status()?.is_not_serving());
    let mut client = TcpStream::connect(loading.addr())?;
    client.set_read_timeout(Some(Duration::from_secs(30)))?;
    client.write_all(&encoded(&45))?;
    let closed = client.read(&mut [0]).map_err(|error| error.kind());
    ensure!(matches!(closed, Ok(0) | Err(std::io::ErrorKind::ConnectionReset)), "{closed:?}");
    ensure!(loading.is_running(), "{}", loading.log_tail());
    Ok(())
}
