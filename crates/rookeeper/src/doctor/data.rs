//! The check of `doctor` that loads the data as a start would.

use std::fs::File;
use std::io::ErrorKind;

use command::Suggestion;
use config::ServerConfig;
use formats::finding::{Finding, Kind};
use server::{DataDirectory, DoctorReport, Origin, Progress, ServerError};

use super::report::Check;

pub(super) fn new_check(config: &ServerConfig) -> Check {
    Check::new("data", format!("data in {}", config.dirs.data_dir.display()))
}

pub(super) fn describe(config: &ServerConfig, data: &DoctorReport) -> Check {
    let mut check = new_check(config);
    check.findings.clone_from(&data.findings);
    check.findings.extend(find_unreadable_locks(config));

    let DoctorReport { zxid, znodes, sessions, ephemerals, .. } = data;
    check.fact(match data.origin {
        Origin::FirstStart => "empty; the server creates a new database".to_owned(),
        Origin::Unformatted => "no database; the server gets a snapshot from the leader".to_owned(),
        Origin::Snapshot(_) | Origin::LogOnly => {
            format!("{znodes} znodes as of {zxid}, {sessions} sessions, {ephemerals} ephemerals")
        }
    });

    if let (Some(accepted), Some(current)) = (data.epochs.accepted, data.epochs.current) {
        check.details.push(format!("currentEpoch {current}, acceptedEpoch {accepted}"));
    }
    check.facts.extend(data.ensemble_id.map(|id| format!("ensemble id {id}")));
    check.facts.extend(config.snapshots.snap_count.and_then(|it| describe_snap_count(it, *znodes)));
    check
}

/// What an explicit `snapCount` costs, if the tree has more znodes than that.
fn describe_snap_count(snap_count: u32, znodes: usize) -> Option<String> {
    // The threshold is random, between half of the setting and all of it.
    let interval = (snap_count as usize * 3).div_ceil(4);
    (znodes > snap_count as usize).then(|| {
        format!(
            "with snapCount={snap_count}, snapshots save about {} znodes for each write; without \
             it, writes are faster, but the newest snapshot is older",
            znodes / interval
        )
    })
}

/// The finding for a start that would fail.
pub(super) fn explain_refusal(config: &ServerConfig, error: &ServerError) -> Vec<Finding> {
    let refusal = Finding::of_message(Kind::StartRefused, &error.to_string());
    let ServerError::Storage(storage::Error::Refused(damage)) = error else { return vec![refusal] };

    // This comes first, because the other remedy stops the server.
    advise_rescue(config, damage).into_iter().chain([refusal]).collect()
}

/// A server that still runs has its whole tree in memory, whatever has happened to its files.
fn advise_rescue(config: &ServerConfig, damage: &storage::Finding) -> Option<Finding> {
    let dirs = config.dirs.options();
    if !damage.case.is_loss() || !DataDirectory::is_in_use(&dirs) {
        return None;
    }

    let address = cli::common::local::listen_address(config, false).to_string();
    let export = Suggestion::new("rookeeper export / tree.json --server").arg(address);
    let mut remedy = format!("save the znodes with `{export}`, and --auth if needed");

    // Rookeeper replaces an emptied log with a snapshot (C-141). A removed one that is still open
    // would be written again, with its damage.
    if !DataDirectory::is_used_by_java(&dirs) && damage.file.is_file() {
        let copy = Suggestion::new("cp").arg(damage.file.display()).arg(dirs.data_dir.display());
        let empty = Suggestion::new("truncate -s 0").arg(damage.file.display());
        remedy += &format!(
            "\nthen run `{copy} && {empty}`; within seconds the server writes a new snapshot\n\
             run `doctor` again before you stop it"
        );
    }

    let problem =
        "do not stop the running server: its files are damaged, but its tree is in memory";
    Some(Finding::new(Kind::DataDamaged, problem, remedy))
}

/// A server starts without a lock file that it cannot open, such as one that root has left.
fn find_unreadable_locks(config: &ServerConfig) -> Vec<Finding> {
    let mut dirs = vec![&config.dirs.data_dir, &config.dirs.data_log_dir];
    dirs.dedup();

    dirs.into_iter()
        .map(|dir| dir.join("version-2/rookeeper.lock"))
        .filter(|path| File::open(path).is_err_and(|it| it.kind() == ErrorKind::PermissionDenied))
        .map(|path| {
            let problem =
                format!("cannot open {}, so a second server may not be refused", path.display());
            Finding::new(Kind::LockUnreadable, problem, "chown it to the server's user")
        })
        .collect()
}

/// Loads the data, with a progress line on a terminal, since a large database takes long to read.
pub(crate) fn with_progress<T>(load: impl FnOnce(&mut dyn FnMut(Progress)) -> T) -> T {
    let mut line = command::Progress::message();
    load(&mut |progress| {
        line.set_label(match progress {
            Progress::Snapshot { read, of } => format!("  snapshot: {}%", read * 100 / of.max(1)),
            Progress::Log { txns, .. } => format!("  log: {txns} transactions"),
            Progress::Saving { written } => format!("  new snapshot: {written} bytes"),
        });
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snap_count_has_a_cost_only_on_a_large_tree() {
        assert_eq!(describe_snap_count(100_000, 100_000), None);
        let cost = describe_snap_count(100_000, 1_000_000).unwrap();
        assert!(cost.contains("about 13 znodes for each write"), "{cost}");
    }
}
