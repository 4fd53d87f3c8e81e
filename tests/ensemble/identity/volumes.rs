//! Volumes of different ensembles meet (C-150), and two servers have one `myid` (C-152).

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::strace::traced;
use harness::{Kind, Server, Settings, load, ours, ports, wait_until};
use wire::CreateMode;

use crate::ensemble::identity::restores::{copy_data, create, create_logged, rookeeper};
use crate::ensemble::support::names;

const STAYS_OUT: &str = "this server's data belongs to another ensemble, so it stays out";
const IGNORED: &str = "ignoring a server whose data belongs to another ensemble";
const SECOND_SERVER: &str = "refused a second server with this myid";

fn id_file(server: &Server) -> PathBuf {
    server.files().join("rookeeper.ensemble")
}

/// Waits until a server has stored a committed id, and returns that.
fn committed_id(server: &Server) -> Result<String> {
    let read = || fs::read_to_string(id_file(server)).unwrap_or_default();
    wait_until("the id is committed", TIMEOUT, || Ok(read().contains("committed=true")))?;
    Ok(read().lines().find_map(|line| line.strip_prefix("id=")).context("no id")?.to_owned())
}

/// The names and contents of the files that tell which history a server has.
fn history_files(server: &Server) -> Result<Vec<(String, Vec<u8>)>> {
    let mut found = Vec::new();
    for prefix in ["log.", "replaced.", "acceptedEpoch", "currentEpoch", "rookeeper.ensemble"] {
        for name in names(&server.files(), prefix)? {
            found.push((name.clone(), fs::read(server.files().join(name))?));
        }
    }
    Ok(found)
}

fn elections(server: &Server) -> usize {
    server.log().matches("looking for a leader").count()
}

/// Member 1 loses its disk and runs as an ensemble of one, which it returns. That has more epochs
/// and writes than the stopped members 2 and 3.
fn found_again(ensemble: &mut Ensemble) -> Result<Server> {
    create_logged(ensemble, 3, "/old")?;
    ensemble[2].wait_for_txn("/old")?;
    ensemble.servers.values().try_for_each(|server| committed_id(server).map(drop))?;
    ensemble.kill_all()?;
    fs::remove_dir_all(ensemble[1].files())?;
    let mut settings = ensemble[1].settings().clone().line("standaloneEnabled=false");
    settings.lines.retain(|line| !line.starts_with("server.2") && !line.starts_with("server.3"));
    let mut alone = Server::start(Kind::under_test(), &settings)?;
    for round in 0..4 {
        alone.restart()?;
        let mut session = Session::open(alone.addr(), 30_000)?;
        session.create(&format!("/new-{round}"), b"", CreateMode::Persistent)?;
        session.close()?;
    }
    Ok(alone)
}

fn assert_has_only_old_data(ensemble: &mut Ensemble) -> Result<()> {
    for member in [2, 3] {
        let tree = ensemble.read(member)?;
        ensure!(tree.contains_key("/old") && !tree.contains_key("/new-0"), "{tree:#?}");
    }
    Ok(())
}

#[test]
fn a_member_that_was_founded_again_stays_out() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    found_again(&mut ensemble)?.terminate()?;
    let before = history_files(&ensemble[1])?;
    ensemble.respawn_all()?;
    ensemble[1].wait_for_log(STAYS_OUT)?;
    ensemble[3].wait_for_log(IGNORED)?;
    assert_has_only_old_data(&mut ensemble)?;
    ensemble.wait_until_not_serving(&[1])?;
    wait_until("doctor fails with the remedy", TIMEOUT, || {
        let doctor = rookeeper(&["doctor"], &ensemble[1])?;
        Ok(!doctor.status.success()
            && String::from_utf8(doctor.stdout)?.contains("or lacks the id [kept-out]\n      if"))
    })?;
    ensemble[1].terminate()?;
    ensure!(history_files(&ensemble[1])? == before, "member 1 has changed its files");

    let resync = rookeeper(&["recover", "resync"], &ensemble[1])?;
    ensure!(resync.status.success(), "{resync:?}");
    ensemble[1].respawn()?;
    ensemble.assert_same_tree(&[1, 3])?;
    let id = committed_id(&ensemble[3])?;
    ensure!(committed_id(&ensemble[1])? == id);
    let doctor = rookeeper(&["doctor"], &ensemble[1])?;
    ensure!(String::from_utf8(doctor.stdout)?.contains(&format!("ensemble id {id}")));
    assert_has_only_old_data(&mut ensemble)
}

/// A delayed lock of the directory stands in for a large tree.
#[test]
fn empty_members_wait_for_one_that_is_loading() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 2, "/old")?;
    ensemble.kill_all()?;
    let delay = ["-qq", "-o/dev/null", "--trace=flock", "--inject=flock:delay_exit=6000000:when=1"];
    ensemble[2].respawn_with(|settings| traced(settings, &delay))?;
    wait_until("member 2 runs", TIMEOUT, || Ok(ensemble[2].four_letter("ruoklive").is_ok()))?;
    for id in [1, 3] {
        fs::remove_dir_all(ensemble[id].files())?;
        ensemble[id].respawn()?;
    }
    assert_has_only_old_data(&mut ensemble)?;
    ensemble[2].wait_for_log("leading members without data")
}

