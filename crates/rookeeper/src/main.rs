//! Dispatches every subcommand, and has those that need the server, the console or the benchmark.
//!
//! - `serve`, `logging/`, `allocator`, `build_profile`: `rookeeper server` and its process.
//! - `doctor/`, `recover/`, `quorum_dump`: run the server's code on files, without serving.
//! - `ensemble/`: supervises several local servers.
//! - `web_console/`, `bench/`: start the console and the benchmark.
//! - `help`, `reference/`, `secrets`: need the definition of the whole command line.

mod allocator;
#[cfg(target_os = "linux")]
mod bench;
mod build_profile;
mod doctor;
mod ensemble;
mod help;
#[cfg(not(target_os = "linux"))]
mod linux_only;
mod logging;
mod owner;
mod quorum_dump;
mod recover;
mod reference;
mod secrets;
mod serve;
mod web_console;

use std::ffi::OsString;
use std::fmt::Display;
use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use cli::certs;
use cli::common::local::MemberConfig;
use cli::direct::undo;
use cli::history;
use cli::maintenance::{backup, limits, purge, read_setting, restore};
use command::{ClosedOutput, CommandError, CommandResult};

#[cfg(not(target_os = "linux"))]
use self::linux_only::{bench, image};

/// A ZooKeeper-compatible server, client, tools and benchmark in one binary.
#[derive(Parser)]
#[command(name = "rookeeper", version = server::version::full_version(), max_term_width = help::COLUMNS_MAX)]
#[command(
    after_help = "Examples:\n  rookeeper server\n  rookeeper create /greeting hello\n  rookeeper get /greeting\n  rookeeper status"
)]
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

    /// Run an ensemble on this machine, for experiments.
    ///
    /// By default, starts three servers with client ports 2181 to 2183. Kill one to see a failover.
    /// Clients on this machine may change the members with `rookeeper cluster`. Each run starts
    /// with the members that its options name.
    Ensemble(ensemble::Arguments),

    /// Serve the web console for any ZooKeeper ensemble.
    ///
    /// It shows the members, the tree, sessions and recipes, and edits znodes with the credentials
    /// that its user enters.
    Console(Box<web_console::Arguments>),

    /// Check whether Rookeeper would start on an installation, and report the data it finds.
    ///
    /// Reads the configuration and data as a server does at startup, and changes nothing. It is
    /// safe to use while a server is running.
    Doctor(doctor::Arguments),

    /// Create certificates for TLS, and print the zoo.cfg lines that use them.
    ///
    /// The first run creates one CA for members and one for clients, and later runs add
    /// certificates from them. No file is overwritten. Apache ZooKeeper reads the files too.
    Certs(certs::Arguments),

    /// Show who changed a znode or a subtree, and what it held at an earlier moment.
    ///
    /// Reads the snapshots and logs of a data directory, also while its server runs, of an archive
    /// of `rookeeper backup`, or of a server through its AdminServer. A local server without a
    /// zoo.cfg, and `rookeeper ensemble`, need no option.
    History(Box<history::Arguments>),

    /// Bring a subtree back to an earlier moment, while the ensemble serves.
    ///
    /// Restores data, ACLs and sequence counters with ordinary writes, and leaves ephemeral znodes
    /// alone. It prints the plan, and applies it only with --yes. The exit code is 1 if a znode is
    /// skipped or a concurrent change stops it, and 125 if the connection fails.
    Undo(Box<undo::Arguments>),

    /// List, set or remove the client limits of the member on this machine.
    ///
    /// A change needs no restart. The command returns once the server has put it in force.
    Limits(limits::Arguments),

    /// Write a verified archive of a server's data.
    ///
    /// Reads the data directory, also while its server runs, or downloads a snapshot from the
    /// AdminServer. With the zoo.cfg of a running member, or with --server, the archive holds every
    /// write that the ensemble has acknowledged.
    Backup(Box<backup::Arguments>),

    /// Build a data directory from an archive of `rookeeper backup`.
    ///
    /// Run it with the same archive and options on every member. The restored data has no sessions
    /// and no ephemeral znodes. If the command fails, nothing has changed.
    Restore(restore::Arguments),

    /// Repair the data directory of a stopped server.
    #[command(subcommand)]
    #[command(after_help = "Example:\n  rookeeper recover resync conf/zoo.cfg")]
    Recover(recover::Command),

    /// Decode captured traffic between the members of an ensemble.
    #[command(after_help = "Example:\n  rookeeper quorum-dump capture.txt")]
    QuorumDump(quorum_dump::Arguments),

    #[command(flatten)]
    Direct(cli::direct::Command),

    #[command(flatten)]
    Subtree(cli::direct::SubtreeCommand),

    #[command(flatten)]
    Space(cli::direct::SpaceCommand),

    /// Run the commands of ZooKeeper's zkCli.sh, and more, at a prompt or from a script.
    Shell(cli::Invocation),

    #[command(flatten)]
    Recipe(cli::recipes::Command),

    #[command(hide = true)]
    Guarded(cli::recipes::Guarded),

    #[command(hide = true)]
    ReadSetting(read_setting::Arguments),

    #[command(hide = true)]
    Image(image::Arguments),

    /// Print a transaction log, repair its checksums, or truncate it, as zkTxnLogToolkit.sh does.
    // The toolkit prints its own help, as Apache's does.
    #[command(
        disable_help_flag = true,
        override_usage = "rookeeper txnlog [-d | -r [-v] [-y] | -c -z ZXID] FILE"
    )]
    #[command(after_help = "Example:\n  rookeeper txnlog data/version-2/log.1")]
    Txnlog(ToolArguments),

    /// Print the contents of a snapshot file, as zkSnapShotToolkit.sh does.
    ///
    /// -d also prints the data of each znode, in base64. -json prints the tree in the format of
    /// ncdu.
    #[command(override_usage = "rookeeper snapshot [-d | -json] FILE")]
    #[command(after_help = "Example:\n  rookeeper snapshot -d data/version-2/snapshot.0")]
    Snapshot(ToolArguments),

    /// Compare two snapshot files, as zkSnapshotComparer.sh does.
    ///
    /// Prints the subtrees that differ by more than BYTES of data or NODES descendants. -d prints
    /// every comparison, and -i asks what to compare next.
    #[command(
        override_usage = "rookeeper snapshot-diff -l LEFT -r RIGHT -b BYTES -n NODES [-d] [-i]"
    )]
    #[command(
        after_help = "Example:\n  rookeeper snapshot-diff -l snapshot.0 -r snapshot.2a -b 0 -n 0"
    )]
    SnapshotDiff(ToolArguments),

    /// Print the size of each subtree in a snapshot, as zkSnapshotRecursiveSummaryToolkit.sh does.
    ///
    /// Starts at PATH and prints DEPTH levels; 0 prints all.
    #[command(override_usage = "rookeeper snapshot-sum FILE PATH DEPTH")]
    #[command(after_help = "Example:\n  rookeeper snapshot-sum data/version-2/snapshot.0 / 2")]
    SnapshotSum(ToolArguments),

    /// Remove old logs and snapshots, as zkCleanup.sh does.
    ///
    /// Keeps the newest COUNT snapshots, at least 3, and the logs that they need. It also keeps
    /// what the server's rookeeper.historyRetention needs.
    #[command(
        override_usage = "rookeeper purge (--config ZOO.CFG | DATA_LOG_DIR [DATA_DIR]) -n COUNT"
    )]
    #[command(after_help = "Example:\n  rookeeper purge /var/lib/zookeeper -n 3")]
    Purge(purge::Arguments),

    /// Benchmark any server that implements ZooKeeper's client protocol.
    #[command(subcommand)]
    #[command(after_help = "Example:\n  rookeeper bench load --mix get=90,set=10")]
    Bench(bench::Command),

    /// Print a script that completes subcommands and options in a shell.
    #[command(after_help = "Example:\n  source <(rookeeper completions bash)")]
    Completions(reference::Completions),

    /// Generate man pages.
    #[command(after_help = "Example:\n  rookeeper man /usr/local/share/man/man1")]
    Man(reference::Man),
}

