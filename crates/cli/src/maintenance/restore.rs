//! `rookeeper restore`.

use std::path::PathBuf;

use inspect::Result;
use inspect::archive::{parse_time, parse_zxid};
use rookeeper_client::Zxid;
use storage::{RestorePoint, SnapshotOptions};
use tools::backup::Restore;

use super::backup::members;
use crate::server_config::Location;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper restore --config conf/zoo.cfg backup.tar
  rookeeper restore --data-dir /var/lib/zookeeper --time 2026-03-01T14:30:00Z backup.tar
  rookeeper restore --check backup.tar.gz")]
#[command(group = clap::ArgGroup::new("target").required(true).args(["config", "data_dir", "check"]))]
#[expect(missing_docs, reason = "a doc comment would replace the help of the subcommand")]
pub struct Arguments {
    /// The archive to read, plain or compressed with gzip, or - for standard input.
    archive: PathBuf,

    #[command(flatten)]
    location: Location,

    /// Only verify the archive and load its data.
    #[arg(long, conflicts_with = "data_log_dir")]
    check: bool,

    /// Stop after this transaction.
    #[arg(long, value_parser = parse_zxid, conflicts_with = "time")]
    zxid: Option<Zxid>,

    /// Stop before the first transaction after this time, such as 2026-03-01T14:30:00Z.
    #[arg(long, value_parser = parse_time)]
    time: Option<i64>,

    /// The new epoch, above any that an old member has seen [default: the archive's + 10000].
    #[arg(long)]
    epoch: Option<u32>,
}

/// Restores or checks the archive.
pub fn run(arguments: &Arguments) -> Result<()> {
    let (config, dirs) = arguments.location.resolve()?;
    if let Some(config) = &config {
        // A relative dataDir that does not exist is created in the current directory.
        command::eprint_line(&format!("target: {}", config.dirs.data_dir.display()));
    }

    let point = arguments.zxid.map(RestorePoint::Zxid).or(arguments.time.map(RestorePoint::Time));
    tools::backup::restore(&Restore {
        archive: Some(arguments.archive.clone()).filter(|path| path.as_os_str() != "-"),
        dirs,
        members: config.as_ref().map(members),
        point: point.unwrap_or(RestorePoint::End),
        epoch: arguments.epoch,
        snapshot: config.map_or_else(SnapshotOptions::default, |config| SnapshotOptions {
            compression: config.snapshots.compression,
            digest: config.features.digest,
            last_zxid: config.snapshots.serialize_last_processed_zxid,
        }),
    })
}
