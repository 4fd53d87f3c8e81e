//! Gives `ops::cluster` the command's connection options and its stderr.

use command::{CommandError, CommandResult, eprint_line};
use formats::connect_string::split_chroot;
use futures_util::future::LocalBoxFuture;
use ops::cluster::{Admin, Caller};
use rookeeper_client::Client;

use crate::common::connection::{ConnectionOptions, TIMEOUT};
use crate::common::session::{explain_session_error, open_session};

/// The options of the command, without a chroot.
struct CommandLine(ConnectionOptions);

pub(super) async fn connect(options: &ConnectionOptions) -> CommandResult<Admin> {
    let seeds = options.servers()?;
    let mut connection = options.clone();
    connection.server.truncate(split_chroot(&options.server).0.len());
    Admin::connect(Box::new(CommandLine(connection)), options.inspector(TIMEOUT), seeds).await
}

impl Caller for CommandLine {
    fn servers(&self) -> &str {
        &self.0.server
    }

    fn open_session(&self) -> LocalBoxFuture<'_, CommandResult<Client>> {
        Box::pin(open_session(&self.0))
    }

    fn explain_error(&self, client: &Client, error: CommandError) -> CommandError {
        explain_session_error(client, error)
    }

    fn to_words(&self) -> [String; 2] {
        self.0.to_words()
    }

    fn notify(&self, line: &str) {
        eprint_line(line);
    }
}
