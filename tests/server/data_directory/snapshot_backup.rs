//! After a restart, the newest snapshot is copied as a backup (C-008).

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::client::{Session, create_body};
use harness::ensemble::Ensemble;
use harness::slow_disk::with_fsync_delay;
use harness::{Kind, Server, wait_until};
use wire::{CreateMode, OpCode};

use crate::server::data_directory::support::{TIMEOUT, Written, dirs, files, settings};

on_both!(newest_snapshot_has_all_once_the_server_serves, stop_right_after_a_start_leaves_it_whole);

/// Starts another server on a copy of the newest snapshot alone, and checks its data.
fn check_backup(of: &Server, written: Written) -> Result<()> {
    let (_, newest) = files(&dirs(of)[0], "snapshot.")?.pop().context("no snapshot")?;
    let folder = tempfile::tempdir()?;
    let dir = folder.path().join("data/version-2");
    fs::create_dir_all(&dir)?;
    fs::copy(&newest, dir.join(newest.file_name().context("no name")?))?;
    written.check(&Server::start(of.kind().clone(), &settings(folder.path()))?)
}

fn newest_snapshot_has_all_once_the_server_serves(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let mut server = Server::start(kind.clone(), &settings(folder.path()))?;
    written.add(server.addr(), 20, 10)?;
    server.restart()?;
    check_backup(&server, written)
}

/// The tree is large enough that Rookeeper writes the snapshot in the background.
fn stop_right_after_a_start_leaves_it_whole(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let mut server = Server::start(kind.clone(), &settings(folder.path()))?;
    written.add(server.addr(), 12, 800_000)?;
    server.terminate()?;
    let slow = with_fsync_delay(settings(folder.path()), 200_000);
    let mut server = Server::start(kind.clone(), &slow)?;
    server.terminate()?;
    check_backup(&server, written)
}

#[test]
fn every_member_has_such_a_snapshot_after_a_rolling_restart() -> Result<()> {
    let mut written = Written::default();
    let mut ensemble = Ensemble::of(&vec![Kind::rookeeper(); 3]).settings(settings).start()?;
    written.add(ensemble.addr(1), 20, 10)?;
    for server in ensemble.servers.values_mut() {
        server.terminate()?;
        server.restart()?;
        let [dir, _] = dirs(server);
        wait_until("the snapshot is written", TIMEOUT, || {
            Ok(files(&dir, "snapshot.")?.iter().any(|(zxid, _)| *zxid >= written.zxid))
        })?;
    }
    check_backup(&ensemble[1], written)
}

#[test]
fn member_takes_no_snapshot_of_an_uncommitted_write() -> Result<()> {
    let mut written = Written::default();
    // The leader must still propose while its followers are paused.
    let settings = |folder: &Path| settings(folder).line("rookeeper.failoverTimeout=0");
    let mut ensemble = Ensemble::of(&vec![Kind::rookeeper(); 3]).settings(settings).start()?;
    let [old, one, other] = ensemble.leader_first()?[..] else { unreachable!("three members") };
    written.add(ensemble.addr(old), 5, 10)?;
    let mut session = Session::open(ensemble.addr(old), 30_000)?;
    for member in [one, other] {
        ensemble[member].signal(rustix::process::Signal::STOP)?;
    }
    session.queue(OpCode::Create, &create_body("/uncommitted", None, CreateMode::Persistent));
    session.connection.flush()?;
    let [dir, _] = dirs(&ensemble[old]);
    let has_write = |prefix| -> Result<bool> {
        let contents = files(&dir, prefix)?.into_iter().map(|(_, path)| fs::read(path));
        let bytes = contents.collect::<Result<Vec<_>, _>>()?.concat();
        Ok(bytes.windows(12).any(|it| it == b"/uncommitted"))
    };
    wait_until("the leader has logged the write", TIMEOUT, || has_write("log."))?;
    ensemble.kill_all()?;

    // A clean stop would let a snapshot finish.
    ensemble[old].respawn()?;
    ensemble.wait_until_not_serving(&[old])?;
    ensemble[old].terminate()?;
    ensure!(!has_write("snapshot.")?, "a snapshot has the write");

    ensemble.respawn(&[one, other])?;
    ensemble.wait_for_write(one)?;
    ensemble[old].restart()?;
    written.check(&ensemble[old])?;
    ensemble[old].terminate()?;
    ensure!(!has_write("snapshot.")?, "a snapshot has the write after its truncation");
    Ok(())
}
