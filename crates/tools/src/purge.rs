//! `zkCleanup.sh`: removes old snapshots, and the logs that the remaining snapshots do not need.

use std::path::Path;
use std::time::UNIX_EPOCH;

use command::{
    ClosedOutput, CommandError, CommandResult, dates, eprint_if_terminal, eprint_line,
    on_closed_output, print_line,
};
use inspect::retention_file;
use storage::{HistoryRetention, Layout, RealDisk};

use crate::owner::become_owner;

const USAGE: &str = "Usage:
PurgeTxnLog dataLogDir [snapDir] -n count
\tdataLogDir -- path to the txn log directory
\tsnapDir -- path to the snapshot directory
\tcount -- the number of old snaps/logs you want to keep, value should be greater than or equal to 3";

/// The minimum number of snapshots to keep.
const COUNT_MIN: usize = 3;

/// Purges old files. The arguments are `dataLogDir [snapDir] -n count`. `configured` is the
/// retention of a `zoo.cfg`, which the server records only at its next start.
///
/// # Errors
/// Returns an error if the arguments are invalid or the purge fails.
pub fn purge(arguments: &[String], configured: Option<HistoryRetention>) -> CommandResult {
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
