//! `rookeeper du` and `rookeeper find`.

mod cleanup;
mod du;
mod find;

use command::{ClosedOutput, CommandResult, on_closed_output};
use ops::undo::Chroot;
use rookeeper_client::Client;

use super::{close_session, explain_session_error, open_session, report};
use crate::common::connection::ConnectionOptions;
use crate::common::runtime;

pub use self::find::translate_find_arguments;

/// The longest reply of a server.
const REPLY_BYTES_MAX: u32 = 1 << 30;

/// The subcommands that show and free space.
#[derive(clap::Subcommand)]
pub enum SpaceCommand {
    /// Show which subtrees take the most memory.
    ///
    /// Prints a row for each of the largest subtrees below PATH, and then their total. MEMORY
    /// estimates what a Rookeeper server frees when the subtree is deleted, and APPLICATION names
    /// the known applications in it. It walks the tree of any server, or reads files instead. The
    /// exit code is 1 if an ACL hides a part.
    #[command(after_help = "Examples:
  rookeeper du
  rookeeper du /app --depth 3 --sort znodes
  rookeeper du --archive backup.tar --json")]
    Du(Box<du::Du>),

    /// List znodes by name, age, size or type, or delete the old ones.
    ///
    /// A znode must pass all tests. As in find(1), +N means more than N and -N less, and a test may
    /// have a single dash. The age counts from the last change of the data or of the child list.
    /// A znode whose age is in doubt counts as young.
    #[command(after_help = "Examples:
  rookeeper find / 'lock-*'
  rookeeper find / --children +10000
  rookeeper find /locks --maxdepth 1 --empty --mtime +7d --delete")]
    Find(Box<find::Find>),
}

impl SpaceCommand {
    /// Runs the subcommand and returns its exit code.
    #[must_use]
    pub fn run(self) -> u8 {
        on_closed_output(ClosedOutput::Fail);
        crate::common::output::show_progress();

        let result = match self {
            SpaceCommand::Du(du) => du.run(),
            SpaceCommand::Find(find) => find.run(),
        };
        result.map_or_else(|error| report(&error), |()| 0)
    }
}

/// Runs `work` with a session that keeps pinging while the output blocks.
fn with_session<T>(
    connection: &ConnectionOptions,
    work: impl AsyncFnOnce(&Client) -> CommandResult<T>,
) -> CommandResult<T> {
    // These commands are the way out of a child list that exceeds the clients' `jute.maxbuffer`.
    let mut connection = connection.clone();
    connection.settings.reply_bytes_max = Some(REPLY_BYTES_MAX);

    runtime::run_to_end(runtime::background_event_loop()?, async {
        let client = open_session(&connection).await?;

        let result = work(&client).await.map_err(|error| explain_session_error(&client, error));
        close_session(&client).await;
        connection.explain(result).await
    })
}

/// Runs `work` with a session that has no chroot. That is `client` itself, if it has none.
async fn without_chroot<T>(
    client: &Client,
    connection: &ConnectionOptions,
    work: impl AsyncFnOnce(&Client) -> CommandResult<T>,
) -> CommandResult<T> {
    if client.chroot() == "/" {
        return work(client).await;
    }

    let mut connection = connection.clone();
    connection.server = Chroot::strip(&connection.server).to_owned();
    connection.settings.reply_bytes_max = Some(REPLY_BYTES_MAX);

    let top = open_session(&connection).await?;
    let result = work(&top).await;
    close_session(&top).await;
    result
}
