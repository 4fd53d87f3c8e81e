//! `rookeeper backup` and `rookeeper restore` with real servers.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, TIMEOUT};
use harness::{JAVA, Kind, Runner, Server, Settings, ours, ports, wait_until};
use wire::CreateMode;

use crate::ensemble::identity::restores::create;

/// Runs `rookeeper` in `folder`, and returns its stderr.
fn run(folder: &Path, words: &str) -> Result<String> {
    let mut command = Runner::rookeeper();
    let output = command.current_dir(folder).args(words.split(' ')).output()?;
    let stderr = String::from_utf8(output.stderr)?;
    ensure!(output.status.success(), "rookeeper {words}: {stderr}");
    Ok(stderr)
}

/// Frequent snapshots, and a separate log directory.
fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line(format!("dataLogDir={}", folder.join("logs").display()))
        .line("maxSessionTimeout=600000")
        .property("zookeeper.snapCount=40")
        .property("zookeeper.preAllocSize=64")
}

/// Backs up a follower while the leader takes writes and the follower's files are purged. Returns
/// the number of writes that were acknowledged before the backup began.
fn back_up_under_load(ensemble: &mut Ensemble, folder: &Path) -> Result<usize> {
    let members = ensemble.leader_first()?;
    let (mut session, id) = (Session::open(ensemble.addr(members[0]), 600_000)?, members[1]);
    session.create("/ephemeral", b"", CreateMode::Ephemeral)?;
    let (acknowledged, is_done) = (AtomicUsize::new(0), AtomicBool::new(false));
    let repeat = |step: &mut dyn FnMut() -> Result<()>| -> Result<()> {
        while !is_done.load(Ordering::SeqCst) {
            step()?;
        }
        Ok(())
    };
    let mut write = || {
        let path = format!("/n{}", acknowledged.load(Ordering::SeqCst));
        session.create(&path, path.as_bytes(), CreateMode::Persistent)?;
        acknowledged.fetch_add(1, Ordering::SeqCst);
        Ok(())
    };
    let mut purge = || run(folder, &format!("purge {id}/logs {id}/data -n 3")).map(drop);
    let back_up = || {
        wait_until("enough writes", TIMEOUT, || Ok(acknowledged.load(Ordering::SeqCst) > 200))?;
        let before = acknowledged.load(Ordering::SeqCst);
        let report = run(folder, &format!("backup --config {id}/zoo.cfg backup.tar"))?;
        ensure!(!report.contains("warning"), "{report}");
        Ok(before)
    };
    thread::scope(|scope| {
        let threads = [scope.spawn(|| repeat(&mut write)), scope.spawn(|| repeat(&mut purge))];
        let before = back_up();
        is_done.store(true, Ordering::SeqCst);
        threads.into_iter().try_for_each(|it| it.join().expect("the thread does not panic"))?;
        before
    })
}

/// Restores members 1 and 2 after more elections, with `leader` as member 2. Member 3 then returns
/// as `old` with its old data (C-113).
fn check_disaster(leader: Kind, old: Kind) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::of(&ours(3))
        .folder(&folder)
        .settings(settings)
        .open_to([&leader, &old])
        .start()?;
    let acknowledged = back_up_under_load(&mut ensemble, folder.path())?;
    for round in 0..3 {
        let leader = ensemble.leader()?;
        ensemble[leader].respawn()?;
        ensemble.wait_for_write(leader)?;
        create(&mut ensemble, 3, &format!("/later-{round}"))?;
    }
    ensemble.kill_all()?;
    for id in [1, 2] {
        let restore = format!("restore --config {id}/zoo.cfg backup.tar");
        let refused = run(folder.path(), &restore);
        ensure!(refused.is_err_and(|error| error.to_string().contains("is not empty")));
        for dir in ["data", "logs"] {
            fs::remove_dir_all(folder.path().join(format!("{id}/{dir}/version-2")))?;
        }
        run(folder.path(), &restore)?;
    }
    ensemble[1].respawn()?;
    ensemble[2].restart_as(leader)?;
    ensure!(ensemble.leader()? == 2, "the highest id wins between equal logs");
    let tree = ensemble.read(1)?;
    let lost = (0..acknowledged).find(|n| !tree.contains_key(&format!("/n{n}")));
    ensure!(lost.is_none(), "write {lost:?} of {acknowledged} is lost");
    ensure!(!tree.contains_key("/ephemeral") && !tree.contains_key("/later-0"));
    ensemble[3].restart_as(old)?;
    create(&mut ensemble, 3, "/new")?;
    ensemble.assert_same_tree(&[1, 2, 3])?;
    // The old files must not come back at the next start.
    ensemble[3].kill9()?;
    ensemble[3].restart_as(Kind::under_test())?;
    ensemble.assert_same_tree(&[1, 3])?;
    let logs = ensemble.servers.values().map(Server::log).collect::<String>().to_lowercase();
    ensure!(!logs.contains("quarantined") && !logs.contains("digest mismatch"), "{logs}");
    Ok(())
}

