//! What `rookeeper status` says after data was lost or given up, and whether its advice works.

use std::fs;
use std::process::Output;

use anyhow::{Context, Result, bail, ensure};
use harness::client::{Session, encoded};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::strace::traced;
use harness::{JAVA, Kind, Runner, Server, Settings, Workspace, load, ours, wait_until};
use rustix::process::Signal;
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::ensemble::identity::restores::{copy_data, create, create_logged, rookeeper};
use crate::ensemble::support::names;

/// Runs `rookeeper status` until its output contains `text`.
fn wait_for_status(ensemble: &Ensemble, text: &str) -> Result<(Output, String)> {
    let mut last = None;
    let waited = wait_until(&format!("status says `{text}`"), TIMEOUT, || {
        let mut status = Runner::rookeeper();
        let output = status.args(["status", "--server", &ensemble.connect_string()]).output()?;
        let printed = String::from_utf8(output.stdout.clone())?;
        Ok(last.insert((output, printed)).1.contains(text))
    });
    waited.with_context(|| format!("{last:?}\n{}", ensemble.logs()))?;
    last.context("status has not run")
}

fn write_many(ensemble: &mut Ensemble, member: Id, path: &str, count: usize) -> Result<()> {
    create(ensemble, member, path)?;
    let mut session = Session::open(ensemble.addr(member), 30_000)?;
    (0..count).try_for_each(|_| session.set_data(path, b"more").map(drop))?;
    session.close()
}

#[test]
fn members_without_logs_serve_their_snapshots_after_the_printed_remedy() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create(&mut ensemble, 1, "/in-snapshot")?;
    for id in ensemble.ids() {
        ensemble.read(id)?;
        ensemble[id].restart()?;
        ensemble[id].wait_for_log("snapshot written")?;
    }
    for id in ensemble.ids() {
        create_logged(&mut ensemble, id, &format!("/in-log-{id}"))?;
    }
    ensemble.kill_all()?;
    for files in ensemble.servers.values().map(Server::files) {
        names(&files, "log.")?.iter().try_for_each(|name| fs::remove_file(files.join(name)))?;
    }
    ensemble.respawn_all()?;

    let (_, printed) = wait_for_status(&ensemble, "`rookeeper recover accept-restored zoo.cfg`")?;
    ensure!(!printed.contains("resync"), "{printed}");
    let (_, rest) = printed.split_once("start server ").context("no server is named")?;
    let first: Id = rest[..1].parse()?;

    ensemble.kill_all()?;
    for id in ensemble.ids_from(first) {
        let output = rookeeper(&["recover", "accept-restored"], &ensemble[id])?;
        ensure!(output.status.success(), "{output:?}");
        ensemble[id].respawn()?;
    }
    ensure!(ensemble.read(first)?.contains_key("/in-snapshot"));
    ensemble.assert_same_tree(&[1, 2, 3])
}

#[test]
fn members_with_damaged_logs_start_empty_after_the_printed_remedy() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    for id in ensemble.ids() {
        create_logged(&mut ensemble, id, &format!("/damaged-{id}"))?;
    }
    for id in ensemble.ids() {
        create_logged(&mut ensemble, id, &format!("/later-{id}"))?;
    }
    ensemble.kill_all()?;

    for files in ensemble.servers.values().map(Server::files) {
        for log in names(&files, "log.")?.iter().map(|name| files.join(name)) {
            let mut bytes = fs::read(&log)?;
            if let Some(at) = bytes.windows(10).position(|it| it == b"/damaged-1") {
                bytes[at] ^= 1;
                fs::write(log, bytes)?;
            }
        }
    }
    ensemble.respawn_all()?;

    // While the damaged log is there, `accept-restored` alone changes nothing.
    let (_, printed) = wait_for_status(&ensemble, "to start empty instead")?;
    ensure!(printed.contains("move any snapshots and logs out of its version-2"), "{printed}");

    ensemble.kill_all()?;
    for id in ensemble.ids() {
        let files = ensemble[id].files();
        for name in [names(&files, "log.")?, names(&files, "snapshot.")?].concat() {
            fs::rename(files.join(&name), ensemble[id].folder().join(name))?;
        }
        let output = rookeeper(&["recover", "accept-restored"], &ensemble[id])?;
        ensure!(output.status.success(), "{output:?}");
    }
    ensemble.respawn_all()?;
    ensure!(!ensemble.read(1)?.contains_key("/later-1"));
    ensemble.assert_same_tree(&[1, 2, 3])
}

