//! Members that are paused, or whose disks are full or slow. The rest of the ensemble must keep
//! working.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::{ServerId, Zxid};
use harness::client::{Session, encoded};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::load::{self, BurstEnd, Load};
use harness::partitions::PAUSE_MAX;
use harness::slow_disk::with_fsync_delay;
use harness::small_disk::SmallDisk;
use harness::{JAVA, Kind, Release, Server, Settings, Status, ours, wait_until, workspace};
use procfs::process::Process;
use rustix::process::Signal;
use wire::{CreateMode, LearnerInfo, PacketKind, QuorumPacket};

use crate::ensemble::failover::kills::{ACKNOWLEDGED, WORKERS};
use crate::ensemble::support::names;

/// Disables syncing from the log, so a learner that is behind the in-memory history gets a
/// snapshot.
const FORCE_SNAP_SYNC: &str = "snapshotSizeFactor=-1";

/// Uses a short tick, so that failures are detected quickly (`syncLimit` is five ticks).
fn settings(folder: &Path) -> Settings {
    load::settings(folder).line("tickTime=500")
}

/// Injects a fault at the leader while a follower's clients write, and checks that writes resume
/// under a new leader.
fn replace_the_leader(
    ensemble: &mut Ensemble,
    inject_fault: impl FnOnce(&mut Ensemble, Id) -> Result<()>,
    repair: impl FnOnce(&mut Ensemble, Id) -> Result<()>,
) -> Result<()> {
    let leader = ensemble.leader()?;
    let other = ensemble.next(leader);
    let address = ensemble.addr(other);
    let mut load = Load::new(address, WORKERS, workspace::seed()?)?;
    let mut injected_at = Instant::now();
    load.burst(address, ACKNOWLEDGED, BurstEnd::LeaderLost, || {
        inject_fault(ensemble, leader).inspect(|()| injected_at = Instant::now())
    })?;
    ensemble.wait_for_write(other)?;
    ensure!(injected_at.elapsed() < PAUSE_MAX, "writes resumed after {:?}", injected_at.elapsed());
    load.verify(&ensemble.read(other)?).context("without the old leader")?;
    load.resume(address)?;
    load.burst(address, ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    repair(ensemble, leader)?;
    ensemble.assert_converged(&mut load).context("with the old leader")
}

/// The old leader's uncommitted proposals must have no effect when it resumes.
#[test]
fn paused_leader_is_replaced() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    replace_the_leader(
        &mut ensemble,
        |ensemble, leader| ensemble[leader].signal(Signal::STOP),
        |ensemble, leader| ensemble[leader].signal(Signal::CONT),
    )
}

#[test]
fn terminated_leader_hands_over() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    replace_the_leader(
        &mut ensemble,
        |ensemble, leader| ensemble[leader].terminate().map(drop),
        |ensemble, leader| {
            ensemble[leader].wait_for_log("this server has left the ensemble")?;
            ensemble[leader].respawn()
        },
    )
}

/// The leader exits, and rejoins once there is free space.
#[test]
fn a_leader_whose_disk_is_full_is_replaced() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mount = |id| Ok((id, SmallDisk::mount(&folder.path().join(format!("disk{id}")), 60)?));
    let disks: BTreeMap<Id, SmallDisk> = (1..=3).map(mount).collect::<Result<_>>()?;
    let on_disk = |id: Id, it: Settings| it.data_dir(disks[&id].path().join("data"));
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).customize(on_disk).start()?;
    replace_the_leader(
        &mut ensemble,
        |_, leader| disks[&leader].fill(0),
        |ensemble, leader| {
            let ended = ensemble[leader].wait(Duration::from_secs(30))?;
            ensure!(ended.code() == Some(10), "{ended}");
            disks[&leader].free_space()?;
            ensemble[leader].respawn()
        },
    )
}

