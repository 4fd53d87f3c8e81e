//! ZooKeeper, built anew: one binary, a subcommand for each thing that it does.

mod allocator;
mod bench;
mod doctor;
mod ensemble;
mod logging;
mod quorum_dump;
mod recover;
mod serve;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rustix::process::{Resource, Signal, getrlimit, setrlimit};

/// ZooKeeper, built anew: server, tools and benchmark in one binary.
#[derive(Parser)]
#[command(name = "rookeeper", version = server::version::full_version(), max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a server.
    ///
    /// Without arguments it serves on port 2181 and keeps its data in ./rookeeper-data.
    Server(serve::Arguments),

    /// Run an ensemble on this machine, to try out what it does.
    ///
    /// Three servers, with clients on ports 2181 to 2183. Kill one, and see what happens.
    Ensemble(ensemble::Arguments),

    /// Say whether Rookeeper would start on an installation, and what it would find there.
    ///
    /// It reads configuration and data as a start does, and changes nothing; a server may run on them meanwhile.
    Doctor(doctor::Arguments),

    /// Repair the data directory of a stopped server.
    #[command(subcommand)]
    Recover(recover::Command),

    /// Tell in words what members of an ensemble have said to each other.
    QuorumDump(quorum_dump::Arguments),

    /// Look into a tree, and change it: the commands of ZooKeeper's zkCli.sh, and more.
    ///
    /// `rookeeper shell [-server host:port,...] [-timeout ms] [-r] [-waitforconnection] [--json] [command]`. Without a command it reads lines;
    /// `help` lists what they may say.
    #[command(disable_help_flag = true)]
    Shell(Passed),

    #[command(flatten)]
    Recipe(cli::recipes::Command),

    #[command(hide = true)]
    Guarded(cli::recipes::Guarded),

    /// Tell what is in a transaction log, mend checksums, or cut it off behind a transaction.
    ///
    /// `rookeeper txnlog [-d|-r|-v|-y|-c -z ZXID] FILE`, as zkTxnLogToolkit.sh.
    #[command(disable_help_flag = true)]
    Txnlog(Passed),

    /// Tell what is in a snapshot.
    ///
    /// `rookeeper snapshot [-d|-json] FILE`, as zkSnapShotToolkit.sh.
    #[command(disable_help_flag = true)]
    Snapshot(Passed),

    /// Tell where two snapshots differ: `-l LEFT -r RIGHT -b BYTES -n NODES`, as zkSnapshotComparer.sh.
    #[command(disable_help_flag = true)]
    SnapshotDiff(Passed),

    /// Tell how much is below each znode of a snapshot: `FILE PATH DEPTH`, as zkSnapshotRecursiveSummaryToolkit.sh.
    #[command(disable_help_flag = true)]
    SnapshotSum(Passed),

    /// Remove old logs and snapshots: `DATA_LOG_DIR [DATA_DIR] -n COUNT`, as zkCleanup.sh.
    #[command(disable_help_flag = true)]
    Purge(Passed),

    /// Measure a server: any that speaks ZooKeeper's client protocol.
    #[command(subcommand)]
    Bench(bench::Command),
}

/// Arguments that are handed on as they are.
#[derive(clap::Args)]
struct Passed {
    /// As ZooKeeper's scripts take them.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

/// Runs a tool, and ends as it says.
fn use_tool(tool: fn(&[String]) -> Result<(), tools::Failure>, passed: &Passed) -> ExitCode {
    let Err(failure) = tool(&passed.arguments) else { return ExitCode::SUCCESS };
    if !failure.text.is_empty() {
        tools::complain(&failure.text);
    }
    ExitCode::from(u8::try_from(failure.exit_code).unwrap_or(1))
}

/// Lets this process have as many files as it may, as Java does: a server needs one for each client.
fn raise_file_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    // What the system refuses is no more than it would have been.
    let _ = setrlimit(Resource::Nofile, limit);
}

fn main() -> ExitCode {
    let seconds = env!("ROOKEEPER_COMMIT_SECONDS").parse().unwrap_or(0);
    server::version::set_build(env!("ROOKEEPER_COMMIT"), seconds);
    raise_file_limit();
    match Arguments::parse().command {
        Command::Server(arguments) => serve::run(&arguments),
        Command::Ensemble(arguments) => ensemble::run(&arguments),
        Command::Doctor(arguments) => doctor::run(&arguments),
        Command::Recover(command) => recover::run(&command),
        Command::QuorumDump(arguments) => quorum_dump::run(&arguments),
        Command::Txnlog(passed) => use_tool(tools::txnlog, &passed),
        Command::Snapshot(passed) => use_tool(tools::show_snapshot, &passed),
        Command::SnapshotDiff(passed) => use_tool(tools::compare, &passed),
        Command::SnapshotSum(passed) => use_tool(tools::summarize, &passed),
        Command::Purge(passed) => use_tool(tools::purge, &passed),
        Command::Shell(passed) => {
            let code = cli::run(&passed.arguments, server::version::full_version());
            ExitCode::from(u8::try_from(code).unwrap_or(1))
        }
        Command::Recipe(command) => {
            let heeds_hangup = server::is_heeded(Signal::HUP.as_raw());
            ExitCode::from(cli::recipes::run(&command, heeds_hangup))
        }
        Command::Guarded(command) => ExitCode::from(command.run()),
        Command::Bench(command) => bench::run(command),
    }
}
