//! Selects and verifies the files of a backup, in a directory whose server may be running.
//!
//! The files are opened before they are read and stay open, so a purge cannot take them away. No
//! lock is taken, nothing is written, and no tree is built.
//!
//! # Invariant
//! The selection holds every transaction that was in the log when [`BackupFiles::select`] was
//! called.

use std::io::{self, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};

use base::{Epoch, SessionId, Zxid};
use wire::{LogEntry, Txn};

use super::sequence::Sequence;
use crate::disk::{Access, Disk, DiskFile};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::file_name::{FileName, LOCK_FILE};
use crate::finding::{Case, Finding};
use crate::layout::Layout;
use crate::log::{LogReader, LogStep, Watermark, header_after, list_logs, needed_logs};
use crate::snapshot::{Candidate, Seen, SnapshotFile, candidates, verify_snapshot_stream};
use crate::staging::JOURNAL;

/// A running server can purge a file between its listing and its opening, and a read can overlap
/// an append. Damage shows in every attempt.
const ATTEMPTS: usize = 3;

/// The snapshot at which a backup starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupStart {
    /// The newest intact one.
    Newest,
    /// The oldest one that the log connects with all later ones.
    Oldest,
}

/// What to select, and what to look for on the way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupQuery {
    /// The snapshot to start at.
    pub start: BackupStart,
    /// An open session, for [`BackupFiles::has_session`].
    pub session: Option<SessionId>,
}

/// What the files show about the place of the transaction log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLocation {
    /// The log directory has a log.
    Found,
    /// The snapshot directory was taken for the log directory, but its server has logged elsewhere.
    Elsewhere,
    /// No log is expected: a Rookeeper server has run here and has recorded none, or the only
    /// snapshot was restored or copied here. Only a Java server would have left no trace of one.
    NoneExpected,
    /// There is no log, and a Java server with a `dataLogDir` leaves such a directory.
    Unknown,
}

/// The points to which a backup can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupRange {
    /// The earliest exact state. It is after the snapshot's name if the snapshot is fuzzy, and
    /// after `last` if the log does not complete such a snapshot.
    pub first: Zxid,
    /// The last transaction.
    pub last: Zxid,
    /// The times of the first logged transaction from `first` on, and of the last, in milliseconds
    /// since 1970. `None` if the log has none.
    pub times_ms: Option<(i64, i64)>,
}

/// A snapshot, or the needed entries of a log file after a header. Read it once.
#[derive(Debug)]
pub struct BackupFile {
    /// The name under which a server would load this content.
    pub name: FileName,
    header: io::Cursor<Vec<u8>>,
    file: Box<dyn DiskFile>,
    unread: Range<u64>,
}

impl BackupFile {
    /// The length of the unread content in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let header = self.header.get_ref().len() as u64 - self.header.position();
        header + self.unread.end - self.unread.start
    }
}

impl Read for BackupFile {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let from_header = self.header.read(into)?;
        let left = usize::try_from(self.unread.end - self.unread.start).unwrap_or(usize::MAX);
        let wanted = left.min(into.len());
        if from_header > 0 || wanted == 0 {
            return Ok(from_header);
        }

        let read = self.file.read_at(&mut into[..wanted], self.unread.start)?;
        if read == 0 {
            let text = format!("the server truncated {} during the backup", self.name);
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }

        self.unread.start += read as u64;
        Ok(read)
    }
}

/// The verified data of a backup.
#[derive(Debug)]
pub struct BackupFiles {
    /// The snapshot, and then the logs in order.
    pub files: Vec<BackupFile>,
    /// What the files cover.
    pub range: BackupRange,
    /// The highest epoch that the server has logged or accepted.
    pub epoch: Epoch,
    /// True if the directory has the epoch files of an ensemble member.
    pub is_member: bool,
    /// Where the log is.
    pub log: LogLocation,
    /// True if the snapshot or the log shows the session of the query.
    pub has_session: bool,
    /// The last content of `/zookeeper/config`. Empty in a server's first snapshot.
    pub config: String,
}

