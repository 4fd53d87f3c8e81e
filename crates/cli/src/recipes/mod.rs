//! Subcommands that expose the recipes to scripts: locks, elections, services, configuration,
//! queues, jobs, groups, barriers, names and counters.

mod barriers;
mod child;
mod configuration;
mod connect;
mod context;
mod elections;
pub mod fuzz;
mod holders;
mod input;
mod jobs;
mod locks;
mod members;
mod naming;
mod output;
mod queues;
mod services;
pub(crate) mod settings_file;

use std::collections::HashSet;
use std::fmt::Display;

use command::CommandError;
use rookeeper_client::Zxid;

use crate::common::connection::ConnectionOptions;
use crate::common::session::parse_path as path;
use context::RecipeCommand;
use output::report;

pub use child::Guarded;
pub use output::report_without_blocking;

/// Exit code: the requested item does not exist, or the version does not match.
const ABSENT: u8 = 1;

/// Exit code: `rookeeper` itself failed, as with coreutils' `timeout` and `env`.
const FAILED: u8 = CommandError::UNAVAILABLE;

/// Exit code: `--wait` timed out.
const TIMED_OUT: u8 = 124;

/// The exit code of a subcommand, or its error message.
type Outcome = Result<u8, String>;

crate::common::family! {
    Lock(locks::Lock),
    Elect(elections::Elect),
    #[command(subcommand)] Service(services::Command),
    #[command(subcommand)] Config(configuration::Command),
    #[command(subcommand)] Queue(queues::Command),
    #[command(subcommand)] Job(jobs::Command),
    #[command(subcommand)] Member(members::Command),
    #[command(subcommand)] Barrier(barriers::Command),
    #[command(subcommand)] Name(naming::Command),
    Count(naming::Count),
}

/// The connection options of the recipe subcommands.
#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| {
    arg.help("Session timeout in seconds").default_value("10")
}))]
struct Connection {
    #[command(flatten)]
    options: ConnectionOptions,

    /// ACL of the znodes that the command creates: scheme:id:cdrwa,...
    #[arg(long, default_value = "world:anyone:cdrwa", value_parser = acl)]
    acl: String,
}

/// Converts an error to its message, for `map_err`.
fn to_message(error: impl Display) -> String {
    error.to_string()
}

/// A request with this much data may exceed a server's default `jute.maxbuffer`.
const LARGE_VALUE_BYTES: usize = 1_000_000;

/// Formats an error, with a hint if `length` is large: a server disconnects without a reply if a
/// request exceeds its limit.
fn message_with_size_hint(error: impl Display, length: usize) -> String {
    match length {
        0..LARGE_VALUE_BYTES => to_message(error),
        _ => format!(
            "{error}; the value has {length} bytes, and servers accept 1 MiB unless their jute.maxbuffer is raised"
        ),
    }
}

/// Returns the environment variable that passes a fencing token to the command.
fn fence_variable(number: Zxid) -> (&'static str, String) {
    ("ROOKEEPER_FENCE", number.0.to_string())
}

/// Returns the default name of this process, `host:pid`.
fn default_id() -> String {
    format!("{}:{}", platform::host::name(), std::process::id())
}

/// Checks an ACL. The server validates the other schemes and their ids.
fn acl(text: &str) -> Result<String, String> {
    ops::acl::parse_strictly(text).map(|_| text.to_owned())
}

/// Reports each key that is given more than once.
fn report_repeated_keys(settings: &[(String, String)]) {
    let mut seen = HashSet::new();
    for (key, _) in settings.iter().filter(|(key, _)| !seen.insert(key)) {
        report(&format!("{key} is given more than once; the last value is used"));
    }
}

/// Reports that the name of a queue item cannot hold `id` as it is.
fn report_changed_id(id: &str) {
    if id.contains(['/', '|']) {
        report(&format!("the id {id} is stored as {}", id.replace(['/', '|'], "_")));
    }
}

/// Fails if one of the options is given, because it has no effect `when`.
fn reject_options(options: &[(&str, bool)], when: &str) -> Result<(), String> {
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => Err(format!("{option} has no effect {when}")),
        None => Ok(()),
    }
}

/// Parses `key=value`.
fn setting(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=').filter(|(key, _)| !key.is_empty());
    let (key, value) = parts.ok_or("expected key=value")?;

    // The padding of a base64 password would pass for the separator, and put it into the key.
    // A single `=` proves nothing, since `Secret:Name=` sets an empty value.
    if value == "=" && command::secrets::is_mistyped_setting(key) {
        return Err("expected key=value, with = in place of the colon".to_owned());
    }
    Ok((key.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use clap::Subcommand;

    use super::*;

    #[test]
    fn a_key_with_a_colon_may_have_an_empty_value() {
        assert_eq!(setting("Secret:Name="), Ok(("Secret:Name".into(), String::new())));
        assert!(setting("password:c2/V0==").is_err());
    }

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
                let command = crate::common::without_variables(root());
                let parsed = command.try_get_matches_from(example.split_whitespace());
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
