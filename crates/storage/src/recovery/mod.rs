//! Crash recovery: loads the newest usable snapshot, then replays the log after it.
//!
//! The table in [`Case`] defines what each state of the files means; this module only recognizes
//! the states. When in doubt it refuses to start: a stopped server can be repaired, but a silently
//! dropped committed transaction cannot.
//!
//! Java's log does not record where the last fsync ended, but the [`Watermark`] does. Entries
//! before the watermark may have been acknowledged, so their corruption or loss refuses the start.
//! A damaged tail after it counts as a torn write and is truncated. A log that Java wrote has no
//! watermark. As in Java, a missing end then counts as a torn write, and a bad checksum as
//! corruption.
//!
//! A copy of a running server's directory has a watermark that is newer than its log. If the
//! watermark file is known to be a copy, a standalone server accepts a log that ends early (C-131).
//! A member does so only on request, because its vote would stand for transactions that it lacks.
//! Logs that a power cut has emptied under `forceSync=no` are treated alike.

mod remains;
mod repair;
mod replay;
mod scan;

use std::path::{Path, PathBuf};

use base::{SessionId, Zxid, mutant};
use tree::Tree;
use wire::{OpCode, Txn, TxnHeader};

use crate::disk::Disk;
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::finding::{Case, Finding, Verdict};
use crate::layout::Layout;
use crate::log::Watermark;
use crate::retention::HistoryRetention;
use crate::snapshot::{Candidate, SnapshotOptions, load_snapshot};
use crate::staging::{finish_install, is_staged};
pub use remains::Remains;
pub use replay::LogTail;
use replay::{LogOrder, Replay};
use scan::DirectoryScan;
pub(crate) use scan::{find_unsynced_empty_logs, is_empty_marker};

/// The timeout of a session that is known only from its ephemerals, in milliseconds.
const UNKNOWN_TIMEOUT_MS: i32 = 10_000;

/// Options for recovery.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryOptions {
    /// Options for the tree.
    pub tree: tree::Options,
    /// Options for the snapshot that recovery writes if there is none.
    pub snapshot: SnapshotOptions,
    /// Whether a log without a snapshot is replayed onto an empty tree (`snapshot.trust.empty`).
    pub trust_empty: bool,
    /// Whether an empty directory is a new database (`db.autocreate`).
    pub db_autocreate: bool,
    /// Whether the server is an ensemble member, whose vote depends on its epoch files.
    pub is_member: bool,
    /// Whether the log is fsynced (`forceSync`).
    pub force_sync: bool,
    /// Whether a member accepts a live copy or the loss of unsynced logs, as a standalone server
    /// does.
    pub accepts_live_copy: bool,
    /// The maximum number of trailing log entries to return, for synchronizing learners.
    pub tail_entries_max: usize,
    /// The maximum total size of those entries, in bytes.
    pub tail_bytes_max: usize,
    /// Whether a running server is reloading its files. Staged snapshots are then kept, because one
    /// may be in use.
    pub is_running: bool,
    /// With `autopurge`, the number of snapshots to retain. A start then purges before its first
    /// write, which may need the space.
    pub purge_retain: Option<usize>,
    /// What that purge keeps in addition.
    pub purge_history: Option<HistoryRetention>,
}

impl Default for RecoveryOptions {
    fn default() -> RecoveryOptions {
        RecoveryOptions {
            tree: tree::Options::default(),
            snapshot: SnapshotOptions::default(),
            trust_empty: false,
            db_autocreate: true,
            is_member: false,
            force_sync: true,
            accepts_live_copy: false,
            tail_entries_max: 0,
            tail_bytes_max: usize::MAX,
            is_running: false,
            purge_retain: None,
            purge_history: None,
        }
    }
}

/// The progress of a recovery, for reporting on large databases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// A snapshot is being loaded.
    Snapshot {
        /// Bytes of the file read.
        read: u64,
        /// The file's length in bytes.
        of: u64,
    },
    /// Log files are being replayed.
    Log {
        /// Transactions replayed.
        txns: u64,
        /// The zxid of the last one.
        zxid: Zxid,
    },
    /// The recovered tree is being written as a snapshot.
    Saving {
        /// Bytes of the file written.
        written: u64,
    },
}

