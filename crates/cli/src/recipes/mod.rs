//! Locks, elections, services, configuration, queues and names for scripts: a subcommand for each, on the crate `recipes`.

mod barriers;
mod child;
mod configuration;
mod context;
mod holders;
mod input;
mod jobs;
mod locks;
mod members;
mod naming;
mod output;
mod queues;
mod services;
mod settings_file;

use std::fmt::Display;
use std::time::Duration;

use rookeeper_client::{Client, ClientBuilder, Zxid, validate_path};
use rustix::system::uname;

pub use child::Guarded;
use context::run_subcommand;
use output::report;

/// What was asked for is not there.
const ABSENT: u8 = 1;

/// The arguments are wrong.
const USAGE: u8 = 2;

/// A command that could not do its own part: coreutils' `timeout` and `env` end so, too.
const FAILED: u8 = 125;

/// What was waited for did not come in time.
const TIMED_OUT: u8 = 124;

/// What a subcommand ends with, or why it was of no use.
type Outcome = Result<u8, String>;

/// What people do with a coordination service from a script.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Run a command while holding a distributed lock.
    ///
    /// Exits with the command's exit code, with 124 if --wait runs out, and with 125 if no server
    /// answers or the lock is lost. ROOKEEPER_FENCE gives the command a fencing token, which is
    /// greater than that of every earlier holder. All users of a path must use the same kind of
    /// lock: plain, --read and --write, or the same --at-most.
    #[command(after_help = "Examples:
  rookeeper lock /locks/report -- ./write-report.sh
  rookeeper lock /locks/db --read --wait 30 -- ./backup.sh")]
    Lock(locks::Lock),

    /// Run a command on one elected leader; another candidate takes over if it fails.
    ///
    /// Exits with the command's exit code. If leadership is lost, the command is stopped and this
    /// process becomes a candidate again. Without a command, lists the candidates, leader first.
    #[command(after_help = "Examples:
  rookeeper elect /scheduler -- ./scheduler
  rookeeper elect /scheduler")]
    Elect(locks::Elect),

    /// Register and discover services, compatibly with Spring Cloud and Curator.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper service register orders 10.0.0.5:8080 -- ./orders
  rookeeper service list orders"
    )]
    Service(services::Command),

    /// Read and publish application settings in Spring Cloud's layout.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper config apply orders application.yml
  rookeeper config get orders,production"
    )]
    Config(configuration::Command),

    /// Put items into a distributed queue, and take them out.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper queue put /mails hello
  rookeeper queue take /mails"
    )]
    Queue(queues::Command),

    /// Assign jobs to workers, run them, and track their progress.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper job assign /jobs book-7 book-7.pdf
  rookeeper job work /jobs --forever -- ./convert"
    )]
    Job(jobs::Command),

    /// Join a group, and list or watch its members.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper member join /cluster 10.0.0.7 -- ./server
  rookeeper member list /cluster"
    )]
    Member(members::Command),

    /// Block processes until a barrier is removed, or until all have arrived.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper barrier set /maintenance
  rookeeper barrier wait /maintenance"
    )]
    Barrier(barriers::Command),

    /// Bind names to addresses, and resolve them.
    #[command(
        subcommand,
        after_help = "Examples:
  rookeeper name bind shop/db 10.0.0.1:5432
  rookeeper name resolve shop/db"
    )]
    Name(naming::Command),

    /// Add to a shared counter, and print its value.
    #[command(after_help = "Examples:
  rookeeper count /orders 1
  rookeeper count /orders")]
    Count(naming::Count),
}

/// The servers, and how to deal with them.
#[derive(clap::Args)]
struct Connection {
    /// Servers, with an optional chroot: a:2181,b:2181/app.
    #[arg(
        long,
        env = "ROOKEEPER_SERVER",
        default_value = "localhost:2181",
        value_name = "SERVERS"
    )]
    server: String,

    /// Session timeout in seconds.
    #[arg(long, default_value_t = 10, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    timeout: u64,

    /// Credentials, such as digest:user:password.
    #[arg(long, env = "ROOKEEPER_AUTH", hide_env_values = true, value_name = "SCHEME:ID", value_parser = credentials)]
    auth: Option<(String, String)>,

    /// ACL of the znodes that the command creates: scheme:id:cdrwa,...
    #[arg(long, default_value = "world:anyone:cdrwa", value_parser = acl)]
    acl: String,
}

impl Connection {
    fn connect(&self) -> ClientBuilder {
        let connect =
            Client::connect(&self.server).session_timeout(Duration::from_secs(self.timeout));
        match &self.auth {
            Some((scheme, id)) => connect.credentials(scheme, id.as_bytes()),
            None => connect,
        }
    }
}