/// The wiped members found an ensemble before the third starts, with the same epoch and zxids.
#[test]
fn a_wiped_quorum_leaves_the_remaining_member_its_data() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 3, "/old")?;
    ensemble.kill_all()?;
    for server in ensemble.servers.values_mut().take(2) {
        fs::remove_dir_all(server.files())?;
        server.respawn()?;
    }
    (0..5).try_for_each(|n| create(&mut ensemble, 1, &format!("/new-{n}")))?;
    ensemble[3].respawn()?;
    ensemble[3].wait_for_log(STAYS_OUT)?;

    // The remedy that keeps this data.
    ensemble.kill_all()?;
    let wanted = ensemble[3].files();
    ensemble.servers.values().take(2).try_for_each(|server| copy_data(&wanted, &server.files()))?;
    ensemble.respawn_all()?;
    assert_has_only_old_data(&mut ensemble)
}

/// The volume has the same epoch as the new ensemble, and fewer transactions.
#[test]
fn a_volume_without_an_id_that_is_mounted_late_is_kept_as_a_copy() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).start()?;
    create_logged(&mut ensemble, 3, "/old")?;
    committed_id(&ensemble[3])?;
    ensemble.kill_all()?;
    let (volume, mounted) = (folder.path().join("volume"), ensemble[3].files());
    fs::remove_file(id_file(&ensemble[3]))?;
    copy_data(&mounted, &volume)?;
    for server in ensemble.servers.values_mut() {
        fs::remove_dir_all(server.files())?;
    }
    // Two members found the ensemble, so that it has the same epoch as the volume.
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_for_write(1)?;
    ensemble[3].restart()?;
    (0..5).try_for_each(|n| create(&mut ensemble, 3, &format!("/new-{n}")))?;
    ensemble[3].kill9()?;
    copy_data(&volume, &mounted)?;
    ensemble[3].respawn()?;
    ensemble.assert_same_tree(&[1, 3])?;
    ensure!(committed_id(&ensemble[3])? == committed_id(&ensemble[1])?);
    ensure!(!names(&mounted, "replaced.log.")?.is_empty(), "{}", ensemble.logs());
    Ok(())
}

/// Members 2 and 3 get other data without an id. Member 1 runs on.
#[test]
fn a_member_that_follows_data_without_an_id_keeps_its_files() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let mut other = Ensemble::of(&ours(3)).start()?;
    found_again(&mut other)?.terminate()?;
    fs::remove_file(id_file(&other[1]))?;
    create(&mut ensemble, 1, "/own")?;
    ensemble.kill(&[2, 3])?;
    (2..=3).try_for_each(|id| copy_data(&other[1].files(), &ensemble[id].files()))?;
    ensemble.respawn(&[2, 3])?;
    ensemble[1].wait_for_log("received snapshot from leader")?;
    ensemble.assert_same_tree(&[1, 2])?;
    ensure!(!names(&ensemble[1].files(), "replaced.")?.is_empty(), "{}", ensemble.logs());
    Ok(())
}

#[test]
fn a_new_member_may_start_from_a_copy_of_the_snapshots_and_logs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).start()?;
    create(&mut ensemble, 1, "/first")?;
    let follower = ensemble.leader_first()?[1];
    ensemble.read(follower)?;
    ensemble[follower].terminate()?;
    let (settings, _) = clone_settings(&ensemble[follower], 4, &folder.path().join("4"))?;
    ensemble[follower].restart()?;
    fs::write(settings.data_dir.join("myid"), "4")?;
    fs::remove_file(settings.data_dir.join("version-2/rookeeper.ensemble"))?;
    let seeded = Server::start(Kind::under_test(), &settings)?;
    ensure!(committed_id(&seeded)? == committed_id(&ensemble[1])?);
    let logs = ensemble.servers.values().chain([&seeded]).map(Server::log).collect::<String>();
    ensure!(!logs.contains("another ensemble"), "{logs}");
    Ok(())
}

#[test]
fn a_restore_keeps_the_id_unless_the_members_are_others() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).folder(folder.path().join("source")).start()?;
    let mut other = Ensemble::of(&ours(3)).folder(folder.path().join("other")).start()?;
    create(&mut ensemble, 1, "/first")?;
    let (id, archive) = (committed_id(&ensemble[1])?, folder.path().join("backup.tar"));
    let archive = archive.to_str().context("the path is not UTF-8")?;
    let backup = rookeeper(&["backup", archive, "--config"], &ensemble[1])?;
    ensure!(backup.status.success(), "{backup:?}");
    for server in [&mut ensemble[2], &mut other[2]] {
        server.kill9()?;
        fs::remove_dir_all(server.files())?;
        let restore = rookeeper(&["restore", archive, "--no-probe", "--config"], server)?;
        ensure!(restore.status.success(), "{restore:?}");
    }
    ensure!(committed_id(&ensemble[2])? == id && !id_file(&other[2]).exists());
    Ok(())
}