impl BackupFiles {
    /// Selects the files, and verifies their checksums and the order of the log. `progress`
    /// receives the number of bytes read since its last call.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read, or if transactions are damaged or missing.
    pub fn select(
        disk: &dyn Disk,
        layout: &Layout,
        query: BackupQuery,
        progress: &mut dyn FnMut(u64),
    ) -> Result<BackupFiles, Error> {
        let mut selected = select_once(disk, layout, query, progress);
        for _ in 1..ATTEMPTS {
            if selected.is_err() {
                selected = select_once(disk, layout, query, progress);
            }
        }
        selected
    }

    /// Verifies a snapshot that has no log, such as a downloaded one. `file` has its content.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is damaged.
    pub fn from_snapshot(
        file: Box<dyn DiskFile>,
        snapshot: &SnapshotFile,
        session: Option<SessionId>,
        progress: &mut dyn FnMut(u64),
    ) -> Result<BackupFiles, Error> {
        let scan = LogScan::after(file, snapshot, session, progress)?;
        Ok(scan.finish(None, LogLocation::NoneExpected))
    }
}

fn select_once(
    disk: &dyn Disk,
    layout: &Layout,
    BackupQuery { start, session }: BackupQuery,
    progress: &mut dyn FnMut(u64),
) -> Result<BackupFiles, Error> {
    let unusable = |what: &str, remedy| Error::Directory {
        path: layout.snap_dir.clone(),
        what: what.to_owned(),
        remedy,
    };
    if disk.open(&layout.snap_dir.join(JOURNAL), Access::Read).is_ok() {
        let what = "the server is installing a leader's snapshot";
        return Err(unusable(what, "let it finish, or back up another member"));
    }

    let mut all = candidates(disk, &layout.snap_dir)?;
    if start == BackupStart::Oldest {
        all.reverse();
    }

    // The error of the newest snapshot is the one that explains the most.
    let mut newest_error: Option<(Zxid, Error)> = None;
    let zxids: Vec<Zxid> = all.iter().map(|candidate| candidate.file.zxid).collect();
    for snapshot in all.into_iter().filter_map(Candidate::into_valid) {
        let snapshot = snapshot?;
        let later = zxids.iter().copied().filter(|zxid| *zxid > snapshot.zxid);
        match select_from(disk, layout, &snapshot, later.collect(), session, progress) {
            Ok(selected) => return Ok(selected),
            Err(_) if newest_error.as_ref().is_some_and(|(zxid, _)| *zxid > snapshot.zxid) => {}
            // An older snapshot needs the same log entries.
            Err(error @ Error::Refused(_)) if start == BackupStart::Newest => return Err(error),
            Err(error) => newest_error = Some((snapshot.zxid, error)),
        }
    }

    let none = || {
        unusable(
            "there is no complete snapshot",
            "check dataDir; ZooKeeper 3.4 may have none yet, so copy its logs",
        )
    };
    Err(newest_error.map_or_else(none, |(_, error)| error))
}

/// Selects this snapshot and the log after it. The log must contain the zxid of each of the `later`
/// snapshots: a learner that received one of them has a gap before it.
fn select_from(
    disk: &dyn Disk,
    layout: &Layout,
    snapshot: &SnapshotFile,
    later: Vec<Zxid>,
    session: Option<SessionId>,
    progress: &mut dyn FnMut(u64),
) -> Result<BackupFiles, Error> {
    // A watermark is read before the log, which only grows beyond it.
    let watermark = Watermark::read(disk, &layout.log_dir)?;
    let newest_named = Watermark::read(disk, &layout.snap_dir)?.map(|watermark| watermark.log);

    let path = &snapshot.path;
    let file = disk.open(path, Access::Read).map_err(Error::io("open", path))?;

    // An unmounted log disk would otherwise look like an empty log (C-029).
    let names = list_logs(disk, &layout.log_dir)?;
    if layout.log_dir != layout.snap_dir
        && let Some(named) = newest_named.filter(|named| names.last() < Some(named))
    {
        return Err(refusal(Case::LogAbsent, &layout.log(named), None, String::new()));
    }

    let logs = open_logs(disk, layout, &names, (snapshot.zxid, watermark))?;
    let mut scan = LogScan { unseen: later, ..LogScan::after(file, snapshot, session, progress)? };
    for log in logs {
        scan.read(log, progress)?;
    }
    scan.check_complete(layout, watermark)?;

    let read_epoch = |file: EpochFile| file.read(disk, layout).ok().flatten().map(Epoch::clamped);
    let stored = read_epoch(EpochFile::Accepted).max(read_epoch(EpochFile::Current));

    // Only the record of a log's name has no transaction.
    let has_name_only = watermark.is_some_and(|watermark| watermark.last == Zxid::ZERO);
    let log = if !names.is_empty() {
        LogLocation::Found
    } else if layout.log_dir == layout.snap_dir && has_name_only {
        LogLocation::Elsewhere
    } else {
        locate_absent_log(disk, layout, snapshot)?
    };

    Ok(scan.finish(stored, log))
}

