//! `rookeeper backup`: its arguments, and the `sync` that tells how far the archive must reach.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use cli::ConnectionOptions;
use cli::local::{client_address, connect_to_member};
use server::config::ServerConfig;
use tls::rustls::StreamOwned;
use tools::backup::{
    AdminUrl, Backup, BackupStart, Directory, DirectoryOptions, Members, Output, Result, Source,
    Stream, Synced,
};
use tools::history::Server;

use crate::serve::configure_existing;

/// How long the check whether a member is running may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper backup --config conf/zoo.cfg backup.tar
  rookeeper backup --data-dir /var/lib/zookeeper - | gzip > backup.tar.gz
  rookeeper backup --url http://zk1:8080 --auth digest:root:secret --server zk1:2181 backup.tar")]
#[command(group = clap::ArgGroup::new("source").required(true).args(["config", "data_dir", "url"]))]
pub(crate) struct Arguments {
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

    #[command(flatten, next_help_heading = "Connection")]
    connection: ConnectionOptions,
}

// The directories of a server. A doc comment would replace the help of the subcommand.
#[derive(clap::Args)]
pub(crate) struct Location {
    /// The server's zoo.cfg, which names its directories.
    #[arg(long, value_name = "ZOO.CFG")]
    pub(crate) config: Option<String>,

    /// The server's dataDir.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,

    /// The server's dataLogDir [default: --data-dir].
    #[arg(long, value_name = "DIR", requires = "data_dir", conflicts_with = "config")]
    pub(crate) data_log_dir: Option<PathBuf>,
}

impl Location {
    pub(crate) fn names_log_dir(&self) -> bool {
        self.config.is_some() || self.data_log_dir.is_some()
    }

    /// The configuration, if one is named, and the directories.
    pub(crate) fn resolve(&self) -> Result<(Option<ServerConfig>, Option<DirectoryOptions>)> {
        if let Some(path) = &self.config {
            let config = configure_existing(std::slice::from_ref(path)).map_err(|it| it.text)?;
            let dirs = config.dirs.options();
            return Ok((Some(config), Some(dirs)));
        }
        let Some(data_dir) = &self.data_dir else { return Ok((None, None)) };
        let absolute = |dir: &Path| std::path::absolute(dir).map_err(|error| error.to_string());
        let data_log_dir = absolute(self.data_log_dir.as_ref().unwrap_or(data_dir))?;
        let data_dir = absolute(data_dir)?;
        Ok((None, Some(DirectoryOptions { data_dir, data_log_dir, autocreate: true })))
    }
}

/// The members that a configuration lists.
pub(crate) fn members(config: &ServerConfig) -> Members {
    let text = config.ensemble.as_ref().map(|it| it.membership.committed.to_text());
    Members::parse(&text.unwrap_or_default())
}

pub(crate) fn run(arguments: &Arguments) -> Result<()> {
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
        _ if connection.is_server_named => Some(connection.clone()),
        Some(config) if config.ensemble.is_some() => {
            is_listening(client_address(config, connection))
                .then(|| connect_to_member(config, connection))
        }
        _ => None,
    };
    let Some(options) = options else {
        if arguments.url.is_some() && !arguments.no_sync {
            tools::eprint_line(
                "note: without --server, a lagging member's snapshot lacks recent writes",
            );
        }
        return write(arguments, admin.as_ref(), directory, began, None);
    };
    cli::direct::while_synced(&options, |synced| {
        write(arguments, admin.as_ref(), directory, began, Some(synced))
    })
    .map_err(|error| error.advise("to back up whatever this server has, pass --no-sync").text)?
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
    let version = server::version::full_version();
    tools::backup::backup(&Backup { source, output, began, synced, is_background, version })
}

/// False if the server refuses connections, and so is stopped.
pub(crate) fn is_listening(address: SocketAddr) -> bool {
    !TcpStream::connect_timeout(&address, PROBE_TIMEOUT)
        .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

/// An admin port, with the credentials and the TLS settings of `connection`.
pub(crate) fn admin_port<const HAS_AUTH: bool>(
    url: &AdminUrl,
    connection: &ConnectionOptions<HAS_AUTH>,
) -> Result<Server> {
    let security = connection.settings.security.clone();
    let host = url.host.clone();
    if url.is_https != security.tls().is_some() {
        return Err("an https URL needs --tls or --trust-store, and they need one".into());
    }
    let secure = move |socket: TcpStream| -> io::Result<Box<dyn Stream>> {
        let Some(tls) = security.tls() else { return Ok(Box::new(socket)) };
        let connection = tls.context().connect(&host, socket.peer_addr()?.ip());
        Ok(Box::new(StreamOwned::new(connection.map_err(io::Error::other)?, socket)))
    };
    // Without --auth, the caller's certificate or address is its identity.
    let fallback = if url.is_https { "x509" } else { "ip" };
    let auth = connection.settings.auth.as_ref();
    let authorization =
        auth.map_or_else(|| fallback.into(), |it| format!("{} {}", it.scheme, it.id));
    Ok(Server { url: url.clone(), authorization, secure: Arc::new(secure) })
}
