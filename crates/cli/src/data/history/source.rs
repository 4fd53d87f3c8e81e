//! The options that name where past changes are read from.

use std::path::PathBuf;
use std::sync::Arc;

use command::{CommandError, CommandResult};
use inspect::admin_port::AdminUrl;
use inspect::history::{Directory, Source, SyncServer};

use crate::common::admin_port::admin_port;
use crate::common::connection::ConnectionOptions;
use crate::common::local::{
    connect_to_member, find_development_server, find_other_members, is_listening,
};
use crate::common::server_config::Location;

// A doc comment would replace the help of the subcommand.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("source").args(["config", "data_dir", "archive", "url"]))]
pub(crate) struct SourceOptions {
    #[command(flatten)]
    pub(crate) location: Location,

    /// An archive of `rookeeper backup`, or - for standard input.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["data_log_dir", "no_sync"])]
    archive: Option<PathBuf>,

    /// A Rookeeper server's AdminServer. It needs the credentials (--auth) of the superuser.
    #[arg(long, conflicts_with_all = ["data_log_dir", "no_sync"])]
    url: Option<AdminUrl>,

    /// Do not ask a running member how far the ensemble has committed. Use this without a quorum.
    #[arg(long)]
    no_sync: bool,

    /// Has no effect: a scan always runs at full speed.
    #[arg(long = "full-speed")]
    _full_speed: bool,
}

/// A source, and what is known of its server.
pub(crate) struct Opened {
    pub(crate) source: Source,
    /// The connection to the server that has its files.
    pub(crate) own: Option<ConnectionOptions>,
    /// Under `rookeeper ensemble`, the `dataDir` of each other member.
    pub(crate) other_members: Vec<PathBuf>,
}

impl From<Source> for Opened {
    fn from(source: Source) -> Opened {
        Opened { source, own: None, other_members: Vec::new() }
    }
}

impl SourceOptions {
    pub(crate) fn open(&self, connection: &ConnectionOptions) -> CommandResult<Opened> {
        let (config, dirs) = self.location.resolve().map_err(CommandError::new)?;
        let is_for_development =
            config.as_ref().map_or(dirs.is_none(), |it| it.access.trusts_loopback());
        let (dirs, is_member, own) = match (&self.url, &self.archive, dirs) {
            (Some(url), ..) => {
                let server = admin_port(url, connection).map_err(CommandError::new)?;
                return Ok(Source::Server(server).into());
            }
            (_, Some(archive), _) => return Ok(Source::Archive(archive.clone()).into()),
            (.., Some(dirs)) => {
                let own = config.as_ref().map(|it| connect_to_member(it, connection));
                (dirs, config.map(|it| it.ensemble.is_some()), own)
            }
            _ => {
                let missing = format!(
                    "no server without a zoo.cfg runs at {} on this machine; name --config, \
                     --data-dir, --archive or --url",
                    connection.server
                );
                let server =
                    find_development_server(connection)?.ok_or(CommandError::usage(missing))?;
                (server.dirs, Some(server.is_member), Some(server.connection))
            }
        };

        let other_members =
            if is_for_development { find_other_members(&dirs.data_dir) } else { Vec::new() };
        let is_log_dir_named = own.is_some() || self.location.names_log_dir();
        let sync = (!self.no_sync).then(|| sync_server(own.clone(), connection.clone()));
        let source = Source::Directory(Directory { dirs, is_member, is_log_dir_named, sync });
        Ok(Opened { source, own, other_members })
    }

    /// The words that name this source to another command. None for a development server.
    pub(crate) fn words(&self) -> Vec<String> {
        let Location { config, data_dir, data_log_dir } = &self.location;
        let text = |path: &Option<PathBuf>| path.as_ref().map(|it| it.display().to_string());
        let options = [
            ("--config", config.clone()),
            ("--data-dir", text(data_dir)),
            ("--data-log-dir", text(data_log_dir)),
            ("--archive", text(&self.archive)),
            ("--url", self.url.as_ref().map(ToString::to_string)),
        ];

        options
            .into_iter()
            .filter_map(|(name, value)| Some([name.to_owned(), value?]))
            .flatten()
            .collect()
    }
}

/// Prefers the directory's own member, which cannot belong to another installation.
pub fn sync_server(own: Option<ConnectionOptions>, named: ConnectionOptions) -> SyncServer {
    Arc::new(move |is_running| {
        let own = own.as_ref().filter(|it| it.server.parse().ok().is_none_or(is_listening));
        let named = (is_running && named.is_server_named()).then_some(&named);
        let Some(options) = own.or(named) else { return Ok(None) };
        let advice = "to read whatever this member has logged, pass --no-sync";
        crate::common::sync::while_synced(options, Some).map_err(|error| error.advise(advice).text)
    })
}
