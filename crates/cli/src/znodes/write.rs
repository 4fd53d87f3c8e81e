//! `rookeeper set`, `create` and `delete`.

use std::ffi::OsString;
use std::io::{self, IsTerminal, Read};
use std::time::Duration;

use command::{CommandError, CommandResult, eprint_line};
use ops::PathContext;
use ops::acl;
use ops::subtree::{Listing, delete_subtree, suggest_undo};
use platform::terminal::END_OF_INPUT;
use rookeeper_client::{Acl, Client, CreateError, DeleteError, ErrorCode, Perms};
use serde_json::json;

use super::Operation;
use crate::common::duration;
use crate::common::local::undo_options;
use crate::common::output::CommandOutput;
use crate::common::session::{Options, parse_path};

/// A longer deletion prints its undo before it starts.
const QUIET_DELETES_MAX: usize = 1000;

/// A request with this much data may exceed a server's default `jute.maxbuffer`.
const LARGE_VALUE_BYTES: usize = 1_000_000;

/// More than this is not read from standard input.
const VALUE_BYTES_MAX: u64 = 1 << 30;

/// A server stores a TTL in 40 bits.
const TTL_MAX: Duration = Duration::from_millis((1 << 40) - 1);

#[derive(clap::Args)]
struct Value {
    /// The data. If it is - or omitted, the data is read from standard input, byte for byte.
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    argument: Option<OsString>,

    #[arg(skip)]
    bytes: Vec<u8>,
}

impl Value {
    fn load(&mut self) -> CommandResult {
        if let Some(argument) = self.argument.take().filter(|argument| argument != "-") {
            self.bytes = argument.into_encoded_bytes();
            return Ok(());
        }

        if io::stdin().is_terminal() {
            eprint_line(&format!("Type the value and end it with {END_OF_INPUT}."));
        }

        let read = io::stdin().take(VALUE_BYTES_MAX + 1).read_to_end(&mut self.bytes);
        match read
            .map_err(|error| CommandError::usage(format!("cannot read standard input: {error}")))?
        {
            count if count as u64 > VALUE_BYTES_MAX => {
                Err(CommandError::usage("the value exceeds 1 GiB"))
            }
            _ => Ok(()),
        }
    }

    /// A server disconnects without a reply if a request is too large, so this names that cause.
    fn explain(&self, error: CommandError, code: Option<ErrorCode>) -> CommandError {
        let bytes = self.bytes.len();
        if code == Some(ErrorCode::ConnectionLoss) && bytes >= LARGE_VALUE_BYTES {
            let limit = "servers accept 1 MiB unless their jute.maxbuffer is raised";
            return error.advise(&format!("the value has {bytes} bytes, and {limit}"));
        }
        error
    }
}

/// Set the data of a znode.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper set /app/db 'host=db1'\n  rookeeper set --version 3 /app/db < db.json"
)]
pub struct Set {
    /// Path of the znode, which must exist.
    #[arg(value_parser = parse_path)]
    path: String,

    #[command(flatten)]
    value: Value,

    /// Set the data only if its version is this one.
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    version: Option<i32>,
}

impl Operation for Set {
    fn prepare(&mut self) -> CommandResult {
        let is_omitted = self.value.argument.is_none();
        self.value.load()?;

        // An unset variable omits the value, and a cron job's standard input is empty.
        if is_omitted && self.value.bytes.is_empty() {
            let error = CommandError::usage("no value is given, and standard input is empty");
            return Err(error.advise("to empty the znode, pass '' or -"));
        }
        Ok(())
    }

    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        let set = client.set(path, &self.value.bytes).version(self.version.unwrap_or(-1)).await;
        let stat = set.map_err(|cause| {
            let error = CommandError::request(path, cause.code(), &cause);
            match cause.code() {
                Some(ErrorCode::NoNode) => error.advise("use `rookeeper create`"),
                code => self.value.explain(error, code),
            }
        })?;

        CommandOutput::json_only(json!({ "path": path }))
            .with_stat(&stat, false)
            .print(options.json);
        Ok(())
    }
}

/// A whole ACL as one value, since clap treats a `Vec` as a repeated option.
#[derive(Clone)]
struct AclArgument(Vec<Acl<'static>>);

/// Create a znode and print its path.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper create -p /app/db 'host=db1'\n  rookeeper create -s /jobs/job- < job.json"
)]
pub struct Create {
    /// Path of the znode. With --sequential, the prefix of its path.
    path: String,

    #[command(flatten)]
    value: Value,

    /// Create missing parents too, with empty data and the open ACL.
    #[arg(short, long)]
    parents: bool,

    /// Append a 10-digit counter to the name.
    #[arg(short, long)]
    sequential: bool,

    /// Delete the znode after its last child is deleted.
    #[arg(long, conflicts_with_all = ["sequential", "ttl"])]
    container: bool,

    /// Delete the znode after this time without changes or children, such as 90 or 2h. By default,
    /// a server looks for such znodes once a minute.
    #[arg(long, value_name = "SECONDS", value_parser = parse_ttl)]
    ttl: Option<Duration>,

    /// The ACL, as scheme:id:cdrwa,... [default: world:anyone:cdrwa].
    #[arg(long, value_parser = |text: &str| acl::parse_strictly(text).map(AclArgument))]
    acl: Option<AclArgument>,
}

fn parse_ttl(text: &str) -> Result<Duration, &'static str> {
    let ttl = duration::parse_positive(text)?;
    (ttl <= TTL_MAX).then_some(ttl).ok_or("a TTL is at most 1099511627 seconds, or 34 years")
}

