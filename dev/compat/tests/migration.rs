//! Migrates an Apache ZooKeeper ensemble to Rookeeper and back: one server at a time, under load,
//! on the existing files.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use compat::availability_probe::AvailabilityProbe;
use compat::client::Session;
use compat::ensemble::{Ensemble, Id};
use compat::load::{self, BurstEnd, Load};
use compat::{Failures, Kind, Release, Runner, Server, java, workspace};
use wire::CreateMode;

const WORKERS: u64 = 4;

/// Writes that are acknowledged before each server is replaced, and once it is back.
const ACKNOWLEDGED: usize = 500;

/// End-of-life releases that are still widely used. CI runs the oldest, and `--full` all.
const OLDER: [Release; 6] =
    [Release::V3_4, Release::V3_4_14, Release::V3_5, Release::V3_6, Release::V3_7, Release::V3_8];

#[test]
fn rolling_migration_and_rollback() -> Result<()> {
    let java = Kind::Java(Release::V3_9);
    // With `--full`, a rolling restart of Apache's servers comes first, as a baseline.
    let steps = [java.clone(), Kind::under_test(), java];
    replace_all(Release::V3_9, &steps[workspace::by_tier(1, 0)..])
}

#[test]
fn rolling_migration_and_rollback_from_the_newest_release() -> Result<()> {
    replace_all(Release::V3_10, &[Kind::under_test(), Kind::Java(Release::V3_10)])
}

#[test]
fn rolling_migration_and_rollback_from_older_releases() -> Result<()> {
    let count = workspace::size("ROOKEEPER_RELEASES", 1, OLDER.len())?;
    let round_trip = |line| replace_all(line, &[Kind::under_test(), Kind::Java(line)]);
    let mut failures = Failures::default();
    for release in OLDER.into_iter().take(count) {
        failures.run(&format!("migration from {}", release.line()), || round_trip(release));
    }
    failures.finish()
}

/// Starts three servers of `release`, and replaces them with each kind in `steps`, under load.
fn replace_all(release: Release, steps: &[Kind]) -> Result<()> {
    let settings = |folder: &Path| {
        let mut settings = load::settings(folder);
        // Avoid snapshots: Apache's servers can lose znodes when they load one written under load
        // (known fault 24).
        settings.jvm.push("-Dzookeeper.snapCount=1000000".into());
        settings
    };
    let kinds = vec![Kind::Java(release); 3];
    let mut ensemble = Ensemble::of(&kinds).settings(settings).start()?;
    let mut load = Load::new(ensemble.addr(1), WORKERS, workspace::seed()?)?.led_by(&kinds);
    run_trial(&mut ensemble, &mut load).context("the trial")?;
    let probe = AvailabilityProbe::start(ensemble.socket_addrs(&ensemble.ids()));
    for kind in steps {
        // Replace the leader last, as operators do, so that leadership changes only once.
        let leader = ensemble.leader()?;
        for member in [ensemble.next(leader), ensemble.previous(leader), leader] {
            replace(&mut ensemble, &mut load, member, kind)
                .with_context(|| format!("server {member} becomes {kind}"))?;
        }
        let kinds = ensemble.servers.values().map(|server| server.kind());
        ensure!(kinds.into_iter().all(|now| now == kind), "not all members run {kind}");
        let pause = probe.longest_pause(Instant::now())?;
        println!("migrated to {kind}: longest pause in writes {} ms", pause.as_millis());
        ensure!(pause.as_secs() < 30, "writes paused for too long");
    }
    Ok(())
}

