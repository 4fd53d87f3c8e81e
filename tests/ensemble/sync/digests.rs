//! Members whose trees differ although their zxids are equal (C-048, C-151).

use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{Kind, Release, Runner, Server, Settings, ours, retry};
use rustix::process::Signal;

use crate::ensemble::identity::restores::{copy_data, create, create_logged, rookeeper};
use crate::ensemble::support::names;

/// Makes epoch 2 happen twice: member 3 has `/only-at-3` from the first time, and the others have
/// `/acknowledged` from the second. `writes` gives the number of extra writes each time. All
/// members are down afterwards.
fn fork(writes: [usize; 2]) -> Result<Ensemble> {
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&harness::JAVA]).start()?;
    let backup = |server: &Server| server.settings().folder.join("backup");
    let run_epoch = |ensemble: &mut Ensemble, last: Id, path: &str, writes: usize| {
        // Member 3 joins later. It could otherwise force a second election, and so another epoch.
        ensemble.respawn(&[1, 2])?;
        (1..=2).try_for_each(|member| ensemble.wait_for_write(member))?;
        (3..=last).try_for_each(|id| ensemble[id].restart())?;
        create(ensemble, 1, path)?;
        ensemble[last].wait_for_txn(path)?;
        (0..=writes).try_for_each(|_| ensemble.wait_for_write(last))?;
        ensemble.kill_all()
    };
    (1..=3).try_for_each(|member| ensemble.wait_for_write(member))?;
    ensemble.kill_all()?;
    ensemble.servers.values().try_for_each(|it| copy_data(&it.files(), &backup(it)))?;
    run_epoch(&mut ensemble, 3, "/only-at-3", writes[0])?;
    ensemble.servers.values().take(2).try_for_each(|it| copy_data(&backup(it), &it.files()))?;
    run_epoch(&mut ensemble, 2, "/acknowledged", writes[1])?;
    Ok(ensemble)
}

#[test]
fn a_member_with_another_history_of_the_same_epoch_resyncs() -> Result<()> {
    let mut ensemble = fork([0, 10])?;
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_for_write(1)?;
    ensemble[3].respawn()?;
    ensemble.assert_same_tree(&[1, 3])?;
    ensure!(ensemble.read(3)?.contains_key("/acknowledged"));
    ensure!(!names(&ensemble[3].files(), "replaced.log.")?.is_empty());
    Ok(())
}

#[test]
fn a_leader_with_another_history_is_outvoted_and_keeps_its_files() -> Result<()> {
    for first_leader in [Kind::under_test(), Kind::Java(Release::V3_9)] {
        let mut ensemble = fork([10, 0])?;
        // Member 3 has the highest zxid, and wins.
        ensemble[2].respawn()?;
        ensemble[3].restart_as(first_leader.clone())?;
        ensemble.wait_for_write(3)?;
        ensemble[1].restart()?;
        (1..=2).try_for_each(|member| ensemble.wait_for_write(member))?;
        if first_leader != Kind::under_test() {
            ensemble[3].kill9()?;
            ensemble[3].restart_as(Kind::under_test())?;
        }
        for server in ensemble.servers.values() {
            let read = || Session::open(server.addr(), 30_000)?.get_data("/acknowledged", false);
            retry("the member has the quorum's tree", TIMEOUT, read)?;
        }
        ensure!(is_kept(&ensemble[3].files(), "/only-at-3")?, "{}", ensemble.logs());
    }
    Ok(())
}

/// True if a `replaced.*` file has this text.
fn is_kept(files: &Path, text: &str) -> Result<bool> {
    let has_text = |bytes: Vec<u8>| bytes.windows(text.len()).any(|it| it == text.as_bytes());
    let kept = names(files, "replaced.")?.into_iter().map(|name| fs::read(files.join(name)));
    Ok(kept.collect::<Result<Vec<_>, _>>()?.into_iter().any(has_text))
}