/// The source of the recovered state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A snapshot and the log after it.
    Snapshot(Zxid),
    /// A new, empty database. `snapshot.0` is durable.
    FirstStart,
    /// The log alone (`snapshot.trust.empty`).
    LogOnly,
    /// No data, and no permission to start a new database (`db.autocreate`). The server must not
    /// vote until it has received data from a leader. Java reports zxid -1 in this state.
    Unformatted,
}

/// The content of the epoch files, which only ensemble members use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Epochs {
    /// The newest epoch that this server has accepted from a leader (`acceptedEpoch`).
    pub accepted: Option<i64>,
    /// The epoch of the last leader that this server synchronized with (`currentEpoch`).
    pub current: Option<i64>,
}

/// A recovered database.
pub struct Recovered {
    /// The tree, as of the last transaction.
    pub tree: Tree,
    /// The source of the tree.
    pub origin: Origin,
    /// The number of transactions replayed after the snapshot. They count toward the next snapshot.
    pub replayed_txns: u64,
    /// Their size in the log, in bytes.
    pub replayed_bytes: u64,
    /// The epoch files.
    pub epochs: Epochs,
    /// What the files still show, if a member starts without them.
    pub remains: Option<Remains>,
    /// The last entries of the log.
    pub log_tail: LogTail,
    /// All cases that were found. Those with the verdict [`Warn`](Verdict::Warn) should be logged.
    pub findings: Vec<Finding>,
    /// The files that were [purged](RecoveryOptions::purge_retain), or why that failed.
    pub purged: Result<Vec<PathBuf>, Error>,
}

impl Recovered {
    /// The findings to log as warnings, one line each.
    pub fn warnings(&self) -> impl Iterator<Item = &Finding> {
        let is_warning = |finding: &&Finding| finding.case.verdict() == Verdict::Warn;
        self.findings.iter().filter(is_warning)
    }
}

/// Returns an empty tree and the stored epochs, for an ensemble member whose files are missing or
/// cannot be trusted. Removes unfinished files of earlier runs and changes nothing else.
///
/// # Errors
/// Returns an error if the disk fails.
pub(crate) fn start_empty(
    disk: &dyn Disk,
    layout: &Layout,
    tree: tree::Options,
    refusal: &Finding,
) -> Result<Recovered, Error> {
    let scan = DirectoryScan::run(disk, layout)?;
    let remains = Remains::read(disk, layout, &scan, refusal)?;
    scan.remove_unfinished(disk)?;

    let (epochs, findings) = scan::epochs(disk, layout, Zxid::ZERO)?;
    Ok(Recovered {
        tree: Tree::new(tree),
        origin: Origin::Unformatted,
        replayed_txns: 0,
        replayed_bytes: 0,
        epochs,
        remains: Some(remains),
        log_tail: LogTail::default(),
        findings,
        purged: Ok(Vec::new()),
    })
}