/// The trial of the guide: an observer that no other member lists.
fn run_trial(ensemble: &mut Ensemble, load: &mut Load) -> Result<()> {
    let (leader, port) = (ensemble.leader()?, compat::ports::free(2));
    let mut settings = load::settings(&ensemble.folder(100));
    settings.lines.clone_from(&ensemble[1].settings().lines);
    settings.lines.push(format!("server.100=127.0.0.1:{port}:{}:observer", port + 1));
    settings.write_myid(100)?;
    let mut trial = Server::start(Kind::rookeeper(), &settings)?;
    load.burst(ensemble.addr(1), ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    let words = format!("diff / / --server {} --right-server {}", ensemble.addr(1), trial.addr());
    let diff = Runner::rookeeper().args(words.split(' ')).output()?;
    ensure!(diff.status.success(), "{diff:?}");
    load.verify(&load::observed::read(trial.addr())?)?;
    trial.terminate()?;
    ensure!(ensemble.leader()? == leader, "the leader changed");
    Ok(())
}

fn replace(ensemble: &mut Ensemble, load: &mut Load, member: Id, kind: &Kind) -> Result<()> {
    let leader = ensemble.leader()?;
    ensemble.terminate_under_load(member, load, ACKNOWLEDGED)?;
    let server = &mut ensemble[member];
    if member == leader && *server.kind() == Kind::under_test() {
        assert_apache_tools_can_read(&server.files())?;
    }
    server.restart_as(kind.clone())?;
    ensemble.assert_converged(load)?;
    load.resume(ensemble.addr(member))?;
    load.burst(ensemble.addr(member), ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    ensemble.assert_converged(load)
}

/// Checks that Apache's tools can read the newest log and snapshot that Rookeeper wrote.
fn assert_apache_tools_can_read(folder: &Path) -> Result<()> {
    let tools = [
        ("log.", "persistence.TxnLogToolkit", "EOF reached after"),
        ("snapshot.", "SnapshotFormatter", "ZNode Details"),
    ];
    for (prefix, tool, expected) in tools {
        let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().into_string().ok()));
        let names = names.collect::<Result<Vec<_>>>()?;
        let zxid = |name: &String| i64::from_str_radix(name.strip_prefix(prefix)?, 16).ok();
        let newest =
            names.into_iter().flatten().filter(|name| zxid(name).is_some()).max_by_key(zxid);
        let newest = folder.join(newest.with_context(|| format!("there is no {prefix}*"))?);
        let class = format!("org.apache.zookeeper.server.{tool}");
        let output = java(&Release::V3_9.class_path(), &class).arg(&newest).output()?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let failed = stdout.contains("CRC ERROR") || !output.status.success();
        ensure!(
            stdout.contains(expected) && !failed,
            "{tool} {}: {stdout}{}",
            newest.display(),
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(())
}

#[test]
fn the_doctor_refuses_the_address_of_another_machine() -> Result<()> {
    let members =
        "initLimit=5\nsyncLimit=5\nserver.1=192.0.2.2:2888:3888\nserver.2=192.0.2.1:2888:3888\n";
    check_doctor_refuses(members, "line server.2 has to name this machine")
}

#[test]
fn the_doctor_refuses_a_read_only_data_directory() -> Result<()> {
    check_doctor_refuses("", "not writable by this user")
}

#[test]
fn the_doctor_knows_that_a_damaged_member_resyncs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, config) = (folder.path().join("version-2"), folder.path().join("zoo.cfg"));
    fs::create_dir(&data)?;
    fs::write(folder.path().join("myid"), "1")?;
    for (name, text) in [("acceptedEpoch", "1"), ("currentEpoch", "1"), ("snapshot.5", "damaged")] {
        fs::write(data.join(name), text)?;
    }
    let port = || compat::ports::free(1);
    let member = |id| format!("server.{id}=127.0.0.1:{}:{}\n", port(), port());
    // Two others form a quorum without it, and one does not.
    for (members, verdict) in [(3, "would start without a vote"), (2, "would not start")] {
        let members: String = (1..=members).map(member).collect();
        let (dir, port) = (folder.path().display(), port());
        fs::write(
            &config,
            format!("dataDir={dir}\nclientPort={port}\ninitLimit=5\nsyncLimit=5\n{members}"),
        )?;
        let output = Runner::rookeeper().arg("doctor").arg(&config).output()?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        ensure!(!output.status.success() && stdout.contains(verdict), "{stdout}");
    }
    Ok(())
}

/// Runs the doctor on a read-only data directory, with `members` added to the configuration.
fn check_doctor_refuses(members: &str, refused: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, config) = (folder.path().join("data"), folder.path().join("zoo.cfg"));
    fs::create_dir(&data)?;
    fs::write(data.join("myid"), "2")?;
    // The unprivileged user must be able to reach the binary and the files.
    let binary = folder.path().join("rookeeper");
    // Copy in a child process. If this process wrote the file, a child forked by another thread
    // could inherit the open descriptor, and running the copy would fail with `ETXTBSY`.
    ensure!(Command::new("cp").arg(workspace::binary()).arg(&binary).status()?.success());
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755))?;
    fs::set_permissions(&data, Permissions::from_mode(0o555))?;
    let mut doctor = Runner::new(binary);
    doctor.arg("doctor").arg(&config);
    if rustix::process::getuid().is_root() {
        doctor.uid(65_534);
    }
    let port = compat::ports::free(1);
    fs::write(&config, format!("dataDir={}\nclientPort={port}\n{members}", data.display()))?;
    let output = doctor.output()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    ensure!(!output.status.success() && stdout.contains(refused), "{stdout}");
    Ok(())
}

/// The doctor works next to a running server and creates no files.
#[test]
fn the_doctor_reads_the_data_of_a_running_server() -> Result<()> {
    let server = Server::temporary(Kind::Java(Release::V3_9), load::settings)?;
    Session::open(server.addr(), 30_000)?.create("/a", b"", CreateMode::Persistent)?;
    let names = || -> Result<BTreeSet<_>> {
        let files = fs::read_dir(server.files())?;
        Ok(files.map(|file| file.map(|file| file.file_name())).collect::<Result<_, _>>()?)
    };
    let before = names()?;
    let doctor = Runner::rookeeper().arg("doctor").arg(server.folder().join("zoo.cfg")).output()?;
    let stdout = String::from_utf8_lossy(&doctor.stdout);
    ensure!(doctor.status.success() && stdout.contains("Rookeeper would start."), "{stdout}");
    // The three `/zookeeper` znodes, the root twice, and `/a`.
    ensure!(stdout.contains("\n  6 znodes as of 0x2, 1 sessions"), "{stdout}");
    ensure!(names()? == before, "the doctor created files");
    Ok(())
}
