//! From files to a tree: the newest snapshot that can be loaded, then the log behind it.
//!
//! What each state of the files means is the table in [`case`]; the steps below only recognise the
//! states. Doubt refuses: a server that does not start can be repaired, a committed transaction
//! silently dropped cannot.
//!
//! Java's log does not tell where the last sync ended; a mark beside it does ([`Synced`]). What is damaged
//! or missing before that place was acknowledged, and refuses the start; what is behind it was not, and is
//! cut off. Where there is no mark, because Java wrote the log, a missing end counts as a write that was
//! cut short, and a damaged entry as damage, as in Java.

mod case;
mod replay;
mod scan;

use std::io;
use std::path::{Path, PathBuf};

use base::{Mutant, SessionId, Zxid, is_planted};
use tree::Tree;
use wire::{OpCode, Txn, TxnHeader};

use crate::directory::Layout;
use crate::disk::{Access, Disk, DiskFile};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::log::{UNSYNCED_BYTES_MAX, Watermark, read_fingerprint};
use crate::snapshot::{FrozenTree, SnapshotOptions, Unthrottled, load_snapshot, write_snapshot};
use crate::staging::{finish_install, is_staged};
pub use case::{Case, Finding, Verdict};
pub use replay::LogTail;
use replay::{LogOrder, Replay};
use scan::DirectoryScan;

/// The timeout of a session of which nothing is known but that it owns something, in milliseconds.
const UNKNOWN_TIMEOUT_MS: i32 = 10_000;

/// What recovery is told.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryOptions {
    /// For the tree.
    pub tree: tree::Options,
    /// For `snapshot.0`.
    pub snapshot: SnapshotOptions,
    /// Whether a log without a snapshot is replayed from nothing (`snapshot.trust.empty`).
    pub trust_empty: bool,
    /// Whether an empty directory is a new database (`db.autocreate`).
    pub db_autocreate: bool,
    /// Whether the server is a member of an ensemble, which votes by what its epoch files say.
    pub is_member: bool,
    /// How many of the last log entries are wanted, for the other members of an ensemble.
    pub tail_entries_max: usize,
    /// How many bytes of them at most.
    pub tail_bytes_max: usize,
    /// Whether the server runs and reads its files once more: what lies aside may be a state that it is just taking.
    pub is_running: bool,
}

impl Default for RecoveryOptions {
    fn default() -> RecoveryOptions {
        RecoveryOptions {
            tree: tree::Options::default(),
            snapshot: SnapshotOptions::default(),
            trust_empty: false,
            db_autocreate: true,
            is_member: false,
            tail_entries_max: 0,
            tail_bytes_max: usize::MAX,
            is_running: false,
        }
    }
}

/// How far a recovery is, for servers with much to load.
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
        /// The last of them.
        zxid: Zxid,
    },
}

/// What the recovered state is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A snapshot, and the log behind it.
    Snapshot(Zxid),
    /// Nothing: a new database. `snapshot.0` is durable.
    FirstStart,
    /// The log alone (`snapshot.trust.empty`).
    LogOnly,
    /// Nothing, and `db.autocreate` forbids to call that a database: the server must not vote
    /// until it has got its data from a leader. Java's zxid is then -1.
    Unformatted,
}

/// What the epoch files hold; only members of an ensemble use them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Epochs {
    /// The newest epoch that this server promised to follow (`acceptedEpoch`).
    pub accepted: Option<i64>,
    /// The epoch in which it last synchronised (`currentEpoch`).
    pub current: Option<i64>,
}

/// A recovered database.
pub struct Recovered {
    /// The tree, as of the last transaction.
    pub tree: Tree,
    /// What it was made of.
    pub origin: Origin,
    /// Transactions replayed behind the snapshot: they count towards the next one.
    pub replayed_txns: u64,
    /// Their bytes in the log.
    pub replayed_bytes: u64,
    /// The epoch files.
    pub epochs: Epochs,
    /// The last entries of the log.
    pub log_tail: LogTail,
    /// All states of the table that were met; those to [say](Verdict::Say) belong in the log.
    pub findings: Vec<Finding>,
}