/// Arguments that are passed to a tool unchanged.
#[derive(clap::Args)]
struct ToolArguments {
    /// The arguments of the corresponding ZooKeeper script.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

/// Prints a command's error after `prefix`, and returns its exit code.
fn report(prefix: &str, result: CommandResult) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    if !error.text.is_empty() {
        command::eprint_line(&format!("{prefix}{}", error.text));
    }
    error.exit_code.into()
}

/// Like [`report`], for a command whose only exit code for a failure is 1.
fn report_failure(prefix: &str, result: Result<(), impl Display>) -> ExitCode {
    report(prefix, result.map_err(CommandError::new))
}

/// The command line, with the options of `zkCli.sh` and find(1) translated for clap.
fn command_line() -> Vec<OsString> {
    let mut arguments = std::env::args_os();
    let mut line: Vec<OsString> = arguments.by_ref().take(2).collect();
    match line.get(1).and_then(|subcommand| subcommand.to_str()) {
        Some("shell") => line.extend(cli::translate_shell_arguments(arguments)),
        Some("find") => line.extend(cli::direct::translate_find_arguments(arguments)),
        _ => line.extend(arguments),
    }
    line
}

fn parse_command_line() -> ArgMatches {
    let binary = Arguments::command();
    let line = command_line();
    secrets::remember(&line);
    // A subcommand never prints the main help, so it does not pay for rendering it.
    let has_subcommand = line.get(1).is_some_and(|name| binary.find_subcommand(name).is_some());
    let binary = if has_subcommand { binary } else { help::group_commands(binary) };
    binary.try_get_matches_from(&line).unwrap_or_else(|error| secrets::exit(error, &line))
}

