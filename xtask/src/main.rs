//! `cargo xtask`: the project's own commands. CONTRIBUTING.md explains when to use which.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Parser, Subcommand};
use xtask::{
    bench, campaign, ci, dist, docs, fetch, fuzz, package, platforms, process, release, tidy,
};

/// Checks, tests, benchmarks and packages Rookeeper.
#[derive(Parser)]
#[command(bin_name = "cargo xtask", max_term_width = 100)]
enum Command {
    /// Run every check and test, and fetch what they need.
    Ci(ci::Options),
    /// Fetch Apache ZooKeeper and the clients that the suites use.
    Fetch,
    /// Check crate dependencies, file sizes, the architecture map, the compatibility ledger and links.
    Tidy,
    /// Enable each known bug and check that its test fails. Short for `ci --only scenarios`.
    Scenarios,
    /// Build the release files: archives, packages and the Helm chart.
    Dist(dist::Options),
    /// Build the manual as a site in target/docs/site, and check its links.
    Docs,
    /// Run a soak test: one suite at full size.
    Campaign {
        /// The soak test to run.
        #[arg(value_parser = campaign::names())]
        name: String,
    },
    /// Run the benchmark beside Apache ZooKeeper.
    #[command(disable_help_flag = true)]
    Bench(Forwarded),
    /// Run the simulator.
    #[command(disable_help_flag = true)]
    Sim(Forwarded),
    /// Run libFuzzer on a target of dev/fuzz.
    Fuzz {
        /// The fuzz target.
        target: String,
        /// How long to fuzz, in minutes.
        #[arg(default_value_t = 10)]
        minutes: u32,
    },
    /// Run a slow check that precedes a release.
    #[command(subcommand)]
    ReleaseCheck(ReleaseCheck),
}

#[derive(Subcommand)]
enum ReleaseCheck {
    /// Compare the API of the client and the recipes with the last release.
    Semver,
    /// Upgrade an ensemble of the last release member by member under load, then downgrade it.
    Upgrade {
        /// Use this binary of that release instead of building it.
        #[arg(long, value_name = "PATH")]
        old_binary: Option<PathBuf>,
    },
    /// Install the binary from the packages and from git, and check its build settings.
    Install,
    /// Test the upgrades, the image, the chart and the packages of target/dist. Needs root.
    Deploy,
    /// Link for macOS, test its code paths on Linux, and test the Windows build under Wine.
    Platforms,
}

/// Arguments for another program, which has its own `--help`.
#[derive(Args)]
struct Forwarded {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

fn main() -> ExitCode {
    match run(Command::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    process::end_children_on_interrupt()?;
    match command {
        Command::Ci(options) => ci::run(&options),
        Command::Fetch => fetch::run(),
        Command::Tidy => tidy::run(),
        Command::Scenarios => ci::run(&ci::Options::only("scenarios")),
        Command::Dist(options) => dist::run(&options),
        Command::Docs => docs::run(),
        Command::Campaign { name } => campaign::run_campaign(&name),
        Command::Bench(forwarded) => bench::run_bench(&forwarded.arguments),
        Command::Sim(forwarded) => bench::run_sim(&forwarded.arguments),
        Command::Fuzz { target, minutes } => fuzz::run_target(&target, minutes),
        Command::ReleaseCheck(ReleaseCheck::Semver) => release::check_semver(),
        Command::ReleaseCheck(ReleaseCheck::Upgrade { old_binary }) => {
            release::check_upgrade(old_binary.as_deref())
        }
        Command::ReleaseCheck(ReleaseCheck::Deploy) => release::check_deployments(),
        Command::ReleaseCheck(ReleaseCheck::Platforms) => platforms::check(),
        Command::ReleaseCheck(ReleaseCheck::Install) => package::check_install(),
    }
}