impl Recovered {
    /// What the operator should be told, a line each.
    pub fn warnings(&self) -> impl Iterator<Item = &Finding> {
        let is_warning = |finding: &&Finding| finding.case.verdict() == Verdict::Warn;
        self.findings.iter().filter(is_warning)
    }
}

/// What a member of an ensemble begins with whose files cannot be trusted, or are not there: its epochs alone. What earlier runs left
/// unfinished is removed, and nothing else is changed.
///
/// # Errors
/// When the disk fails.
pub(crate) fn start_empty(
    disk: &dyn Disk,
    layout: &Layout,
    tree: tree::Options,
) -> Result<Recovered, Error> {
    for path in DirectoryScan::run(disk, layout)?.unfinished {
        disk.remove(&path).map_err(Error::io("remove", &path))?;
    }
    let (epochs, findings) = scan::epochs(disk, layout, Zxid::ZERO)?;
    Ok(Recovered {
        tree: Tree::new(tree),
        origin: Origin::Unformatted,
        replayed_txns: 0,
        replayed_bytes: 0,
        epochs,
        log_tail: LogTail::default(),
        findings,
    })
}

/// Recovers what the directories hold. When it returns a new database, that is already durable.
///
/// Nothing is changed before it is certain that the server may start, but that a state is put in place which an ensemble's leader
/// sent and which counts already. Then what earlier runs left unfinished is removed, and the marker `initialize`.
///
/// # Errors
/// [`Error::Refused`] with the row of the table, or what the disk answered.
pub fn recover(
    disk: &dyn Disk,
    layout: &Layout,
    options: &RecoveryOptions,
    progress: &mut dyn FnMut(Progress),
) -> Result<Recovered, Error> {
    finish_install(disk, layout)?;
    let mut survey = DirectoryScan::run(disk, layout)?;
    if options.is_running {
        survey.unfinished.retain(|path| !is_staged(path));
    }
    survey.check_log_present(disk, layout)?;
    let synced = match survey.is_initialize_requested() {
        true => None,
        false => Watermark::read(disk, &layout.log_dir)?,
    };
    let mut recovery = Recovery {
        disk,
        layout,
        options,
        findings: survey.findings.clone(),
        unreadable: None,
        io_error: None,
        missing_acls: Vec::new(),
        loaded: None,
    };
    let (tree, digest, origin) = recovery.load_base(&survey, progress)?;
    let trusted = origin == Origin::LogOnly;
    let mut replay = Replay::new(tree, digest, trusted, options);
    let replayed = recovery.replay(&survey, synced, &mut replay, progress);
    // What seems to be missing may be in the snapshot that could not be read.
    replayed.map_err(|error| recovery.io_error.take().unwrap_or(error))?;
    recovery.finish(&survey, replay, origin)
}

struct Recovery<'a> {
    disk: &'a dyn Disk,
    layout: &'a Layout,
    options: &'a RecoveryOptions,
    findings: Vec<Finding>,
    /// The newest snapshot that could not be loaded.
    unreadable: Option<Finding>,
    /// What the disk said when a snapshot was read: the next attempt may do better than a start that has to do without.
    io_error: Option<Error>,
    /// Nodes that the loaded snapshot has no ACL for.
    missing_acls: Vec<String>,
    /// The snapshot that was loaded.
    loaded: Option<PathBuf>,
}

/// Digest that a snapshot says the tree had, and at which transaction.
type KnownDigest = Option<(Zxid, u64)>;

