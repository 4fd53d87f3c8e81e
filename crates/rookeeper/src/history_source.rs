//! The options that name where past changes are read from.

use std::path::PathBuf;
use std::sync::Arc;

use cli::ConnectionOptions;
use server::config::ServerConfig;
use tools::backup::AdminUrl;
use tools::history::{Directory, Result, Server, Source, SyncServer};

use crate::backup::{Location, admin_port, client_address, running};

// A doc comment would replace the help of the subcommand.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("source").required(true).args(["config", "data_dir", "archive", "url"]))]
pub(crate) struct SourceOptions {
    #[command(flatten)]
    pub(crate) location: Location,

    /// An archive of `rookeeper backup`, or - for standard input.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["data_log_dir", "no_sync"])]
    archive: Option<PathBuf>,

    /// A Rookeeper server's AdminServer. It needs the credentials (--auth) that a restore needs.
    #[arg(long, conflicts_with_all = ["data_log_dir", "no_sync"])]
    url: Option<AdminUrl>,

    /// Do not ask a running member how far the ensemble has committed. Use this without a quorum.
    #[arg(long)]
    no_sync: bool,

    /// Do not pause to leave the CPU to a running server.
    #[arg(long)]
    full_speed: bool,
}

impl SourceOptions {
    pub(crate) fn open(&self, connection: &ConnectionOptions) -> Result<Source> {
        let (is_paced, (config, dirs)) = (!self.full_speed, self.location.resolve()?);
        match (&self.url, &self.archive, dirs) {
            (Some(url), ..) => {
                Ok(Source::Server(Server { is_paced, ..admin_port(url, connection)? }))
            }
            (_, Some(archive), _) => Ok(Source::Archive(archive.clone())),
            (.., Some(dirs)) => Ok(Source::Directory(Directory {
                dirs,
                is_member: config.as_ref().map(|it| it.ensemble.is_some()),
                is_log_dir_named: self.location.names_log_dir(),
                sync: (!self.no_sync).then(|| sync_server(config.as_ref(), connection.clone())),
                is_paced,
            })),
            _ => Err("name --config, --data-dir, --archive or --url".to_owned()),
        }
    }
}

/// Prefers the directory's own member, which cannot belong to another installation.
fn sync_server(config: Option<&ServerConfig>, connection: ConnectionOptions) -> SyncServer {
    let own = config.map(|config| client_address(config, &connection));
    Arc::new(move |is_running| {
        let named = (is_running && connection.is_server_named).then(|| connection.server.clone());
        let Some(server) = own.and_then(running).or(named) else { return Ok(None) };
        let options = ConnectionOptions { server, ..connection.clone() };
        let advice = "to read whatever this member has logged, pass --no-sync";
        cli::direct::while_synced(&options, Some).map_err(|error| error.advise(advice).text)
    })
}
