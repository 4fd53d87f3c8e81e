//! `rookeeper member`.

use std::ffi::OsString;
use std::time::Duration;

use rookeeper_client::ReadError;
use rookeeper_recipes::{Member, MemberChange, Monitor};
use serde_json::{Value, json};

use super::child::run_or_wait;
use super::context::{CommandContext, RecipeCommand};
use super::output::{Printer, data_json};
use super::{Connection, Outcome, default_id, to_message};
use crate::common::duration;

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
    List(List),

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
    #[arg(long = "heartbeat", default_value = "5", value_name = "SECONDS", value_parser = duration::parse_positive)]
    beat: Duration,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Join {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let id = self.id.clone().unwrap_or_else(default_id);
        let member = Member::create(&context.sessions, &self.group.path, &id, self.data.as_bytes());
        let member = member.await.map_err(to_message)?.heartbeat(self.beat);
        run_or_wait(context, &self.command, member.failed()).await
    }
}

#[derive(clap::Args)]
pub struct Watch {
    #[command(flatten)]
    group: Group,

    /// Seconds without a heartbeat before a member is suspected. Use three times its --heartbeat.
    #[arg(long = "suspect-after", default_value = "15", value_name = "SECONDS", value_parser = duration::parse_positive)]
    silence: Duration,

    #[command(flatten)]
    printer: Printer,
}

impl Watch {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let mut monitor = Monitor::new(&context.sessions, &self.group.path, self.silence);
        monitor.wait_until_complete().await.map_err(to_message)?;

        while let Some(change) = monitor.next().await {
            let (mark, name, id, data) = match &change {
                MemberChange::Joined(id, data) => ("+", "joined", id, Some(data)),
                MemberChange::Updated(id, data) => ("~", "updated", id, Some(data)),
                MemberChange::Left(id) => ("-", "left", id, None),
                MemberChange::Suspected(id) => ("?", "suspected", id, None),
                MemberChange::Recovered(id) => ("!", "recovered", id, None),
            };

            let text = data.map(|data| String::from_utf8_lossy(data));
            let fields = Vec::from_iter([mark, id].into_iter().chain(text.as_deref()));
            let mut json = self.group.member_json(id, data.map(|data| &data[..]));
            json["change"] = json!(name);
            self.printer.print(&fields, &json);
        }
        Err("the session has ended".into())
    }
}

impl Group {
    fn member_path(&self, id: &str) -> String {
        format!("{}/{id}", self.path.trim_end_matches('/'))
    }

    fn member_json(&self, id: &str, data: Option<&[u8]>) -> Value {
        let path = self.member_path(id);
        let mut json = data.map_or_else(|| json!({ "path": path }), |data| data_json(&path, data));
        json["id"] = json!(id);
        json
    }
}

#[derive(clap::Args)]
pub struct List {
    #[command(flatten)]
    group: Group,

    #[command(flatten)]
    printer: Printer,
}

impl List {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let List { group, printer } = self;
        let client = context.sessions.client();
        let at_group = |error| format!("{}: {error}", group.path);
        let children = match client.children(&group.path).await {
            Err(ReadError::NoNode) => return Ok(0),
            children => children.map_err(at_group)?,
        };

        let mut names = children.names;
        names.sort();
        for id in names {
            let path = group.member_path(&id);
            let data = match client.get(&path).await {
                // The member left after the listing.
                Err(ReadError::NoNode) => continue,
                Err(error) => return Err(format!("{path}: {error}")),
                Ok(node) => node.data,
            };
            let json = group.member_json(&id, Some(&data));
            printer.print(&[&id, &String::from_utf8_lossy(&data)], &json);
        }
        Ok(0)
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        let (Command::Join(Join { group, .. })
        | Command::List(List { group, .. })
        | Command::Watch(Watch { group, .. })) = self;
        &group.connection
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Join(it) if !it.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        match self {
            Command::Join(join) => join.run(context).await,
            Command::List(list) => list.run(context).await,
            Command::Watch(watch) => watch.run(context).await,
        }
    }
}
