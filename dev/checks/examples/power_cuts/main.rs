//! Power cuts on ext4 and XFS: during writes, a snapshot, a SNAP, a truncation and a restore.
//!
//! Needs root, `mkfs.ext4` and `mkfs.xfs`. `ROOKEEPER_KILLS` is the number of cuts of each kind.

mod volume;

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::client::{Session, create_body};
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::load::{self, BurstEnd, Load, observed};
use harness::{Kind, Runner, Server, Settings, ours, workspace};
use rustix::process::Signal;
use wire::{CreateMode, OpCode};

use self::volume::{Volume, isolate_mounts, run};

const WORKERS: u64 = 8;

type Scenario = fn(&Volume, &mut Prng) -> Result<()>;

const SCENARIOS: [(&str, Scenario); 6] = [
    ("writes", |volume, prng| cut_under_load(volume, prng, "log.")),
    ("a snapshot", |volume, prng| cut_under_load(volume, prng, "unfinished.")),
    ("a SNAP", cut_during_snap),
    ("a truncation", cut_during_truncation),
    ("a restore", cut_during_restore),
    ("writes with forceSync=no", cut_without_fsync),
];

fn main() -> Result<()> {
    isolate_mounts()?;
    workspace::use_release_build()?;

    let cuts = workspace::size("ROOKEEPER_KILLS", 5, 50)?;
    let seed = workspace::seed()?;
    let mut prng = Prng::new(seed);

    for file_system in ["ext4", "xfs"] {
        for (name, scenario) in SCENARIOS {
            for cut in 1..=cuts {
                let passed = scenario(&Volume::create(file_system)?, &mut prng);
                passed.with_context(|| format!("seed {seed}: {file_system}, {name}, cut {cut}"))?;
            }
            println!("{file_system}: {cuts} cuts during {name} passed");
        }
    }
    Ok(())
}

fn has_file(dir: &Path, prefix: &str) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with(prefix))
}

/// Cuts the power up to 16 ms after `is_due` has become true, mostly much sooner.
fn cut_when(volume: &Volume, prng: &mut Prng, is_due: impl Fn() -> bool) -> Result<()> {
    // Some steps take less than a millisecond, so this does not sleep.
    let deadline = Instant::now() + TIMEOUT;
    while !is_due() {
        ensure!(Instant::now() < deadline, "the step to interrupt has not begun");
    }

    thread::sleep(Duration::from_micros(prng.below(16_000) >> prng.below(6)));
    volume.cut_power()
}

fn standalone(volume: &Volume) -> Settings {
    load::settings(volume.outside()).data_dir(volume.path().join("data"))
}

/// Cuts while a file with this prefix exists.
fn cut_under_load(volume: &Volume, prng: &mut Prng, prefix: &str) -> Result<()> {
    let mut server = Server::start(Kind::under_test(), &standalone(volume))?;
    let mut load = Load::new(server.addr(), WORKERS, prng.bits())?;
    load.burst(server.addr(), 1000 + prng.pick(2000), BurstEnd::Interrupted, || {
        let cut = cut_when(volume, prng, || has_file(&server.files(), prefix));
        cut.and(server.kill9())
    })?;

    volume.restore_power()?;
    server.restart()?;
    load.verify(&observed::read(server.addr())?).with_context(|| server.log_tail())
}

/// The server must start, and must have lost writes. Otherwise the cuts would prove nothing.
fn cut_without_fsync(volume: &Volume, prng: &mut Prng) -> Result<()> {
    let mut server = Server::start(Kind::under_test(), &standalone(volume).line("forceSync=no"))?;
    let mut session = Session::open(server.addr(), 30_000)?;
    let writes = 2000 + prng.pick(2000);
    (0..writes).try_for_each(|_| session.set_data("/", b"").map(drop))?;

    volume.cut_power()?;
    server.kill9()?;
    volume.restore_power()?;
    server.restart()?;

    let (_, stat) = Session::open(server.addr(), 30_000)?.get_data("/", false)?;
    ensure!(usize::try_from(stat.version)? < writes, "the cut has lost no write");
    Ok(())
}

