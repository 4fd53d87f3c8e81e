//! `rookeeper purge` and `zkCleanup.sh`: remove old snapshots, and the logs that only those need.

use std::path::Path;
use std::process::ExitCode;
use std::time::UNIX_EPOCH;

use command::{
    ClosedOutput, CommandError, CommandResult, dates, eprint_if_terminal, eprint_line,
    on_closed_output, print_line,
};
use inspect::retention_file;
use storage::{HistoryRetention, Layout, RealDisk};

use crate::common::output::exit_like_apache;
use crate::common::owner::become_owner;
use crate::common::server_config::{configure_existing, take_config};

const USAGE: &str = "Usage:
PurgeTxnLog dataLogDir [snapDir] -n count
\tdataLogDir -- path to the txn log directory
\tsnapDir -- path to the snapshot directory
\tcount -- the number of old snaps/logs you want to keep, value should be greater than or equal to 3";

/// The minimum number of snapshots to keep.
const COUNT_MIN: usize = 3;

/// Remove old logs and snapshots, as zkCleanup.sh does.
///
/// Keeps the newest COUNT snapshots, at least 3, and the logs that they need. It also keeps
/// what the server's rookeeper.historyRetention needs.
#[derive(clap::Args)]
#[command(override_usage = "rookeeper purge (--config ZOO.CFG | DATA_LOG_DIR [DATA_DIR]) -n COUNT")]
#[command(after_help = "Example:\n  rookeeper purge /var/lib/zookeeper -n 3")]
pub struct Arguments {
    /// The server's zoo.cfg, which names its directories.
    #[arg(long, value_name = "ZOO.CFG")]
    config: Option<String>,

    /// The directories, unless --config names them, and -n COUNT.
    #[arg(value_name = "ARGUMENTS", trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        Ok(exit_like_apache(resolve_and_purge(&self)))
    }
}

/// Takes the directories from a `zoo.cfg`, or as `zkCleanup.sh` does.
fn resolve_and_purge(arguments: &Arguments) -> CommandResult {
    let mut words = arguments.words.clone();
    let Some(file) = take_config(arguments.config.as_deref(), &mut words)? else {
        return purge(&words, None);
    };
    if !matches!(words.as_slice(), [option, _] if option == "-n") {
        return Err(CommandError::usage("with --config, pass -n COUNT and no directory"));
    }

    let config = configure_existing(&[file])?;
    let bytes_max = config.history.retention_bytes_max;
    let retention = config.history.retention_ms.map(|it| retention_file::from_now(it, bytes_max));

    let dirs = config.dirs.options();
    let dirs = [dirs.data_log_dir, dirs.data_dir].map(|dir| dir.display().to_string());
    purge(&[dirs.to_vec(), words].concat(), retention)
}

/// Purges old files. The arguments are `dataLogDir [snapDir] -n count`. `configured` is the
/// retention of a `zoo.cfg`, which the server records only at its next start.
fn purge(arguments: &[String], configured: Option<HistoryRetention>) -> CommandResult {
    let (log_dir, snap_dir, option, count) = match arguments {
        [dir, option, count] => (dir, dir, option, count),
        [log_dir, snap_dir, option, count] => (log_dir, snap_dir, option, count),
        _ => return Err(usage_error("")),
    };
    for dir in [log_dir, snap_dir] {
        if !Path::new(dir).exists() {
            let path = std::path::absolute(dir).unwrap_or_default();
            return Err(usage_error(&format!("Path '{}' does not exist. ", path.display())));
        }
    }

    let count: usize = count
        .parse()
        .map_err(|_| usage_error(&format!("'{count}' can not be parsed to integer.")))?;
    if count < COUNT_MIN {
        return Err(usage_error("count should be greater than or equal to 3"));
    }
    if option != "-n" {
        return Err(usage_error(""));
    }

    if !Path::new(snap_dir).join("version-2").exists() {
        eprint_line(&format!(
            "warning: {snap_dir} has no version-2 directory; name dataDir itself"
        ));
    }

    on_closed_output(ClosedOutput::Continue);
    remove_old_files(Path::new(snap_dir), Path::new(log_dir), count, configured)
}

fn remove_old_files(
    data_dir: &Path,
    data_log_dir: &Path,
    count: usize,
    configured: Option<HistoryRetention>,
) -> CommandResult {
    let recorded = retention_file::read(data_dir).map_err(CommandError::new)?;
    let history = recorded.into_iter().chain(configured).min_by_key(|it| it.since_ms);

    // A purge creates no file, so it calls for no `chown`.
    become_owner(data_dir, data_log_dir).map_err(CommandError::new)?;

    let layout = Layout::new(data_dir, data_log_dir);
    let removed = storage::purge_keeping(&RealDisk, &layout, count, history, &mut |path| {
        let changed = path.metadata().and_then(|metadata| metadata.modified());
        let changed = changed.ok().and_then(|changed| changed.duration_since(UNIX_EPOCH).ok());
        let ms = changed.map_or(0, |changed| i64::try_from(changed.as_millis()).unwrap_or(0));
        print_line(&format!("Removing file: {}\t{}", dates::medium(ms), path.display()));
    })
    .map_err(CommandError::new)?;

    let has_more_than_count = || {
        storage::valid_snapshots(&RealDisk, &layout.snap_dir, count.saturating_add(1))
            .is_ok_and(|kept| kept.len() > count)
    };
    if history.is_some() && has_more_than_count() {
        let mut advice = retention_file::override_advice(data_dir);
        if configured.is_some() {
            advice += ", and name the directories in place of --config";
        }

        if removed.is_empty() {
            eprint_line(&format!(
                "nothing was removed: rookeeper.historyRetention keeps all files; {advice}"
            ));
        } else {
            // A cron job would mail this line after every ordinary purge.
            eprint_if_terminal(&format!("rookeeper.historyRetention keeps more files; {advice}"));
        }
    }
    Ok(())
}

fn usage_error(message: &str) -> CommandError {
    if !message.is_empty() {
        eprint_line(message);
    }
    print_line(USAGE);
    CommandError::new("")
}
