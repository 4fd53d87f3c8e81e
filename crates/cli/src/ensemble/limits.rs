//! `rookeeper limits`: lists, sets and removes the client limits of the member on this machine.

use std::fs::{File, TryLockError};
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use command::{CommandError, CommandResult, eprint_if_terminal, eprint_line};
use config::limits_file::LimitRule;
use config::{LimitsPlace, ServerConfig, limits_file};
use platform::file::{self, NewFile};
use platform::host::{effective_uid, name_of_user};
use serde_json::{Value, json};
use storage::DataDirectory;

use crate::common::local::limits_place;
use crate::common::output::CommandOutput;

/// How long a running server may take to load the file.
const LOAD_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// List, set or remove the client limits of the member on this machine.
///
/// A change needs no restart. The command returns once the server has put it in force.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper limits --config conf/zoo.cfg
  rookeeper limits set flood address=10.0.0.7 requestsPerSecond=100 --config conf/zoo.cfg
  rookeeper limits remove flood --config conf/zoo.cfg")]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,

    /// The member's zoo.cfg [default: the server of `rookeeper server` in this directory].
    #[arg(long, value_name = "ZOO.CFG", global = true)]
    config: Option<String>,

    /// Print the rules as JSON. After a change, print those that remain.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Check a rule, and add it or replace the rule of that name.
    #[command(
        after_help = "Example:\n  rookeeper limits set old identity=sasl:old deny --config conf/zoo.cfg"
    )]
    Set {
        /// A name of your choice.
        name: String,
        /// Selectors and limits, such as identity=digest:batch requestsPerSecond=100.
        #[arg(required = true)]
        words: Vec<String>,
    },
    /// Remove a rule.
    #[command(after_help = "Example:\n  rookeeper limits remove old --config conf/zoo.cfg")]
    Remove {
        /// The rule's name.
        name: String,
    },
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        list_or_change(&self)?;
        Ok(ExitCode::SUCCESS)
    }
}

fn list_or_change(Arguments { action, config, json }: &Arguments) -> CommandResult {
    let config = crate::common::server_config::configure_existing(config.as_slice())?;
    if !config.dirs.data_dir.is_dir() {
        let text = format!("{} does not exist", config.dirs.data_dir.display());
        return Err(CommandError::usage(text)
            .advise("pass --config, or go to the server's working directory"));
    }

    let place = limits_place(&config);
    let in_file = |error: String| {
        let is_denied = error.contains("Permission denied");
        let advice = if is_denied { "; use the server's user or root" } else { "" };
        CommandError::new(format!("{}: {error}{advice}", place.path.display()))
    };
    let _turn = action.as_ref().and_then(|_| wait_for_turn(&config));
    let is_new = action.is_some() && place.path.try_exists().is_ok_and(|exists| !exists);
    let old = if is_new { Vec::new() } else { place.read().map_err(in_file)?.unwrap_or_default() };
    if old.is_empty() {
        warn_of_kept_rules(&place);
    }

    let (name, words, done) = match action {
        Some(Action::Set { name, words }) => (name, Some(&words[..]), "set"),
        Some(Action::Remove { name }) => (name, None, "removed"),
        None => {
            let rules = limits_file::parse(&old).map_err(in_file)?;
            list(&rules).print(*json);
            if rules.is_empty() {
                eprint_if_terminal("no rules; `rookeeper limits set --help` shows how to add one");
            }
            return Ok(());
        }
    };

    let text = limits_file::edit(&old, name, words)
        .map_err(|it| in_file(it).advise("nothing was changed"))?;
    write(&place, &text).map_err(|error| in_file(error.to_string()))?;
    wait_until_loaded(&config, &place, &text).map_err(|error| in_file(error.into()))?;

    let rules = limits_file::parse(text.as_bytes()).map_err(in_file)?;
    let mut lines = vec![format!("{done} the rule {name} in {}", place.path.display())];
    // A rule with a forgotten selector is valid, and limits everyone.
    if let Some(rule) = rules.iter().find(|rule| rule.name == *name) {
        lines.push(format!("it selects {}", limits_file::describe_selection(rule)));
    }
    CommandOutput { lines, ..list(&rules) }.print(*json);

    if let Some(ensemble) = &config.ensemble {
        let others =
            ensemble.membership.committed.addresses.keys().filter(|id| **id != ensemble.me());
        let others: Vec<_> = others.map(|id| id.0.to_string()).collect();
        if !others.is_empty() {
            eprint_line(&format!(
                "note: each member has its own rules; repeat this on servers {}",
                others.join(", ")
            ));
        }
    }
    Ok(())
}

