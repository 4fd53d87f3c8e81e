//! Members whose trees differ although their zxids are equal (C-048).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use compat::ensemble::Ensemble;
use compat::load;
use compat::{Kind, Release, Server, workspace};

use crate::restores::{assert_same_tree, copy_data, create};
use crate::{names, ours};

const MISMATCH: &str = "digest mismatch";
const RESYNC: &str = "resyncing by snapshot";

/// A learner requests a resync at each ping, which is twice per tick.
const TICK: Duration = Duration::from_millis(1000);

fn files(server: &Server) -> PathBuf {
    server.data_dir().join("version-2")
}

/// Makes epoch 2 happen twice: member 3 has `/only-at-3` from the first time, and the others have
/// `/acknowledged` from the second. `writes` gives the number of extra writes each time. All
/// members are down afterwards.
fn fork(folder: &Path, writes: [usize; 2]) -> Result<Ensemble> {
    let settings =
        |folder: &Path| load::settings(folder).line(format!("tickTime={}", TICK.as_millis()));
    let mut ensemble = Ensemble::start_with(&ours(3), folder, settings)?;
    let backup = |server: &Server| server.settings().folder.join("backup");
    let run_epoch = |ensemble: &mut Ensemble, members: usize, path: &str, writes: usize| {
        // Member 3 joins later. It could otherwise force a second election, and so another epoch.
        ensemble.servers[..2].iter_mut().try_for_each(Server::respawn)?;
        (0..2).try_for_each(|member| ensemble.wait_for_write(member))?;
        ensemble.servers[2..members].iter_mut().try_for_each(Server::restart)?;
        create(ensemble, 0, path)?;
        (0..=writes).try_for_each(|_| ensemble.wait_for_write(members - 1))?;
        ensemble.servers.iter_mut().try_for_each(Server::kill9)
    };
    (0..3).try_for_each(|member| ensemble.wait_for_write(member))?;
    ensemble.servers.iter_mut().try_for_each(Server::kill9)?;
    ensemble.servers.iter().try_for_each(|it| copy_data(&files(it), &backup(it)))?;
    run_epoch(&mut ensemble, 3, "/only-at-3", writes[0])?;
    ensemble.servers[..2].iter().try_for_each(|it| copy_data(&backup(it), &files(it)))?;
    run_epoch(&mut ensemble, 2, "/acknowledged", writes[1])?;
    Ok(ensemble)
}

#[test]
fn a_member_resyncs_when_a_quorum_confirms_the_leader() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = fork(folder.path(), [0, 10])?;
    ensemble.servers[..2].iter_mut().try_for_each(Server::respawn)?;
    ensemble.wait_for_write(0)?;
    ensemble.servers[2].respawn()?;
    ensemble.servers[2].wait_for_log(MISMATCH)?;
    ensemble.wait_for_write(2)?;
    ensemble.servers[2].wait_for_log(RESYNC)?;
    assert_same_tree(&mut ensemble, 2)?;
    ensure!(ensemble.read(2)?.contains_key("/acknowledged"));
    ensure!(!names(&files(&ensemble.servers[2]), "replaced.log.")?.is_empty());
    Ok(())
}

#[test]
fn a_corrupt_leader_replaces_no_tree() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = fork(folder.path(), [10, 0])?;
    // Member 3 has the highest zxid, and wins.
    ensemble.servers[1..].iter_mut().try_for_each(Server::respawn)?;
    ensemble.wait_for_write(2)?;
    ensemble.servers[0].respawn()?;
    ensemble.wait_for_write(0)?;
    thread::sleep(3 * TICK);
    for member in 0..2 {
        let log = ensemble.servers[member].log();
        ensure!(log.contains(MISMATCH) && !log.contains(RESYNC), "{log}");
        ensure!(
            !ensemble.servers[member].four_letter("mntr")?.contains("digest_mismatches_count\t0")
        );
        ensure!(ensemble.read(member)?.contains_key("/acknowledged"));
    }
    Ok(())
}

/// A Java leader serializes its tree while it applies writes.
#[test]
fn a_fuzzy_snapshot_from_java_raises_no_alarm() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let java = Kind::Java(Release::V3_9);
    let mut ensemble = Ensemble::start(&[Kind::under_test(), java.clone(), java], folder.path())?;
    ensemble.servers[0].kill9()?;
    let leader = ensemble.leader()?;
    ensemble.wait_for_write(leader)?;
    let bench = |arguments: &[&str]| {
        let mut bench = Command::new(workspace::binary());
        bench.arg("bench").args(arguments).args(["--keys", "20000", "--server"]);
        bench.arg(ensemble.addr(leader).to_string()).stderr(Stdio::null());
        bench
    };
    let filled = String::from_utf8(bench(&["fill"]).output()?.stdout)?;
    let path = filled.lines().last().context("the fill failed")?;
    let mut writes =
        bench(&["load", "--at", path, "--mix", "set=100", "-p", "8", "--seconds", "120"]);
    let mut writes = writes.stdout(Stdio::null()).spawn()?;
    let joined = (0..3).try_for_each(|_| {
        ensemble.servers[0].kill9()?;
        fs::remove_dir_all(files(&ensemble.servers[0]))?;
        ensemble.servers[0].restart()?;
        ensemble.wait_for_write(0)
    });
    let was_loaded = writes.try_wait()?.is_none();
    writes.kill().and_then(|()| writes.wait())?;
    joined?;
    ensure!(was_loaded, "the load ended early");
    let log = ensemble.servers[0].log();
    ensure!(log.contains("received snapshot from leader"), "no snapshot was sent\n{log}");
    ensure!(
        ensemble.servers[0].four_letter("mntr")?.contains("digest_mismatches_count\t0"),
        "{log}"
    );
    ensure!(!log.contains("ERROR"), "{log}");
    Ok(())
}
