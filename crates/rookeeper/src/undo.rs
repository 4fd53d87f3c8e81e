//! `rookeeper undo`: chooses the source of the history and the servers to change.

use cli::ConnectionOptions;
use cli::direct::Undo;
use tools::{CommandError, CommandResult};

use crate::history_source::SourceOptions;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper undo /app --to 10m --config conf/zoo.cfg
  rookeeper undo /app --before 0x500000a13 --missing-only --config conf/zoo.cfg --yes
  rookeeper undo /app --to '2026-12-26 14:00' --prune --archive backup.tar --server zoo1 --yes")]
pub(crate) struct Arguments {
    #[command(flatten)]
    undo: Undo,

    #[command(flatten, next_help_heading = "Source")]
    source: SourceOptions,

    #[command(flatten, next_help_heading = "Connection")]
    connection: ConnectionOptions,
}

/// Returns the exit code.
pub(crate) fn run(arguments: Arguments) -> CommandResult<u8> {
    let Arguments { undo, source: options, connection } = arguments;
    let (source, own) = options.open(&connection)?;
    // The default, localhost:2181, may belong to another ensemble than the source.
    let connection = match own {
        _ if connection.is_server_named && !options.words().is_empty() => {
            cli::local::prefer_member(connection, own)
        }
        Some(own) => own,
        None => {
            return Err(CommandError::usage("without --config, name the servers with --server"));
        }
    };
    let ensemble_id = server::read_ensemble_id(&source).map(|id| id.to_string());
    Ok(undo.run(source, ensemble_id, &connection))
}