/// Recovers the database in the directories. A new database is durable when this returns.
///
/// First completes the installation of a leader's snapshot, if one was interrupted after its commit
/// point. Nothing else is changed until it is certain that the server may start. Then unfinished
/// files of earlier runs are removed, and an `initialize` marker that has served its purpose.
///
/// # Errors
/// Returns [`Error::Refused`] with the matching case, or an I/O error.
pub fn recover(
    disk: &dyn Disk,
    layout: &Layout,
    options: &RecoveryOptions,
    progress: &mut dyn FnMut(Progress),
) -> Result<Recovered, Error> {
    finish_install(disk, layout)?;

    // `doctor` runs beside a server. Read after the listing, the watermarks could name a newer log,
    // which would look lost. Their errors count only if there is a database to recover.
    let log_watermark = Watermark::read_with_origin(disk, &layout.log_dir);
    let snapshot_watermark = Watermark::read(disk, &layout.snap_dir);
    let mut scan = DirectoryScan::run(disk, layout)?;
    if options.is_running {
        scan.unfinished.retain(|path| !is_staged(path));
    }

    // If the operator asks for a new database, the watermarks of the old one do not count.
    let (log_watermark, snapshot_watermark) = if scan.is_initialize_requested() {
        (None, None)
    } else {
        (log_watermark?, snapshot_watermark?)
    };
    let watermark = log_watermark.map(|(watermark, _)| watermark);
    let is_copy = log_watermark.is_some_and(|(_, is_copy)| is_copy);
    mutant!(LiveCopyRefused, let is_copy = false);
    mutant!(DamageTakenForCopy, let is_copy = true);

    // The log directory was copied first, or the copy is meant to hold only the snapshots.
    let may_lack_log = is_copy
        && !options.is_member
        && (!scan.logs.is_empty() || layout.log_dir == layout.snap_dir);
    let absent_log = match scan.check_log_present(layout, snapshot_watermark) {
        Err(Error::Refused(finding)) if may_lack_log => Some(finding),
        checked => checked.map(|()| None)?,
    };

    let mut recovery = Recovery {
        disk,
        layout,
        options,
        findings: scan.findings.clone(),
        skipped: Vec::new(),
        io_error: None,
        missing_acls: Vec::new(),
        loaded: None,
    };
    let (tree, digest, origin) = recovery.load_base(&scan, progress)?;

    let starts_anywhere = origin == Origin::LogOnly;
    let mut replay = Replay::new(tree, digest, starts_anywhere, options);
    replay.may_end_early = is_copy;
    let replayed = recovery.replay(&scan, watermark, &mut replay, progress);
    // Prefer the I/O error: the missing transactions may be in the snapshot that could not be read.
    replayed.map_err(|error| recovery.io_error.take().unwrap_or(error))?;

    if let Some(absent) = absent_log
        && !recovery.is_short_copy()
    {
        let zxid = Some(replay.last());
        let detail = "this log was not copied".to_owned();
        recovery.findings.push(Finding { case: Case::LiveCopy, zxid, detail, ..*absent });
    }

    recovery.finish(&scan, replay, origin)
}

struct Recovery<'a> {
    disk: &'a dyn Disk,
    layout: &'a Layout,
    options: &'a RecoveryOptions,
    findings: Vec<Finding>,
    /// The snapshots that could not be loaded, newest first.
    skipped: Vec<Finding>,
    /// The first I/O error from reading a snapshot. It is reported instead of data loss, because a
    /// retry may succeed.
    io_error: Option<Error>,
    /// Nodes whose ACL is missing from the loaded snapshot.
    missing_acls: Vec<String>,
    /// The snapshot that was loaded.
    loaded: Option<PathBuf>,
}

/// The digest that a snapshot records, and the zxid that it belongs to.
type KnownDigest = Option<(Zxid, u64)>;