#[test]
fn a_restored_ensemble_has_every_acknowledged_write_and_resyncs_an_old_member() -> Result<()> {
    check_disaster(Kind::under_test(), Kind::under_test())
}

#[test]
fn a_restored_java_leader_resyncs_an_old_member() -> Result<()> {
    check_disaster(JAVA, Kind::under_test())
}

#[test]
fn a_restored_leader_resyncs_an_old_java_member() -> Result<()> {
    check_disaster(Kind::under_test(), JAVA)
}

/// Pipes a backup with these arguments into a restore, and checks the result with a server.
fn check_pipe(folder: &Path, source: &str, name: &str) -> Result<()> {
    let mut backup = Runner::rookeeper();
    backup.current_dir(folder).args(["backup", "-"]).args(source.split(' '));
    let mut backup = backup.stdout(Stdio::piped()).spawn()?;
    let settings = Settings::new(folder.join(name));
    let mut restore = Runner::rookeeper();
    restore.args(["restore", "-", "--data-dir"]).arg(&settings.data_dir);
    let restored = restore.stdin(backup.stdout.take().expect("stdout is piped")).status()?;
    ensure!(backup.wait()?.success() && restored.success(), "{source}");
    let server = Server::start(Kind::under_test(), &settings)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    ensure!(session.exists("/ephemeral", false)?.is_none());
    let czxid = session.get_data("/kept", false)?.1.czxid;
    ensure!(session.set_data("/kept", b"")?.mzxid.epoch().0 == czxid.epoch().0 + 10_000);
    Ok(())
}

fn check_standalone_backups(kind: Kind) -> Result<()> {
    let (folder, port) = (tempfile::tempdir()?, ports::free(1));
    let settings = Settings::new(folder.path().join("source"))
        .with_http_libraries()
        .line("admin.enableServer=true")
        .line("admin.serverAddress=127.0.0.1")
        .line(format!("admin.serverPort={port}"))
        .line("admin.rateLimiterIntervalInMS=0")
        .line("snapshot.compression.method=gz");
    let server = Server::start(kind, &settings)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/ephemeral", b"", CreateMode::Ephemeral)?;
    session.create("/kept", b"", CreateMode::Persistent)?;
    check_pipe(folder.path(), "--data-dir source/data", "from-files")?;
    let url = format!("--url http://127.0.0.1:{port} --server {}", server.addr());
    check_pipe(folder.path(), &url, "from-url")
}

#[test]
fn a_server_is_backed_up_from_its_files_and_its_admin_server() -> Result<()> {
    check_standalone_backups(Kind::under_test())
}

#[test]
fn a_java_server_is_backed_up_from_its_files_and_its_admin_server() -> Result<()> {
    check_standalone_backups(JAVA)
}

