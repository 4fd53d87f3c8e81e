//! What the commands that are also in the shell get from their caller, and their common options.

use std::process::ExitCode;

use command::{CommandError, CommandResult, eprint_line};
use formats::escape::escape_field;
use ops::subtree::{Counters, Skipped};
use rookeeper_client::Client;
use serde_json::Value;

use crate::common::output::CommandOutput;
use crate::common::session::{
    CONNECT_TIMEOUT, Options, SESSION_TIMEOUT, start_client, with_session,
};

/// The typed arguments of a command that runs as a subcommand and in the shell.
pub(crate) trait SubtreeCommand {
    async fn execute(&self, context: &Context<'_>) -> CommandResult;
}

/// The session, and what differs between a subcommand and the shell.
pub(crate) struct Context<'a> {
    pub(crate) client: &'a Client,
    pub(crate) prints_json: bool,
    /// True if a copy prints its counts as JSON. Scripts for the shell expect nothing.
    pub(crate) prints_summary: bool,
    /// Opens a session on other servers, with the same credentials.
    pub(crate) connect: &'a dyn Fn(&str) -> CommandResult<Client>,
}

impl Context<'_> {
    pub(super) fn print_summary(&self, summary: Value) {
        CommandOutput::json_only(summary).print(self.prints_summary);
    }
}

pub(super) fn report_skipped(skipped: &Skipped, is_move: bool) -> CommandResult {
    skipped.notices(is_move).iter().for_each(|notice| notify(notice));
    if skipped.count > 0 {
        eprint_line(&format!("skipped {} ephemeral or unreadable znodes", skipped.count));
    }
    check_complete(skipped.unreadable)
}

pub(super) fn check_complete(unreadable: usize) -> CommandResult {
    if unreadable > 0 {
        return Err(CommandError::new(format!(
            "the result is incomplete: no permission to read {unreadable} znodes"
        )));
    }
    Ok(())
}

pub(super) fn notify(notice: &str) {
    eprint_line(&format!("note: {}", escape_field(notice)));
}

// A command as a subcommand. A doc comment would replace its help.
#[derive(clap::Args)]
pub struct WithOptions<T: clap::Args> {
    #[command(flatten)]
    command: T,
    #[command(flatten)]
    options: Options,
}

impl<T: clap::Args> WithOptions<T> {
    pub(super) fn run(self) -> CommandResult<ExitCode>
    where
        T: SubtreeCommand,
    {
        let Options { json, connection } = self.options;
        let connect = |servers: &str| {
            let timeout = connection.timeout.unwrap_or(SESSION_TIMEOUT);
            let connect = connection.settings.connect_to(servers).session_timeout(timeout);
            start_client(
                connect.connect_timeout(CONNECT_TIMEOUT),
                connection.settings.clone(),
                || {},
            )
        };

        with_session(&connection, async |client| {
            let context =
                Context { client, prints_json: json, prints_summary: json, connect: &connect };
            self.command.execute(&context).await?;
            Ok(ExitCode::SUCCESS)
        })
    }
}

#[derive(clap::Args)]
pub(crate) struct CounterOptions {
    /// Keep every sequence counter, also without sequential children.
    #[arg(long)]
    pub(crate) counters: bool,

    /// Keep no sequence counter.
    #[arg(long)]
    pub(crate) no_counters: bool,
}

impl CounterOptions {
    /// A move keeps all counters, because no source remains to have them.
    pub(super) fn choose(&self, is_move: bool) -> CommandResult<Counters> {
        match (self.counters, self.no_counters) {
            (false, false) if is_move => Ok(Counters::All),
            (false, false) => Ok(Counters::Sequential),
            (true, false) => Ok(Counters::All),
            (false, true) => Ok(Counters::None),
            (true, true) => {
                Err(CommandError::usage("only one of --counters and --no-counters can be given"))
            }
        }
    }
}
