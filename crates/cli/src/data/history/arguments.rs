//! `rookeeper history`: its arguments and sources.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use command::{CommandError, CommandResult};
use formats::connect_string::split_chroot;
use inspect::Result;
use inspect::history::{Directory, Source};
use storage::DirectoryOptions;

use crate::common::admin_port::admin_port;
use crate::common::connection::ConnectionOptions;
use crate::data::history::{Opened, SourceOptions};

/// Show who changed a znode or a subtree, and what it held at an earlier moment.
///
/// Reads the snapshots and logs of a data directory, also while its server runs, of an archive
/// of `rookeeper backup`, or of a server through its AdminServer. A local server without a
/// zoo.cfg, and `rookeeper ensemble`, need no option.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper history /hello
  rookeeper history /app --recursive --since 1h --config conf/zoo.cfg
  rookeeper history /app/db --diff --url http://zk1:8080 --auth digest:super:secret
  rookeeper history /app --recursive --at 10m --archive backup.tar > app.json")]
pub struct Arguments {
    #[command(flatten)]
    question: super::Question,

    /// Also look up clients on another member: its AdminServer or its dataDir. Can be repeated.
    #[arg(long, value_name = "URL|DIR", conflicts_with = "at")]
    clients_from: Vec<String>,

    #[command(flatten, next_help_heading = "Source")]
    source: SourceOptions,

    #[command(flatten)]
    connection: ConnectionOptions,
}

impl Arguments {
    /// Opens the sources, and prints the answer.
    pub(crate) fn run(&self) -> CommandResult<ExitCode> {
        let Arguments { question, clients_from, source, connection } = self;
        let mut undo_options = source.words();
        let Opened { source, own, other_members } = source.open(connection)?;

        let (servers, chroot) = split_chroot(&connection.server);
        let has_chroot = !matches!(chroot, "" | "/");
        if connection.has_server_option() || has_chroot {
            undo_options.extend(["--server".into(), servers.into()]);
        } else if own.is_none() && !connection.is_server_named() {
            undo_options.extend(["--server".into(), "SERVERS".into()]);
        }

        let others: Result<Vec<_>> =
            clients_from.iter().map(|it| open_member(it, connection)).collect();
        let mut others =
            others.map_err(|it| CommandError::usage(format!("invalid --clients-from: {it}")))?;
        others.extend(other_members.into_iter().map(open_data_dir));

        if has_chroot {
            command::eprint_line(
                "note: the chroot of --server does not apply; history has absolute paths",
            );
        }
        question.answer(&source, others, &undo_options)?;
        Ok(ExitCode::SUCCESS)
    }
}

fn open_member(place: &str, connection: &ConnectionOptions) -> Result<Source> {
    if place.contains("://") {
        return admin_port(&place.parse()?, connection).map(Source::Server);
    }
    if !Path::new(place).join("version-2").is_dir() {
        return Err(format!("{place} is neither a URL nor a dataDir"));
    }
    Ok(open_data_dir(place.into()))
}

/// A source that serves only for its record of clients.
fn open_data_dir(data_dir: PathBuf) -> Source {
    let dirs = DirectoryOptions { data_log_dir: data_dir.clone(), data_dir, autocreate: false };
    Source::Directory(Directory { dirs, is_member: None, is_log_dir_named: false, sync: None })
}
