//! Moves the members of an ensemble from Linux to Windows and back, under load.
//!
//! `cargo xtask release-check platforms` builds both binaries and runs this program.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;
use harness::ensemble::Ensemble;
use harness::load::{BurstEnd, Load};
use harness::{Kind, workspace};
use rustix::process::Signal;

const WRITES_PER_PHASE: usize = 500;

/// Run an ensemble of Linux and Windows members, checking every acknowledged write.
#[derive(Parser)]
struct Arguments {
    /// The binary for Linux.
    linux: PathBuf,
    /// A script that runs the binary for Windows.
    windows: PathBuf,
}

fn main() -> Result<()> {
    let Arguments { linux, windows } = Arguments::parse();
    let [linux, windows] = [linux, windows].map(Kind::Rookeeper);
    let mut ensemble = Ensemble::of(&vec![linux.clone(); 3]).start()?;
    let mut load = Load::new(ensemble.addr(1), 4, workspace::seed()?)?;
    for kind in [&windows, &linux] {
        // The leader goes last, so each system leads the other.
        for member in ensemble.leader_first()?.into_iter().rev() {
            // To a program under Wine, SIGTERM is a kill.
            ensemble.terminate_under_load(member, &mut load, WRITES_PER_PHASE)?;
            ensemble[member].restart_as(kind.clone())?;
            ensemble.assert_converged(&mut load)?;
            load.resume(ensemble.addr(member))?;
            load.burst(ensemble.addr(member), WRITES_PER_PHASE, BurstEnd::Drained, || Ok(()))?;
            ensemble.assert_converged(&mut load)?;
        }
        // Wine turns SIGINT into Ctrl-C.
        ensemble[1].signal(Signal::INT)?;
        let status = ensemble[1].wait(Duration::from_secs(60))?;
        ensure!(status.code() == Some(130), "after Ctrl-C: {status}\n{}", ensemble[1].log_tail());
        ensemble[1].restart()?;
        ensemble.assert_converged(&mut load)?;
    }
    println!("{} acknowledged writes, none lost or doubled", load.successes());
    Ok(())
}
