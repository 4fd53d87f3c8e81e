//! `rookeeper undo`: chooses the source of the history and the servers to change.

use cli::ConnectionOptions;
use cli::direct::Undo;
use tools::{CommandError, CommandResult};

use crate::backup::client_address;
use crate::history_source::SourceOptions;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper undo /app --to 10m --config conf/zoo.cfg
  rookeeper undo /app --to 0x500000a12 --config conf/zoo.cfg --server zoo1 --yes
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
    let Arguments { undo, source: options, mut connection } = arguments;
    let source = options.open(&connection).map_err(CommandError::new)?;
    // The default, localhost:2181, may belong to another ensemble than the source.
    if !connection.is_server_named {
        let (Some(config), _) = options.location.resolve().map_err(CommandError::new)? else {
            return Err(CommandError::usage("without --config, name the servers with --server"));
        };
        connection.server = client_address(&config, &connection).to_string();
    }
    Ok(undo.run(&source, &connection))
}
