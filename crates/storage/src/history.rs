//! Reads the past transactions in a data directory, whose server may be running.
//!
//! No lock is taken and nothing is written. Logs are opened before they are needed, so that a purge
//! does not take them away.
//!
//! # Invariant
//! One read never crosses a gap. A snapshot whose zxid the log lacks is a gap too: it came from a
//! leader or a restore.

use std::collections::VecDeque;
use std::io::Read;
use std::ops::ControlFlow;

use base::{Epoch, Zxid};
use wire::{Limits, LogEntry, Reader, TxnHeader};

use crate::backup::{Sequence, refusal};
use crate::disk::{Access, Disk, DiskFile, FileSource, WithHistory};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::finding::Case;
use crate::layout::Layout;
use crate::log::{LogReader, LogStep, Watermark, list_logs, needed_logs};
use crate::snapshot::{SnapshotFile, valid_snapshots};
use crate::staging::JOURNAL;

/// The most logs that are open at once. A purge removes the oldest ones, which are read first.
const OPEN_LOGS_MAX: usize = 128;

/// Receives an entry, and the number of bytes of log files before it.
pub type VisitEntry<'a> = &'a mut dyn FnMut(&LogEntry<'_>, u64) -> ControlFlow<()>;

/// Why a read of the log has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogStop {
    /// The visitor has stopped it.
    Stopped,
    /// There are no more transactions.
    End,
    /// The log does not lead to this snapshot, at which the history resumes.
    Gap(SnapshotFile),
}

/// The snapshots and logs that a directory had at one time.
pub struct HistoryFiles<'a> {
    disk: WithHistory<'a>,
    layout: &'a Layout,
    /// The snapshots that look complete, oldest first.
    pub snapshots: Vec<SnapshotFile>,
    /// The names of the logs, oldest first.
    pub logs: Vec<Zxid>,
    watermark: Option<Watermark>,
}

impl<'a> HistoryFiles<'a> {
    /// Lists the files.
    ///
    /// # Errors
    /// Returns an error if the directories cannot be read, or their files are being replaced.
    pub fn list(disk: &'a dyn Disk, layout: &'a Layout) -> Result<HistoryFiles<'a>, Error> {
        if disk.open(&layout.snap_dir.join(JOURNAL), Access::Read).is_ok() {
            return Err(Error::Directory {
                path: layout.snap_dir.clone(),
                what: "the server is installing a leader's snapshot".to_owned(),
                remedy: "let it finish, or ask another member",
            });
        }

        // The logs are listed last, because they only grow beyond the snapshots and watermarks.
        let disk = &WithHistory(disk);
        let mut snapshots = valid_snapshots(disk, &layout.snap_dir, usize::MAX)?;
        snapshots.reverse();
        let watermark = Watermark::read(disk, &layout.log_dir)?;
        let named = Watermark::read(disk, &layout.snap_dir)?.map(|watermark| watermark.log);
        let logs = list_logs(disk, &layout.log_dir)?;

        // An unmounted log disk would otherwise look like an empty log (C-029).
        if layout.log_dir != layout.snap_dir
            && let Some(named) = named.filter(|named| logs.last() < Some(named))
        {
            return Err(refusal(Case::LogAbsent, &layout.log(named), None, String::new()));
        }

