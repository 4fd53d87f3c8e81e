//! A cron job keeps the newest three logs and snapshots (C-130).

use std::fs;

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::slow_disk::with_fsync_delay;
use harness::strace::traced;
use harness::{Kind, Server, Settings, fixtures};

use crate::server::data_directory::support::{Written, dirs, files, settings, sh, with_log_dir};

on_both!(
    a_server_outlives_the_removal_of_its_open_log,
    standalone_keeps_its_data_through_restarts,
    ensemble_keeps_its_data_through_restarts
);

const ROUNDS: usize = 5;

/// The job of many runbooks, which goes by modification time.
fn keep_newest_three(server: &Server) -> Result<()> {
    let [snapshots, logs] = dirs(server);
    let job = r#"ls -t "$1"/snapshot.* | tail -n +4 | xargs rm -f
                 ls -t "$2"/log.* | tail -n +4 | xargs rm -f"#;
    sh(job, &[&snapshots, &logs])
}

fn standalone_keeps_its_data_through_restarts(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let mut server = Server::start(kind.clone(), &with_log_dir(folder.path()))?;
    for round in 0..ROUNDS {
        written.add(server.addr(), 10, 10)?;
        keep_newest_three(&server)?;
        if round % 2 == 0 {
            server.terminate()?;
        }
        server.restart()?;
        written.check(&server)?;
    }
    ensure!(!dirs(&server)[1].join("log.1").exists(), "the job has deleted nothing");
    Ok(())
}

/// A job that deletes by age takes all files of an idle server. Java's next snapshot repairs that.
fn a_server_outlives_the_removal_of_its_open_log(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let mut server = Server::start(kind.clone(), &with_log_dir(folder.path()))?;
    written.add(server.addr(), 10, 10)?;
    let [snapshots, logs] = dirs(&server);
    sh(r#"rm "$1"/snapshot.* "$2"/log.*"#, &[&snapshots, &logs])?;
    written.add(server.addr(), 10, 10)?;
    written.check(&server)?;
    if matches!(kind, Kind::Rookeeper(_)) {
        server.wait_for_log("snapshot written")?;
        server.restart()?;
        written.check(&server)?;
    }
    Ok(())
}

fn ensemble_keeps_its_data_through_restarts(kind: &Kind) -> Result<()> {
    let mut written = Written::default();
    let mut ensemble = Ensemble::of(&vec![kind.clone(); 3]).settings(settings).start()?;
    let mut previous_leader = ensemble.leader()?;
    for _ in 1..ROUNDS {
        written.add(ensemble.addr(1), 10, 10)?;
        previous_leader = ensemble.leader()?;
        ensemble.servers.values().try_for_each(keep_newest_three)?;
        ensemble.respawn_all()?;
        ensemble.wait_until_ready()?;
    }

    // A Java follower that is synchronized by DIFF writes no snapshot, so the job can harm it. It
    // may then win the last election, so only the leader before that is sure to have all data.
    written.check(&ensemble[previous_leader])?;
    for server in ensemble.servers.values().filter(|it| matches!(it.kind(), Kind::Rookeeper(_))) {
        written.check(server)?;
        ensure!(!server.log().contains("recovery failed"), "{}", server.log());
    }
    Ok(())
}

/// No snapshot ever succeeds here, as in a crash loop that is faster than a large snapshot.
#[test]
fn restarts_without_any_snapshot_start_no_fourth_log() -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let settings = settings(folder.path());
    Server::start(Kind::rookeeper(), &settings)?.terminate()?;
    let fault = ["-qq", "-o", "/dev/null", "--trace=/^rename", "--inject=/^rename:error=EIO"];
    let mut server = Server::start(Kind::rookeeper(), &traced(settings, &fault))?;
    for _ in 0..ROUNDS {
        written.add(server.addr(), 10, 10)?;
        keep_newest_three(&server)?;
        server.restart()?;
    }
    let [dir, _] = dirs(&server);
    assert_eq!((files(&dir, "snapshot.")?.len(), files(&dir, "log.")?.len()), (1, 3));
    written.check(&server)
}

#[test]
fn size_limit_rolls_the_log_no_faster_than_snapshots_allow() -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let settings = settings(folder.path()).property("zookeeper.txnLogSizeLimitInKb=8");
    let mut server = Server::start(Kind::rookeeper(), &with_fsync_delay(settings, 2000))?;
    let [dir, _] = dirs(&server);
    for _ in 0..30 {
        written.add(server.addr(), 3, 2000)?;
        // In this order, a snapshot that ends in between cannot fail the check.
        let (logs, snapshots) = (files(&dir, "log.")?, files(&dir, "snapshot.")?);
        let oldest_kept = logs[logs.len().saturating_sub(3)].0;
        ensure!(snapshots.iter().any(|(zxid, _)| zxid.next() >= oldest_kept), "{logs:?}");
    }
    ensure!(files(&dir, "log.")?.len() > 3, "the log was not rolled");
    keep_newest_three(&server)?;
    server.restart()?;
    written.check(&server)
}

/// Leaves six logs after `snapshot.0`, as six starts of version 0.1.0 do.
fn put_many_logs(settings: &Settings, epoch: i64) -> Result<Written> {
    let dir = settings.data_dir.join("version-2");
    for n in 0..6 {
        let zxid = (epoch << 32) + n + 1;
        let log = fixtures::log(&[fixtures::create(zxid, &format!("/n{n}"))]);
        fs::write(dir.join(format!("log.{zxid:x}")), log)?;
    }
    Ok(Written { count: 6, ..Written::default() })
}

#[test]
fn member_without_a_quorum_secures_the_many_logs_of_an_older_version() -> Result<()> {
    let mut ensemble = Ensemble::of(&vec![Kind::rookeeper(); 3]).settings(settings).start()?;
    ensemble.kill_all()?;
    let mut written = Written::default();
    for server in ensemble.servers.values_mut() {
        let [dir, _] = dirs(server);
        sh(r#"rm -f "$1"/log.* "$1"/rookeeper.synced"#, &[&dir])?;
        written = put_many_logs(server.settings(), 1)?;
        server.respawn()?;
        server.wait_for_log("saved the recovered data as a snapshot")?;
        server.kill9()?;
        keep_newest_three(server)?;
    }
    ensemble.respawn_all()?;
    ensemble.wait_until_ready()?;
    ensemble.servers.values().try_for_each(|server| written.check(server))
}
