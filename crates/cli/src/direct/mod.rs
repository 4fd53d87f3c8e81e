//! Subcommands that run one operation, such as `rookeeper get` and `rookeeper status`.
//!
//! Stdout carries only the result. Errors and notices go to stderr.

mod cluster;
mod four_letter;
pub(crate) mod read;
mod sessions;
mod space;
mod status;
mod subtree;
pub mod undo;
mod write;

use command::{ClosedOutput, Color, CommandError, CommandResult, eprint_colored, on_closed_output};
use ops::{close_session, is_connection_error};
use rookeeper_client::{Client, ErrorCode, RequestError};

use crate::common::runtime;
use crate::common::session::{Options, explain_session_error, open_session, parse_path};

pub use cluster::allow_local_reconfig;
pub use space::{SpaceCommand, translate_find_arguments};
pub use subtree::SubtreeCommand;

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
    Get(WithOptions<read::Get>),

    /// Set the data of a znode.
    #[command(
        after_help = "Examples:\n  rookeeper set /app/db 'host=db1'\n  rookeeper set --version 3 /app/db < db.json"
    )]
    Set(WithOptions<write::Set>),

    /// Create a znode and print its path.
    #[command(
        after_help = "Examples:\n  rookeeper create -p /app/db 'host=db1'\n  rookeeper create -s /jobs/job- < job.json"
    )]
    Create(WithOptions<write::Create>),

    /// Delete a znode or a subtree.
    #[command(after_help = "Examples:\n  rookeeper delete /app/db\n  rookeeper delete -r /app")]
    #[command(visible_alias = "rm")]
    Delete(WithOptions<write::Delete>),

    /// List the children of a znode, one per line.
    #[command(after_help = "Examples:\n  rookeeper ls /app\n  rookeeper ls -R --json /app")]
    Ls(WithOptions<read::List>),

    /// Print the metadata of a znode.
    #[command(after_help = "Example:\n  rookeeper stat --json /app/db")]
    Stat(WithOptions<read::Stat>),

    /// Print each change of a znode or a subtree.
    ///
    /// A line has the kind of change and the path. The kinds are Created, Deleted, DataChanged,
    /// ChildrenChanged, and Missed if changes may have been lost during a reconnect. The znode
    /// need not exist. The server must be ZooKeeper 3.6 or newer.
    #[command(
        after_help = "Examples:\n  rookeeper watch -r /app\n  rookeeper watch --count 1 /app/ready"
    )]
    Watch(WithOptions<read::Watch>),

    /// Print the members of the ensemble and their health.
    ///
    /// One address is enough, because the other members are read from the ensemble's configuration.
    /// The exit code is 0 if every member serves, 1 if there is a quorum but a member does not
    /// serve or has another tree, 3 if no member serves, and 125 if no server responds.
    #[command(after_help = "Example:\n  rookeeper status --server zoo1:2181")]
    Status(status::Status),

    /// List the sessions of all members, or close one.
    ///
    /// It needs --config on a member, the superuser, or local servers without a configuration file.
    /// The exit code is 1 if the list is not complete, as with a member that is down or runs Apache
    /// ZooKeeper, and 125 if no server responds.
    #[command(
        after_help = "Examples:\n  rookeeper sessions --sort watches --limit 10\n  rookeeper sessions --owner-of /locks/nightly\n  rookeeper sessions close 0x100004f2a3c0001 --auth digest:super:PASSWORD"
    )]
    Sessions(Box<sessions::Sessions>),

    /// Show the busiest hosts, sessions and paths, live.
    ///
    /// It has the permissions and exit codes of `rookeeper sessions`. On a terminal, s changes the
    /// order and q quits. A pipe gets one view after the other, with --json one on each line. The
    /// filters apply to the sessions, and not to the hosts and paths.
    #[command(
        after_help = "Examples:\n  rookeeper top\n  rookeeper top --sort bytes --count 1 --json"
    )]
    Top(sessions::Top),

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

/// The arguments of one operation, followed by the common options.
#[derive(clap::Args)]
pub struct WithOptions<T: clap::Args> {
    #[command(flatten)]
    operation: T,
    #[command(flatten)]
    options: Options,
}

/// A command that needs one session.
trait Operation: clap::Args {
    /// Reads the command's input before the session is opened.
    fn prepare(&mut self) -> CommandResult {
        Ok(())
    }

    async fn run(&self, client: &Client, options: &Options) -> CommandResult;
}

/// Runs a subcommand and returns its exit code.
#[must_use]
pub fn run(command: Command) -> u8 {
    on_closed_output(ClosedOutput::Fail);
    crate::common::output::show_progress();
    let work = async {
        match command {
            Command::Get(get) => run_operation(get).await,
            Command::Set(set) => run_operation(set).await,
            Command::Create(create) => run_operation(create).await,
            Command::Delete(delete) => run_operation(delete).await,
            Command::Ls(list) => run_operation(list).await,
            Command::Stat(stat) => run_operation(stat).await,
            Command::Watch(watch) => run_operation(watch).await,
            Command::Status(status) => status.run().await,
            Command::Sessions(sessions) => sessions.run().await,
            Command::Top(top) => top.run().await,
            Command::Cluster(cluster) => cluster.run().await,
            Command::FourLetterWord(word) => word.run().await,
        }
    };

    let result = runtime::background_event_loop().and_then(|it| runtime::run_to_end(it, work));
    result.unwrap_or_else(|error| report(&error))
}

/// Prints an error and returns its exit code. Unlike in the shell, a lost connection has its own.
fn report(error: &CommandError) -> u8 {
    eprint_colored(Color::Red, &format!("rookeeper: {}", error.text));
    if is_connection_error(error.code) { CommandError::UNAVAILABLE } else { error.exit_code }
}

async fn run_operation(command: WithOptions<impl Operation>) -> CommandResult<u8> {
    let WithOptions { mut operation, options } = command;
    operation.prepare()?;
    let client = open_session(&options.connection).await?;
    let result = operation.run(&client, &options).await;
    let mut result = result.map_err(|it| explain_session_error(&client, it));
    if let Err(error) = &mut result
        && error.code == Some(ErrorCode::NoNode)
        && let Err(cause @ RequestError::NoChroot { .. }) = client.check_chroot().await
    {
        error.text = cause.to_string();
    }

    close_session(&client).await;
    options.connection.explain(result).await.map(|()| 0)
}
