//! The check of `doctor` that loads the data as a start would.

use std::fs::File;
use std::io::ErrorKind;

use command::Suggestion;
use config::ServerConfig;
use formats::finding::{Finding, Kind};
use server::{DataDirectory, DryRun, Origin, Progress, ServerError, has_quorum_without_me};
use storage::Case;

use super::differences;
use super::report::Check;

const RESYNC: &str = "if `doctor` finds intact data on the other voters, restart this member, which \
    then gets the leader's; if not, and it still runs, first save its tree with `rookeeper export`";

pub(super) fn new_check(config: &ServerConfig) -> Check {
    Check::new("data", format!("data in {}", config.dirs.data_dir.display()))
}

pub(super) fn describe(config: &ServerConfig, data: &DryRun) -> Check {
    let mut check = new_check(config);
    check.findings.clone_from(&data.findings);
    check.findings.extend(differences::check_risks(data));
    check.findings.extend(check_ports(&data.ports_in_use).filter(|_| !data.is_in_use));
    check.findings.extend(check_history(config));
    check.findings.extend(check_autocreate(config, data));
    check.findings.extend(data.loss.as_ref().map(advise_resync));
    check.findings.extend(find_unreadable_locks(config));

    let DryRun { zxid, znodes, sessions, ephemerals, .. } = data;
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

/// Replaces the advice for an empty member, once the others are known to have a quorum. A restore
/// or a new database would only compete with their data.
pub(super) fn advise_joining(check: &mut Check) {
    let is_empty = |finding: &&mut Finding| finding.problem.contains(Case::Unformatted.what());
    for finding in check.findings.iter_mut().filter(is_empty) {
        finding.remedy =
            "start this member; the others have a quorum, and it gets their data".into();
    }
}

fn check_ports(in_use: &[String]) -> Option<Finding> {
    let problem = format!("{} is in use by a running server or another process", in_use.join(", "));
    let remedy = "stop it before this server starts";
    (!in_use.is_empty()).then(|| Finding::new(Kind::PortInUse, problem, remedy))
}

fn check_history(config: &ServerConfig) -> Option<Finding> {
    let problem = format!(
        "autopurge keeps only {} snapshots, so a few restarts can erase what `rookeeper undo` needs",
        config.purge.snap_retain_count
    );
    let is_short = config.purge.interval.is_some() && config.history.retention_ms.is_none();
    is_short.then(|| Finding::new(Kind::HistoryShort, problem, "set rookeeper.historyRetention=7d"))
}

/// A new ensemble needs the default for its first start, so the advice waits until there is data.
fn check_autocreate(config: &ServerConfig, data: &DryRun) -> Option<Finding> {
    let ensemble = config.ensemble.as_ref()?;
    let has_joined = data.epochs.current.is_some_and(|epoch| epoch > 0);
    let applies = config.snapshots.db_autocreate && has_joined && has_quorum_without_me(ensemble);

    let problem = "after a lost disk this member would look new, and with other such members it \
                   could found an empty ensemble";
    let remedy = "add db.autocreate=false to zoo.cfg on every member";
    applies.then(|| Finding::new(Kind::Autocreate, problem, remedy))
}

fn advise_resync(loss: &storage::Finding) -> Finding {
    let mut finding = Finding::of_message(Kind::DataDamaged, &loss.to_string());
    finding.remedy = format!("{RESYNC}; otherwise {}", finding.remedy);
    finding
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
