//! `rookeeper get`, `ls`, `stat` and `watch`.

use command::{CommandError, CommandResult, eprint_line};
use formats::escape::escape_field;
use ops::NodeContent;
use ops::subtree::Listing;
use rookeeper_client::{Client, Event, State};
use serde_json::json;

use super::Operation;
use crate::common::output::{CommandOutput, PathPrinter, print_data};
use crate::common::session::{Options, parse_path};

/// Print the data of a znode.
///
/// A pipe or a file gets the bytes unchanged, without an added newline. On a terminal, control
/// characters are escaped.
#[derive(clap::Args)]
#[command(after_help = "Examples:\n  rookeeper get /app/db\n  rookeeper get /app/logo > logo.png")]
pub struct Get {
    /// Path of the znode.
    #[arg(value_parser = parse_path)]
    path: String,
}

impl Operation for Get {
    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        let node = client
            .get(path)
            .await
            .map_err(|error| CommandError::request(path, error.code(), &error))?;

        if options.json {
            CommandOutput::json_only(json!(NodeContent::from_node(path, &node)))
                .with_stat(&node.stat, false)
                .print(true);
        } else {
            print_data(&node.data);
        }
        Ok(())
    }
}

/// List the children of a znode, one per line.
#[derive(clap::Args)]
#[command(after_help = "Examples:\n  rookeeper ls /app\n  rookeeper ls -R --json /app")]
pub struct List {
    /// Path of the parent znode.
    #[arg(value_parser = parse_path, default_value = "/")]
    path: String,

    /// List the full paths of the whole subtree, starting with PATH.
    #[arg(short = 'R', visible_short_alias = 'r', long)]
    recursive: bool,
}

impl Operation for List {
    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        if self.recursive {
            let mut listing = Listing::load(client, path).await?;
            listing.skip_unreadable();

            let mut printer = PathPrinter::new(options.json);
            listing.visit(|path| printer.push(path))?;
            printer.finish();
            return listing.unreadable.check_readable();
        }

        let mut children = client.children(path).await.map_err(|error| {
            ops::explain_refused_list(CommandError::request(path, error.code(), &error))
        })?;
        children.names.sort();

        let rows = children.names.into_iter().map(|name| (name.clone(), json!(name)));
        let mut output = CommandOutput::rows(rows);
        output.value = json!({ "path": path, "children": output.value });
        output.with_stat(&children.stat, false).print(options.json);
        Ok(())
    }
}

/// Print the metadata of a znode.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper stat --json /app/db")]
pub struct Stat {
    /// Path of the znode.
    #[arg(value_parser = parse_path)]
    path: String,
}

impl Operation for Stat {
    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        let stat = client
            .exists(path)
            .await
            .map_err(|error| CommandError::request(path, error.code(), &error))?;
        let stat =
            stat.ok_or_else(|| CommandError::new(format!("{path}: the znode does not exist")))?;
        CommandOutput::json_only(json!({ "path": path }))
            .with_stat(&stat, true)
            .print(options.json);
        Ok(())
    }
}

/// Print each change of a znode or a subtree.
///
/// A line has the kind of change and the path. The kinds are Created, Deleted, DataChanged,
/// ChildrenChanged, and Missed if changes may have been lost during a reconnect. The znode
/// need not exist. The server must be ZooKeeper 3.6 or newer.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper watch -r /app\n  rookeeper watch --count 1 /app/ready"
)]
pub struct Watch {
    /// Path of the znode.
    #[arg(value_parser = parse_path)]
    path: String,

    /// Watch the whole subtree.
    #[arg(short, visible_short_alias = 'R', long)]
    recursive: bool,

    /// Exit after this many events.
    #[arg(short = 'n', long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
}

impl Operation for Watch {
    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        let watch = match self.recursive {
            true => client.watch_subtree(path).await,
            false => client.watch(path).await,
        };
        let mut watch = watch.map_err(|error| {
            CommandError::request(path, error.code(), &error).requiring("a persistent watch", "3.6")
        })?;
        eprint_line(&format!("watching {path}"));

        let mut status = client.status_watch();
        for _ in 0..self.count.unwrap_or(u64::MAX) {
            let event = tokio::select! {
                biased;
                event = watch.next() => event,
                _ = status.wait_for(|status| status.state == State::Lost) => None,
            };
            let lost = || {
                CommandError::unavailable(format!(
                    "lost the session with {}",
                    options.connection.server
                ))
            };
            let Event { kind, path, zxid } = event.ok_or_else(lost)?;

            let kind = format!("{kind:?}");
            let zxid = zxid.map(|zxid| format!("0x{:x}", zxid.0));
            let value = json!({ "kind": kind, "path": path, "zxid": zxid });
            CommandOutput::new(format!("{kind} {}", escape_field(&path)), value)
                .print(options.json);
        }
        Ok(())
    }
}
