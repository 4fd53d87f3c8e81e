//! The disk fills up, as with files that `autopurge` would remove.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::small_disk::SmallDisk;
use harness::{Kind, Runner, Server, Workspace, wait_until};

use crate::server::data_directory::support::{TIMEOUT, Written, files, settings};

/// Apache ZooKeeper is not tested: its purge races with the snapshot of its start, which can fail
/// several times in a row.
#[test]
fn restart_with_autopurge_recovers_while_a_client_reconnects() -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let disk = SmallDisk::mount(&folder.path().join("small"), 64)?;
    let mut settings = settings(folder.path()).data_dir(folder.path().join("small/data"));
    settings.wrapper = disk.wrapper();
    let mut server = Server::start(Kind::rookeeper(), &settings.clone().line("snapCount=10"))?;
    written.add(server.addr(), 10, 100_000)?;
    wait_until("there are files to purge", TIMEOUT, || {
        written.add(server.addr(), 5, 10)?;
        Ok(files(&disk.path().join("data/version-2"), "snapshot.")?.len() > 8)
    })?;
    server.kill9()?;
    disk.fill(0)?;

    let (address, has_started) = (server.addr(), AtomicBool::new(false));
    settings.port = Some(address.port());
    let settings = settings.line("autopurge.purgeInterval=1");
    let started = thread::scope(|scope| {
        scope.spawn(|| {
            // Each attempt that gets through creates a session, which is a write.
            wait_until("the server has started", 3 * TIMEOUT, || {
                Ok(has_started.load(Ordering::Relaxed) || Session::open(address, 30_000).is_ok())
            })
        });
        let started = Server::start(Kind::rookeeper(), &settings);
        has_started.store(true, Ordering::Relaxed);
        started
    });
    let server = started?;
    written.add(server.addr(), 5, 10)?;
    written.check(&server)
}

#[test]
fn server_warns_before_the_disk_is_full() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = SmallDisk::mount(&folder.path().join("small"), 20)?;
    let log_dir = format!("dataLogDir={}", disk.path().display());
    let server = Server::start(Kind::rookeeper(), &settings(folder.path()).line(log_dir))?;
    let is_warned = || {
        let (log, path) = (server.log(), disk.path().display().to_string());
        log.lines().any(|line| line.contains("disk space low") && line.contains(&path))
    };
    ensure!(!is_warned(), "{}", server.log());
    disk.fill(1 << 20)?;
    wait_until("the server warns", TIMEOUT, || Ok(is_warned()))?;
    Written::default().add(server.addr(), 5, 10)?;
    server.run(["status"]).expect_exit(1).expect_stdout("[disk-full]");

    disk.free_space()?;
    server.wait_for_log("finding resolved finding=disk-full")?;
    server.run(["status"]).expect_exit(0);
    Ok(())
}

#[test]
fn doctor_knows_that_a_start_on_a_full_disk_fails() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = SmallDisk::mount(&folder.path().join("small"), 20)?;
    let mut server =
        Server::start(Kind::rookeeper(), &settings(folder.path()).data_dir(disk.path()))?;
    Written::default().add(server.addr(), 5, 10)?;
    server.terminate()?;
    let doctor = || Runner::rookeeper().arg("doctor").arg(folder.path().join("zoo.cfg")).run();

    disk.fill(0)?;
    doctor().expect_exit(3).expect_stdout("would not start");
    server.restart()?;
    ensure!(Session::open(server.addr(), 30_000).is_err(), "{}", server.log());
    ensure!(server.wait(TIMEOUT)?.code() == Some(10), "{}", server.log());

    disk.fill(512 << 10)?;
    doctor().expect_exit(1).expect_stdout("[disk-full]");
    server.restart()
}

/// C-213
#[test]
fn retained_files_make_room_before_the_next_purge_is_due() -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let disk = SmallDisk::mount(&folder.path().join("small"), 20)?;
    let settings = settings(folder.path())
        .data_dir(disk.path())
        .line("snapCount=10\nautopurge.purgeInterval=24\nrookeeper.historyRetention=7d");
    let mut server = Server::start(Kind::rookeeper(), &settings)?;
    let snapshots = || files(&disk.path().join("version-2"), "snapshot.").map(|it| it.len());
    wait_until("there are files to purge", TIMEOUT, || {
        written.add(server.addr(), 5, 10)?;
        Ok(snapshots()? > 5)
    })?;
    server.restart()?;
    ensure!(snapshots()? > 5, "{}", server.log());
    std::fs::write(disk.path().join("other"), vec![1; 17 << 20])?;
    server.wait_for_log("limit=\"free disk space\"")?;
    wait_until("only the counted snapshots remain", TIMEOUT, || Ok(snapshots()? == 3))?;
    server.restart()?;
    written.check(&server)
}

#[test]
fn a_disk_with_too_few_inodes_for_the_next_files_is_full() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = SmallDisk::mount_with(&folder.path().join("disk"), "size=400m,nr_inodes=100")?;
    let here = Workspace::with(|it| it.data_dir(disk.path().join("data")));
    here.run("rookeeper status", 0);

    let mut files = (0..).map(|number| disk.path().join(number.to_string()));
    ensure!(files.any(|path| std::fs::write(path, "").is_err()));
    std::fs::remove_file(disk.path().join("0"))?;

    here.run("rookeeper status", 1).expect_stdout("inodes").expect_stdout("[disk-full]");
    Ok(())
}
