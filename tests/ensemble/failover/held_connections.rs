//! Fast failover: clients keep their connections through a change of the leader, unless a voter
//! does not support that.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use capture::{Message, MessageBody};
use harness::client::Session;
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::{Kind, Release, Runner, Server, Settings, ours, ports, process, wait_until};
use rustix::process::Signal;
use wire::CreateMode;

use crate::ensemble::failover::pipelines::check_connections_survive;

/// The member that observes three voters.
const OBSERVER: Id = 4;

/// `syncLimit` is longer than any deadline of these tests, so it detects none of their faults.
pub fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("tickTime=200\ninitLimit=150\nsyncLimit=1500")
        .line("maxSessionTimeout=60000\ncommitLogCount=100000\npreAllocSize=1024\nskipACL=yes")
}

/// Makes a voter the leader.
fn transfer_leader(ensemble: &Ensemble, successor: Id) -> Result<()> {
    let mut command = Runner::rookeeper();
    command.args(["cluster", "transfer-leader", &successor.to_string()]);
    let status = process::run(command.args(["--server", &ensemble.connect_string()]), TIMEOUT)?;
    ensure!(status.success(), "transfer-leader: {status}");
    Ok(())
}

/// Begins an epoch that has fast failover from its start, on every member.
///
/// The first epoch can begin before the last voter has connected. Members then start to hold their
/// clients only a heartbeat after that voter has joined, and nothing shows when.
fn begin_epoch_with_fast_failover(ensemble: &Ensemble) -> Result<()> {
    let write = |member: Id| -> Result<_> {
        let mut session = Session::open(ensemble.addr(member), 30_000)?;
        let epoch = session.set_data("/", b"")?.mzxid.epoch();
        session.close()?;
        Ok(epoch)
    };
    let leader = ensemble.leader()?;
    let first = write(leader)?;
    transfer_leader(ensemble, ensemble.next(leader))?;
    wait_until("all members serve in the next epoch", TIMEOUT, || {
        Ok(ensemble.ids().iter().all(|member| write(*member).is_ok_and(|epoch| epoch > first)))
    })
}

/// Starts three voters and an observer that have fast failover.
fn start(settings: impl Fn(&Path) -> Settings) -> Result<Ensemble> {
    let ensemble = Ensemble::of(&ours(4)).settings(settings).observers(1).start()?;
    begin_epoch_with_fast_failover(&ensemble).with_context(|| ensemble.logs())?;
    Ok(ensemble)
}

/// Starts three voters and an observer, and injects `fault` at the leader. The clients of the other
/// members must notice nothing.
fn check_leader_fault(
    settings: impl Fn(&Path) -> Settings,
    fault: impl FnOnce(&mut Server) -> Result<()>,
) -> Result<()> {
    let mut ensemble = start(settings)?;
    let members = ensemble.leader_first()?;
    let others = ensemble.socket_addrs(&members[1..]);
    check_connections_survive(&others, 1, || fault(&mut ensemble[members[0]]))
        .with_context(|| ensemble.logs())
}

#[test]
fn connections_survive_a_killed_leader() -> Result<()> {
    check_leader_fault(settings, Server::kill9)
}

#[test]
fn connections_survive_a_terminated_leader() -> Result<()> {
    check_leader_fault(settings, |leader| leader.terminate().map(drop))
}

#[test]
fn connections_survive_a_paused_leader() -> Result<()> {
    check_leader_fault(settings, |leader| leader.signal(Signal::STOP))
}

#[test]
fn connections_of_local_sessions_survive_a_killed_leader() -> Result<()> {
    check_leader_fault(|folder| settings(folder).line("localSessionsEnabled=true"), Server::kill9)
}

/// All members share `observerMasterPort`, so each has a loopback address of its own.
#[test]
fn connections_behind_an_observer_master_survive_a_paused_leader() -> Result<()> {
    let port = ports::free(1);
    let with_masters = |folder: &Path| {
        let id = (1..=4).find(|id: &u8| folder.ends_with(id.to_string())).unwrap_or(1);
        let settings = settings(folder).line(format!("observerMasterPort={port}"));
        Settings { host: Ipv4Addr::new(127, 0, 0, id), ..settings }
    };
    check_leader_fault(with_masters, |leader| leader.signal(Signal::STOP))
}

#[test]
fn a_leader_whose_disk_stalls_hands_over_once_its_log_queue_is_full() -> Result<()> {
    // With this limit, backpressure begins at 1 MiB of unwritten proposals.
    let settings =
        |folder: &Path| with_fsync_delay(settings(folder).line("rookeeper.memoryLimit=64m"), 0);
    let ensemble = start(settings)?;
    let members = ensemble.leader_first()?;
    let others = ensemble.socket_addrs(&members[1..]);
    let mut writer = Session::open(others[0], 30_000)?;
    check_connections_survive(&others, 1, || {
        fs::write(ensemble[members[0]].settings().folder.join(STALL_FILE), "")?;
        (0..12).try_for_each(|_| writer.set_data("/", &vec![7; 100_000]).map(drop))
    })
    .with_context(|| ensemble.logs())
}

