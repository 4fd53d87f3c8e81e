//! Subcommands that run one operation, such as `rookeeper get` and `rookeeper status`.
//!
//! Stdout carries only the result. Errors and notices go to stderr.

mod cluster;
pub(crate) mod divergence;
mod error;
pub(crate) mod four_letter;
pub(crate) mod inspect;
mod membership;
mod read;
mod status;
mod subtree;
mod sync;
mod write;

use std::time::Duration;

use rookeeper_client::{Client, State, validate_path};
use tools::{ClosedOutput, Color, eprint_colored, eprint_line, on_closed_output};

use crate::connection::{
    ConnectProblem, ConnectionOptions, diagnose_connection, explain_oversized_reply,
};
use crate::security::ClientSettings;
pub use cluster::allow_local_reconfig;
use error::Error;
pub use subtree::SubtreeCommand;
pub use sync::while_synced;

/// The session timeout, and the time to wait for a server, unless `--timeout` is given.
const TIMEOUT: Duration = Duration::from_secs(10);

/// How long a command waits for its session to close. The session expires otherwise.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The subcommands.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Print the data of a znode.
    ///
    /// A pipe or a file gets the bytes unchanged, without an added newline. On a terminal, control
    /// characters are escaped.
    #[command(
        after_help = "Examples:\n  rookeeper get /app/db\n  rookeeper get /app/logo > logo.png"
    )]
    Get(read::Get),

    /// Set the data of a znode.
    #[command(
        after_help = "Examples:\n  rookeeper set /app/db 'host=db1'\n  rookeeper set --version 3 /app/db < db.json"
    )]
    Set(write::Set),

    /// Create a znode and print its path.
    #[command(
        after_help = "Examples:\n  rookeeper create -p /app/db 'host=db1'\n  rookeeper create -s /jobs/job- < job.json"
    )]
    Create(write::Create),

    /// Delete a znode or a subtree.
    #[command(after_help = "Examples:\n  rookeeper delete /app/db\n  rookeeper delete -r /app")]
    #[command(visible_alias = "rm")]
    Delete(write::Delete),

    /// List the children of a znode, one per line.
    #[command(after_help = "Examples:\n  rookeeper ls /app\n  rookeeper ls -R --json /app")]
    Ls(read::List),

    /// Print the metadata of a znode.
    #[command(after_help = "Example:\n  rookeeper stat --json /app/db")]
    Stat(read::Stat),

    /// Print each change of a znode or a subtree.
    ///
    /// A line has the kind of change and the path. The kinds are Created, Deleted, DataChanged,
    /// ChildrenChanged, and Missed if changes may have been lost during a reconnect. The znode
    /// need not exist. The server must be ZooKeeper 3.6 or newer.
    #[command(
        after_help = "Examples:\n  rookeeper watch -r /app\n  rookeeper watch --count 1 /app/ready"
    )]
    Watch(read::Watch),

    /// Print the members of the ensemble and their health.
    ///
    /// One address is enough, because the other members are read from the ensemble's configuration.
    /// The exit code is 0 if every member serves, 1 if there is a quorum but a member does not
    /// serve or has another tree, 3 if no member serves, and 125 if no server responds.
    #[command(after_help = "Example:\n  rookeeper status --server zoo1:2181")]
    Status(status::Status),

    /// List, add, remove and promote the members of a running ensemble.
    ///
    /// Changes need reconfigEnabled=true on the servers, and the right to write /zookeeper/config.
    /// The steps are printed to stderr. The exit code is 1 if a change is refused or a wait times
    /// out, and 125 if no server responds or the outcome is unknown.
    #[command(subcommand)]
    #[command(
        after_help = "Examples:\n  rookeeper cluster list\n  rookeeper cluster add --auth digest:super:PASSWORD 'server.4=zoo4:2888:3888;2181'"
    )]
    Cluster(cluster::Cluster),

    /// Send a four-letter word, such as ruok, srvr or mntr, to each server.
    ///
    /// The exit code is 1 if a server rejects the word, truncates its response or is not serving,
    /// and 125 if a server does not respond.
    #[command(
        name = "4lw",
        after_help = "Examples:\n  rookeeper 4lw ruok\n  rookeeper 4lw mntr --server zoo1,zoo2,zoo3"
    )]
    FourLetterWord(four_letter::FourLetterWord),
}

