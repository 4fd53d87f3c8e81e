//! `cargo xtask`: see CONTRIBUTING.md.

use std::process::ExitCode;

use anyhow::{Result, bail};
use xtask::{bench, campaign, ci, dist, fetch, fuzz, process, scenarios, tidy};

const USAGE: &str = "\
cargo xtask ci           the gate: every check and test, with what they need
cargo xtask ci --quick   the part that needs neither a release build nor Java
cargo xtask fetch        bring everything that the tests need
cargo xtask tidy         check the project's shape
cargo xtask scenarios    plant ZooKeeper's known bugs: the test of each must fail
cargo xtask dist         make the archive that users unpack
cargo xtask campaign N   a suite at full size; a name that there is not lists those that there are
cargo xtask bench …      ours beside Apache ZooKeeper; --help says more
cargo xtask sim …        simulated worlds with faults; --help says more
cargo xtask fuzz T [M]   a target of crates/fuzz for M minutes, 10 if not said";

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    match run(&words) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(words: &[&str]) -> Result<()> {
    process::end_children_on_interrupt()?;
    match words {
        ["ci"] => ci::run(false),
        ["ci", "--quick"] => ci::run(true),
        ["fetch"] => fetch::run(),
        ["tidy"] => tidy::run(),
        ["scenarios"] => scenarios::run(),
        ["dist"] => dist::run(),
        ["bench", ..] => bench::run_bench(&words[1..]),
        ["sim", ..] => bench::run_sim(&words[1..]),
        ["fuzz", target] => fuzz::run_target(target, 10),
        ["fuzz", target, minutes] => fuzz::run_target(target, minutes.parse()?),
        ["campaign", name] => campaign::run_campaign(name),
        _ => bail!("usage:\n{USAGE}"),
    }
}