fn locate_absent_log(
    disk: &dyn Disk,
    layout: &Layout,
    snapshot: &SnapshotFile,
) -> Result<LogLocation, Error> {
    let has_lock_file = disk.open(&layout.snap_dir.join(LOCK_FILE), Access::Read).is_ok();
    // A server keeps its first snapshot until it has at least three later ones.
    let is_lone = snapshot.zxid != Zxid::ZERO && candidates(disk, &layout.snap_dir)?.len() == 1;
    Ok(if has_lock_file || is_lone { LogLocation::NoneExpected } else { LogLocation::Unknown })
}

struct OpenLog {
    name: Zxid,
    reader: LogReader,
    /// The offset from which damage is a torn write, if a watermark gives it.
    torn_from: Option<u64>,
}

/// Opens the logs that may hold transactions from `after` on.
fn open_logs(
    disk: &dyn Disk,
    layout: &Layout,
    names: &[Zxid],
    (after, watermark): (Zxid, Option<Watermark>),
) -> Result<Vec<OpenLog>, Error> {
    let mut logs = Vec::new();
    for &name in needed_logs(names, after) {
        let path = layout.log(name);
        let is_newest = names.last() == Some(&name);
        let reader = match LogReader::open(disk, &path) {
            // The server has only just created this file.
            Err(Error::Refused(finding)) if is_newest && finding.case.is_empty_log() => continue,
            opened => opened?,
        };

        let torn_from = match watermark {
            Some(watermark) if is_newest && watermark.log == name => {
                watermark.matches_log(disk, &path)?.then_some(watermark.bytes)
            }
            _ => None,
        };
        logs.push(OpenLog { name, reader, torn_from });
    }
    Ok(logs)
}

struct LogScan {
    sequence: Sequence,
    first: Zxid,
    times_ms: Option<(i64, i64)>,
    /// The zxids of later snapshots that the log has not shown yet.
    unseen: Vec<Zxid>,
    files: Vec<BackupFile>,
    session: Option<SessionId>,
    has_session: bool,
    config: String,
}

impl LogScan {
    /// Verifies the snapshot that the log continues.
    fn after(
        file: Box<dyn DiskFile>,
        snapshot: &SnapshotFile,
        session: Option<SessionId>,
        progress: &mut dyn FnMut(u64),
    ) -> Result<LogScan, Error> {
        let name = FileName::Snapshot(snapshot.zxid, snapshot.compression);
        let header = io::Cursor::default();
        let unread = 0..snapshot.bytes;
        let mut base = BackupFile { name, header, file, unread: unread.clone() };

        let mut reported = 0;
        let mut report = |read| progress(read - std::mem::replace(&mut reported, read));
        let mut has_session = false;
        let mut config = String::new();
        let end =
            verify_snapshot_stream(&mut base, snapshot, &mut report, &mut |seen| match seen {
                Seen::Session(open) => has_session |= Some(open) == session,
                Seen::Node { path: "/zookeeper/config", data, .. } => {
                    config = String::from_utf8_lossy(data.unwrap_or_default()).into_owned();
                }
                Seen::Node { .. } | Seen::Acl(..) => {}
            })?;

        Ok(LogScan {
            sequence: Sequence::after(snapshot.zxid),
            first: end.zxid,
            times_ms: None,
            unseen: Vec::new(),
            files: vec![BackupFile { unread, ..base }],
            session,
            has_session,
            config,
        })
    }