/// The options of every command that uses a session.
#[derive(clap::Args)]
struct Options {
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connection: ConnectionOptions,
}

/// A command that needs one session.
trait Operation {
    fn options(&self) -> &Options;

    /// Reads the command's input before the session is opened.
    fn prepare(&mut self) -> Result<(), Error> {
        Ok(())
    }

    async fn run(&self, client: &Client) -> Result<(), Error>;
}

/// Runs a subcommand and returns its exit code.
#[must_use]
pub fn run(command: Command, settings: ClientSettings) -> u8 {
    on_closed_output(ClosedOutput::Fail);
    let work = async {
        match command {
            Command::Get(get) => run_operation(get, settings).await,
            Command::Set(set) => run_operation(set, settings).await,
            Command::Create(create) => run_operation(create, settings).await,
            Command::Delete(delete) => run_operation(delete, settings).await,
            Command::Ls(list) => run_operation(list, settings).await,
            Command::Stat(stat) => run_operation(stat, settings).await,
            Command::Watch(watch) => run_operation(watch, settings).await,
            Command::Status(status) => status.run(settings).await,
            Command::Cluster(cluster) => cluster.run(settings).await,
            Command::FourLetterWord(word) => word.run(&settings.security).await,
        }
    };
    let result = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            let result = runtime.block_on(work);
            // A name lookup that timed out must not delay the exit.
            runtime.shutdown_background();
            result
        }
        Err(error) => Err(Error::unavailable(format!("cannot start the event loop: {error}"))),
    };
    result.unwrap_or_else(|error| report(&error))
}

/// Prints an error and returns its exit code.
fn report(error: &Error) -> u8 {
    eprint_colored(Color::Red, &format!("rookeeper: {}", error.text));
    error.exit_code
}

async fn run_operation(
    mut operation: impl Operation,
    settings: ClientSettings,
) -> Result<u8, Error> {
    operation.prepare()?;
    let mut options = operation.options().connection.clone();
    options.settings = settings;
    let client = open_session(&options).await?;
    let result = operation.run(&client).await.map_err(|it| explain_session_error(&client, it));
    close_session(&client).await;
    result.map(|()| 0)
}

/// Replaces the error of a request with its cause, if that lies in the session.
fn explain_session_error(client: &Client, error: Error) -> Error {
    if client.status().state == State::AuthFailed {
        let cause = client.last_connect_error();
        return Error::rejected(cause.as_deref().unwrap_or("the server rejected the credentials"));
    }
    explain_oversized_reply(client).map_or(error, Error::unavailable)
}

/// Fails at once if no server accepts a connection. Otherwise waits, since an election may be
/// running.
async fn open_session(options: &ConnectionOptions) -> Result<Client, Error> {
    let timeout = options.timeout_or(TIMEOUT);
    let connect =
        options.connect_to(&options.server).session_timeout(timeout).connect_timeout(timeout);
    let servers = connect.servers()?;
    let client = connect.start()?;
    let opening = async {
        match diagnose_connection(&client, &servers, &options.settings).await {
            Some(ConnectProblem::Unreachable(reason) | ConnectProblem::NeedsTls(reason)) => {
                return Err(Error::unavailable(reason));
            }
            Some(ConnectProblem::NoSession(reason)) => {
                eprint_line(&format!("rookeeper: {reason}; retrying"))
            }
            None => {}
        }
        client.status_watch().wait_for(|status| status.connections > 0).await;
        Ok(())
    };
    tokio::time::timeout(timeout, opening).await.map_err(|_| {
        let seconds = timeout.as_secs();
        let cause = client.last_connect_error().map(|it| format!("; {it}")).unwrap_or_default();
        Error::unavailable(format!("no session from {} within {seconds} s{cause}", options.server))
    })??;
    Ok(client)
}

async fn close_session(client: &Client) {
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, client.close()).await;
}

fn parse_path(text: &str) -> Result<String, String> {
    validate_path(text).map(|()| text.to_owned()).map_err(|error| error.to_string())
}
