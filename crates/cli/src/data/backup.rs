//! `rookeeper backup`: its arguments, and the `sync` that tells how far the archive must reach.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::SystemTime;

use command::{CommandError, CommandResult};
use config::{ServerConfig, running};
use inspect::Result;
use inspect::admin_port::AdminUrl;
use inspect::backup::archive::{Members, Synced};
use inspect::backup::{Backup, Directory, Output, Source};
use inspect::history::Server;
use storage::BackupStart;

use crate::common::admin_port::admin_port;
use crate::common::connection::ConnectionOptions;
use crate::common::local::{client_address, connect_to_member, is_listening};
use crate::common::output::StderrObserver;
use crate::common::server_config::Location;

/// Write a verified archive of a server's data.
///
/// Reads the data directory, also while its server runs, or downloads a snapshot from the
/// AdminServer. With the zoo.cfg of a running member, or with --server, the archive holds every
/// write that the ensemble has acknowledged.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper backup --config conf/zoo.cfg backup.tar
  rookeeper backup --data-dir /var/lib/zookeeper - | gzip > backup.tar.gz
  rookeeper backup --url http://zk1:8080 --auth digest:super:secret --server zk1:2181 backup.tar")]
#[command(group = clap::ArgGroup::new("source").required(true).args(["config", "data_dir", "url"]))]
pub struct Arguments {
    /// The archive to write, or - for standard output.
    archive: PathBuf,

    #[command(flatten)]
    location: Location,

    /// Download a snapshot from this AdminServer, with the credentials of --auth.
    #[arg(long, conflicts_with_all = ["history", "data_log_dir"])]
    url: Option<AdminUrl>,

    /// Start at the oldest snapshot, so that earlier points can be restored.
    #[arg(long)]
    history: bool,

    /// Do not ask the ensemble how far it has committed. Use this if it has no quorum.
    #[arg(long)]
    no_sync: bool,

    /// Run at normal CPU and I/O priority, instead of giving way to a running server.
    #[arg(long)]
    full_speed: bool,

    /// Replace the archive if it exists.
    #[arg(long)]
    overwrite: bool,

    #[command(flatten)]
    connection: ConnectionOptions,
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        sync_and_write(&self).map_err(|it| CommandError::new(format!("backup failed: {it}")))?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The members that a configuration lists.
pub(crate) fn members(config: &ServerConfig) -> Members {
    let text = config.ensemble.as_ref().map(|it| it.membership.committed.to_text());
    Members::parse(&text.unwrap_or_default())
}

/// Writes the archive, after a `sync` if a server can answer one.
fn sync_and_write(arguments: &Arguments) -> Result<()> {
    let began = SystemTime::now();
    let (config, dirs) = arguments.location.resolve()?;
    let connection = &arguments.connection;
    let admin = arguments.url.as_ref().map(|url| admin_port(url, connection)).transpose()?;
    let directory = dirs.map(|dirs| Directory {
        dirs,
        is_log_dir_named: arguments.location.names_log_dir(),
        members: config.as_ref().map(members),
        start: if arguments.history { BackupStart::Oldest } else { BackupStart::Newest },
    });

    let options = match &config {
        _ if arguments.no_sync => None,
        _ if connection.is_server_named() => Some(connection.clone()),
        Some(config) => find_member_for_sync(config, connection)?,
        None => None,
    };

    let Some(options) = options else {
        if arguments.url.is_some() && !arguments.no_sync {
            command::eprint_line(
                "note: without --server, a lagging member's snapshot lacks recent writes",
            );
        }
        return write(arguments, admin.as_ref(), directory, began, None);
    };

    crate::common::sync::while_synced(&options, |synced| {
        write(arguments, admin.as_ref(), directory, began, Some(synced))
    })
    .map_err(|error| error.advise("to back up whatever this server has, pass --no-sync").text)?
}

/// Returns `None` if the files hold every acknowledged write without a `sync`, or if no member runs
/// that could have more.
fn find_member_for_sync(
    config: &ServerConfig,
    connection: &ConnectionOptions,
) -> Result<Option<ConnectionOptions>> {
    let Some(ensemble) = &config.ensemble else { return Ok(None) };
    if is_listening(client_address(config, connection)) {
        return Ok(Some(connect_to_member(config, connection)));
    }

    let running = running::find_members(ensemble);
    if running.is_empty() {
        return Ok(None);
    }

    Err(format!(
        "this member is stopped, and may lack the writes of those that run: {}; back up one of \
         them, or pass --no-sync to back up whatever this one has",
        running.join(", ")
    ))
}

fn write(
    arguments: &Arguments,
    admin: Option<&Server>,
    directory: Option<Directory>,
    began: SystemTime,
    synced: Option<Synced>,
) -> Result<()> {
    let source = match (admin, directory) {
        (Some(admin), _) => Source::Server(admin.download()),
        (None, Some(directory)) => Source::Directory(directory),
        (None, None) => return Err("name --config, --data-dir or --url".into()),
    };
    let output = match arguments.archive.to_str() {
        Some("-") => Output::Stdout,
        _ => Output::File { path: arguments.archive.clone(), overwrite: arguments.overwrite },
    };

    // The session of a `sync` pings on another thread, which keeps its priority.
    let is_background = !arguments.full_speed;
    let version = crate::common::version();
    inspect::backup::backup(
        &Backup { source, output, began, synced, is_background, version },
        &StderrObserver,
    )
}