/// Restores each member from an archive of its own, in which `/value` is `value of` its id. Member
/// 3 is of this kind, and leads. Member 1 starts only after the first write.
fn check_restores_from_different_archives(leader: Kind, property: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = |folder: &Path| Settings::new(folder).property(property);
    let mut ensemble =
        Ensemble::of(&ours(3)).folder(&folder).settings(settings).open_to([&leader]).start()?;
    let run = |words: String| {
        let mut command = Runner::rookeeper();
        let output = command.current_dir(&folder).args(words.split(' ')).output()?;
        ensure!(output.status.success(), "rookeeper {words}: {output:?}");
        Ok(())
    };
    create(&mut ensemble, 1, "/value")?;
    for id in 1..=3 {
        Session::open(ensemble.addr(1), 30_000)?.set_data("/value", value_of(id).as_bytes())?;
        run(format!("backup --full-speed --config {id}/zoo.cfg {id}.tar"))?;
    }
    for (id, server) in &mut ensemble.servers {
        server.kill9()?;
        fs::remove_dir_all(server.files())?;
        run(format!("restore --no-probe --epoch 20000 --config {id}/zoo.cfg {id}.tar"))?;
    }
    ensemble[2].respawn()?;
    ensemble[3].restart_as(leader)?;
    ensemble.wait_for_write(3)?;
    ensemble[1].respawn()?;
    for (&id, server) in ensemble.servers.range(..=2) {
        let read = || Session::open(server.addr(), 30_000)?.get_data("/value", false);
        let (served, _) = retry("the member serves", TIMEOUT, read)?;
        ensure!(served == Some(value_of(3).into()), "{served:?}\n{}", ensemble.logs());
        ensure!(is_kept(&server.files(), &value_of(id))?, "member {id} has lost its tree");
    }
    Ok(())
}

fn value_of(id: Id) -> String {
    format!("value of {id}")
}

#[test]
fn members_restored_from_different_archives_serve_one_tree() -> Result<()> {
    check_restores_from_different_archives(Kind::under_test(), "zookeeper.digest.enabled=true")
}

#[test]
fn members_restored_from_different_archives_serve_one_tree_without_digests() -> Result<()> {
    check_restores_from_different_archives(Kind::under_test(), "zookeeper.digest.enabled=false")
}

#[test]
fn members_restored_from_different_archives_serve_the_tree_of_a_java_leader() -> Result<()> {
    let java = Kind::Java(Release::V3_9);
    check_restores_from_different_archives(java, "zookeeper.digest.enabled=true")
}

/// Member 3 keeps running while the others are put back to older files, and then write more.
#[test]
fn a_running_member_whose_commits_are_lost_resyncs() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    (1..=3).try_for_each(|member| ensemble.wait_for_write(member))?;
    let backup = |server: &Server| server.settings().folder.join("backup");
    ensemble.servers.values().take(2).try_for_each(|it| copy_data(&it.files(), &backup(it)))?;
    create_logged(&mut ensemble, 3, "/only-at-3")?;
    ensemble[3].signal(Signal::STOP)?;
    ensemble.kill(&[1, 2])?;
    for server in ensemble.servers.values_mut().take(2) {
        copy_data(&backup(server), &server.files())?;
        ensure!(rookeeper(&["recover", "accept-restored"], server)?.status.success());
        server.respawn()?;
    }
    create(&mut ensemble, 1, "/acknowledged")?;
    ensemble[3].signal(Signal::CONT)?;
    ensemble.assert_same_tree(&[1, 3])?;
    ensure!(is_kept(&ensemble[3].files(), "/only-at-3")?, "{}", ensemble.logs());
    Ok(())
}

/// A Java leader serializes its tree while it applies writes.
#[test]
fn a_fuzzy_snapshot_from_java_raises_no_alarm() -> Result<()> {
    let java = Kind::Java(Release::V3_9);
    let mut ensemble = Ensemble::of(&[Kind::under_test(), java.clone(), java]).start()?;
    ensemble[1].kill9()?;
    let leader = ensemble.leader()?;
    ensemble.wait_for_write(leader)?;
    let address = ensemble.addr(leader);
    let bench = |arguments: &[&str]| {
        let mut bench = Runner::rookeeper();
        bench.arg("bench").args(arguments).args(["--keys", "20000", "--server"]);
        bench.arg(address.to_string()).stderr(Stdio::null());
        bench
    };
    let filled = String::from_utf8(bench(&["fill"]).output()?.stdout)?;
    let path = filled.lines().last().context("the fill failed")?;
    let mut writes =
        bench(&["load", "--at", path, "--mix", "set=100", "-p", "8", "--seconds", "120"]);
    let mut writes = writes.stdout(Stdio::null()).spawn()?;
    let joined = (0..3).try_for_each(|_| {
        ensemble[1].kill9()?;
        fs::remove_dir_all(ensemble[1].files())?;
        ensemble[1].restart()?;
        ensemble.wait_for_write(1)
    });
    let was_loaded = writes.try_wait()?.is_none();
    writes.kill().and_then(|()| writes.wait())?;
    joined?;
    ensure!(was_loaded, "the load ended early");
    let log = ensemble[1].log();
    ensure!(log.contains("received snapshot from leader"), "no snapshot was sent\n{log}");
    ensure!(ensemble[1].metric("zk_digest_mismatches_count")? == 0, "{log}");
    ensure!(!log.contains("ERROR"), "{log}");
    Ok(())
}