/// True if the subcommand was given `--json`.
fn prints_json(matches: &ArgMatches) -> bool {
    matches!(matches.try_get_one("json"), Ok(Some(true)))
        || matches.subcommand().is_some_and(|(_, matches)| prints_json(matches))
}

/// The arguments of the last subcommand on the line.
fn innermost(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().map_or(matches, |(_, matches)| innermost(matches))
}

/// Fails if `--config` names a server that does not accept this user as its operator.
fn check_operator(command: &Command, matches: &ArgMatches) -> CommandResult {
    let Some(member) = MemberConfig::from_matches(matches) else { return Ok(()) };
    match command {
        // A benchmark measures the port that clients use.
        Command::Bench(_) => Ok(()),
        // The health of the other members matters most while this one is down.
        Command::Direct(cli::direct::Command::Status(_)) => Ok(()),
        // Other codes could be taken for those of the job.
        Command::Recipe(_) => {
            member.check_access().map_err(|it| it.with_exit_code(CommandError::UNAVAILABLE))
        }
        _ => member.check_access(),
    }
}

fn main() -> ExitCode {
    build_profile::abort_on_panic(std::panic::take_hook());
    platform::process::run_main(parse_and_run)
}

fn parse_and_run() -> ExitCode {
    let seconds = env!("ROOKEEPER_COMMIT_SECONDS").parse().unwrap_or(0);
    server::version::set_build(env!("ROOKEEPER_COMMIT"), seconds);
    let matches = parse_command_line();
    if prints_json(&matches) {
        command::on_closed_output(ClosedOutput::Fail);
    }
    match Arguments::from_arg_matches(&matches) {
        Ok(arguments) => run(arguments.command, innermost(&matches)),
        Err(error) => report("", Err(CommandError::usage(error))),
    }
}

fn run(command: Command, matches: &ArgMatches) -> ExitCode {
    allocator::settle_huge_pages(matches!(command, Command::Server(_)));
    if let Err(error) = check_operator(&command, matches) {
        return report("rookeeper: ", Err(error));
    }

    // These run as a container's first process, and start no children of their own.
    if matches!(command, Command::Server(_) | Command::Console(_)) {
        platform::process::reap_adopted_children();
    }

    match command {
        Command::Server(arguments) => serve::run(&arguments),
        Command::Ensemble(it) => report_failure("rookeeper ensemble: ", ensemble::run(&it)),
        Command::Console(it) => report("rookeeper console: ", web_console::run(*it)),
        Command::Doctor(it) => {
            image::restart_with_server_flags().unwrap_or_else(|| doctor::run(&it))
        }
        Command::Certs(it) => report_failure("error: ", certs::run(&it)),
        Command::Backup(it) => {
            report_failure("backup failed: ", backup::run(&it, server::version::full_version()))
        }
        Command::Restore(it) => {
            report_failure("restore failed, and changed nothing: ", restore::run(&it))
        }
        Command::History(it) => report("error: ", history::run(&it)),
        Command::Undo(it) => {
            undo::run(*it).map_or_else(|error| report("rookeeper: ", Err(error)), ExitCode::from)
        }
        Command::Limits(it) => report("error: ", limits::run(&it)),
        Command::Recover(command) => report("", recover::run(&command)),
        Command::QuorumDump(it) => report_failure("", quorum_dump::run(&it)),
        Command::Txnlog(it) => report("", cli::files::txnlog(&it.arguments)),
        Command::Snapshot(it) => report("", cli::files::show_snapshot(&it.arguments)),
        Command::SnapshotDiff(it) => report("", cli::files::compare(&it.arguments)),
        Command::SnapshotSum(it) => report("", cli::files::summarize(&it.arguments)),
        Command::Purge(it) => report("", purge::run(&it)),
        Command::Shell(invocation) => cli::run(invocation, server::version::full_version()).into(),
        Command::Direct(command) => cli::direct::run(command).into(),
        Command::Subtree(command) => command.run().into(),
        Command::Space(command) => command.run().into(),
        Command::Recipe(command) => {
            logging::recipes::start();
            let has_child = matches!(matches.try_get_raw("command"), Ok(Some(_)));
            cli::recipes::run(&command, has_child).into()
        }
        Command::ReadSetting(arguments) => read_setting::run(&arguments),
        Command::Image(arguments) => image::run(&arguments),
        Command::Guarded(command) => ExitCode::from(command.run()),
        Command::Bench(command) => report("error: ", bench::run(command)),
        Command::Completions(arguments) => {
            reference::completions(&arguments, &Arguments::command())
        }
        Command::Man(arguments) => reference::man(&arguments, Arguments::command()),
    }
}