/// The old leader keeps its clients too (C-126).
#[test]
fn all_connections_survive_a_transfer_of_the_leadership() -> Result<()> {
    let ensemble = start(settings)?;
    let successor = ensemble.next(ensemble.leader()?);
    let all: Vec<_> = ensemble.servers.values().map(Server::addr).collect();
    let transfer = || transfer_leader(&ensemble, successor);
    check_connections_survive(&all, 1, transfer).with_context(|| ensemble.logs())?;
    ensure!(ensemble.leader()? == successor, "{}", ensemble.logs());
    Ok(())
}

/// The removed server keeps its clients too, and then follows without a vote.
#[test]
fn all_connections_survive_the_removal_of_the_leader() -> Result<()> {
    let ensemble = Ensemble::dynamic(&ours(3)).customize(|_, it| it.line("skipACL=yes")).start()?;
    let all = [1, 2, 3].map(|id| ensemble.addr(id));
    begin_epoch_with_fast_failover(&ensemble)?;
    let leader = ensemble.leader()?;
    let remove = || ensemble.reconfig(ensemble.next(leader), &Change::remove(&[leader])).map(drop);
    check_connections_survive(&all, 1, remove)
}

/// Java disconnects every client when an epoch runs out of zxids (C-227).
#[test]
fn all_connections_survive_zxid_rollovers() -> Result<()> {
    // Each member must join each epoch, so an epoch lasts much longer than an election.
    let property = format!("zookeeper.testingonly.initialZxid={}", u32::MAX - 15_000);
    let short_epochs = |folder: &Path| settings(folder).property(&property);
    let ensemble = Ensemble::of(&ours(4)).settings(short_epochs).observers(1).start()?;
    let all: Vec<_> = ensemble.servers.values().map(Server::addr).collect();
    check_connections_survive(&all, 2, || Ok(())).with_context(|| ensemble.logs())
}

/// The follower asks for an election again and again. The other follower hears the leader.
#[test]
fn a_half_connected_follower_causes_no_election() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).settings(settings).recorded().start()?;
    let proxy = ensemble.proxy.as_ref().context("no proxy")?;
    let members = ensemble.leader_first()?;
    let (leader, cut_off) = (members[0], members[1]);
    let mut writer = Session::open(ensemble.addr(members[2]), 30_000)?;
    let mut waiting = Session::open(ensemble.addr(cut_off), 30_000)?;
    writer.create("/n", b"", CreateMode::Persistent)?;
    let epoch = writer.last_zxid.epoch();
    proxy.hold(&[(leader, cut_off), (cut_off, leader)]);
    wait_until("the follower has sent ten pre-votes", TIMEOUT, || {
        writer.set_data("/n", b"")?;
        ensure!(writer.last_zxid.epoch() == epoch, "the leader was deposed");
        Ok(recorded(&ensemble).iter().filter(|it| is_pre_vote(it)).count() >= 10)
    })
    .with_context(|| ensemble.logs())?;
    proxy.hold(&[]);
    waiting.set_data("/n", b"")?;
    ensure!(waiting.last_zxid.epoch() == epoch, "the leader was deposed\n{}", ensemble.logs());
    Ok(())
}

/// The transaction tells the member that the session has left to close its connection (C-129).
/// The leader closes its own connection directly.
#[test]
fn a_move_from_a_followers_open_connection_is_logged_as_one_transaction() -> Result<()> {
    let ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    begin_epoch_with_fast_failover(&ensemble)?;
    let members = ensemble.leader_first()?;
    let mut session = Session::open(ensemble.addr(members[0]), 60_000)?;
    session.create("/n", b"", CreateMode::Ephemeral)?;
    for (member, logged) in [(members[1], 0), (members[2], 1), (members[0], 1)] {
        let before = session.set_data("/n", b"")?.mzxid;
        // The member must have caught up, or it refuses the session.
        wait_until("the member has the write", TIMEOUT, || {
            Ok(ensemble[member].status()?.get("Zxid").ok() == Some(before.to_string()))
        })?;
        let mut moved = session.reconnect(ensemble.addr(member))?;
        let after = moved.set_data("/n", b"")?.mzxid;
        ensure!(after.0 == before.0 + 1 + logged, "the write after {before} has {after}");
        ensure!(session.connection.next_frame()?.is_none(), "the old connection is open");
        session = moved;
    }
    Ok(())
}

