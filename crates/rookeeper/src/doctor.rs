//! `rookeeper doctor`.

use std::io::{IsTerminal, Write};
use std::process::ExitCode;

use server::config::{ServerConfig, Weight};
use server::{Examination, Origin, Progress};
use tools::{escape_field, escape_lines, tell};

use crate::serve::configure;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper doctor conf/zoo.cfg
  rookeeper doctor -Djute.maxbuffer=4194304 /etc/zookeeper/zoo.cfg")]
pub(crate) struct Arguments {
    /// The arguments of `rookeeper server`: a zoo.cfg file and any -Dname=value properties.
    #[arg(
        value_name = "ZOO.CFG",
        required = true,
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let config = match configure(&arguments.words) {
        Ok(config) => config,
        Err(error) => {
            tell!("configuration\n  refused: {}", escape_lines(&error.to_string()));
            tell!("\nRookeeper does not start with this configuration.");
            return ExitCode::from(error.exit_code());
        }
    };
    tell_of_configuration(&config);
    tell!("\ndata in {}", escape_field(&config.dirs.data_dir.to_string_lossy()));
    let examined = Examination::take(&config, &mut show_progress);
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K");
    }
    match examined {
        Ok(found) => {
            tell_of_data(&found);
            if !found.problems.is_empty() {
                found.problems.iter().for_each(|problem| tell!("  error: {problem}"));
                tell!(
                    "\nRookeeper starts here, but does not serve all clients. Nothing was changed."
                );
                return ExitCode::FAILURE;
            }
            tell!("\nRookeeper starts here. Nothing was changed.");
            ExitCode::SUCCESS
        }
        Err(error) => {
            tell!("  refused: {error}");
            tell!("\nRookeeper does not start here. Nothing was changed.");
            ExitCode::from(error.exit_code())
        }
    }
}

fn tell_of_configuration(config: &ServerConfig) {
    tell!("configuration");
    match &config.ensemble {
        Some(ensemble) => tell!("  server {} of {}", ensemble.my_id, ensemble.servers.len()),
        None => tell!("  a server alone"),
    }
    tell!("  clients on port {}", config.listen.port);
    for note in &config.upgrade_notes {
        tell!("  ! {note}");
    }
    for notice in &config.notices {
        let mark = if notice.weight == Weight::Warning { "!" } else { "-" };
        tell!("  {mark} {}", escape_field(&notice.text));
    }
}

fn tell_of_data(found: &Examination) {
    match found.origin {
        Origin::FirstStart => tell!("  nothing yet: a new database"),
        Origin::Unformatted => tell!("  no database: a member gets one from its leader"),
        Origin::Snapshot(_) | Origin::LogOnly => {
            let Examination { zxid, znodes, sessions, ephemerals, .. } = found;
            tell!("  {znodes} znodes as of {zxid}, {sessions} sessions, {ephemerals} ephemerals");
        }
    }
    if let (Some(accepted), Some(current)) = (found.epochs.accepted, found.epochs.current) {
        tell!("  epoch {current}, promised {accepted}");
    }
    found.notes.iter().for_each(|note| tell!("  ! {note}"));
}

/// On a terminal, since much takes long.
fn show_progress(progress: Progress) {
    let mut stderr = std::io::stderr();
    if stderr.is_terminal() {
        let text = match progress {
            Progress::Snapshot { read, of } => format!("snapshot: {} %", read * 100 / of.max(1)),
            Progress::Log { txns, .. } => format!("log: {txns} transactions"),
        };
        // Nobody misses a line that is written over.
        let _ = write!(stderr, "\r\x1b[K  {text}");
    }
}