/// Java leaves no trace of its `dataLogDir` in the data directory, and takes no lock.
#[test]
fn a_java_server_needs_its_log_directory_and_is_not_restored_while_it_runs() -> Result<()> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let fails_with = |words: &str, text: &str| {
        let result = run(folder, words);
        ensure!(result.as_ref().is_err_and(|it| it.to_string().contains(text)), "{result:?}");
        Ok(())
    };
    let mut server = Server::start(JAVA, &settings(folder))?;
    // The second round starts from a restored snapshot.
    for path in ["/first", "/second"] {
        Session::open(server.addr(), 30_000)?.create(path, b"", CreateMode::Persistent)?;
        fails_with("backup --data-dir data --overwrite backup.tar", "with --data-log-dir")?;
        run(folder, "backup --data-dir data --data-log-dir logs --overwrite backup.tar")?;
        for dir in ["data", "logs"] {
            fs::remove_dir_all(folder.join(dir).join("version-2"))?;
        }
        fails_with("restore --config zoo.cfg backup.tar", "in use by process")?;
        server.kill9()?;
        run(folder, "restore --config zoo.cfg backup.tar")?;
        server.restart()?;
        ensure!(Session::open(server.addr(), 30_000)?.exists(path, false)?.is_some());
    }
    Ok(())
}

/// C-142
#[test]
fn a_sync_with_another_ensemble_fails_and_one_with_local_sessions_does_not() -> Result<()> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let local = |folder: &Path| Settings::new(folder).line("localSessionsEnabled=true");
    let mut own = Ensemble::of(&ours(3)).folder(folder.join("own")).settings(local).start()?;
    create(&mut own, 1, "/kept")?;
    let other = Ensemble::of(&ours(3)).folder(folder.join("other")).start()?;
    let backup = |server| format!("backup --config own/1/zoo.cfg --server {server} backup.tar");
    let refused = run(folder, &backup(other.addr(1))).map_err(|error| error.to_string());
    ensure!(
        refused.as_ref().is_err_and(|it| it.contains("to another installation")),
        "{refused:?}"
    );
    let members = format!("server.3={}:", own.peer_addrs(3)[0]);
    let report = run(folder, &backup(own.addr(2)))?;
    ensure!(report.contains(&members) && !report.contains("warning"), "{report}");
    drop((own, other));
    for (member, is_foreign) in [("own/2", false), ("other/1", true)] {
        fs::remove_dir_all(folder.join(member).join("data/version-2"))?;
        let report = run(folder, &format!("restore --config {member}/zoo.cfg backup.tar"))?;
        ensure!(report.contains(&members) && report.contains("mismatch") == is_foreign, "{report}");
    }
    Ok(())
}

#[test]
fn a_stopped_member_is_not_backed_up_or_restored_while_others_run() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    ensemble.wait_for_write(1)?;
    ensemble.kill(&[1])?;
    let folder = ensemble.folder(1);
    let expect_refusal = |words: &str, cause: &str| {
        let outcome = Runner::rookeeper().current_dir(&folder).args(words.split(' ')).run();
        let outcome = outcome.expect_exit(1);
        assert!(outcome.stderr.contains(cause), "{outcome}");
    };

    expect_refusal("backup --config zoo.cfg a.tar", "pass --no-sync");
    run(&folder, "backup --config zoo.cfg --no-sync a.tar")?;

    let files = ensemble[1].files();
    fs::remove_dir_all(&files)?;
    expect_refusal("restore --config zoo.cfg a.tar", "still running: server 2 at");
    expect_refusal("restore --data-dir data a.tar", "still running: server 2 at");
    // A new disk has no record of the members, but the archive has.
    fs::remove_file(folder.join("data/rookeeper.members"))?;
    expect_refusal("restore --data-dir data a.tar", "still running: server 2 at");
    run(&folder, "restore --data-dir elsewhere a.tar")?;
    ensure!(!files.exists(), "the refusal has written files");
    run(&folder, "restore --config zoo.cfg --no-probe a.tar")?;

    ensemble.kill_all()?;
    run(&folder, "backup --config zoo.cfg b.tar").map(drop)
}