/// The followers are paused, so the leader logs all that its clients may have in flight.
#[test]
fn the_tail_of_deep_pipelines_raises_no_alarm() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let [leader, followers @ ..] = &ensemble.leader_first()?[..] else { bail!("no members") };
    create(&mut ensemble, *leader, "/n")?;
    let open = |_| Session::open(ensemble.addr(*leader), 30_000);
    let mut sessions: Vec<Session> = (0..16).map(open).collect::<Result<_>>()?;
    followers.iter().try_for_each(|id| ensemble[*id].signal(Signal::STOP))?;

    let set = SetDataRequest { path: "/n".into(), data: Some(&b"in flight"[..]), version: -1 };
    for session in &mut sessions {
        (0..400).for_each(|_| _ = session.queue(OpCode::SetData, &encoded(&set)));
        session.connection.flush()?;
    }
    ensemble[*leader].wait_for_txn("in flight")?;
    ensemble.kill_all()?;
    ensemble.respawn(followers)?;
    ensemble.wait_for_write(followers[0])?;
    ensemble[*leader].restart()?;

    let files = ensemble[*leader].files();
    ensure!(names(&files, "replaced.")?.is_empty(), "{}", ensemble.logs());
    ensure!(!names(&files, "truncated.")?.is_empty(), "{}", ensemble.logs());
    wait_for_status(&ensemble, "healthy").map(drop)
}

/// Returns a stopped ensemble in which member 1 is stale, 2 is empty, and 3 has `/acknowledged`.
fn lose_a_quorum_of_writes() -> Result<Ensemble> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 1, "/first")?;
    ensemble[1].kill9()?;
    write_many(&mut ensemble, 3, "/acknowledged", 10)?;
    ensemble.kill_all()?;
    fs::remove_dir_all(ensemble[2].files())?;
    Ok(ensemble)
}

/// C-229. A delayed lock of the directory stands in for a large tree.
#[test]
fn an_empty_member_elects_no_stale_one_while_the_complete_one_loads() -> Result<()> {
    let mut ensemble = lose_a_quorum_of_writes()?;
    let delay = ["-qq", "-o/dev/null", "--trace=flock", "--inject=flock:delay_exit=9000000:when=1"];
    ensemble[3].respawn_with(|settings| traced(settings, &delay))?;
    wait_until("member 3 runs", TIMEOUT, || Ok(ensemble[3].four_letter("ruoklive").is_ok()))?;
    ensemble.respawn(&[1, 2])?;

    let cause = || Ok(ensemble[2].four_letter("srvrcause").unwrap_or_default());
    let is_named = || cause().map(|it: String| it.contains("until server 3 has loaded its data"));
    wait_until("member 2 names the loader", TIMEOUT, is_named)?;
    ensure!(ensemble.read(1)?.contains_key("/acknowledged"), "{}", ensemble.logs());
    Ok(())
}

/// C-228. The manual's steps bring the data back.
#[test]
fn a_complete_member_that_starts_too_late_keeps_a_copy_that_status_names() -> Result<()> {
    let mut ensemble = lose_a_quorum_of_writes()?;
    fs::write(ensemble[2].data_dir().join("initialize"), "")?;
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_for_write(1)?;
    ensemble[3].restart()?;
    let (output, printed) = wait_for_status(&ensemble, "which the leader lacks")?;
    ensure!(output.status.code() == Some(1) && printed.contains("replaced.*"), "{printed}");

    let copy = tempfile::tempdir()?;
    let settings = load::settings(copy.path());
    let target = settings.data_dir.join("version-2");
    fs::create_dir_all(&target)?;
    let files = ensemble[3].files();
    for name in names(&files, "replaced.")? {
        fs::rename(files.join(&name), target.join(&name["replaced.".len()..]))?;
    }
    let alone = Server::start(Kind::under_test(), &settings)?;
    ensure!(Session::open(alone.addr(), 30_000)?.exists("/acknowledged", false)?.is_some());
    wait_for_status(&ensemble, "healthy").map(drop)
}

#[test]
fn status_names_the_files_of_a_resync_and_stays_healthy() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 1, "/first")?;
    ensemble[1].terminate()?;
    ensure!(rookeeper(&["recover", "resync"], &ensemble[1])?.status.success());
    ensemble[1].restart()?;

    let (_, printed) = wait_for_status(&ensemble, "healthy")?;
    ensure!(printed.contains("it keeps data that it has given up"), "{printed}");
    Ok(())
}

#[test]
fn status_tells_a_new_ensemble_without_autocreate_to_initialize() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    ensemble.kill_all()?;
    for server in ensemble.servers.values_mut() {
        fs::remove_dir_all(server.files())?;
        server.respawn_with(|settings| settings.line("db.autocreate=false"))?;
    }
    wait_for_status(&ensemble, "create an empty file `initialize` in the dataDir of each")?;

    for server in ensemble.servers.values() {
        fs::write(server.data_dir().join("initialize"), "")?;
    }
    ensemble.respawn_all()?;
    ensemble.wait_for_write(1)
}

