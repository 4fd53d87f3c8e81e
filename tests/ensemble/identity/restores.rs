//! Operators restore old data or wipe servers. Serving members must never hold different trees.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{Runner, Server, ours, wait_until};
use wire::CreateMode;

use crate::ensemble::support::names;

const QUARANTINED: &str = "quarantined, so this server neither votes nor serves";

pub fn create(ensemble: &mut Ensemble, member: Id, path: &str) -> Result<()> {
    ensemble.wait_for_write(member)?;
    let mut session = Session::open(ensemble.addr(member), 30_000)?;
    session.create(path, b"", CreateMode::Persistent)?;
    session.close()
}

/// Also waits until the member has logged the znode. The other members can commit it without that.
pub fn create_logged(ensemble: &mut Ensemble, member: Id, path: &str) -> Result<()> {
    create(ensemble, member, path)?;
    ensemble[member].wait_for_txn(path)
}

pub fn copy_data(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    ensure!(Command::new("cp").arg("-r").arg(from).arg(to).status()?.success());
    Ok(())
}

pub fn rookeeper(arguments: &[&str], server: &Server) -> Result<Output> {
    let config = server.settings().folder.join("zoo.cfg");
    Runner::rookeeper().args(arguments).arg(config).output()
}

/// Member 3 has seen three more epochs than the data that members 1 and 2 get back.
fn diverge() -> Result<Ensemble> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 1, "/first")?;
    ensemble[2].wait_for_txn("/first")?;
    ensemble.kill_all()?;
    let backup = |server: &Server| server.settings().folder.join("backup");
    ensemble.servers.values().take(2).try_for_each(|it| copy_data(&it.files(), &backup(it)))?;
    for round in 0..3 {
        ensemble.respawn_all()?;
        create_logged(&mut ensemble, 3, &format!("/later-{round}"))?;
        ensemble.kill_all()?;
    }
    for server in ensemble.servers.values_mut().take(2) {
        copy_data(&backup(server), &server.files())?;
        server.respawn()?;
    }
    create(&mut ensemble, 1, "/acknowledged")?;
    Ok(ensemble)
}

/// The member stays out through a leader kill and a restart, until the operator resyncs it (C-047).
#[test]
fn a_member_that_is_ahead_of_a_restored_quorum_stays_out() -> Result<()> {
    let mut ensemble = diverge()?;
    let leader = ensemble.leader()?;
    let elections = |ensemble: &Ensemble| ensemble[leader].log().matches("looking for").count();
    let before = elections(&ensemble);
    ensemble[3].respawn()?;
    ensemble[3].wait_for_log(QUARANTINED)?;
    ensemble[leader].wait_for_log("rejected a member that is ahead of the leader")?;
    ensure!(elections(&ensemble) == before, "the leader was deposed\n{}", ensemble.logs());

    ensemble[leader].kill9()?;
    ensemble[3].respawn()?;
    let log = ensemble[3].log_path();
    // The member casts its first vote just before it logs that it is looking.
    let is_looking_again = |log: String| {
        log.split(QUARANTINED).nth(2).is_some_and(|rest| rest.contains("looking for a leader"))
    };
    wait_until("the quarantine is restored", TIMEOUT, || {
        Ok(is_looking_again(fs::read_to_string(&log)?))
    })
    .with_context(|| ensemble.logs())?;
    // Long enough for an election, which the member would win if it voted.
    thread::sleep(Duration::from_secs(1));
    ensemble.wait_until_not_serving(&[if leader == 1 { 2 } else { 1 }, 3])?;
    ensemble[leader].respawn()?;
    for member in 1..=2 {
        let tree = ensemble.read(member)?;
        ensure!(tree.contains_key("/acknowledged") && !tree.contains_key("/later-2"));
    }
    ensemble.wait_until_not_serving(&[3])?;

    let doctor = rookeeper(&["doctor"], &ensemble[3])?;
    ensure!(!doctor.status.success() && String::from_utf8(doctor.stdout)?.contains(QUARANTINED));
    let while_running = rookeeper(&["recover", "resync"], &ensemble[3])?;
    ensure!(!while_running.status.success(), "{while_running:?}");
    ensemble[3].kill9()?;
    let resync = rookeeper(&["recover", "resync"], &ensemble[3])?;
    ensure!(resync.status.success(), "{resync:?}");
    ensemble[3].respawn()?;
    ensemble.assert_same_tree(&[1, 3])?;
    let files = ensemble[3].files();
    ensure!(!names(&files, "replaced.log.")?.is_empty(), "the old logs were not kept");
    Ok(())
}

/// The steps of `rookeeper recover keep-history --help`.
#[test]
fn the_operator_can_keep_the_history_of_a_quarantined_member() -> Result<()> {
    let mut ensemble = diverge()?;
    ensemble[3].respawn()?;
    ensemble[3].wait_for_log(QUARANTINED)?;
    ensemble.kill_all()?;
    ensure!(rookeeper(&["recover", "keep-history"], &ensemble[3])?.status.success());
    let [first, second, wanted] = [1, 2, 3].map(|n| ensemble[n].files());
    [first, second].iter().try_for_each(|files| copy_data(&wanted, files))?;
    ensemble.respawn_all()?;
    for member in 1..=3 {
        let tree = ensemble.read(member)?;
        ensure!(tree.contains_key("/later-2") && !tree.contains_key("/acknowledged"));
    }
    Ok(())
}

#[test]
fn restored_files_are_refused_until_the_operator_accepts_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(1)).folder(&folder).start()?;
    create(&mut ensemble, 1, "/first")?;
    let (files, backup) = (ensemble[1].files(), folder.path().join("b"));
    copy_data(&files, &backup)?;
    create(&mut ensemble, 1, "/second")?;
    let server = &mut ensemble[1];
    server.terminate()?;
    for name in names(&backup, "log.")?.into_iter().chain(names(&backup, "snapshot.")?) {
        fs::copy(backup.join(&name), files.join(&name))?;
    }
    let refusal = Server::start_expecting_failure(server.kind(), server.settings())?;
    ensure!(refusal.log.contains("rookeeper recover accept-restored"), "{}", refusal.log);
    ensure!(
        !rookeeper(&["recover", "resync"], server)?.status.success(),
        "a standalone server accepted a resync"
    );
    ensure!(rookeeper(&["recover", "accept-restored"], server)?.status.success());
    server.restart()?;
    let tree = ensemble.read(1)?;
    ensure!(tree.contains_key("/first") && !tree.contains_key("/second"));
    Ok(())
}