        Ok(HistoryFiles { disk: *disk, layout, snapshots, logs, watermark })
    }

    /// The epoch of the last leader with which the log was synchronized; `None` unless the
    /// directory is a member's.
    #[must_use]
    pub fn current_epoch(&self) -> Option<Epoch> {
        EpochFile::Current.read(&self.disk, self.layout).ok().flatten().map(Epoch::clamped)
    }

    /// Opens a snapshot.
    ///
    /// # Errors
    /// Returns an error if it cannot be opened.
    pub fn open_snapshot(&self, snapshot: &SnapshotFile) -> Result<Box<dyn Read + Send>, Error> {
        let file = self.disk.open(&snapshot.path, Access::Read);
        Ok(Box::new(FileSource::new(file.map_err(Error::io("open", &snapshot.path))?)))
    }

    /// The first zxid of the newest log that starts before `time_ms`, or else 0.
    #[must_use]
    pub fn find_zxid_before(&self, time_ms: i64) -> Zxid {
        let is_earlier = |name: &Zxid| {
            self.next_header(*name, Zxid::ZERO).is_some_and(|header| header.time_ms < time_ms)
        };
        self.logs[..self.logs.partition_point(is_earlier)].last().copied().unwrap_or_default()
    }

    /// The header of the first entry after `after` in the log `name`.
    fn next_header(&self, name: Zxid, after: Zxid) -> Option<TxnHeader> {
        let mut reader = LogReader::open(&self.disk, &self.layout.log(name)).ok()?;
        reader.skip_through(after);
        let LogStep::Entry(entry) = reader.step().ok()? else { return None };
        Reader::new(entry.payload, Limits::default()).read().ok()
    }

    fn logs_after(&self, after: Zxid) -> &[Zxid] {
        needed_logs(&self.logs, after)
    }

    /// The length of the files that [`read_log`](Self::read_log) would read.
    #[must_use]
    pub fn log_bytes(&self, after: Zxid) -> u64 {
        let length = |name: &Zxid| self.open_log(*name).ok()?.length().ok();
        self.logs_after(after).iter().filter_map(length).sum()
    }

    fn open_log(&self, name: Zxid) -> Result<Box<dyn DiskFile>, Error> {
        let path = self.layout.log(name);
        self.disk.open(&path, Access::Read).map_err(Error::io("open", &path))
    }

    /// Passes the transactions after `after` to `visit`, in order. It also gets the entries that
    /// are only read on the way, whose zxid is not above all earlier ones and `after`.
    ///
    /// # Errors
    /// Returns an error if a log cannot be read, or if transactions are damaged, or missing without
    /// a later snapshot. A read that overlaps an append can look like damage.
    pub fn read_log(&self, after: Zxid, visit: VisitEntry<'_>) -> Result<LogStop, Error> {
        let later = &self.snapshots[self.snapshots.partition_point(|file| file.zxid <= after)..];
        let mut cursor = Cursor { sequence: Sequence::after(after), later, position: 0 };

        let mut unopened = self.logs_after(after).iter().map(|name| (*name, self.open_log(*name)));
        let mut opened: VecDeque<_> = unopened.by_ref().take(OPEN_LOGS_MAX).collect();
        while let Some((name, file)) = opened.pop_front() {
            let path = self.layout.log(name);
            let stop = match LogReader::from_file(file?, &path) {
                // The server has only just created this file, or has crashed then.
                Err(Error::Refused(finding)) if finding.case.is_empty_log() => Ok(LogStop::End),
                reader => cursor.read(name, reader?, visit),
            };

            match stop {
                Ok(LogStop::End) => opened.extend(unopened.next()),
                Err(Error::Refused(finding)) if finding.case == Case::LogGap => {
                    return cursor.gap().ok_or(Error::Refused(finding));
                }
                Err(Error::Refused(finding)) if self.is_torn(name, finding.offset)? => break,
                stop => return stop,
            }
        }

        self.check_end(&cursor)
    }

    /// Compares the end of the log with the later snapshots and the watermark.
    fn check_end(&self, cursor: &Cursor<'_>) -> Result<LogStop, Error> {
        if let Some(gap) = cursor.gap() {
            return Ok(gap);
        }

        let last = cursor.sequence.last();
        if let Some(watermark) = self.watermark.filter(|watermark| watermark.last > last) {
            let detail =
                format!("the log ends at {last}, and was durable up to {}", watermark.last);
            return Err(refusal(Case::SyncedLost, &self.layout.log(watermark.log), None, detail));
        }
        Ok(LogStop::End)
    }

    /// True if damage at `offset` is after the durable end of the newest log.
    fn is_torn(&self, name: Zxid, offset: Option<u64>) -> Result<bool, Error> {
        let Some(watermark) = self.watermark else { return Ok(false) };
        let is_newest = self.logs.last() == Some(&name) && watermark.log == name;
        if !is_newest || offset < Some(watermark.bytes) {
            return Ok(false);
        }

        watermark.matches_log(&self.disk, &self.layout.log(name))
    }
}

struct Cursor<'a> {
    sequence: Sequence,
    /// The snapshots that the log has not reached yet.
    later: &'a [SnapshotFile],
    /// The length of the finished files.
    position: u64,
}

impl Cursor<'_> {
    fn gap(&self) -> Option<LogStop> {
        self.later.first().cloned().map(LogStop::Gap)
    }

    fn read(
        &mut self,
        name: Zxid,
        mut reader: LogReader,
        visit: VisitEntry<'_>,
    ) -> Result<LogStop, Error> {
        let path = reader.path().to_owned();
        if self.sequence.has_gap_before(name, reader.prev_zxid()) {
            let detail = format!("the log before this file ends at {}", self.sequence.last());
            return Err(refusal(Case::LogGap, &path, None, detail));
        }

        while let LogStep::Entry(bytes) = reader.step()? {
            let refuse = |(case, detail)| refusal(case, &path, Some(bytes.offset), detail);
            let (entry, _) = self.sequence.accept(bytes).map_err(refuse)?;

            // A snapshot whose zxid the log skips came from a leader or a restore.
            while let [next, rest @ ..] = self.later
                && next.zxid <= entry.header.zxid
            {
                if next.zxid < entry.header.zxid {
                    return Ok(LogStop::Gap(next.clone()));
                }
                self.later = rest;
            }

            if visit(&entry, self.position + bytes.offset).is_break() {
                return Ok(LogStop::Stopped);
            }
        }

        self.position += reader.file_bytes();
        Ok(LogStop::End)
    }
}

/// Returns the zxid of the oldest snapshot that the log continues, or else of the newest, and the
/// time of the next transaction. It reads no snapshot, and does not look for later gaps.
///
/// # Errors
/// See [`HistoryFiles::list`].
pub fn history_start(
    disk: &dyn Disk,
    layout: &Layout,
) -> Result<Option<(Zxid, Option<i64>)>, Error> {
    let files = HistoryFiles::list(disk, layout)?;
    let continued = files.snapshots.iter().find_map(|&SnapshotFile { zxid, .. }| {
        let next = files.logs_after(zxid).iter().find_map(|name| files.next_header(*name, zxid))?;
        Sequence::after(zxid).continues_with(next.zxid).then_some((zxid, Some(next.time_ms)))
    });
    Ok(continued.or(files.snapshots.last().map(|newest| (newest.zxid, None))))
}