/// Starts a stale member and a wiped one of these kinds, while the one with `/acknowledged` is
/// down. Returns them in that order.
fn start_stale_and_wiped(stale_kind: Kind, wiped_kind: Kind) -> Result<(Ensemble, [Id; 3])> {
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&stale_kind, &wiped_kind]).start()?;
    let [complete, wiped, stale] = ensemble.leader_first()?[..] else { unreachable!() };
    create_logged(&mut ensemble, stale, "/first")?;
    ensemble.kill(&[stale])?;
    create_logged(&mut ensemble, complete, "/acknowledged")?;

    ensemble.kill_all()?;
    fs::remove_dir_all(ensemble[wiped].files())?;
    for (id, kind) in [(stale, stale_kind), (wiped, wiped_kind)] {
        let server = Server::spawn(kind, ensemble[id].settings())?;
        ensemble.servers.insert(id, server);
    }

    wait_for_status(&ensemble, &format!("it waits for server {complete}, which may have"))?;
    Ok((ensemble, [stale, wiped, complete]))
}

/// C-229
#[test]
fn a_stale_member_and_a_wiped_one_wait_for_the_third() -> Result<()> {
    let our = Kind::rookeeper;
    for (stale_kind, wiped_kind) in [(our(), our()), (JAVA, our()), (our(), JAVA)] {
        let (mut ensemble, [stale, _, complete]) = start_stale_and_wiped(stale_kind, wiped_kind)?;
        ensemble.respawn(&[complete])?;
        ensure!(ensemble.read(stale)?.contains_key("/acknowledged"), "{}", ensemble.logs());
    }
    Ok(())
}

#[test]
fn either_waiting_member_goes_on_after_the_printed_remedy() -> Result<()> {
    for index in 0..2 {
        let (mut ensemble, ids) = start_stale_and_wiped(Kind::rookeeper(), Kind::rookeeper())?;
        let marker = ensemble[ids[index]].data_dir().join("initialize");
        fs::write(&marker, "")?;
        ensemble[ids[index]].restart()?;

        ensure!(ensemble.read(ids[1])?.contains_key("/first"));
        wait_until("the file is removed", TIMEOUT, || Ok(!marker.exists()))?;
        ensemble[ids[2]].restart()?;
        wait_for_status(&ensemble, "[writes-lost]")?;
    }
    Ok(())
}

#[test]
fn a_remedy_that_was_not_needed_does_not_linger() -> Result<()> {
    let (mut ensemble, [stale, _, complete]) =
        start_stale_and_wiped(Kind::rookeeper(), Kind::rookeeper())?;
    let marker = ensemble[stale].data_dir().join("initialize");
    fs::write(&marker, "")?;

    ensemble.respawn(&[complete])?;
    wait_until("the file is removed", TIMEOUT, || Ok(!marker.exists()))
}

#[test]
fn a_disk_that_the_script_has_initialized_waits_too() -> Result<()> {
    let mut ensemble = lose_a_quorum_of_writes()?;
    let config = ensemble[2].folder().join("zoo.cfg");
    let script = format!("$SCRIPTS/zkServer-initialize.sh --configfile {}", config.display());
    Workspace::without_server().stdout(&format!("{script} --myid=2"));

    ensemble.respawn(&[1, 2])?;
    wait_for_status(&ensemble, "it waits for server 3")?;
    ensure!(!ensemble[2].data_dir().join("initialize").exists());
    Ok(())
}

/// C-228
#[test]
fn a_write_that_two_older_disks_lack_stays_through_a_purge() -> Result<()> {
    // Java sends no TRUNC across epochs, and its snapshot does not tell what it lacks.
    for (kind, finding) in [(Kind::rookeeper(), "[writes-lost]"), (JAVA, "[data-set-aside]")] {
        let mut ensemble = Ensemble::of(&[kind.clone(), kind, Kind::rookeeper()]).start()?;
        create_logged(&mut ensemble, 1, "/first")?;
        ensemble[2].wait_for_txn("/first")?;
        let older = |server: &Server| server.folder().join("older");
        for id in [1, 2] {
            copy_data(&ensemble[id].files(), &older(&ensemble[id]))?;
        }

        create_logged(&mut ensemble, 3, "/acknowledged")?;
        ensemble[3].terminate()?;
        ensemble.kill_all()?;
        for id in [1, 2] {
            copy_data(&older(&ensemble[id]), &ensemble[id].files())?;
            rookeeper(&["recover", "accept-restored"], &ensemble[id])?;
        }
        ensemble.respawn(&[1, 2])?;
        create(&mut ensemble, 1, "/later")?;

        ensemble[3].restart()?;
        wait_for_status(&ensemble, finding)?;
        ensure!(rookeeper(&["purge", "-n", "3", "--config"], &ensemble[3])?.status.success());
        let copies = names(&ensemble[3].files(), "replaced.")?;
        let kept = copies.iter().find(|name| name.contains(".log.")).context("no copy")?;
        let shown =
            Runner::rookeeper().args(["txnlog", "-d"]).arg(ensemble[3].files().join(kept)).run();
        ensure!(shown.stdout.contains("/acknowledged"), "{shown}");
    }
    Ok(())
}