fn list(rules: &[LimitRule]) -> CommandOutput {
    CommandOutput::list(rules.iter().map(|rule| (limits_file::format_rule(rule), rule_json(rule))))
}

/// The keys are the words of the file, in the plural for a selector.
fn rule_json(rule: &LimitRule) -> Value {
    let identities = rule.identities.iter().map(|(scheme, name)| format!("{scheme}:{name}"));
    json!({
        "name": rule.name,
        "identities": Vec::from_iter(identities),
        "addresses": Vec::from_iter(rule.addresses.iter().map(|it| it.trunc().to_string())),
        "sessionIds": Vec::from_iter(rule.session_ids.iter().map(ToString::to_string)),
        "paths": rule.paths,
        "per": limits_file::scope_name(rule),
        "requestsPerSecond": rule.requests_per_second,
        "bytesPerSecond": rule.bytes_per_second,
        "watches": rule.watches,
        "ephemerals": rule.ephemerals,
        "sessions": rule.sessions,
        "deny": rule.denies,
        "exempt": rule.exempts,
        "reportOnly": rule.is_report_only,
    })
}

/// The server takes an empty file for a failed write, so the file does not show the rules in force.
fn warn_of_kept_rules(place: &LimitsPlace) {
    let kept = place.saved_rules();
    if kept.is_empty() || !place.path.exists() {
        return;
    }

    eprint_line("warning: the file is empty, so the server keeps these rules until it changes:");
    for rule in &kept {
        eprint_line(&format!("  {}", limits_file::format_rule(rule)));
    }
}

/// Keeps two commands from losing each other's change. Any user can take this lock, so the command
/// goes on without it after a while.
fn wait_for_turn(config: &ServerConfig) -> Option<File> {
    let dir = File::open(&config.dirs.data_dir).ok()?;
    let end = Instant::now() + LOAD_TIMEOUT;
    while matches!(dir.try_lock(), Err(TryLockError::WouldBlock)) && Instant::now() < end {
        std::thread::sleep(POLL_INTERVAL);
    }
    Some(dir)
}

fn write(place: &LimitsPlace, text: &str) -> io::Result<()> {
    match place.trusted_uid {
        Some(uid) if ![0, uid].contains(&effective_uid()) => Err(io::Error::other(format!(
            "permission denied: the server runs as {}; use that user or root",
            name_of_user(uid)
        ))),
        None if place.path.exists() => {
            file::save(&place.path, 0o644, |mut it| it.write_all(text.as_bytes()))
        }
        _ => {
            // The server must be able to read the file of root, or of any user but its own.
            let is_servers_user = place.trusted_uid.is_some() && effective_uid() != 0;
            let mode = if is_servers_user { 0o640 } else { 0o644 };
            let new = NewFile::create(&place.path, mode)?;
            file::set_mode(new.file(), mode)?;
            new.file().write_all(text.as_bytes())?;
            new.publish(true)
        }
    }
}

/// The server saves a copy of each file that it puts in force.
fn wait_until_loaded(
    config: &ServerConfig,
    place: &LimitsPlace,
    text: &str,
) -> Result<(), &'static str> {
    if !DataDirectory::is_in_use(&config.dirs.options()) {
        eprint_line("note: the server is not running; the change applies from its next start");
        return Ok(());
    }

    let end = Instant::now() + LOAD_TIMEOUT;
    while place.saved().as_deref() != Some(text.as_bytes()) {
        if Instant::now() > end {
            return Err("the file is written, but the server has not loaded it; see its log, and \
                        check that it runs this release, with this rookeeper.limitsFile");
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