/// Three members on one volume, with writes, and their ids from the leader on.
fn start_ensemble(volume: &Volume, prng: &mut Prng) -> Result<(Ensemble, Load, Vec<Id>)> {
    let builder = Ensemble::of(&ours(3)).customize(|id, settings| {
        let settings = settings.property("zookeeper.snapshotSizeFactor=-1");
        settings.data_dir(volume.path().join(id.to_string()))
    });
    let ensemble = builder.start()?;
    volume.sync()?;

    let ids = ensemble.leader_first()?;
    let load = Load::new(ensemble.addr(ids[0]), WORKERS, prng.bits())?;
    Ok((ensemble, load, ids))
}

fn check_after_cut(volume: &Volume, mut ensemble: Ensemble, mut load: Load) -> Result<()> {
    ensemble.kill_all()?;
    volume.restore_power()?;
    ensemble.respawn_all()?;
    ensemble.wait_until_ready()?;
    ensemble.assert_converged(&mut load)?;

    // A resync would hide the damage of one member.
    for server in ensemble.servers.values() {
        ensure!(!server.log().contains("recovery failed"), "{}", server.log());
    }
    Ok(())
}

fn cut_during_snap(volume: &Volume, prng: &mut Prng) -> Result<()> {
    let (mut ensemble, mut load, ids) = start_ensemble(volume, prng)?;
    ensemble.kill(&[ids[1]])?;
    load.burst(ensemble.addr(ids[0]), 2000, BurstEnd::Drained, || Ok(()))?;

    let count_received = |it: &Server| it.log().matches("received snapshot from leader").count();
    let received_before = count_received(&ensemble[ids[1]]);
    ensemble.respawn(&[ids[1]])?;

    // `taken.*` lasts for milliseconds, which a busy machine can miss. The cut then comes just
    // after the SNAP.
    let member = &ensemble[ids[1]];
    cut_when(volume, prng, || {
        has_file(&member.files(), "taken.") || count_received(member) > received_before
    })?;
    check_after_cut(volume, ensemble, load)
}

fn cut_during_truncation(volume: &Volume, prng: &mut Prng) -> Result<()> {
    let (mut ensemble, load, ids) = start_ensemble(volume, prng)?;
    let leader = ids[0];
    let followers = &ids[1..];

    let mut session = Session::open(ensemble.addr(leader), 30_000)?;
    followers.iter().try_for_each(|id| ensemble[*id].signal(Signal::STOP))?;
    session.queue(OpCode::Create, &create_body("/uncommitted", None, CreateMode::Persistent));
    session.connection.flush()?;
    ensemble[leader].wait_for_txn("/uncommitted")?;

    ensemble.kill_all()?;
    ensemble.respawn(followers)?;
    ensemble.wait_for_write(followers[0])?;

    ensemble.respawn(&[leader])?;
    cut_when(volume, prng, || has_file(&ensemble[leader].files(), "truncated."))?;
    check_after_cut(volume, ensemble, load)
}

fn cut_during_restore(volume: &Volume, prng: &mut Prng) -> Result<()> {
    let rookeeper = |words: &str| {
        let mut command = Runner::rookeeper();
        command.current_dir(volume.outside()).args(words.split(' '));
        command
    };
    let source = Server::start(Kind::under_test(), &Settings::new(volume.outside()))?;
    Session::open(source.addr(), 30_000)?.create("/a", &[7; 500_000], CreateMode::Persistent)?;
    run(&mut rookeeper("backup --config zoo.cfg backup.tar"))?;
    drop(source);

    let restore = "restore --data-dir mounted/data backup.tar";
    let files = volume.path().join("data/version-2");
    let mut child = rookeeper(restore).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    cut_when(volume, prng, || has_file(&files, ""))?;
    let has_succeeded = child.wait()?.success();
    volume.restore_power()?;

    // Files without the marker of an unfinished restore must be whole.
    let is_unfinished = has_file(&files, storage::RESTORING_FILE) || !has_file(&files, "snapshot.");
    if is_unfinished {
        ensure!(!has_succeeded, "the restore has succeeded before it was durable");
        run(&mut rookeeper(restore))?;
    }

    let server = Server::start(Kind::under_test(), &standalone(volume))?;
    let (data, _) = Session::open(server.addr(), 30_000)?.get_data("/a", false)?;
    ensure!(data == Some(vec![7; 500_000]), "the restored znode differs");
    Ok(())
}