impl Recovery<'_> {
    /// The state on which the log is replayed.
    fn load_base(
        &mut self,
        survey: &DirectoryScan,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(Tree, KnownDigest, Origin), Error> {
        for candidate in &survey.snapshots {
            let file = &candidate.file;
            if !candidate.looks_valid {
                self.skip_snapshot(Case::SnapshotCutShort, &file.path, file.zxid, String::new());
                continue;
            }
            let mut report = |read| {
                let of = file.bytes;
                progress(Progress::Snapshot { read, of });
            };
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
        let origin = self.origin_without_snapshot(survey)?;
        Ok((Tree::new(self.options.tree), None, origin))
    }

    /// Replays the log behind what was begun with.
    fn replay(
        &self,
        survey: &DirectoryScan,
        synced: Option<Watermark>,
        replay: &mut Replay,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let (disk, layout) = (self.disk, self.layout);
        for log in survey.logs_from(replay.last()) {
            replay.files.push(*log);
            let path = layout.log(*log);
            let position = match synced {
                _ if !survey.is_newest(*log) => LogOrder::Earlier,
                Some(synced) if synced.log == *log && synced.matches_log(disk, &path)? => {
                    LogOrder::Newest { durable_bytes: Some(synced.bytes) }
                }
                _ => LogOrder::Newest { durable_bytes: None },
            };
            replay.replay_file(disk, &path, position, progress)?;
        }
        match synced.filter(|synced| synced.last > replay.last()) {
            Some(synced) if !is_planted(Mutant::LostEndOverlooked) => {
                Err(replay.lost_finding(&layout.log(synced.log), synced.last).into())
            }
            _ => Ok(()),
        }
    }

    fn skip_snapshot(&mut self, case: Case, file: &Path, zxid: Zxid, detail: String) {
        let finding = Finding { case, file: file.to_owned(), offset: None, zxid: None, detail };
        self.findings.push(finding.clone());
        // Newest first: the first one skipped holds the most.
        self.unreadable.get_or_insert(Finding {
            case: Case::SnapshotBeyondLog,
            zxid: Some(zxid),
            ..finding
        });
    }

    fn origin_without_snapshot(&mut self, survey: &DirectoryScan) -> Result<Origin, Error> {
        let has_history = survey.has_history(self.disk, self.layout)?;
        let (case, origin) = match (&self.unreadable, has_history) {
            (Some(newest), _) if newest.zxid != Some(Zxid::ZERO) => {
                (Case::NoValidSnapshot, Origin::FirstStart)
            }
            (Some(_), true) => (Case::NoValidSnapshot, Origin::FirstStart),
            (None, true) if self.options.trust_empty => (Case::TrustedEmpty, Origin::LogOnly),
            (None, true) => (Case::LogWithoutSnapshot, Origin::LogOnly),
            (Some(_), false) => (Case::FirstStartAgain, Origin::FirstStart),
            (None, false) if !survey.logs.is_empty() => (Case::FirstStartAgain, Origin::FirstStart),
            (None, false) if !survey.markers.is_empty() => {
                (Case::FirstStartMarked, Origin::FirstStart)
            }
            (None, false) if self.options.db_autocreate => (Case::FirstStart, Origin::FirstStart),
            (None, false) => (Case::Unformatted, Origin::Unformatted),
        };
        self.report_case(case, survey)?;
        Ok(origin)
    }

    /// Notes a state of the directory as a whole, or refuses because of it.
    fn report_case(&mut self, case: Case, survey: &DirectoryScan) -> Result<(), Error> {
        let log = survey.logs.last().map(|zxid| self.layout.log(*zxid));
        let snapshot = survey.snapshots.first().map(|c| c.file.path.clone());
        let finding = Finding {
            case,
            file: match case {
                Case::LogWithoutSnapshot | Case::TrustedEmpty => log,
                _ => snapshot,
            }
            .unwrap_or_else(|| self.layout.snap_dir.clone()),
            offset: None,
            zxid: None,
            detail: String::new(),
        };
        if case.verdict() == Verdict::Refuse {
            return Err(finding.into());
        }
        self.findings.push(finding);
        Ok(())
    }

    fn finish(
        mut self,
        survey: &DirectoryScan,
        mut replay: Replay,
        origin: Origin,
    ) -> Result<Recovered, Error> {
        if let Some(finding) = &self.unreadable
            && finding.zxid > Some(replay.last())
        {
            return Err(self.io_error.take().unwrap_or_else(|| finding.clone().into()));
        }
        let (mut epochs, found) = scan::epochs(self.disk, self.layout, replay.last())?;
        if self.options.is_member {
            self.check_epochs(survey, origin, &mut epochs, &found)?;
        }
        self.findings.extend(found);
        if let Origin::Snapshot(_) = origin {
            let case = match replay.txns {
                0 => Case::SnapshotOnly,
                _ => Case::SnapshotAndLog,
            };
            self.report_case(case, survey)?;
        }
        self.make_durable(&replay)?;
        self.remove_leftovers(survey, &replay)?;
        self.findings.extend(replay.findings());
        self.findings.extend(self.acl_lost(&replay.tree));
        self.findings.extend(self.ttl_off(&replay.tree));
        let mut recovered = Recovered {
            origin,
            replayed_txns: replay.txns,
            replayed_bytes: replay.bytes,
            epochs,
            log_tail: replay.log_tail,
            findings: self.findings,
            tree: replay.tree,
        };
        restore_missing_sessions(&mut recovered.tree);
        if origin == Origin::FirstStart {
            self.layout.remove_watermarks(self.disk)?;
        }
        // Without a snapshot Java refuses a log, and so do we: before the first exists, and where one was trusted for once.
        if matches!(origin, Origin::FirstStart | Origin::LogOnly) {
            let mut state = FrozenTree::new(&mut recovered.tree);
            let dir = &self.layout.snap_dir;
            write_snapshot(self.disk, dir, &mut state, self.options.snapshot, &mut Unthrottled)?;
        }
        self.layout.record_newest_log(self.disk);
        // The leave to begin anew holds until there is something.
        for marker in &survey.markers {
            self.disk.remove(marker).map_err(Error::io("remove", marker))?;
        }
        Ok(recovered)
    }

    /// A vote goes by the epoch first. With one whose history is gone a member would win against all who have theirs, and empty them (C-044).
    fn check_epochs(
        &mut self,
        survey: &DirectoryScan,
        origin: Origin,
        epochs: &mut Epochs,
        found: &[Finding],
    ) -> Result<(), Error> {
        if let Some(finding) = found.iter().find(|finding| finding.case == Case::EpochUnreadable) {
            return Err(Finding { case: Case::EpochLost, ..finding.clone() }.into());
        }
        if origin == Origin::FirstStart && epochs.current > Some(0) {
            if survey.markers.is_empty() {
                return self.report_case(Case::OnlyEpochs, survey);
            }
            // It is to begin anew, which the others may not: it is a newcomer that keeps its promises.
            EpochFile::Current.write(self.disk, self.layout, 0)?;
            epochs.current = Some(0);
        }
        Ok(())
    }

    /// What is logged next stands on what was read, so that must last. It need not have been durable:
    /// a process that was killed may not have synced it, and after a sync that failed the system shows
    /// what the disk does not hold. So what is not known to be durable is written again. (Rebello et al.,
    /// "Can applications recover from fsync failures?", 2020.)
    fn make_durable(&self, replay: &Replay) -> Result<(), Error> {
        if let Some(snapshot) = &self.loaded {
            // Java does not sync its first, and the name of ours may be younger than its content.
            self.sync(snapshot)?;
            let dir = &self.layout.snap_dir;
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }
        let Some((newest, older)) = replay.files.split_last() else { return Ok(()) };
        for log in older {
            // Java begins a file before it has synced the last one.
            self.sync(&self.layout.log(*log))?;
        }
        let path = self.layout.log(*newest);
        let file = match self.disk.open(&path, Access::Write) {
            // Put there by somebody else, and so by no process that was killed; but it may be a copy that
            // is not on the disk yet.
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied && !replay.has_trailing_data => {
                return self.sync(&path);
            }
            opened => opened.map_err(Error::io("open", &path))?,
        };
        let unknown = replay.end.saturating_sub(UNSYNCED_BYTES_MAX as u64);
        let from = replay.durable_bytes.unwrap_or(unknown);
        if !is_planted(Mutant::TailNotWrittenAgain) {
            rewrite_range(&*file, from, replay.end).map_err(Error::io("write", &path))?;
        }
        if replay.has_trailing_data && replay.durable_bytes.is_some() {
            // A later start could not tell them from damage: the mark will speak of another log.
            let end = if is_planted(Mutant::TailCutAtMark) { from } else { replay.end };
            file.set_len(end).map_err(Error::io("truncate", &path))?;
        }
        file.sync_data().map_err(Error::io("sync", &path))?;
        // Where somebody else's bytes stay behind the end, the next start must not take them for ours.
        let fingerprint = match replay.has_trailing_data && replay.durable_bytes.is_none() {
            true => 0,
            false => read_fingerprint(&*file).map_err(Error::io("read", &path))?,
        };
        let synced =
            Watermark { log: *newest, bytes: replay.end, last: replay.last(), fingerprint };
        synced.save(self.disk, &self.layout.log_dir)
    }

    fn sync(&self, path: &Path) -> Result<(), Error> {
        let synced = self.disk.open(path, Access::Read).and_then(|file| file.sync_data());
        synced.map_err(Error::io("sync", path))
    }

    /// Nodes that are closed because their ACL is in no file.
    fn acl_lost(&self, tree: &Tree) -> Option<Finding> {
        let is_closed = |path: &&String| {
            tree.node(path).is_some_and(|node| node.acl()[..] == tree::deny_all_acl())
        };
        let lost: Vec<&str> =
            self.missing_acls.iter().filter(is_closed).map(String::as_str).collect();
        let detail = match lost.as_slice() {
            [] => return None,
            [path] => (*path).to_owned(),
            [path, others @ ..] => format!("{path} and {} more", others.len()),
        };
        let file = self.layout.snap_dir.clone();
        Some(Finding { case: Case::AclLost, file, offset: None, zxid: None, detail })
    }

    /// Znodes whose owner is no session but a time to live, which this server does not read (C-033).
    fn ttl_off(&self, tree: &Tree) -> Option<Finding> {
        let owners = tree.ephemeral_owners().filter(|owner| tree::is_ttl_owner(*owner));
        let paths: Vec<String> = owners.flat_map(|owner| tree.ephemerals(owner)).collect();
        let detail = match paths.as_slice() {
            [] => return None,
            [path] => path.clone(),
            [path, others @ ..] => format!("{path} and {} more", others.len()),
        };
        let file = self.layout.snap_dir.clone();
        Some(Finding { case: Case::TtlOff, file, offset: None, zxid: None, detail })
    }

    /// Removes what earlier runs left unfinished, now that the server is going to start.
    fn remove_leftovers(&self, survey: &DirectoryScan, replay: &Replay) -> Result<(), Error> {
        if !replay.empty_files.is_empty() {
            self.layout.remove_watermarks(self.disk)?;
        }
        for path in survey.unfinished.iter().chain(&replay.empty_files) {
            let removed = self.disk.remove(path);
            removed.map_err(Error::io("remove", path))?;
        }
        if !replay.empty_files.is_empty() {
            let dir = &self.layout.log_dir;
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }
        Ok(())
    }
}

/// Writes what the file holds between two places once more.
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

/// Ephemerals whose session is not known get it back, for it to end as sessions do, with a transaction that all members see. A fuzzy
/// snapshot of Java's can hold such nodes, and a disk can lose the begin of a session together with the end of an epoch. Java's leader
/// removes them and logs nothing: from then on its tree is another than its followers' (C-040). A time to live is no session (C-033).
fn restore_missing_sessions(tree: &mut Tree) {
    let is_unknown = |owner: &SessionId| !tree.has_session(*owner) && !tree::is_ttl_owner(*owner);
    let unknown: Vec<SessionId> = tree.ephemeral_owners().filter(is_unknown).collect();
    for session in unknown {
        let (zxid, op) = (tree.last_zxid(), OpCode::CreateSession.code());
        let header = TxnHeader { session, cxid: 0, zxid, time_ms: 0, op };
        tree.apply(&header, &Txn::CreateSession(UNKNOWN_TIMEOUT_MS), &mut |_| {});
    }
}