/// Neither side may take the other's dynamic configuration, whose version is a zxid.
#[test]
fn a_running_ensemble_of_one_and_the_old_volumes_ignore_each_other() -> Result<()> {
    let settings = |folder: &Path| load::settings(folder).line("reconfigEnabled=true");
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let alone = found_again(&mut ensemble)?;
    let before = elections(&alone);
    ensemble.respawn(&[2, 3])?;
    alone.wait_for_log(IGNORED)?;
    assert_has_only_old_data(&mut ensemble)?;
    ensure!(elections(&alone) == before, "{}", alone.log());
    ensure!(Session::open(alone.addr(), 30_000)?.exists("/new-3", false)?.is_some());
    Ok(())
}

/// Member 3's volume stands for a clone whose lines still name the original members.
#[test]
fn a_clone_with_a_new_id_stays_out_and_forms_an_ensemble_with_its_own_kind() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create(&mut ensemble, 3, "/cloned")?;
    let original = committed_id(&ensemble[3])?;
    let rename = |server: &mut Server, name: &str| {
        server.terminate()?;
        let output = rookeeper(&["recover", "new-id", name], server)?;
        ensure!(output.status.success(), "{output:?}");
        server.respawn()
    };
    let while_running = rookeeper(&["recover", "new-id", "staging"], &ensemble[3])?;
    ensure!(!while_running.status.success(), "{while_running:?}");
    rename(&mut ensemble[3], "staging")?;
    ensemble[3].wait_for_log(STAYS_OUT)?;

    ensemble.read(2)?;
    rename(&mut ensemble[2], "staging")?;
    create(&mut ensemble, 3, "/staging")?;
    ensemble[1].wait_for_log(STAYS_OUT)?;
    let id = committed_id(&ensemble[3])?;
    ensure!(id != original && committed_id(&ensemble[1])? == original);

    // An id stands for itself.
    rename(&mut ensemble[1], &id)?;
    ensemble.assert_same_tree(&[1, 3])?;
    ensure!(ensemble.read(1)?.contains_key("/cloned"));
    Ok(())
}

/// The settings of a second server with this member's id, on ports of its own. Returns them with
/// its election address.
fn clone_settings(member: &Server, id: Id, folder: &Path) -> Result<(Settings, String)> {
    let (mut settings, port) = (member.settings().clone(), ports::free(3));
    (settings.folder, settings.data_dir) = (folder.to_owned(), folder.join("data"));
    settings.port = Some(port);
    settings.lines.retain(|line| !line.starts_with(&format!("server.{id}=")));
    settings.lines.push(format!("server.{id}=127.0.0.1:{}:{}", port + 1, port + 2));
    fs::create_dir_all(folder)?;
    copy_data(member.data_dir(), &settings.data_dir)?;
    Ok((settings, format!("127.0.0.1:{}", port + 2)))
}

/// The member with the greater id opens an election connection, so there are two cases.
fn check_second_server(member: Id) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3)).folder(&folder).start()?;
    create(&mut ensemble, member, "/first")?;
    ensemble[member].terminate()?;
    let (settings, second) =
        clone_settings(&ensemble[member], member, &folder.path().join("clone"))?;
    ensemble.wait_for_write(2)?;
    ensemble[member].restart()?;
    let before: Vec<usize> = ensemble.servers.values().map(elections).collect();
    let mut clone = Server::spawn(Kind::under_test(), &settings)?;

    let first = ensemble.peer_addrs(member)[1].to_string();
    for other in (1..=3).filter(|other| *other != member).map(|other| &ensemble[other]) {
        other.wait_for_log(SECOND_SERVER)?;
        let log = other.log();
        let line = log.lines().find(|line| line.contains(SECOND_SERVER)).context("no line")?;
        ensure!(line.contains(&first) && line.contains(&second), "{line}");
    }
    create(&mut ensemble, member, "/second")?;
    let after: Vec<usize> = ensemble.servers.values().map(elections).collect();
    ensure!(after == before, "a member has lost its leader\n{}", ensemble.logs());
    ensure!(!clone.log().contains("serves clients"), "{}", clone.log());

    if member == 3 {
        // The id is free while the first server is down, and goes back to the listed address.
        ensemble[member].kill9()?;
        clone.wait_until_ready()?;
        ensemble[member].restart()?;
        let is_out = || Ok(clone.status()?.is_not_serving());
        wait_until("the second server is out", TIMEOUT, is_out)?;
        create(&mut ensemble, member, "/third")?;
    }
    Ok(())
}

#[test]
fn a_second_server_with_the_highest_id_is_refused() -> Result<()> {
    check_second_server(3)
}

#[test]
fn a_second_server_with_the_lowest_id_is_refused() -> Result<()> {
    check_second_server(1)
}
