//! `rookeeper restore`.

use std::path::PathBuf;
use std::process::ExitCode;

use command::{CommandError, CommandResult, eprint_line};
use config::running;
use inspect::Result;
use inspect::backup::Restore;
use inspect::backup::archive::{Members, open_raw, parse_time, parse_zxid};
use rookeeper_client::Zxid;
use storage::{RestorePoint, SnapshotOptions};

use super::backup::members;
use crate::common::output::StderrObserver;
use crate::common::owner::become_owner;
use crate::common::server_config::Location;

/// Build a data directory from an archive of `rookeeper backup`.
///
/// Stop all members, and run it with the same archive and options on each. The restored data has no
/// sessions and no ephemeral znodes. If the command fails, nothing has changed.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper restore --config conf/zoo.cfg backup.tar
  rookeeper restore --data-dir /var/lib/zookeeper --time 2026-03-01T14:30:00Z backup.tar
  rookeeper restore --check backup.tar.gz")]
#[command(group = clap::ArgGroup::new("target").required(true).args(["config", "data_dir", "check"]))]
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

    /// Do not check that the election ports of the other members are closed.
    ///
    /// Use this if a proxy accepts connections for them, or if they have already been restored.
    #[arg(long, conflicts_with = "check")]
    no_probe: bool,
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        let failed = |it| CommandError::new(format!("restore failed, and changed nothing: {it}"));
        restore(&self).map_err(failed)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The restored data has the highest epoch, so it would replace theirs at the next election.
fn check_others_are_stopped(running: &[String]) -> Result<()> {
    if running.is_empty() {
        return Ok(());
    }

    Err(format!(
        "still running: {}; to replace the data of all members, stop them first; to repair only \
         this one, start it without data, and it gets theirs",
        running.join(", ")
    ))
}

/// Restores or checks the archive.
fn restore(arguments: &Arguments) -> Result<()> {
    let (config, dirs) = arguments.location.resolve()?;
    if let Some(config) = &config {
        // A relative dataDir that does not exist is created in the current directory.
        eprint_line(&format!("target: {}", config.dirs.data_dir.display()));
    }

    // Without a configuration, the directory's record names the members, or else the archive does.
    let data_dir = dirs.as_ref().filter(|_| !arguments.no_probe).map(|it| it.data_dir.clone());
    let running = match (&data_dir, &config) {
        (None, _) => Some(Vec::new()),
        (Some(_), Some(config)) => {
            Some(config.ensemble.iter().flat_map(running::find_members).collect())
        }
        (Some(dir), None) => running::find_recorded(dir, None).map_err(|it| it.to_string())?,
    };
    check_others_are_stopped(running.as_deref().unwrap_or_default())?;
    let check_source =
        move |members: &Members| match data_dir.as_ref().filter(|_| running.is_none()) {
            Some(dir) => {
                check_others_are_stopped(&running::find_listed(dir, None, &members.to_lines()))
            }
            None => Ok(()),
        };

    // The archive is opened first, because only root may be able to read it.
    let is_stdin = arguments.archive.as_os_str() == "-";
    let input = open_raw((!is_stdin).then_some(&arguments.archive))?;
    let advice = match &dirs {
        Some(dirs) => become_owner(&dirs.data_dir, &dirs.data_log_dir)?,
        None => None,
    };

    let point = arguments.zxid.map(RestorePoint::Zxid).or(arguments.time.map(RestorePoint::Time));
    let restore = Restore {
        dirs,
        members: config.as_ref().map(members),
        check_source: Box::new(check_source),
        point: point.unwrap_or(RestorePoint::End),
        epoch: arguments.epoch,
        snapshot: config.map_or_else(SnapshotOptions::default, |config| SnapshotOptions {
            compression: config.snapshots.compression,
            digest: config.features.digest,
            last_zxid: config.snapshots.serialize_last_processed_zxid,
        }),
    };
    let summary = inspect::backup::restore(&restore, input, &StderrObserver)?;

    if let Some(advice) = advice {
        eprint_line(&advice);
    }
    let done =
        if arguments.check { "the archive is intact, and would restore" } else { "restored" };
    eprint_line(&format!("{done} {summary}"));
    Ok(())
}
