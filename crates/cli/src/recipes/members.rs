//! `rookeeper member`.

use std::ffi::OsString;
use std::time::Duration;

use command::print_line;
use rookeeper_client::ReadError;
use rookeeper_recipes::{Member, MemberChange, Monitor};

use super::child::run_or_wait;
use super::context::{CommandContext, RecipeCommand};
use super::output::row;
use super::{Connection, Outcome, default_id, to_message};

/// Join a group, and list or watch its members.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper member join /cluster 10.0.0.7 -- ./server
  rookeeper member list /cluster")]
pub enum Command {
    /// Join a group while a command runs, or else until a signal arrives.
    #[command(after_help = "Example:
  rookeeper member join /cluster 10.0.0.7 --id node-7 -- ./server")]
    Join(Join),

    /// List the members of a group with their data.
    #[command(after_help = "Example:
  rookeeper member list /cluster")]
    List(Group),

    /// Print members that join (+), change (~), leave (-), miss heartbeats (?) and recover (!).
    #[command(after_help = "Example:
  rookeeper member watch /cluster")]
    Watch(Watch),
}

#[derive(clap::Args)]
pub struct Group {
    #[command(flatten)]
    connection: Connection,

    /// Path of the group. Use it for nothing else.
    #[arg(value_parser = super::path)]
    path: String,
}

#[derive(clap::Args)]
pub struct Join {
    #[command(flatten)]
    group: Group,

    /// This member's data, such as its address.
    #[arg(default_value = "")]
    data: String,

    /// Name of this member [default: host:pid].
    #[arg(long)]
    id: Option<String>,

    /// Seconds between heartbeats.
    #[arg(long = "heartbeat", alias = "beat", default_value_t = 5, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    beat: u64,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Join {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let id = self.id.clone().unwrap_or_else(default_id);
        let member = Member::create(&context.sessions, &self.group.path, &id, self.data.as_bytes());
        let member = member.await.map_err(to_message)?.heartbeat(Duration::from_secs(self.beat));
        run_or_wait(context, &self.command, member.failed()).await
    }
}

#[derive(clap::Args)]
pub struct Watch {
    #[command(flatten)]
    group: Group,

    /// Seconds without a heartbeat before a member is suspected. Use three times its --heartbeat.
    #[arg(long = "suspect-after", alias = "silence", default_value_t = 15, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    silence: u64,
}

impl Watch {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let suspect_after = Duration::from_secs(self.silence);
        let mut monitor = Monitor::new(&context.sessions, &self.group.path, suspect_after);
        monitor.wait_until_complete().await.map_err(to_message)?;

        while let Some(change) = monitor.next().await {
            print_line(&match change {
                MemberChange::Joined(id, data) => format!("+\t{}", line(&id, &data)),
                MemberChange::Updated(id, data) => format!("~\t{}", line(&id, &data)),
                MemberChange::Left(id) => row(&["-", &id]),
                MemberChange::Suspected(id) => row(&["?", &id]),
                MemberChange::Recovered(id) => row(&["!", &id]),
            });
        }
        Err("the session has ended".into())
    }
}

/// Formats a member as one row.
fn line(id: &str, data: &[u8]) -> String {
    row(&[id, &String::from_utf8_lossy(data)])
}

impl Group {
    async fn list(&self, context: &CommandContext) -> Outcome {
        let client = context.sessions.client();
        let at_group = |error| format!("{}: {error}", self.path);
        let children = match client.children(&self.path).await {
            Err(ReadError::NoNode) => return Ok(0),
            children => children.map_err(at_group)?,
        };

        let mut names = children.names;
        names.sort();
        for id in names {
            let path = format!("{}/{id}", self.path.trim_end_matches('/'));
            match client.get(&path).await {
                // The member left after the listing.
                Err(ReadError::NoNode) => {}
                Err(error) => return Err(format!("{path}: {error}")),
                Ok(node) => print_line(&line(&id, &node.data)),
            }
        }
        Ok(0)
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        let (Command::Join(Join { group, .. })
        | Command::List(group)
        | Command::Watch(Watch { group, .. })) = self;
        &group.connection
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Join(it) if !it.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        match self {
            Command::Join(join) => join.run(context).await,
            Command::List(group) => group.list(context).await,
            Command::Watch(watch) => watch.run(context).await,
        }
    }
}
