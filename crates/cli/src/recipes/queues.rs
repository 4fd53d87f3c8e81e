//! `rookeeper queue`.

use std::cell::Cell;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use clap::ValueEnum;
use formats::escape::escape_lines;
use futures_util::FutureExt;
use ops::is_connection_error;
use rookeeper_client::State;
use rookeeper_recipes::{
    ById, ByPriority, Delayed, Error, Fifo, Kazoo, Order, Plain, Queue, QueueItem, Sessions,
};

use super::child::{ChildCommand, ChildExit, ChildIo, LOST};
use super::context::{CommandContext, Iteration, RecipeCommand, with_notice};
use super::output::{data_json, json_line, report};
use super::{
    Connection, Outcome, TIMED_OUT, fence_variable, input, message_with_size_hint, reject_options,
    to_message,
};
use crate::common::duration;

/// Put items into a distributed queue, and take them out.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper queue put /mails hello
  rookeeper queue take /mails")]
pub enum Command {
    /// Put items into a queue: the arguments, or else each line of stdin.
    #[command(after_help = "Examples:
  rookeeper queue put /mails first second
  rookeeper queue put /reminders --kind delay --delay 3600 call-back")]
    Put(Put),

    /// Take an item, and print it or pass it to a command.
    ///
    /// The command gets the item on stdin. The item is removed when the command exits with 0. If
    /// the command fails or this process dies, the item is delivered again.
    #[command(after_help = "Examples:
  rookeeper queue take /mails --forever -- ./send-mail
  rookeeper queue take /reminders --kind delay --wait 0")]
    Take(Take),
}

/// The order and the znode layout of a queue's items.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    /// First in, first out (Curator's `DistributedQueue`).
    Arrival,
    /// Lowest priority number first (Curator's `DistributedPriorityQueue`).
    Priority,
    /// Each item after its delay (Curator's `DistributedDelayQueue`).
    Delay,
    /// First in, first out, with ids (Curator's `DistributedIdQueue`).
    Id,
    /// First in, first out, raw bytes (Curator's `SimpleDistributedQueue`).
    Plain,
    /// Lowest priority number first, raw bytes (kazoo's `Queue`, or PATH/entries of a `LockingQueue`).
    Kazoo,
}

impl Kind {
    /// Recognizes the kind from the name of an item's znode.
    fn of_item(name: &str) -> Option<Kind> {
        let (prefix, rest) = name.split_once('-')?;
        // A due time in milliseconds has 11 hexadecimal digits, and a sequence number has 10
        // digits.
        let is_time = |text: &str| text.len() == 11 && i64::from_str_radix(text, 16).is_ok();
        match (prefix, rest.split('|').nth(1)) {
            ("qn", _) => Some(Kind::Plain),
            ("entry", _) => Some(Kind::Kazoo),
            ("queue", Some(label)) if is_time(label) => Some(Kind::Delay),
            ("queue", Some(_)) => Some(Kind::Id),
            ("queue", None) if rest.len() > 11 => Some(Kind::Priority),
            ("queue", None) => Some(Kind::Arrival),
            _ => None,
        }
    }
}

#[derive(clap::Args)]
pub struct Put {
    #[command(flatten)]
    connection: Connection,

    /// Path of the queue.
    #[arg(value_parser = super::path)]
    path: String,

    /// Items to put. Without any, they are read from stdin.
    items: Vec<String>,

    /// Put all of stdin as one item.
    #[arg(long = "single", conflicts_with = "items")]
    whole: bool,

    /// Kind of the queue. Producers and consumers must pass the same one.
    #[arg(long, default_value = "arrival")]
    kind: Kind,

    /// Lower numbers are taken first. Needs --kind priority, or --kind kazoo (0 to 999).
    #[arg(long, default_value_t = 0, allow_negative_numbers = true, value_name = "NUMBER")]
    priority: i32,

    /// Seconds until the item can be taken. Needs --kind delay.
    #[arg(long, default_value = "0", value_name = "SECONDS", value_parser = duration::parse)]
    delay: Duration,

    /// Id of the items. Needs --kind id.
    #[arg(long, default_value = "")]
    id: String,

    /// Block while the queue holds this many items.
    #[arg(long = "max-items", value_name = "COUNT", default_value_t = u32::MAX, hide_default_value = true, value_parser = clap::value_parser!(u32).range(1..))]
    at_most: u32,
}