/// An election would stop the followers, which cannot save an epoch. Their logs have room.
#[test]
fn followers_with_a_full_data_dir_wait_for_a_paused_leader() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = SmallDisk::mount(&folder.path().join("small"), 8)?;
    let on_disk = |folder: &Path| {
        load::settings(folder)
            .data_dir(disk.path().join(folder.file_name().unwrap_or_default()))
            .line(format!("dataLogDir={}", folder.join("logs").display()))
            .line("tickTime=5000")
    };
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).settings(on_disk).start()?;
    let leader = ensemble.leader()?;
    (1..=3).try_for_each(|member| ensemble.wait_for_write(member).map(drop))?;
    disk.fill(0)?;
    ensemble[leader].signal(Signal::STOP)?;
    for follower in [ensemble.next(leader), ensemble.previous(leader)] {
        ensemble[follower].wait_for_log("disk probe failed")?;
    }
    ensemble[leader].signal(Signal::CONT)?;
    (1..=3).try_for_each(|member| ensemble.wait_for_write(member).map(drop))?;
    ensure!(ensemble.leader()? == leader, "the leader was replaced");
    Ok(())
}

/// Neither the pause nor the follower's catch-up blocks the other members.
#[test]
fn paused_follower_does_not_block_writes() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let leader = ensemble.leader()?;
    let (address, follower) = (ensemble.addr(leader), ensemble.next(leader));
    let mut load = Load::new(address, WORKERS, workspace::seed()?)?;
    load.burst(address, ACKNOWLEDGED, BurstEnd::Drained, || {
        ensemble[follower].signal(Signal::STOP)
    })?;
    load.burst(address, 10 * ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    ensemble[follower].signal(Signal::CONT)?;
    ensemble.assert_converged(&mut load)
}

#[test]
fn a_slow_follower_disk_does_not_delay_writes() -> Result<()> {
    check_slow_disk(1, false)
}

#[test]
fn a_slow_leader_disk_does_not_delay_writes() -> Result<()> {
    check_slow_disk(3, true)
}

