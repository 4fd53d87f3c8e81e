//! Upgrades a three-member ensemble one member at a time under load, and downgrades it again. A
//! second pass does so with kills and pauses in each mixed state.
//!
//! `cargo xtask release-check upgrade` builds both binaries and runs this program.

mod faults;
mod sessions;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result};
use clap::Parser;
use harness::availability_probe::AvailabilityProbe;
use harness::ensemble::{Ensemble, Id};
use harness::load::{BurstEnd, Load};
use harness::{Kind, Runner, workspace};

use crate::faults::Fault;
use crate::sessions::IdleSessions;

const MEMBERS: Id = 3;
const WORKERS: u64 = 4;

/// Writes that are acknowledged before a member stops, while it is down, and after it is back.
const WRITES_PER_PHASE: usize = 500;

/// Upgrade an ensemble under load and downgrade it again, checking every acknowledged write.
#[derive(Parser)]
struct Arguments {
    /// The released binary.
    old: PathBuf,
    /// The binary to upgrade to.
    new: PathBuf,
}

fn main() -> Result<()> {
    let Arguments { old, new } = Arguments::parse();
    let binary = new.canonicalize()?;
    let (old, new) = (Kind::Rookeeper(old.canonicalize()?), Kind::Rookeeper(binary.clone()));
    let seed = workspace::seed()?;
    println!("{}={seed}", workspace::SEED);
    let mut ensemble = Ensemble::of(&vec![old.clone(); MEMBERS.into()]).start()?;
    let mut load = Load::new(ensemble.addr(1), WORKERS, seed)?;
    let mut sessions = IdleSessions::open(&ensemble.connect_string())?;
    let steps = [("upgrade", &new), ("downgrade", &old)];
    let probe = AvailabilityProbe::start(ensemble.socket_addrs(&ensemble.ids()));
    for (step, kind) in steps {
        // Followers go first, as in production, so that the leader changes only once.
        for member in ensemble.leader_first()?.into_iter().rev() {
            replace(&mut ensemble, &mut load, member, kind)
                .with_context(|| format!("{step} of server {member} to {kind}"))?;
        }
        sessions.assert_alive()?;
        let pause_ms = probe.longest_pause(Instant::now())?.as_millis();
        println!("{step} complete; longest time without a write: {pause_ms} ms");
        anyhow::ensure!(pause_ms < 30_000, "writes paused for too long");

        if *kind == new {
            add_secret_sessions(&binary, &ensemble, &mut sessions)?;
        }
    }
    drop(probe);
    for (step, kind) in steps {
        replace_all_under_faults(&mut ensemble, &mut load, &sessions, kind)
            .with_context(|| format!("{step} under faults\n{}", ensemble.logs()))?;
        println!("{step} under faults complete");
    }
    println!("{} acknowledged writes, none lost or doubled; no session lost", load.successes());
    Ok(())
}

/// Opens more sessions with secret passwords, and then prepares the way back.
fn add_secret_sessions(
    binary: &Path,
    ensemble: &Ensemble,
    sessions: &mut IdleSessions,
) -> Result<()> {
    let switch = |kind| {
        let mut command = Runner::new(binary);
        command.current_dir(ensemble.folder(1));
        command.args(["cluster", "passwords", kind, "--config", "zoo.cfg"]).run().expect_exit(0);
    };

    switch("secret");
    sessions.add(&ensemble.connect_string())?;
    switch("java");
    Ok(())
}

/// Restarts each member as `kind`. In each mixed state, injects every fault under a leader of each
/// version, with the clients at a follower of the other version.
fn replace_all_under_faults(
    ensemble: &mut Ensemble,
    load: &mut Load,
    sessions: &IdleSessions,
    kind: &Kind,
) -> Result<()> {
    let last = MEMBERS;
    for member in 1..last {
        replace(ensemble, load, member, kind)?;
        for (leader, follower) in [(member, last), (last, member)] {
            for fault in Fault::ALL {
                let version = ensemble[leader].kind();
                println!("{member} of {MEMBERS} replaced, led by {version}: {fault:?}");
                fault.inject(ensemble, load, leader, follower)?;
                sessions.assert_alive()?;
            }
        }
    }
    replace(ensemble, load, last, kind)?;
    sessions.assert_alive()
}

/// Restarts one member as `kind`, and checks that all members hold every acknowledged write.
fn replace(ensemble: &mut Ensemble, load: &mut Load, member: Id, kind: &Kind) -> Result<()> {
    let other = ensemble.terminate_under_load(member, load, WRITES_PER_PHASE)?;
    let address = ensemble.addr(other);

    load.verify(&ensemble.read(other)?)?;
    load.resume(address)?;
    load.burst(address, WRITES_PER_PHASE, BurstEnd::Drained, || {
        ensemble[member].restart_as(kind.clone())
    })?;
    ensemble.assert_converged(load)?;

    load.resume(ensemble.addr(member))?;
    load.burst(ensemble.addr(member), WRITES_PER_PHASE, BurstEnd::Drained, || Ok(()))?;
    ensemble.assert_converged(load)
}
