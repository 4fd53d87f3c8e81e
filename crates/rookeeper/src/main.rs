//! Dispatches every subcommand, and has those that need the server, the console or the benchmark.
//!
//! - `serve`, `logging/`, `allocator`, `build_profile`: `rookeeper server` and its process.
//! - `doctor/`, `recover/`: run the server's code on files, without serving.
//! - `ensemble/`: supervises several local servers. It shares `listen` with `serve`.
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
mod listen;
mod logging;
mod owner;
mod recover;
mod reference;
mod secrets;
mod serve;
mod web_console;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use cli::common::hints;
use cli::common::local::MemberConfig;
use command::{ClosedOutput, Color, CommandError, CommandResult, eprint_colored};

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
#[allow(clippy::large_enum_variant, reason = "a process has one of them")]
enum Command {
    /// Run a server.
    ///
    /// Without arguments it serves on port 2181 of loopback, and keeps its data in
    /// ./rookeeper-data. Such a server, also with --port or --listen, has TTL znodes, and answers
    /// ruok, isro, mntr and conf to clients on this machine. With operands, it has the defaults of
    /// Apache ZooKeeper.
    Server(serve::Arguments),

    /// Run an ensemble on this machine, for experiments and tests.
    ///
    /// By default, starts three servers with client ports 2181 to 2183 of loopback. Kill or pause one
    /// to see a failover. Clients on this machine may change the members with `rookeeper cluster`.
    /// Each run starts with the members that its options name.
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

    /// Repair the data directory of a stopped server.
    #[command(subcommand)]
    #[command(after_help = "Example:\n  rookeeper recover resync conf/zoo.cfg")]
    Recover(recover::Command),

    #[command(flatten)]
    Znodes(cli::znodes::Command),

    #[command(flatten)]
    Subtrees(cli::subtrees::Command),

    #[command(flatten)]
    Operations(cli::ensemble::Command),

    #[command(flatten)]
    Data(cli::data::Command),

    #[command(flatten)]
    Files(cli::files::Command),

    /// Run the commands of ZooKeeper's zkCli.sh, and more, at a prompt or from a script.
    Shell(cli::shell::Invocation),

    #[command(flatten)]
    Recipes(cli::recipes::Command),

    #[command(hide = true)]
    Guarded(cli::recipes::Guarded),

    #[command(hide = true)]
    Image(image::Arguments),

    /// Benchmark any server that implements ZooKeeper's client protocol.
    #[command(subcommand)]
    #[command(after_help = "Example:\n  rookeeper bench load --mix get=90,set=10")]
    Bench(bench::Command),

    /// Print the version.
    #[command(after_help = "Example:\n  rookeeper version")]
    Version,

    /// Print a script that completes subcommands and options in a shell, and in bash also znodes.
    #[command(after_help = "Example:\n  source <(rookeeper completions bash)")]
    Completions(reference::Completions),

    #[command(hide = true)]
    CompletePath(cli::common::completion::CompletePath),

    /// Generate man pages.
    #[command(after_help = "Example:\n  rookeeper man /usr/local/share/man/man1")]
    Man(reference::Man),
}

/// The command line, with the options of `zkCli.sh` and find(1) translated for clap.
fn command_line() -> Vec<OsString> {
    let mut arguments = std::env::args_os();
    let mut line: Vec<OsString> = arguments.by_ref().take(2).collect();
    match line.get(1).and_then(|subcommand| subcommand.to_str()) {
        Some("shell") => line.extend(cli::shell::translate_shell_arguments(arguments)),
        Some("find") => line.extend(cli::subtrees::translate_find_arguments(arguments)),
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
    let binary = match has_subcommand {
        true => help::shorten_if_asked(binary, &line[1..]),
        false => help::group_commands(binary),
    };

    binary.try_get_matches_from(&line).unwrap_or_else(|error| {
        let shell_usages =
            Vec::from_iter(cli::shell::all_commands().map(cli::shell::Command::usage));
        secrets::exit(hints::add(error, &Arguments::command(), &line, &shell_usages), &line)
    })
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
        Command::Operations(
            cli::ensemble::Command::Status(_)
            | cli::ensemble::Command::Cluster(cli::ensemble::Cluster::OkToStop(_)),
        ) => Ok(()),
        // Other codes could be taken for those of the job.
        Command::Recipes(_) => {
            member.check_access().map_err(|it| it.with_exit_code(CommandError::UNAVAILABLE))
        }
        _ => member.check_access(),
    }
}

fn main() -> ExitCode {
    build_profile::abort_on_panic(std::panic::take_hook());
    platform::process::run_main(|| parse_and_run().unwrap_or_else(|error| report(&error)))
}

/// Prints the error of any command, and returns its exit code.
fn report(error: &CommandError) -> ExitCode {
    if !error.text.is_empty() {
        eprint_colored(Color::Red, &format!("rookeeper: {}", error.text));
    }

    // Unlike in the shell, a lost connection has its own exit code.
    if ops::is_connection_error(error.code) {
        return CommandError::UNAVAILABLE.into();
    }
    error.exit_code.into()
}

fn parse_and_run() -> CommandResult<ExitCode> {
    let seconds = env!("ROOKEEPER_COMMIT_SECONDS").parse().unwrap_or(0);
    server::version::set_build(env!("ROOKEEPER_COMMIT"), seconds);
    cli::common::set_version(server::version::full_version());

    let matches = parse_command_line();
    if prints_json(&matches) {
        command::on_closed_output(ClosedOutput::Fail);
    }
    let Arguments { command } = Arguments::from_arg_matches(&matches)
        .map_err(|error| CommandError::usage(error.to_string().trim_start_matches("error: ")))?;

    allocator::settle_huge_pages(matches!(command, Command::Server(_)));
    check_operator(&command, innermost(&matches))?;
    match command {
        // These run as a container's first process, and start no children of their own.
        Command::Server(_) | Command::Console(_) => platform::process::reap_adopted_children(),
        Command::Recipes(_) => logging::recipes::start(),
        _ => {}
    }
    run(command)
}

fn run(command: Command) -> CommandResult<ExitCode> {
    match command {
        Command::Znodes(command) => command.run(),
        Command::Subtrees(command) => command.run(),
        Command::Recipes(command) => command.run(),
        Command::Operations(command) => command.run(),
        Command::Data(command) => command.run(),
        Command::Files(command) => command.run(),
        Command::Shell(command) => command.run(),
        Command::Guarded(command) => command.run(),

        Command::Server(arguments) => serve::run(&arguments),
        Command::Ensemble(arguments) => ensemble::run(&arguments),
        Command::Console(arguments) => web_console::run(*arguments),
        Command::Doctor(arguments) => match image::restart_with_server_flags() {
            Some(exit_code) => Ok(exit_code),
            None => doctor::run(&arguments),
        },
        Command::Recover(command) => recover::run(&command),
        Command::Bench(command) => bench::run(command),
        Command::Version => {
            command::write_output(Arguments::command().render_version().as_bytes());
            Ok(ExitCode::SUCCESS)
        }
        Command::CompletePath(arguments) => arguments.run(Arguments::command),
        Command::Completions(arguments) => {
            reference::completions(&arguments, &Arguments::command())
        }
        Command::Man(arguments) => reference::man(&arguments, Arguments::command()),

        // The image's programs write their errors to the container's log.
        Command::Image(arguments) => Ok(image::run(&arguments)),
    }
}