#[test]
fn a_java_voter_turns_fast_failover_off() -> Result<()> {
    check_turned_off(&[Kind::Java(Release::V3_9), Kind::rookeeper(), Kind::rookeeper()], "")
}

#[test]
fn a_timeout_of_zero_on_one_voter_turns_fast_failover_off() -> Result<()> {
    check_turned_off(&ours(3), "rookeeper.failoverTimeout=0")
}

/// Without fast failover, the leader's only other pings are one per tick.
#[test]
fn only_a_sync_whose_sender_completes_a_quorum_needs_no_ping() -> Result<()> {
    const SYNCS: usize = 40;
    let settings = |folder: &Path| Settings::new(folder).line("rookeeper.failoverTimeout=0");
    let ensemble = Ensemble::of(&ours(4)).settings(settings).observers(1).recorded().start()?;
    let leader = ensemble.leader()?;
    let follower = if leader == 1 { 2 } else { 1 };

    let count_pings = || {
        let is_ping = |it: &&Message| it.body.to_string().starts_with("PING");
        recorded(&ensemble).iter().filter(|it| it.to == i64::from(follower)).filter(is_ping).count()
    };
    let pings_for_syncs_at = |member: Id| -> Result<usize> {
        let mut session = Session::open(ensemble.addr(member), 30_000)?;
        let before = count_pings();
        (0..SYNCS).try_for_each(|_| session.sync("/"))?;
        Ok(count_pings() - before)
    };

    let pings = [pings_for_syncs_at(follower)?, pings_for_syncs_at(OBSERVER)?];
    ensure!(pings[0] < SYNCS / 2 && pings[1] > SYNCS / 2, "{pings:?}");
    Ok(())
}

/// The first member has `line`, and does not support fast failover. A paused leader is then
/// replaced after `syncLimit`, and clients are disconnected.
fn check_turned_off(kinds: &[Kind], line: &str) -> Result<()> {
    let settings = |folder: &Path| {
        settings(folder).line("syncLimit=15").line(if folder.ends_with("1") { line } else { "" })
    };
    let mut ensemble = Ensemble::of(kinds).settings(settings).recorded().start()?;
    let leader = ensemble.leader()?;
    ensure!(leader != 1, "the lowest id has won the first election");
    let follower = if leader == 2 { 3 } else { 2 };
    let mut session = Session::open(ensemble.addr(follower), 30_000)?;
    session.create("/n", b"", CreateMode::Ephemeral)?;
    ensemble[leader].signal(Signal::STOP)?;
    ensure!(session.connection.next_frame()?.is_none(), "the connection was kept");
    let mut session = session.reconnect_with_retry(ensemble.addr(follower))?;
    session.set_data("/n", b"")?;
    let new = recorded(&ensemble).into_iter().find(is_extension);
    ensure!(new.is_none(), "{new:?}\n{}", ensemble.logs());
    Ok(())
}

#[test]
fn a_java_observer_leaves_fast_failover_on() -> Result<()> {
    let kinds = [ours(3), vec![Kind::Java(Release::V3_9)]].concat();
    let mut ensemble = Ensemble::of(&kinds).settings(settings).observers(1).recorded().start()?;
    let leader = ensemble.leader()?;
    let mut observed = Session::open(ensemble.addr(OBSERVER), 30_000)?;
    observed.create("/n", b"", CreateMode::Ephemeral)?;
    let followers = ensemble.socket_addrs(&[ensemble.next(leader), ensemble.previous(leader)]);
    check_connections_survive(&followers, 1, || ensemble[leader].kill9())
        .with_context(|| ensemble.logs())?;
    ensemble.wait_for_write(OBSERVER)?;
    observed.reconnect_with_retry(ensemble.addr(OBSERVER))?.set_data("/n", b"")?;
    let new: Vec<Message> = recorded(&ensemble).into_iter().filter(is_extension).collect();
    ensure!(!new.is_empty(), "the capture shows no packet of fast failover");
    let java = i64::from(OBSERVER);
    let to_java = new.iter().find(|message| message.to == java);
    ensure!(to_java.is_none(), "{to_java:?}");
    Ok(())
}

fn recorded(ensemble: &Ensemble) -> Vec<Message> {
    ensemble.proxy.iter().flat_map(|proxy| capture::messages(&proxy.recorded())).collect()
}

/// ZooKeeper's states end with OBSERVING, which is 3.
fn is_pre_vote(message: &Message) -> bool {
    matches!(&message.body, MessageBody::Vote(vote) if vote.state > 3)
}

/// True for a message that only a server with fast failover understands.
fn is_extension(message: &Message) -> bool {
    let text = message.body.to_string();
    is_pre_vote(message) || ["FAILOVER", "TAKEOVER", "LEASE"].iter().any(|it| text.starts_with(it))
}
