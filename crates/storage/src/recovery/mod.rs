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

mod remains;
mod replay;
mod scan;

use std::io;
use std::path::{Path, PathBuf};

use base::{SessionId, Zxid, mutant};
use tree::Tree;
use wire::{OpCode, Txn, TxnHeader};

use crate::disk::{Access, Disk, DiskFile};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::finding::{Case, Finding, Verdict};
use crate::layout::Layout;
use crate::log::{UNSYNCED_BYTES_MAX, Watermark, lower_watermark, read_fingerprint};
use crate::purge::purge_with_loaded;
use crate::retention::HistoryRetention;
use crate::snapshot::{FrozenTree, SnapshotOptions, Unthrottled, load_snapshot, write_snapshot};
use crate::staging::{finish_install, is_staged};
pub use remains::Remains;
pub use replay::LogTail;
use replay::{LogOrder, Replay};
use scan::DirectoryScan;
pub(crate) use scan::INITIALIZE_MARKER;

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
    /// Whether a member accepts a live copy, as a standalone server does.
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
/// files of earlier runs and the `initialize` marker are removed.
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
        unreadable: None,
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
    /// The newest snapshot that could not be loaded.
    unreadable: Option<Finding>,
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
        for candidate in &scan.snapshots {
            let file = &candidate.file;
            if !candidate.looks_valid {
                self.skip_snapshot(Case::SnapshotCutShort, &file.path, file.zxid, String::new());
                continue;
            }

            let mut report = |read| progress(Progress::Snapshot { read, of: file.bytes });
            match load_snapshot(self.disk, file, self.options.tree, &mut report) {
                Ok(loaded) => {
                    self.missing_acls = loaded.missing_acls;
                    self.loaded = Some(file.path.clone());
                    return Ok((loaded.tree, loaded.digest, Origin::Snapshot(file.zxid)));
                }
                Err(Error::DamagedSnapshot { offset, what, .. }) => {
                    let detail = format!("at offset {offset} of its content, {what}");
                    self.skip_snapshot(Case::SnapshotDamaged, &file.path, file.zxid, detail);
                }
                Err(error @ Error::Io { .. }) => {
                    let detail = error.to_string();
                    self.skip_snapshot(Case::SnapshotDamaged, &file.path, file.zxid, detail);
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

    /// Replays the log onto the base state.
    fn replay(
        &mut self,
        scan: &DirectoryScan,
        watermark: Option<Watermark>,
        replay: &mut Replay,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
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
            replay.replay_file(self.disk, &path, position, progress)?;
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

    fn is_short_copy(&self) -> bool {
        self.findings.iter().any(|finding| finding.case == Case::LiveCopy)
    }

    /// Refuses a member's live copy, which ends at `last`. The member's vote would stand for
    /// transactions that it lacks.
    fn refuse_live_copy(&self, last: Zxid) -> Result<(), Error> {
        mutant!(ShortCopyVotes, return Ok(()));
        if self.options.accepts_live_copy {
            return Ok(());
        }

        let copy = self.findings.iter().find(|finding| finding.case == Case::LiveCopy);
        let Some(copy) = copy else { return Ok(()) };
        Err(Finding { case: Case::SyncedLost, zxid: Some(last), ..copy.clone() }.into())
    }

    fn skip_snapshot(&mut self, case: Case, file: &Path, zxid: Zxid, detail: String) {
        let finding = Finding { case, file: file.to_owned(), offset: None, zxid: None, detail };
        self.findings.push(finding.clone());

        // Snapshots are tried newest first, so the first one skipped has the highest zxid.
        self.unreadable.get_or_insert(Finding {
            case: Case::SnapshotBeyondLog,
            zxid: Some(zxid),
            ..finding
        });
    }

    fn origin_without_snapshot(&mut self, scan: &DirectoryScan) -> Result<Origin, Error> {
        let has_history = scan.has_history(self.disk, self.layout)?;
        let (case, origin) = match (&self.unreadable, has_history) {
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
        self.check_skipped_snapshots(replay.last())?;

        let (mut epochs, found) = scan::epochs(self.disk, self.layout, replay.last())?;
        if self.options.is_member {
            self.check_epochs(scan, origin, &mut epochs, &found)?;
            self.refuse_live_copy(replay.last())?;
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

        // Remove the `initialize` markers last, once the new database is durable.
        for marker in &scan.markers {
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

    /// Fails unless the log, which ends at `last`, covers every snapshot that could not be loaded.
    /// The name of a snapshot proves that this server had reached its zxid.
    fn check_skipped_snapshots(&mut self, last: Zxid) -> Result<(), Error> {
        if let Some(finding) = &self.unreadable
            && finding.zxid > Some(last)
        {
            return Err(self.io_error.take().unwrap_or_else(|| finding.clone().into()));
        }
        Ok(())
    }

    /// Writes a snapshot before the first log exists, and after `snapshot.trust.empty` was used.
    /// Both Java and Rookeeper refuse a log without a snapshot.
    fn ensure_snapshot(&self, tree: &mut Tree, origin: Origin) -> Result<(), Error> {
        if origin == Origin::FirstStart {
            // With an earlier database's watermark, the next start would report its log as lost.
            self.layout.remove_watermarks(self.disk)?;
        }

        if matches!(origin, Origin::FirstStart | Origin::LogOnly) {
            let mut source = FrozenTree::new(tree);
            let dir = &self.layout.snap_dir;
            write_snapshot(self.disk, dir, &mut source, self.options.snapshot, &mut Unthrottled)?;
        }
        Ok(())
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

    /// Makes the recovered state durable, because new transactions build on it.
    fn make_durable(&self, replay: &Replay) -> Result<(), Error> {
        if let Some(snapshot) = &self.loaded {
            // Java does not fsync its first snapshot, and a crash may have come before the fsync of
            // the directory.
            self.sync(snapshot)?;
            let dir = &self.layout.snap_dir;
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }

        let Some((newest, older)) = replay.files.split_last() else { return Ok(()) };
        for log in older {
            // Java starts a new log file before it has fsynced the previous one.
            self.sync(&self.layout.log(*log))?;
        }

        self.rewrite_newest_log(*newest, replay)
    }

    /// Rewrites the part of the log that is not known to be durable, and saves a watermark at its
    /// end. A killed process may not have fsynced its last writes, and after a failed fsync the
    /// page cache shows data that the disk lacks, so another fsync would not be enough.
    /// (Rebello et al., "Can applications recover from fsync failures?", 2020.)
    fn rewrite_newest_log(&self, newest: Zxid, replay: &Replay) -> Result<(), Error> {
        let path = self.layout.log(newest);
        let file = match self.disk.open(&path, Access::Write) {
            // Another user put the file here, so it holds no write of a killed server. It may still
            // be a copy that is not durable yet.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied && !replay.has_trailing_data => {
                return self.sync(&path);
            }
            opened => opened.map_err(Error::io("open", &path))?,
        };

        let end = replay.end;
        let unknown = end.saturating_sub(UNSYNCED_BYTES_MAX as u64);
        let from = replay.durable_bytes.unwrap_or(unknown);
        mutant!(TailNotWrittenAgain, let from = end);
        rewrite_range(&*file, from, end).map_err(Error::io("write", &path))?;

        if replay.has_trailing_data && replay.durable_bytes.is_some() {
            // Truncate the torn write. Once the watermark names another log, it would look like
            // corruption.
            mutant!(TruncateAtWatermark, let end = from);
            file.set_len(end).map_err(Error::io("truncate", &path))?;
        }
        file.sync_data().map_err(Error::io("sync", &path))?;

        // Trailing bytes that no watermark covered are left in place. Omit the fingerprint, so that
        // the next start does not take them for a torn write of this server.
        let fingerprint = if replay.has_trailing_data && replay.durable_bytes.is_none() {
            0
        } else {
            read_fingerprint(&*file).map_err(Error::io("read", &path))?
        };
        let watermark = Watermark { log: newest, bytes: end, last: replay.last(), fingerprint };
        watermark.save(self.disk, &self.layout.log_dir)
    }

    fn sync(&self, path: &Path) -> Result<(), Error> {
        let synced = self.disk.open(path, Access::Read).and_then(|file| file.sync_data());
        synced.map_err(Error::io("sync", path))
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

    fn purge(&self) -> Result<Vec<PathBuf>, Error> {
        let retain = self.options.purge_retain.filter(|_| !self.options.is_running);
        let Some((retain, loaded)) = retain.zip(self.loaded.as_ref()) else {
            return Ok(Vec::new());
        };
        purge_with_loaded(self.disk, self.layout, retain, self.options.purge_history, loaded)
    }

    fn remove_empty_logs(&self, replay: &Replay) -> Result<(), Error> {
        if replay.empty_files.is_empty() {
            return Ok(());
        }

        // Both watermarks change first, or a start after a crash could take a file for lost.
        let dir = &self.layout.log_dir;
        self.layout.forget_newest_log(self.disk)?;
        lower_watermark(self.disk, dir, replay.last())?;

        for path in &replay.empty_files {
            self.disk.remove(path).map_err(Error::io("remove", path))?;
        }
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }
}

/// Reads the range `from..upto` of the file and writes it back.
fn rewrite_range(file: &dyn DiskFile, mut from: u64, upto: u64) -> io::Result<()> {
    let mut buffer = Vec::new();
    while from < upto {
        let left = usize::try_from(upto - from).unwrap_or(usize::MAX);
        buffer.resize(left.min(UNSYNCED_BYTES_MAX), 0);
        let read = file.read_at(&mut buffer, from)?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }

        file.write_at(&buffer[..read], from)?;
        from += read as u64;
    }
    Ok(())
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