impl Create {
    async fn create(&self, client: &Client) -> Result<String, CreateError> {
        let open = [Acl::world(Perms::ALL)];
        let acl = self.acl.as_ref().map_or(&open[..], |acl| &acl.0);
        let mut create = client.create(&self.path, &self.value.bytes).acl(acl);
        if self.sequential {
            create = create.sequential();
        }
        if self.container {
            create = create.container();
        }
        if let Some(ttl) = self.ttl {
            create = create.ttl(ttl);
        }

        Ok(create.await?.path)
    }

    async fn create_parents(&self, client: &Client) -> CommandResult {
        for (end, _) in self.path.match_indices('/').skip(1) {
            let parent = &self.path[..end];
            // Creating a znode that exists can fail for lack of permission, so look first.
            if matches!(client.exists(parent).await, Ok(Some(_))) {
                continue;
            }

            match client.create(parent, b"").await {
                Ok(_) | Err(CreateError::NodeExists) => {}
                Err(error) => return Err(CommandError::request(parent, error.code(), &error)),
            }
        }
        Ok(())
    }
}

impl Operation for Create {
    fn prepare(&mut self) -> CommandResult {
        let full_path = format!("{}{}", self.path, if self.sequential { "0" } else { "" });
        parse_path(&full_path)
            .map_err(|reason| CommandError::usage(format!("{}: {reason}", self.path)))?;
        // At a terminal, an omitted value means an empty znode.
        if self.value.argument.is_none() && io::stdin().is_terminal() {
            return Ok(());
        }
        self.value.load()
    }

    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        if self.parents {
            self.create_parents(client).await?;
        }

        let path = self.create(client).await.map_err(|cause| {
            let error = CommandError::request(&self.path, cause.code(), &cause);
            match cause.code() {
                Some(ErrorCode::NoNode) if !self.parents => error.advise("-p creates parents"),
                Some(ErrorCode::NodeExists) => error.advise("`rookeeper set` changes its data"),
                Some(ErrorCode::Unimplemented) if self.ttl.is_some() => error.advise(
                    "--ttl needs extendedTypesEnabled=true in the zoo.cfg of the servers, or their \
                     flag -Dzookeeper.extendedTypesEnabled=true, and ZooKeeper 3.5.4",
                ),
                Some(ErrorCode::Unimplemented) => error.requiring("a container", "3.5"),
                code => self.value.explain(error, code),
            }
        })?;

        CommandOutput::new(&path, json!({ "path": path })).print(options.json);
        Ok(())
    }
}

/// Delete a znode or a subtree.
#[derive(clap::Args)]
#[command(after_help = "Examples:\n  rookeeper delete /app/db\n  rookeeper delete -r /app")]
#[command(visible_alias = "rm")]
pub struct Delete {
    /// Path of the znode.
    #[arg(value_parser = parse_path)]
    path: String,

    /// Delete the whole subtree. This is not atomic.
    #[arg(short, short_alias = 'R', long)]
    recursive: bool,

    /// Delete the znode only if its data has this version.
    #[arg(short, long, conflicts_with = "recursive", value_parser = clap::value_parser!(i32).range(0..))]
    version: Option<i32>,
}

impl Operation for Delete {
    fn prepare(&mut self) -> CommandResult {
        if self.path == "/" { Err(CommandError::usage("/ cannot be deleted")) } else { Ok(()) }
    }

    async fn run(&self, client: &Client, options: &Options) -> CommandResult {
        let path = &self.path;
        let count = if self.recursive {
            delete_recursively(client, path, options).await?
        } else {
            client.delete(path).version(self.version.unwrap_or(-1)).await.map_err(|cause| {
                let error = CommandError::request(path, cause.code(), &cause);
                if cause == DeleteError::NotEmpty {
                    error.advise("-r deletes them too")
                } else {
                    error
                }
            })?;
            1
        };

        CommandOutput::json_only(json!({ "path": path, "deleted": count })).print(options.json);
        Ok(())
    }
}

/// Returns the number of deleted znodes. An error says how many are gone, and how they come back.
async fn delete_recursively(
    client: &Client,
    path: &str,
    options: &Options,
) -> CommandResult<usize> {
    client.sync(path).await.for_path(path)?;
    let listing = Listing::load(client, path).await?;
    let paths = listing.paths()?;
    let undo = suggest_undo(client, path)?;
    let describe_undo = async || {
        let connection = options.connection.clone();
        let source = tokio::task::spawn_blocking(move || undo_options(&connection)).await;
        let undo = undo.clone().args(source.map_err(CommandError::new)?);
        CommandResult::Ok(format!(
            "to bring them back, run this on a member, beside its zoo.cfg, and then add --yes:\n  {undo}"
        ))
    };

    // A signal can end a long deletion before it has reported anything.
    let is_long = paths.len() > QUIET_DELETES_MAX;
    if is_long {
        let announcement = format!("deleting {} znodes; {}", paths.len(), describe_undo().await?);
        announcement.lines().for_each(eprint_line);
    }

    let done = delete_subtree(client, &paths).await?;
    let Some(error) = done.error.clone() else { return Ok(done.deleted) };
    if !done.has_effect() {
        return Err(error.with_line(&done.summary()));
    }

    let error = error.with_line(&format!(
        "the deletion is incomplete: {}; repeat it to delete the rest",
        done.summary()
    ));
    Err(if is_long { error } else { error.with_line(&describe_undo().await?) })
}