impl Recovery<'_> {
    /// Returns the state to replay the log onto: the newest loadable snapshot, or an empty tree.
    fn load_base(
        &mut self,
        scan: &DirectoryScan,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(Tree, KnownDigest, Origin), Error> {
        for (index, candidate) in scan.snapshots.iter().enumerate() {
            let file = &candidate.file;
            if candidate.is_invalid() {
                self.skip_snapshot(Case::SnapshotCutShort, &file.path, file.zxid, String::new());
                continue;
            }

            let mut report = |read| progress(Progress::Snapshot { read, of: file.bytes });
            match load_snapshot(self.disk, file, self.options.tree, &mut report) {
                Ok(loaded) => {
                    self.missing_acls = loaded.missing_acls;
                    self.loaded = Some(file.path.clone());
                    self.report_unreadable(&scan.snapshots[index + 1..]);
                    return Ok((loaded.tree, loaded.digest, Origin::Snapshot(file.zxid)));
                }
                Err(Error::DamagedSnapshot { offset, what, .. }) => {
                    let detail = format!("at offset {offset} of its content, {what}");
                    self.skip_snapshot(Case::SnapshotDamaged, &file.path, file.zxid, detail);
                }
                Err(error @ Error::Io { .. }) => {
                    let detail = error.to_string();
                    self.skip_snapshot(Case::SnapshotUnreadable, &file.path, file.zxid, detail);
                    self.io_error.get_or_insert(error);
                }
                Err(other) => return Err(other),
            }
        }

        if let Some(error) = self.io_error.take() {
            return Err(error);
        }
        let origin = self.origin_without_snapshot(scan)?;
        Ok((Tree::new(self.options.tree), None, origin))
    }

    /// Warns of the unreadable ones among snapshots that this start does not need.
    fn report_unreadable(&mut self, older: &[Candidate]) {
        self.findings.extend(older.iter().filter_map(|candidate| {
            let detail = candidate.error()?.to_string();
            let file = candidate.file.path.clone();
            Some(Finding { case: Case::SnapshotUnreadable, file, offset: None, zxid: None, detail })
        }));
    }

    /// Replays the log onto the base state.
    fn replay(
        &mut self,
        scan: &DirectoryScan,
        watermark: Option<Watermark>,
        replay: &mut Replay,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let unsynced = match self.options.force_sync {
            true => &[],
            false => find_unsynced_empty_logs(self.disk, self.layout, &scan.logs, watermark)?,
        };

        for log in scan.logs_from(replay.last()) {
            replay.files.push(*log);
            let path = self.layout.log(*log);
            let position = match watermark {
                _ if !scan.is_newest(*log) => LogOrder::Earlier,
                Some(watermark)
                    if watermark.log == *log && watermark.matches_log(self.disk, &path)? =>
                {
                    LogOrder::Newest { durable_bytes: Some(watermark.bytes) }
                }
                _ => LogOrder::Newest { durable_bytes: None },
            };

            match replay.replay_file(self.disk, &path, position, progress) {
                Err(Error::Refused(finding)) if unsynced.contains(log) => {
                    self.drop_unsynced(*finding, unsynced, replay);
                    break;
                }
                replayed => replayed?,
            }
        }

        mutant!(LostEndOverlooked, return Ok(()));
        let Some(watermark) = watermark.filter(|watermark| watermark.last > replay.last()) else {
            return Ok(());
        };

        // The missing transactions were durable, so they may have been acknowledged.
        let path = self.layout.log(watermark.log);
        if !replay.may_end_early {
            return Err(replay.lost_finding(Case::SyncedLost, &path, watermark.last).into());
        }
        self.findings.push(replay.lost_finding(Case::LiveCopy, &path, watermark.last));
        Ok(())
    }

    /// Gives up the `unsynced` logs, of which one has lost its header or follows a gap.
    fn drop_unsynced(&mut self, refusal: Finding, unsynced: &[Zxid], replay: &mut Replay) {
        replay.files.pop();
        let lost = unsynced.iter().filter(|log| !replay.files.contains(log));
        replay.empty_files.extend(lost.map(|log| self.layout.log(*log)));
        self.findings.push(Finding { case: Case::UnsyncedLost, ..refusal });
    }

    fn is_short_copy(&self) -> bool {
        self.findings.iter().any(|finding| finding.case == Case::LiveCopy)
    }

    /// Refuses a member's live copy or unsynced log, which ends at `last`. The member's vote would
    /// stand for transactions that it lacks.
    fn refuse_short_log(&self, last: Zxid) -> Result<(), Error> {
        mutant!(ShortCopyVotes, return Ok(()));
        if self.options.accepts_live_copy {
            return Ok(());
        }

        for finding in &self.findings {
            let case = match finding.case {
                Case::LiveCopy => Case::SyncedLost,
                Case::UnsyncedLost => Case::UnsyncedMember,
                _ => continue,
            };
            return Err(Finding { case, zxid: Some(last), ..finding.clone() }.into());
        }
        Ok(())
    }

    fn skip_snapshot(&mut self, case: Case, file: &Path, zxid: Zxid, detail: String) {
        let finding = Finding { case, file: file.to_owned(), offset: None, zxid: None, detail };
        self.findings.push(finding.clone());
        self.skipped.push(Finding { case: Case::SnapshotBeyondLog, zxid: Some(zxid), ..finding });
    }

    fn origin_without_snapshot(&mut self, scan: &DirectoryScan) -> Result<Origin, Error> {
        let has_history = scan.has_history(self.disk, self.layout)?;
        let (case, origin) = match (self.skipped.first(), has_history) {
            // Only `snapshot.0` is known to hold no transaction.
            (Some(newest), _) if newest.zxid != Some(Zxid::ZERO) => {
                (Case::NoValidSnapshot, Origin::FirstStart)
            }
            (Some(_), true) => (Case::NoValidSnapshot, Origin::FirstStart),
            (None, true) if self.options.trust_empty => (Case::TrustedEmpty, Origin::LogOnly),
            (None, true) => (Case::LogWithoutSnapshot, Origin::LogOnly),
            (Some(_), false) => (Case::FirstStartAgain, Origin::FirstStart),
            (None, false) if !scan.logs.is_empty() => (Case::FirstStartAgain, Origin::FirstStart),
            (None, false) if !scan.markers.is_empty() => {
                (Case::FirstStartMarked, Origin::FirstStart)
            }
            (None, false) if self.options.db_autocreate => (Case::FirstStart, Origin::FirstStart),
            (None, false) => (Case::Unformatted, Origin::Unformatted),
        };

        self.report_case(case, scan)?;
        Ok(origin)
    }

    /// Records a case that concerns the whole directory, or fails if its verdict is to refuse.
    fn report_case(&mut self, case: Case, scan: &DirectoryScan) -> Result<(), Error> {
        let file = match case {
            Case::LogWithoutSnapshot | Case::TrustedEmpty => {
                scan.logs.last().map(|newest| self.layout.log(*newest))
            }
            _ => scan.snapshots.first().map(|newest| newest.file.path.clone()),
        };
        let file = file.unwrap_or_else(|| self.layout.snap_dir.clone());
        let finding = Finding { case, file, offset: None, zxid: None, detail: String::new() };

        if case.verdict() == Verdict::Refuse {
            return Err(finding.into());
        }
        self.findings.push(finding);
        Ok(())
    }

    /// Makes the last checks, and only then repairs the files for the start.
    fn finish(
        mut self,
        scan: &DirectoryScan,
        mut replay: Replay,
        origin: Origin,
    ) -> Result<Recovered, Error> {
        self.check_skipped_snapshots(&replay)?;

        let (mut epochs, found) = scan::epochs(self.disk, self.layout, replay.last())?;
        if self.options.is_member {
            self.check_epochs(scan, origin, &mut epochs, &found)?;
            self.refuse_short_log(replay.last())?;
        }
        self.findings.extend(found);

        if let Origin::Snapshot(_) = origin {
            let case = match replay.txns {
                0 => Case::SnapshotOnly,
                _ => Case::SnapshotAndLog,
            };
            self.report_case(case, scan)?;
        }

        // Free space before the first write, because the disk may be full.
        scan.remove_unfinished(self.disk)?;
        let purged = self.purge();

        if self.is_short_copy() {
            // The watermarks describe the original's log, which is longer.
            self.layout.remove_watermarks(self.disk)?;
        }
        self.make_durable(&replay)?;
        self.remove_empty_logs(&replay)?;

        self.findings.extend(replay.findings());
        self.findings.extend(self.acl_lost(&replay.tree));
        self.findings.extend(self.ttl_off(&replay.tree));

        restore_missing_sessions(&mut replay.tree);
        self.ensure_snapshot(&mut replay.tree, origin)?;
        self.layout.record_newest_log(self.disk);

        // Remove the `initialize` markers last, once the new database is durable. A member needs
        // an empty one until it serves.
        let is_needed = |marker| self.options.is_member && is_empty_marker(self.disk, marker);
        for marker in scan.markers.iter().filter(|marker| !is_needed(marker)) {
            self.disk.remove(marker).map_err(Error::io("remove", marker))?;
        }

        Ok(Recovered {
            origin,
            replayed_txns: replay.txns,
            replayed_bytes: replay.bytes,
            epochs,
            remains: None,
            log_tail: replay.log_tail,
            findings: self.findings,
            purged,
            tree: replay.tree,
        })
    }

    /// Fails unless the log covers every snapshot that could not be loaded. The name of a snapshot
    /// proves that this server had reached its zxid, and Java's log has a hole before one that came
    /// from a leader.
    fn check_skipped_snapshots(&mut self, replay: &Replay) -> Result<(), Error> {
        let is_uncovered =
            |finding: &&Finding| finding.zxid.is_some_and(|it| !replay.has_passed(it));
        let Some(finding) = self.skipped.iter().find(is_uncovered) else { return Ok(()) };
        Err(self.io_error.take().unwrap_or_else(|| finding.clone().into()))
    }

    /// Checks the epoch files of an ensemble member. Votes compare epochs first, so a member with
    /// an epoch but no history could win the election and erase the data of the others (C-044).
    fn check_epochs(
        &mut self,
        scan: &DirectoryScan,
        origin: Origin,
        epochs: &mut Epochs,
        found: &[Finding],
    ) -> Result<(), Error> {
        if let Some(finding) = found.iter().find(|finding| finding.case == Case::EpochUnreadable) {
            return Err(Finding { case: Case::EpochLost, ..finding.clone() }.into());
        }

        if origin == Origin::FirstStart && epochs.current > Some(0) {
            if scan.markers.is_empty() {
                return self.report_case(Case::OnlyEpochs, scan);
            }

            // The operator initialized this member, but maybe not the others. It rejoins as a new
            // member that still honors `acceptedEpoch`.
            EpochFile::Current.write(self.disk, self.layout, 0)?;
            epochs.current = Some(0);
        }
        Ok(())
    }

    /// Reports the nodes that deny all access because neither snapshot nor log has their ACL.
    fn acl_lost(&self, tree: &Tree) -> Option<Finding> {
        let is_closed = |path: &&String| {
            tree.node(path).is_some_and(|node| node.acl()[..] == tree::deny_all_acl())
        };
        let lost: Vec<&str> =
            self.missing_acls.iter().filter(is_closed).map(String::as_str).collect();

        self.finding_for_nodes(Case::AclLost, &lost)
    }

    /// Reports TTL nodes that this server treats as ephemerals because extended types are off
    /// (C-033).
    fn ttl_off(&self, tree: &Tree) -> Option<Finding> {
        let owners = tree.ephemeral_owners().filter(|owner| tree::is_ttl_owner(*owner));
        let paths: Vec<String> = owners.flat_map(|owner| tree.ephemerals(owner)).collect();

        self.finding_for_nodes(Case::TtlOff, &paths)
    }

    /// A finding that names the first of `paths` and counts the others, if there are any paths.
    fn finding_for_nodes(&self, case: Case, paths: &[impl AsRef<str>]) -> Option<Finding> {
        let detail = match paths {
            [] => return None,
            [path] => path.as_ref().to_owned(),
            [path, others @ ..] => format!("{} and {} more", path.as_ref(), others.len()),
        };

        let file = self.layout.snap_dir.clone();
        Some(Finding { case, file, offset: None, zxid: None, detail })
    }
}

/// Recreates the unknown sessions that own ephemerals, so that they expire through a transaction
/// that all members apply.
///
/// A fuzzy snapshot from Java can hold such nodes, and a disk can lose a createSession together
/// with the end of an epoch. Java's leader deletes them without a transaction, and its tree then
/// diverges from its followers' (C-040). TTL owners are not sessions (C-033).
fn restore_missing_sessions(tree: &mut Tree) {
    let is_unknown = |owner: &SessionId| !tree.has_session(*owner) && !tree::is_ttl_owner(*owner);
    let unknown: Vec<SessionId> = tree.ephemeral_owners().filter(is_unknown).collect();

    for session in unknown {
        let zxid = tree.last_zxid();
        let op = OpCode::CreateSession.code();
        let header = TxnHeader { session, cxid: 0, zxid, time_ms: 0, op };
        tree.apply(&header, &Txn::CreateSession(UNKNOWN_TIMEOUT_MS), &mut |_| {});
    }
}