/// Each fsync of one server takes 200 ms. Whether it follows or leads, writes commit on the other
/// two disks and the slow server stays in the ensemble.
fn check_slow_disk(slow: Id, leads: bool) -> Result<()> {
    const WRITES: usize = 200;
    let delay = |id, it| if id == slow { with_fsync_delay(it, 200_000) } else { it };
    let mut ensemble = Ensemble::of(&ours(3)).customize(delay).start()?;
    let first = ensemble.leader()?;
    if (first == slow) != leads {
        // Of the two remaining members, the higher id wins.
        ensemble[first].kill9()?;
        ensemble.leader()?;
        ensemble[first].respawn()?;
        ensemble.wait_until_ready()?;
    }
    let leader = ensemble.leader()?;
    ensure!((leader == slow) == leads, "server {leader} leads");
    let address = ensemble.addr(leader);
    (0..WRITES / 2).try_for_each(|_| Session::open(address, 30_000)?.close())?;
    let syncs: usize = Status::mntr(ensemble.addr(slow))?.get("zk_cnt_fsynctime")?;
    ensure!(syncs < WRITES / 2, "sequential writes waited for {syncs} slow fsyncs");
    let mut load = Load::new(address, WORKERS, workspace::seed()?)?;
    load.burst(address, 5 * ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    ensemble.assert_converged(&mut load)?;
    Ok(())
}

/// Staging and installing the snapshot take several times `initLimit` (C-052).
#[test]
fn a_snapshot_sync_that_outlasts_init_limit_completes() -> Result<()> {
    let settings = |folder: &Path| settings(folder).line("initLimit=4").line(FORCE_SNAP_SYNC);
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let leader = ensemble.leader()?;
    let (address, lost) = (ensemble.addr(leader), ensemble.next(leader));
    ensemble[lost].kill9()?;
    let mut load = Load::new(address, WORKERS, workspace::seed()?)?;
    load.burst(address, 3000, BurstEnd::Drained, || Ok(()))?;
    let settings = with_fsync_delay(ensemble[lost].settings().clone(), 1_100_000);
    let mut slow = Server::spawn(ensemble[lost].kind().clone(), &settings)?;
    slow.wait_until_ready()?;
    let sent = ensemble[leader].log().matches("sent snapshot to learner").count();
    ensure!(sent == 1, "{sent} snapshots were sent\n{}", slow.log_tail());
    Ok(())
}

/// The follower stops reading from the leader, whose pings then queue after the proposals. With
/// fast failover its leases end instead, which `leases` tests.
#[test]
fn a_follower_with_a_stalled_disk_keeps_its_sessions_alive() -> Result<()> {
    // With this limit, the follower stops reading at 1 MiB of unwritten proposals.
    let settings = |folder: &Path| {
        settings(folder)
            .line("syncLimit=60")
            .line("rookeeper.memoryLimit=64m")
            .line("rookeeper.failoverTimeout=0")
    };
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let leader = ensemble.leader()?;
    let stalled = ensemble.next(leader);
    ensemble[stalled].kill9()?;
    let settings = with_fsync_delay(ensemble[stalled].settings().clone(), 1_500_000);
    let mut slow = Server::spawn(ensemble[stalled].kind().clone(), &settings)?;
    slow.wait_until_ready()?;
    let mut holder = Session::open(slow.addr(), 2000)?;
    holder.create("/lock", b"", CreateMode::Ephemeral)?;
    let mut writer = Session::open(ensemble.addr(leader), 30_000)?;
    writer.create("/data", b"", CreateMode::Persistent)?;
    for _ in 0..50 {
        writer.set_data("/data", &vec![7; 100_000])?;
        holder.ping()?;
    }
    while holder.exists("/data", false)?.is_none_or(|stat| stat.version < 50) {
        ensure!(writer.exists("/lock", false)?.is_some(), "the session has expired");
    }
    ensure!(writer.exists("/lock", false)?.is_some(), "the session has expired");
    Ok(())
}

/// A Java leader aborts a sync after `initLimit`, regardless of progress. Each attempt must free
/// the snapshot that the previous one staged.
#[test]
fn aborted_snapshot_transfers_do_not_accumulate() -> Result<()> {
    let settings =
        |folder: &Path| load::settings(folder).line("tickTime=400").line(FORCE_SNAP_SYNC);
    let kinds = vec![Kind::Java(Release::V3_9); 3];
    let mut ensemble = Ensemble::of(&kinds).settings(settings).start()?;
    let leader = ensemble.leader()?;
    let address = ensemble.addr(leader);
    let lost = ensemble.next(leader);
    ensemble[lost].kill9()?;
    let mut load = Load::new(address, WORKERS, workspace::seed()?)?;
    // Write more transactions than the leader keeps for learners.
    load.burst(address, 3000, BurstEnd::Drained, || Ok(()))?;
    let settings = with_fsync_delay(ensemble[lost].settings().clone(), 5_000_000);
    let mut slow = Server::spawn(Kind::under_test(), &settings)?;
    let deadline = Instant::now() + Duration::from_secs(240);
    let mut overlapping_polls = 0;
    while ensemble[leader].log().matches("Sending snapshot").count() < 3 {
        ensure!(slow.is_running() && Instant::now() < deadline, "{}", slow.log_tail());
        let (threads, files) = (snapshot_receiver_threads(&slow)?, names(&slow.files(), "taken.")?);
        // An aborted receiver thread needs a moment to exit.
        overlapping_polls = if threads > 1 { overlapping_polls + 1 } else { 0 };
        ensure!(
            overlapping_polls < 25 && files.len() <= 1,
            "{threads} threads receive snapshots, into {files:?}"
        );
        thread::sleep(Duration::from_millis(20));
    }
    slow.kill9()?;
    ensemble[lost].respawn()?;
    ensemble.wait_until_ready()?;
    ensemble.assert_converged(&mut load)
}

/// The leader stalls without closing its connection. The learner that was receiving its snapshot
/// must form a quorum with the third member.
#[test]
fn learner_abandons_a_stalled_snapshot_transfer() -> Result<()> {
    let snap_settings = |folder: &Path| settings(folder).line(FORCE_SNAP_SYNC);
    let mut ensemble = Ensemble::of(&ours(3)).settings(snap_settings).proxied().start()?;
    let old = ensemble.leader()?;
    let (lost, other) = (ensemble.next(old), ensemble.previous(old));
    ensemble[lost].kill9()?;
    write_much(&mut Session::open(ensemble.addr(old), 30_000)?)?;
    let proxy = ensemble.proxy.take().context("the ensemble has no proxy")?;
    proxy.hold_after(5 << 20, &[(old, lost)]);
    ensemble[lost].respawn()?;
    let has_begun = || Ok(snapshot_receiver_threads(&ensemble[lost])? > 0);
    wait_until("a snapshot transfer begins", TIMEOUT, has_begun)
        .with_context(|| ensemble.logs())?;
    ensemble[old].signal(Signal::STOP)?;
    ensemble.read(other).context("without the old leader")?;
    Session::open(ensemble.addr(other), 30_000)?.create("/on", b"", CreateMode::Persistent)?;
    proxy.hold(&[]);
    ensemble[old].signal(Signal::CONT)?;
    ensemble.wait_until_ready()?;
    ensure!(ensemble.read(old)?.contains_key("/on"), "a write under the new leader was lost");
    ensemble.assert_same_tree(&[old, lost, other])
}

/// Writes more transactions than the leader keeps for learners, and more bytes than a socket
/// buffers.
fn write_much(session: &mut Session) -> Result<()> {
    for (count, size) in [(600, 0), (40, 900_000)] {
        for n in 0..count {
            session.create(&format!("/{size}-{n}"), &vec![7; size], CreateMode::Persistent)?;
        }
    }
    Ok(())
}

/// Returns the number of threads that are receiving a snapshot. Threads may start or exit during
/// the count.
fn snapshot_receiver_threads(server: &Server) -> Result<usize> {
    let threads = Process::new(server.pid().cast_signed())?.tasks()?.flatten();
    Ok(threads.filter(|thread| thread.stat().is_ok_and(|stat| stat.comm == "take-state")).count())
}

/// A fake learner requests a snapshot and never reads it, so its socket fills up.
#[test]
fn fault_21_2201_3531_a_learner_that_does_not_read_blocks_no_writes() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&JAVA]).start()?;
    let leader = ensemble.leader()?;
    let gone = ensemble.next(leader);
    let mut session = Session::open(ensemble.addr(leader), 30_000)?;
    write_much(&mut session)?;
    ensemble[gone].kill9()?;
    let mut socket = TcpStream::connect(ensemble.peer_addrs(leader)[0])?;
    let server = ServerId(gone.into());
    let info = LearnerInfo { server, protocol: LearnerInfo::PROTOCOL, config_version: 0 };
    let mut exchange = |kind: PacketKind, data: &[u8]| {
        let packet =
            QuorumPacket { kind: kind as i32, zxid: Zxid(0), data: Some(data), identities: None };
        socket.write_all(&encoded(&packet))?;
        // The reply's kind, zxid and data length, then the data and an empty identity list.
        let mut header = [0; 16];
        socket.read_exact(&mut header)?;
        let [.., a, b, c, d] = header;
        let length = usize::try_from(i32::from_be_bytes([a, b, c, d])).unwrap_or(0);
        socket.read_exact(&mut vec![0; length + 4]).map(|()| header)
    };
    exchange(PacketKind::FollowerInfo, &encoded(&info))?;
    let answer = exchange(PacketKind::AckEpoch, &(-1_i32).to_be_bytes())?;
    ensure!(answer.starts_with(&(PacketKind::Snap as i32).to_be_bytes()), "{answer:?}");
    for n in 0..1000 {
        session.create(&format!("/meanwhile{n}"), b"", CreateMode::Persistent)?;
    }
    ensure!(ensemble.leader()? == leader, "the leader changed");
    drop(socket);
    ensemble[gone].respawn()?;
    ensemble.wait_until_ready()?;
    let mut session = Session::open(ensemble.addr(gone), 30_000)?;
    ensure!(session.exists("/meanwhile999", false)?.is_some(), "the member did not catch up");
    Ok(())
}