/// Carries out a subcommand, and returns what to end with. It need not heed that its terminal hangs up.
#[must_use]
pub fn run(command: &Command, handles_sighup: bool) -> u8 {
    // Whatever is started must be started by the first thread: it is ended with the thread that has started it.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let outcome = match &runtime {
        Ok(runtime) => runtime.block_on(async {
            match command {
                Command::Lock(lock) => run_subcommand(lock, handles_sighup).await,
                Command::Elect(elect) => run_subcommand(elect, handles_sighup).await,
                Command::Service(command) => run_subcommand(command, handles_sighup).await,
                Command::Config(command) => run_subcommand(command, handles_sighup).await,
                Command::Queue(command) => run_subcommand(command, handles_sighup).await,
                Command::Job(command) => run_subcommand(command, handles_sighup).await,
                Command::Member(command) => run_subcommand(command, handles_sighup).await,
                Command::Barrier(command) => run_subcommand(command, handles_sighup).await,
                Command::Name(command) => run_subcommand(command, handles_sighup).await,
                Command::Count(count) => run_subcommand(count, handles_sighup).await,
            }
        }),
        Err(error) => Err(format!("no event loop can be started: {error}")),
    };
    outcome.unwrap_or_else(|complaint| {
        report(&complaint);
        FAILED
    })
}

/// An error in the words that its user reads.
fn to_message(error: impl Display) -> String {
    error.to_string()
}

/// What no server refuses for its length.
const LARGE_VALUE_BYTES: usize = 1_000_000;

/// An error about something so long: servers hang up on what is too long for them, and do not say why.
fn message_with_size_hint(error: impl Display, length: usize) -> String {
    match length {
        0..LARGE_VALUE_BYTES => to_message(error),
        _ => format!(
            "{error}; it has {length} bytes, and servers take a million if they are not told otherwise"
        ),
    }
}

/// What tells a command from those that had before what it has now.
fn fence_variable(number: Zxid) -> (&'static str, String) {
    ("ROOKEEPER_FENCE", number.0.to_string())
}

/// Reads a path.
fn path(text: &str) -> Result<String, String> {
    validate_path(text).map(|()| text.to_owned()).map_err(to_message)
}

/// What this program is called where people have to tell it from others: the machine's name and its own number.
fn default_id() -> String {
    format!("{}:{}", uname().nodename().to_string_lossy(), std::process::id())
}

/// Reads `scheme:id`.
fn credentials(text: &str) -> Result<(String, String), String> {
    let (scheme, id) = text.split_once(':').ok_or("it does not have the form scheme:id")?;
    Ok((scheme.to_owned(), id.to_owned()))
}

/// Reads who may do what, as far as that can be seen here.
fn acl(text: &str) -> Result<String, String> {
    let is_valid = |entry: &str| {
        let perms = entry.split_once(':').and_then(|(_, rest)| rest.rsplit_once(':'));
        perms.is_some_and(|(_, perms)| perms.chars().all(|letter| "cdrwa".contains(letter)))
    };
    match text.split(',').all(is_valid) {
        true => Ok(text.to_owned()),
        false => Err("it does not have the form scheme:id:cdrwa,...".to_owned()),
    }
}

/// Fails if one of the options is given, because it has no effect `when`.
fn reject_options(options: &[(&str, bool)], when: &str) -> Result<(), String> {
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => Err(format!("{option} has no effect {when}")),
        None => Ok(()),
    }
}

/// Reads `key=value`.
fn setting(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=').filter(|(key, _)| !key.is_empty());
    let (key, value) = parts.ok_or("it does not have the form key=value")?;
    Ok((key.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use clap::Subcommand;

    use super::*;

    fn root() -> clap::Command {
        Command::augment_subcommands(clap::Command::new("rookeeper"))
    }

    /// Checks the help and the connection options of all subcommands below `parent`.
    fn check_subcommands(parent: &clap::Command, prefix: &str) {
        for command in parent.get_subcommands() {
            let name = format!("{prefix} {}", command.get_name());
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.starts_with("Example") && help.contains(&name), "{name}: {help}");
            for example in help.lines().skip(1) {
                let parsed = root().try_get_matches_from(example.split_whitespace());
                assert!(parsed.is_ok(), "{example}: {parsed:?}");
            }
            for (option, variable) in [("server", "ROOKEEPER_SERVER"), ("auth", "ROOKEEPER_AUTH")] {
                let argument = command.get_arguments().find(|it| it.get_long() == Some(option));
                let has_option = argument.is_some_and(|it| it.get_env() == Some(variable.as_ref()));
                assert!(has_option || command.has_subcommands(), "{name} lacks --{option}");
            }
            check_subcommands(command, &name);
        }
    }

    #[test]
    fn every_subcommand_has_valid_examples_and_the_connection_options() {
        check_subcommands(&root(), "rookeeper");
    }
}