/// C-228
#[test]
fn older_disks_that_use_an_epoch_again_raise_the_alarm_too() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 1, "/first")?;
    ensemble[2].wait_for_txn("/first")?;
    ensemble.kill_all()?;
    let older = |server: &Server| server.folder().join("older");
    for id in [1, 2] {
        copy_data(&ensemble[id].files(), &older(&ensemble[id]))?;
    }

    ensemble.respawn(&[1, 2, 3])?;
    create_logged(&mut ensemble, 3, "/acknowledged")?;
    ensemble.kill_all()?;
    for id in [1, 2] {
        copy_data(&older(&ensemble[id]), &ensemble[id].files())?;
        rookeeper(&["recover", "accept-restored"], &ensemble[id])?;
    }
    ensemble.respawn(&[1, 2])?;
    write_many(&mut ensemble, 1, "/later", 50)?;

    ensemble[3].restart()?;
    wait_for_status(&ensemble, "[writes-lost]").map(drop)
}

/// C-255
#[test]
fn a_member_without_its_server_lines_does_not_start_beside_its_ensemble() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    create_logged(&mut ensemble, 1, "/first")?;
    // The snapshot of this start has the members too.
    ensemble[1].restart()?;
    ensemble[1].terminate()?;

    let mut alone = ensemble[1].settings().clone();
    alone.lines.retain(|line| !line.starts_with("server.") || line.starts_with("server.1="));
    let expect_refusal = |settings: &Settings| {
        let failure = Server::start_expecting_failure(&Kind::rookeeper(), settings)?;
        ensure!(failure.log.contains("still runs (server 2 at"), "{}", failure.log);
        Ok(())
    };
    expect_refusal(&alone.clone().line("standaloneEnabled=false"))?;
    alone.lines.retain(|line| !line.starts_with("server."));
    expect_refusal(&alone)?;
    let doctor = rookeeper(&["doctor"], &ensemble[1])?;
    ensure!(String::from_utf8(doctor.stdout)?.contains("still runs"));

    let copy = alone.folder.join("copy");
    copy_data(&alone.data_dir, &copy)?;
    Server::start(Kind::rookeeper(), &alone.clone().data_dir(copy))?.terminate()?;

    // Java and older releases leave no record.
    fs::remove_file(alone.data_dir.join("rookeeper.members"))?;
    expect_refusal(&alone)?;
    fs::remove_file(alone.data_dir.join("myid"))?;
    Server::start(Kind::rookeeper(), &alone).map(drop)
}

/// A snapshot would leave a gap in the log of Apache's member, across which it later sends DIFFs.
#[test]
fn an_apache_member_gets_a_diff_across_the_restart_of_the_others() -> Result<()> {
    let mut ensemble = Ensemble::of(&[JAVA, Kind::rookeeper(), Kind::rookeeper()]).start()?;
    let mut session = Session::open(ensemble.addr(3), 30_000)?;
    for number in 0..30 {
        session.create(&format!("/large-{number}"), &vec![0; 100_000], CreateMode::Persistent)?;
    }
    session.close()?;
    create_logged(&mut ensemble, 1, "/first")?;
    ensemble[1].terminate()?;

    // Each of the two has an epoch end within a file, and one between two files.
    for id in [2, 3] {
        write_many(&mut ensemble, 2, &format!("/before-{id}"), 600)?;
        ensemble[id].terminate()?;
        ensemble[id].restart()?;
    }
    write_many(&mut ensemble, 2, "/last", 600)?;
    ensemble[1].restart()?;

    let leader = ensemble.leader()?;
    ensemble[leader].wait_for_log("sent DIFF to learner from the transaction log")?;
    ensemble.assert_same_tree(&[1, 2])
}

/// C-141
#[test]
fn a_server_starts_after_a_job_has_emptied_its_open_log() -> Result<()> {
    let mut server = Server::temporary(Kind::under_test(), load::settings)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/before", b"", CreateMode::Persistent)?;
    let log = names(&server.files(), "log.")?.pop().context("there is no log")?;
    fs::write(server.files().join(log), "")?;
    session.create("/after", b"", CreateMode::Persistent)?;
    server.terminate()?;

    server.restart()?;
    let mut session = Session::open(server.addr(), 30_000)?;
    ensure!(session.exists("/before", false)?.and(session.exists("/after", false)?).is_some());
    Ok(())
}
