//! `xtask bench` and `xtask sim`: build a program of another package and run it.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::cargo;
use crate::process::run;
use crate::workspace::{root, target};

/// The whole benchmark takes hours.
const DEADLINE: Duration = Duration::from_secs(12 * 3600);

/// Runs the benchmark with these arguments.
pub fn run_bench(arguments: &[String]) -> Result<()> {
    // Optimized, because some rows run their clients or delay packets in this process.
    let build = cargo::command(
        "build --quiet --profile simulation --package rookeeper-measure --example measure",
    );
    build_and_run(build, &target().join("simulation/examples/measure"), arguments)
}

/// Runs the simulator with these arguments.
pub fn run_sim(arguments: &[String]) -> Result<()> {
    let build = cargo::test_build("build --quiet --bin rookeeper-sim");
    build_and_run(build, &cargo::test_program("rookeeper-sim"), arguments)
}

fn build_and_run(mut build: Command, program: &Path, arguments: &[String]) -> Result<()> {
    ensure!(run(&mut build, DEADLINE)?.success(), "failed to build {}", program.display());
    let status = run(Command::new(program).current_dir(root()).args(arguments), DEADLINE)?;
    ensure!(status.success(), "{} failed with {status}", program.display());
    Ok(())
}