/// Tells where to resume if `queue put` ends early, because a repetition would put all items again.
/// A signal drops the command's future, so the report is made on drop.
#[derive(Default)]
struct PutTally {
    count: u64,
    is_in_flight: bool,
    is_complete: bool,
}

impl Drop for PutTally {
    fn drop(&mut self) {
        if !self.is_complete && (self.count > 0 || self.is_in_flight) {
            let next = if self.is_in_flight { "; the next one may have been put too" } else { "" };
            report(&format!("stopped after putting {} items{next}", self.count));
        }
    }
}

impl Put {
    /// The kind is never implied, because consumers of another kind would not see the item.
    fn check(&self) -> Result<(), String> {
        let has_priorities = matches!(self.kind, Kind::Priority | Kind::Kazoo);
        for (option, kind, is_ignored) in [
            ("--priority", "priority", self.priority != 0 && !has_priorities),
            ("--delay", "delay", !self.delay.is_zero() && self.kind != Kind::Delay),
            ("--id", "id", !self.id.is_empty() && self.kind != Kind::Id),
        ] {
            let when = format!("without --kind {kind}; pass that to both put and take");
            reject_options(&[(option, is_ignored)], &when)?;
        }

        match self.kind == Kind::Kazoo && !(0..=999).contains(&self.priority) {
            true => Err("--priority must be from 0 to 999 with --kind kazoo".to_owned()),
            false => Ok(()),
        }
    }

    async fn run(&self, sessions: &Sessions) -> Outcome {
        super::report_changed_id(&self.id);
        let mut tally = PutTally::default();
        for item in &self.items {
            self.put(sessions, item.as_bytes(), &mut tally).await?;
        }
        if self.items.is_empty() {
            self.put_input(sessions, &mut tally).await?;
        }
        tally.is_complete = true;
        Ok(0)
    }

    async fn put_input(&self, sessions: &Sessions, tally: &mut PutTally) -> Result<(), String> {
        if self.whole {
            return self.put(sessions, &input::read_all().await.map_err(to_message)?, tally).await;
        }
        let mut lines = input::lines();
        while let Some(line) = lines.recv().await {
            self.put(sessions, &line.map_err(to_message)?, tally).await?;
        }
        Ok(())
    }

    async fn put(
        &self,
        sessions: &Sessions,
        item: &[u8],
        tally: &mut PutTally,
    ) -> Result<(), String> {
        tally.is_in_flight = true;
        let put = self.put_one(sessions, item).await;
        tally.is_in_flight = put.as_ref().is_err_and(|it| is_connection_error(it.code()));
        put.map_err(|error| message_with_size_hint(error, item.len()))?;
        tally.count += 1;
        Ok(())
    }

    async fn put_one(&self, sessions: &Sessions, item: &[u8]) -> Result<(), Error> {
        match self.kind {
            Kind::Arrival => self.queue::<Fifo>(sessions).put(item).await,
            Kind::Plain => self.queue::<Plain>(sessions).put(item).await,
            Kind::Id => self.queue::<ById>(sessions).put(&self.id, item).await,
            Kind::Priority => self.queue::<ByPriority>(sessions).put(self.priority, item).await,
            Kind::Delay => self.queue::<Delayed>(sessions).put(self.delay, item).await,
            Kind::Kazoo => {
                let priority = u16::try_from(self.priority).unwrap_or(0);
                self.queue::<Kazoo>(sessions).put(priority, item).await
            }
        }
    }

    fn queue<O: Order>(&self, sessions: &Sessions) -> Queue<O> {
        Queue::ordered(sessions, &self.path).items_max(self.at_most)
    }
}

#[derive(clap::Args)]
pub struct Take {
    #[command(flatten)]
    connection: Connection,

    /// Path of the queue.
    #[arg(value_parser = super::path)]
    path: String,

    /// Kind of the queue, as passed to `queue put`.
    #[arg(long, default_value = "arrival")]
    kind: Kind,

    /// Seconds to wait for an item; 0 takes one only if it is ready.
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    wait: Option<Duration>,

    /// Keep taking items, with a growing backoff after failures.
    #[arg(long)]
    forever: bool,

    /// Failed deliveries after which an item moves to the queue PATH-aside.
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    attempts: u32,

