//! Migrates an Apache ZooKeeper ensemble to Rookeeper and back: one server at a time, under load,
//! on the existing files.

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use harness::availability_probe::AvailabilityProbe;
use harness::ensemble::{Ensemble, Id};
use harness::load::{self, BurstEnd, Load};
use harness::{Failures, Kind, Release, Runner, Server, java, workspace};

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
    let (leader, port) = (ensemble.leader()?, harness::ports::free(2));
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