    /// Fails if a later snapshot or the watermark shows a transaction that the logs lack.
    fn check_complete(&self, layout: &Layout, watermark: Option<Watermark>) -> Result<(), Error> {
        if let Some(unseen) = self.unseen.first() {
            let detail = format!("the log does not contain {unseen}, the zxid of a later snapshot");
            return Err(refusal(Case::LogGap, &layout.log_dir, None, detail));
        }

        let last = self.sequence.last();
        if let Some(watermark) = watermark.filter(|watermark| watermark.last > last) {
            let detail =
                format!("the log ends at {last}, and was durable up to {}", watermark.last);
            return Err(refusal(Case::SyncedLost, &layout.log(watermark.log), None, detail));
        }
        Ok(())
    }

    /// `stored` is the highest epoch in the epoch files.
    fn finish(self, stored: Option<Epoch>, log: LogLocation) -> BackupFiles {
        let first = self.first;
        let last = self.sequence.last();
        BackupFiles {
            files: self.files,
            range: BackupRange { first, last, times_ms: self.times_ms },
            epoch: stored.unwrap_or_default().max(last.max(first).epoch()),
            is_member: stored.is_some(),
            log,
            has_session: self.has_session,
            config: self.config,
        }
    }

    /// Verifies the next log, and selects its new entries.
    fn read(&mut self, log: OpenLog, progress: &mut dyn FnMut(u64)) -> Result<(), Error> {
        let OpenLog { name, mut reader, torn_from } = log;
        let path = reader.path().to_owned();
        let last = self.sequence.last();
        if self.sequence.has_gap_before(name, reader.prev_zxid()) {
            let detail = format!("the log before this file ends at {last}");
            return Err(refusal(Case::LogGap, &path, None, detail));
        }

        // The first needed entry, by zxid and offset.
        let mut needed = None;
        let end = loop {
            let entry = match reader.step() {
                Ok(LogStep::Entry(entry)) => entry,
                Ok(LogStep::End { offset, .. }) => break offset,
                // Damage after the watermark is a torn write, or an append that is in flight.
                Err(Error::Refused(finding))
                    if torn_from.is_some() && finding.offset >= torn_from =>
                {
                    break finding.offset.unwrap_or_default();
                }
                Err(error) => return Err(error),
            };
            progress(entry.payload.len() as u64);

            let accepted = self.sequence.accept(entry);
            let refuse = |(case, detail)| refusal(case, &path, Some(entry.offset), detail);
            let (decoded, is_new) = accepted.map_err(refuse)?;
            self.record_entry(&decoded, is_new);
            if is_new {
                needed.get_or_insert((decoded.header.zxid, entry.offset));
            }
        };

        if let Some((first, offset)) = needed {
            // Only the header can show where the previous epoch has ended (C-041).
            let before = if first == last.next() { Zxid::ZERO } else { last };
            self.files.push(BackupFile {
                name: FileName::Log(first),
                header: io::Cursor::new(header_after(before).to_vec()),
                file: reader.into_file(),
                unread: offset..end,
            });
        }
        Ok(())
    }

    /// `is_new` is false if the snapshot or an earlier entry covers this one.
    fn record_entry(&mut self, entry: &LogEntry<'_>, is_new: bool) {
        let header = &entry.header;
        if header.zxid >= self.first {
            let (_, last_ms) = self.times_ms.get_or_insert((header.time_ms, header.time_ms));
            *last_ms = header.time_ms;
        }
        self.has_session |= Some(header.session) == self.session;

        if is_new {
            if let Txn::Reconfig(set) = &entry.txn {
                self.config = String::from_utf8_lossy(set.data.unwrap_or_default()).into_owned();
            }
            self.unseen.retain(|unseen| *unseen != header.zxid);
        }
    }
}

pub(crate) fn refusal(case: Case, file: &Path, offset: Option<u64>, detail: String) -> Error {
    Finding { case, file: PathBuf::from(file), offset, zxid: None, detail }.into()
}