    /// Print each item as one line of JSON.
    #[arg(long, conflicts_with = "command")]
    json: bool,

    #[command(flatten)]
    work: ChildCommand,
}

impl Take {
    async fn run(&self, context: &CommandContext) -> Outcome {
        match self.kind {
            Kind::Arrival => self.take_all::<Fifo>(context).await,
            Kind::Priority => self.take_all::<ByPriority>(context).await,
            Kind::Delay => self.take_all::<Delayed>(context).await,
            Kind::Id => self.take_all::<ById>(context).await,
            Kind::Plain => self.take_all::<Plain>(context).await,
            Kind::Kazoo => self.take_all::<Kazoo>(context).await,
        }
    }

    async fn take_all<O: Order>(&self, context: &CommandContext) -> Outcome {
        let queue = Queue::<O>::ordered(&context.sessions, &self.path).attempts_max(self.attempts);
        let is_checked = Cell::new(false);
        let take = async || {
            let item = with_notice(queue.take(), self.report_other_kind(context, &is_checked));
            match context.wait_with_timeout(self.wait, item, queue.try_take()).await {
                Ok(Some(taken)) => self.consume(context, taken).await,
                Ok(None) => {
                    self.report_other_kind(context, &is_checked).await;
                    Ok(Iteration::Last(TIMED_OUT))
                }
                Err(error) => Iteration::failed(error),
            }
        };
        context.repeat(self.forever, take).await
    }

    /// Warns once if the queue holds items that this kind of consumer never takes.
    async fn report_other_kind(&self, context: &CommandContext, is_checked: &Cell<bool>) {
        let client = context.sessions.client();
        if is_checked.replace(true) || client.status().state != State::Connected {
            return;
        }
        let Ok(children) = client.children(&self.path).await else { return };
        if ["entries", "taken"].iter().all(|part| children.names.iter().any(|name| name == part)) {
            let path = self.path.trim_end_matches('/');
            report(&format!(
                "{path} is a LockingQueue of kazoo; use {path}/entries and --kind kazoo"
            ));
        }

        let mut kinds = children.names.iter().filter_map(|name| Kind::of_item(name));
        let other = kinds.find(|kind| *kind != self.kind).and_then(|it| it.to_possible_value());
        if let Some(kind) = other {
            report(&format!("{} has items that need --kind {}", self.path, kind.get_name()));
        }
    }

    /// Prints the items, or runs the command on each. They are delivered again unless that
    /// succeeds.
    async fn consume(
        &self,
        context: &CommandContext,
        taken: QueueItem,
    ) -> Result<Iteration, String> {
        for item in taken.items() {
            if self.work.command.is_empty() {
                let mut out = io::stdout().lock();
                let written = match out.is_terminal() {
                    _ if self.json => {
                        writeln!(out, "{}", json_line(&data_json(&self.path, item).to_string()))
                    }
                    true => writeln!(out, "{}", escape_lines(&String::from_utf8_lossy(item))),
                    false => out.write_all(item).and_then(|()| out.write_all(b"\n")),
                };
                written.and_then(|()| out.flush()).map_err(to_message)?;
                continue;
            }

            let child_io = ChildIo::with_input(item.clone());
            let fence = fence_variable(taken.fencing_token());
            match self.work.run(context, &[fence], child_io, taken.lost().map(|()| LOST)).await? {
                ChildExit::Exited(0) => {}
                ChildExit::Exited(code) => return Ok(Iteration::from_exit_code(code)),
                ChildExit::Lost => return Ok(Iteration::Lost),
            }
        }

        taken.done().await.map_or_else(Iteration::failed, |()| Ok(Iteration::from_exit_code(0)))
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        let (Command::Put(Put { connection, .. }) | Command::Take(Take { connection, .. })) = self;
        connection
    }

    fn check(&self) -> Result<(), String> {
        match self {
            Command::Put(put) => put.check(),
            Command::Take(take) => take.work.check_options(),
        }
    }

    fn wait(&self) -> Option<Duration> {
        match self {
            Command::Put(_) => None,
            Command::Take(take) => take.wait,
        }
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Take(it) if !it.work.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        match self {
            Command::Put(put) => put.run(&context.sessions).await,
            Command::Take(take) => take.run(context).await,
        }
    }
}
