//! Members that rejoin with missing, damaged or outdated data.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::load::{self, BurstEnd, Load};
use harness::{Kind, Release, Server, ours, workspace};
use tempfile::TempDir;
use wire::CreateMode;

use crate::ensemble::failover::kills::WORKERS;
use crate::ensemble::support::names;

/// Models a disk replacement.
#[test]
fn wiped_server_resyncs_by_snapshot() -> Result<()> {
    check_resync(|files| Ok(fs::remove_dir_all(files)?)).map(drop)
}

/// The server logs the damage, does not vote until it has resynced, and keeps the damaged file.
#[test]
fn server_with_corrupt_log_resyncs_by_snapshot() -> Result<()> {
    let mut bytes = Vec::new();
    let folder = check_resync(|files| {
        let logs = names(files, "log.")?;
        let newest = files.join(logs.last().context("there is no log")?);
        bytes = fs::read(&newest)?;
        // This offset is in the first entry, after the file header.
        bytes[60] ^= 1;
        Ok(fs::write(newest, &bytes)?)
    })?;
    let mut kept = Vec::new();
    for files in (1..=3).map(|n| folder.path().join(format!("{n}/data/version-2"))) {
        kept.extend(names(&files, "replaced.log.")?.iter().map(|name| files.join(name)));
    }
    ensure!(kept.len() == 1 && fs::read(&kept[0])? == bytes, "{kept:?}");
    Ok(())
}

/// A former standalone server joins a running ensemble. It takes the leader's state as Java does,
/// but keeps its old files.
#[test]
fn former_standalone_server_keeps_its_old_files() -> Result<()> {
    let mut server = Server::temporary(Kind::under_test(), load::settings)?;
    Session::open(server.addr(), 30_000)?.create("/mine", b"1", CreateMode::Persistent)?;
    let written = server.files();
    server.kill9()?;
    let log = names(&written, "log.")?.pop().context("the standalone server wrote no log")?;
    let folder = check_resync(|files| {
        fs::remove_dir_all(files)?;
        fs::create_dir(files)?;
        for name in names(&written, "log.")?.into_iter().chain(names(&written, "snapshot.")?) {
            fs::copy(written.join(&name), files.join(&name))?;
        }
        Ok(())
    })?;
    let kept = |n| folder.path().join(format!("{n}/data/version-2/replaced.{log}"));
    let kept = (1..=3).map(kept).find(|path| path.exists()).context("the old log was not kept")?;
    ensure!(fs::read(kept)?.windows(5).any(|bytes| bytes == b"/mine"));
    Ok(())
}

/// Applies `damage` to a stopped server's files, restarts it, and checks that it resyncs by
/// snapshot. Returns the ensemble's directory.
fn check_resync(damage: impl FnOnce(&Path) -> Result<()>) -> Result<TempDir> {
    let seed = workspace::seed()?;
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).start()?;
    let leader = ensemble.leader()?;
    let mut load = Load::new(ensemble.addr(leader), WORKERS, seed)?;
    let lost = ensemble.next(leader);
    // The member needs a log to damage. This is the root of the load's first worker.
    ensemble[lost].wait_for_txn("/w00")?;
    ensemble[lost].kill9()?;
    load.burst(ensemble.addr(leader), 3000, BurstEnd::Drained, || Ok(()))?;
    damage(&ensemble[lost].files())?;
    ensemble[lost].respawn()?;
    ensemble.wait_until_ready()?;
    ensemble.assert_converged(&mut load)?;
    let log_text = ensemble[lost].log();
    ensure!(log_text.contains("received snapshot from leader"), "{log_text}");
    // The resynced state is durable and survives a restart of all members.
    ensemble.respawn_all()?;
    ensemble.wait_until_ready()?;
    ensemble.assert_converged(&mut load)?;
    Ok(folder)
}

#[test]
fn server_with_corrupt_epoch_resyncs_by_snapshot() -> Result<()> {
    check_resync(|files| Ok(fs::write(files.join("currentEpoch"), [0xff])?)).map(drop)
}

/// If the server voted, its epoch would beat the member that missed an election, and it would wipe
/// both other members.
#[test]
fn server_with_only_epoch_files_does_not_vote_until_synced() -> Result<()> {
    let (emptied, stale, whole) = (1, 2, 3);
    let kinds = [Kind::under_test(), Kind::under_test(), Kind::Java(Release::V3_9)];
    let mut ensemble = Ensemble::of(&kinds).start()?;
    ensemble.kill_all()?;
    ensemble.respawn(&[emptied, whole])?;
    ensemble.wait_for_write(whole)?;
    Session::open(ensemble.addr(whole), 30_000)?.create("/new", b"", CreateMode::Persistent)?;
    ensemble.kill_all()?;
    let files = ensemble[emptied].files();
    for name in names(&files, "")?.iter().filter(|name| !name.ends_with("Epoch")) {
        fs::remove_file(files.join(name))?;
    }
    // The Rookeeper servers form a majority long before the Java server starts, but must wait for
    // it.
    ensemble.respawn_all()?;
    ensemble.wait_until_ready()?;
    ensure!(ensemble.leader()? == whole, "the wrong member leads\n{}", ensemble.logs());
    ensemble[emptied].wait_for_log("[only-epochs]")?;
    // Now every quorum needs the resynced server.
    ensemble[whole].kill9()?;
    for member in [emptied, stale] {
        ensemble.wait_for_write(member)?;
        ensure!(Session::open(ensemble.addr(member), 30_000)?.exists("/new", false)?.is_some());
    }
    Ok(())
}

#[test]
fn a_former_leader_syncs_from_the_log() -> Result<()> {
    check_former_leader_syncs_from_log(Kind::under_test())
}

#[test]
fn a_former_leader_restarted_as_apache_syncs_from_the_log() -> Result<()> {
    check_former_leader_syncs_from_log(Kind::Java(Release::V3_9))
}

/// The former leader has missed an election, and more transactions than the new leader keeps in
/// memory.
fn check_former_leader_syncs_from_log(kind: Kind) -> Result<()> {
    let settings = |folder: &Path| load::settings(folder).line("snapshotSizeFactor=0");
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).open_to([&kind]).start()?;
    let old = ensemble.leader()?;
    ensemble.wait_for_write(old)?;
    // Stop it gracefully. After a kill its log might be empty, because the followers can form the
    // quorum without it.
    ensemble[old].terminate()?;
    let new = ensemble.leader()?;
    let mut session = Session::open(ensemble.addr(new), 30_000)?;
    session.create("/n", b"", CreateMode::Persistent)?;
    (0..1000).try_for_each(|_| session.set_data("/n", b"more").map(drop))?;
    ensemble[old].restart_as(kind)?;
    ensemble[new].wait_for_log("sent DIFF to learner from the transaction log")?;
    let seen = Session::open(ensemble.addr(old), 30_000)?.exists("/n", false)?;
    ensure!(seen == session.exists("/n", false)?, "{seen:?}");
    Ok(())
}
