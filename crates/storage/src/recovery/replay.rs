//! Log replay: applies the entries after a snapshot to the tree, and classifies gaps, duplicates,
//! torn writes and digest mismatches.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use base::{Epoch, Zxid, mutant};
use tree::{Replayed, Tree};
use wire::{Limits, LogEntry, Txn};

use super::{KnownDigest, Progress, RecoveryOptions};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::FileName;
use crate::finding::{Case, Finding};
use crate::log::{EntryBatch, LogEnd, LogEntryBytes, LogReader, LogStep};

/// The number of transactions between two progress reports.
const REPORT_EVERY: u64 = 65_536;

/// The last entries of the log, in encoded form.
#[derive(Clone, Debug, Default)]
pub struct LogTail {
    /// The zxid before the first entry.
    pub base: Zxid,
    /// The entries with their zxids, in order.
    pub entries: VecDeque<(Zxid, Vec<u8>)>,
    /// The last zxid of each epoch whose end the replay has crossed, and the next epoch.
    pub epoch_ends: Vec<(Zxid, Epoch)>,
    bytes: usize,
    entries_max: usize,
    bytes_max: usize,
}

impl LogTail {
    /// Drops all entries, so that the tail starts after them.
    pub fn clear(&mut self) {
        self.base = self.entries.back().map_or(self.base, |(zxid, _)| *zxid);
        self.entries = VecDeque::new();
        self.bytes = 0;
    }

    fn push(&mut self, zxid: Zxid, payload: &[u8]) {
        if self.entries_max == 0 {
            self.base = zxid;
            return;
        }

        let mut entry = Vec::new();
        self.bytes += payload.len();
        while (self.entries.len() >= self.entries_max || self.bytes > self.bytes_max)
            && let Some((first, spare)) = self.entries.pop_front()
        {
            self.bytes -= spare.len();
            self.base = first;
            entry = spare;
        }

        entry.clear();
        // The spare capacity of a reused buffer does not count toward `bytes_max`, so limit it.
        entry.shrink_to(2 * payload.len());
        entry.extend_from_slice(payload);
        self.entries.push_back((zxid, entry));
    }
}

/// Replays log files onto a tree.
///
/// # Invariant
/// Transactions are applied in zxid order without gaps: each is the successor of the previous one,
/// or the first of a later epoch.
pub(super) struct Replay {
    pub(super) tree: Tree,
    pub(super) txns: u64,
    pub(super) bytes: u64,
    pub(super) findings: Vec<Finding>,
    /// The first zxids of the files replayed so far.
    pub(super) files: Vec<Zxid>,
    /// The offset at which the entries of the last file end.
    pub(super) end: u64,
    /// The length of the last file that is known to be durable.
    pub(super) durable_bytes: Option<u64>,
    /// True if anything but padding follows the last entry. With a watermark, that is a torn write
    /// that was never acknowledged.
    pub(super) has_trailing_data: bool,
    /// Log files without a header or entries, to be removed.
    pub(super) empty_files: Vec<PathBuf>,
    pub(super) log_tail: LogTail,
    /// The zxid of the snapshot. Entries up to it are skipped.
    start: Zxid,
    last: Zxid,
    /// Checksum of the last entry applied.
    last_checksum: u64,
    digest: KnownDigest,
    /// The first digest mismatch since the last matching digest.
    mismatch: Option<Finding>,
    /// Whether the first transaction may have any zxid.
    starts_anywhere: bool,
    /// True if the newest log may end before its watermark, because it was copied earlier.
    pub(super) may_end_early: bool,
}

/// The position of a log file among all log files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogOrder {
    /// Later files exist.
    Earlier,
    /// The newest file.
    Newest {
        /// The length that is known to be durable, in bytes.
        durable_bytes: Option<u64>,
    },
}

impl Replay {
    pub(super) fn new(
        tree: Tree,
        digest: KnownDigest,
        starts_anywhere: bool,
        options: &RecoveryOptions,
    ) -> Replay {
        let start = tree.last_zxid();
        let mut replay = Replay {
            tree,
            txns: 0,
            bytes: 0,
            findings: Vec::new(),
            files: Vec::new(),
            end: 0,
            durable_bytes: None,
            has_trailing_data: false,
            empty_files: Vec::new(),
            log_tail: LogTail {
                base: start,
                entries_max: options.tail_entries_max,
                bytes_max: options.tail_bytes_max,
                ..LogTail::default()
            },
            start,
            last: start,
            last_checksum: 0,
            digest,
            mismatch: None,
            starts_anywhere,
            may_end_early: false,
        };

        replay.check_snapshot_digest();
        replay
    }

    /// Takes all findings of the replay.
    pub(super) fn findings(&mut self) -> impl Iterator<Item = Finding> + use<> {
        std::mem::take(&mut self.findings).into_iter().chain(self.mismatch.take())
    }

    /// The last transaction in the tree.
    pub(super) fn last(&self) -> Zxid {
        self.last
    }

    /// True if the replay has come through this zxid, and has not ended before it or jumped over
    /// it.
    pub(super) fn has_passed(&self, zxid: Zxid) -> bool {
        // Every log jumps over the start of an epoch, so only a digest shows a hole before that.
        let jumps_over = |(end, next): &(Zxid, Epoch)| *end < zxid && zxid <= next.start_zxid();
        let is_in_hole = self.log_tail.epoch_ends.iter().any(jumps_over)
            && (zxid.counter() > 0 || self.mismatch.is_some());
        zxid <= self.last && !is_in_hole
    }

    /// Replays one file.
    pub(super) fn replay_file(
        &mut self,
        disk: &dyn Disk,
        path: &Path,
        position: LogOrder,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let mut reader = match LogReader::open(disk, path) {
            Ok(reader) => reader,
            Err(e) => match self.with_last_zxid(e) {
                Error::Refused(finding) => return self.handle_missing_header(*finding, position),
                other => return Err(other),
            },
        };
        self.check_prev_zxid(reader.prev_zxid(), path)?;

        self.has_trailing_data = false;
        if let LogOrder::Newest { durable_bytes } = position {
            self.durable_bytes = durable_bytes;
        }

        if self.last == self.start {
            // Skip the entries that the snapshot covers on this thread. They may fill a long file,
            // and need no batching. The last one stays, for its digest.
            reader.skip_through(Zxid(self.start.0 - 1));
        }
        self.replay_to_end(&mut reader, path, position, progress)?;

        match position {
            LogOrder::Newest { .. } => self.check_trailing_data(&mut reader),
            // The next file exposes any transaction that the end of this one hides.
            LogOrder::Earlier => Ok(()),
        }
    }

    /// Replays the remaining entries of a file, and decides whether its end is regular, a torn
    /// write or damage.
    fn replay_to_end(
        &mut self,
        reader: &mut LogReader,
        path: &Path,
        position: LogOrder,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let is_open_copy = self.may_end_early && position != LogOrder::Earlier;
        loop {
            reader.read_batches(|entries| self.replay_batch(entries, path, progress))?;

            // `read_batches` does not report why it has stopped; the next step does.
            match reader.step() {
                Ok(LogStep::Entry(entry)) => self.replay_entry(entry, path)?,
                Ok(LogStep::End { offset, .. }) if self.ends_too_early(offset) => {
                    if self.may_end_early {
                        // Read the end again, as that of a log without a watermark.
                        self.durable_bytes = None;
                        continue;
                    }
                    let detail = "the log ends here".to_owned();
                    return Err(self.finding(Case::SyncedLost, path, Some(offset), detail).into());
                }
                Ok(LogStep::End { offset, end }) => {
                    self.check_file_name(path)?;
                    self.record_end(offset, end, path);
                    return Ok(());
                }
                Err(Error::Refused(finding)) if self.is_torn_write(&finding) => {
                    self.check_file_name(path)?;
                    self.record_torn_tail(finding.offset.unwrap_or_default(), path, finding.detail);
                    return Ok(());
                }
                Err(Error::Refused(finding)) if is_open_copy => {
                    if !reader.has_blank_start() {
                        return Err(self.with_last_zxid(Error::Refused(finding)));
                    }
                    // Read the entry again, as a torn write.
                    self.durable_bytes = finding.offset;
                }
                Err(other) => return Err(self.with_last_zxid(other)),
            }
        }
    }

    /// True if the entries end before the watermark.
    fn ends_too_early(&self, offset: u64) -> bool {
        mutant!(LostEndOverlooked, return false);
        self.durable_bytes.is_some_and(|durable| offset < durable)
    }

    /// True if apparent corruption lies after the watermark, and so counts as a torn write.
    fn is_torn_write(&self, finding: &Finding) -> bool {
        let looks_torn = matches!(finding.case, Case::LogChecksum | Case::LogLength);
        looks_torn && self.durable_bytes.is_some_and(|durable| finding.offset >= Some(durable))
    }

    /// The finding for durable transactions up to `last` that are missing from the log at `path`.
    pub(super) fn lost_finding(&self, case: Case, path: &Path, last: Zxid) -> Finding {
        self.finding(case, path, None, format!("the log was durable up to {last}"))
    }

    /// Handles a file with an invalid header. A header is fsynced before any entry, so a short or
    /// blank file holds nothing acknowledged. This is accepted only for the newest file, and only
    /// if no watermark covers it.
    fn handle_missing_header(
        &mut self,
        mut finding: Finding,
        position: LogOrder,
    ) -> Result<(), Error> {
        if !finding.case.is_empty_log() {
            return Err(finding.into());
        }
        if !matches!(position, LogOrder::Newest { durable_bytes: None }) {
            finding.case = Case::LogHeaderLost;
            return Err(finding.into());
        }

        self.check_file_name(&finding.file)?;
        self.files.pop();
        self.empty_files.push(finding.file.clone());
        self.findings.push(finding);
        Ok(())
    }

    /// Checks the previous zxid in the header of a file that starts a new epoch. The disk may have
    /// lost the end of the previous epoch.
    fn check_prev_zxid(&self, before: Zxid, path: &Path) -> Result<(), Error> {
        let name = path.file_name().and_then(|name| name.to_str()).and_then(FileName::parse);
        let is_present = before <= self.last || name.is_none_or(|name| before >= name.zxid());
        mutant!(LostEndOverlooked, let is_present = true);
        if is_present {
            return Ok(());
        }

        let detail = format!("the file follows {before}, but the last zxid found is {}", self.last);
        Err(self.finding(Case::LogGap, path, None, detail).into())
    }

    /// Checks the zxid in the file's name. All transactions before it were written, so a gap
    /// between the tree and the name means that they are lost.
    fn check_file_name(&self, path: &Path) -> Result<(), Error> {
        let name = path.file_name().and_then(|name| name.to_str());
        let Some(FileName::Log(first)) = name.and_then(FileName::parse) else {
            return Ok(());
        };
        if first <= self.last || self.continues_with(first) {
            return Ok(());
        }

        let detail = format!("nothing between {} and the file's name", self.last);
        Err(self.finding(Case::LogGap, path, None, detail).into())
    }

    fn replay_batch(
        &mut self,
        entries: &EntryBatch,
        path: &Path,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let mut ahead = entries.iter().filter_map(|entry| LogEntry::leading_path(entry.payload));
        for (position, entry) in entries.iter().enumerate() {
            if position % Tree::PREFETCH_MAX == 0 {
                self.tree.prefetch(ahead.by_ref().take(Tree::PREFETCH_MAX));
            }
            self.replay_entry(entry, path)?;

            if self.txns % REPORT_EVERY == 1 {
                progress(Progress::Log { txns: self.txns, zxid: self.last });
            }
        }
        Ok(())
    }

    fn replay_entry(&mut self, entry: LogEntryBytes<'_>, path: &Path) -> Result<(), Error> {
        let at = Some(entry.offset);
        let Some(zxid) = entry.zxid() else {
            let detail = "it is shorter than a transaction's header".to_owned();
            return Err(self.finding(Case::LogUndecodable, path, at, detail).into());
        };

        // The entry is already in memory and bounds its fields, so a limit would gain nothing.
        let decoded = LogEntry::decode(entry.payload, Limits::new(u32::MAX, 0));

        // The snapshot covers old entries only at the start. Later, they are out of order.
        let nothing_applied = self.last == self.start;
        if nothing_applied && zxid <= self.start {
            if let Ok(LogEntry { digest: Some(logged), .. }) = decoded {
                self.tree.compare_digest(logged.tree_digest.cast_unsigned());
            }
            return Ok(());
        }

        if zxid < self.last {
            let detail = format!("{zxid} follows {}", self.last);
            return Err(self.finding(Case::LogBackwards, path, at, detail).into());
        }
        if zxid > self.last && !self.continues_with(zxid) {
            let detail = format!("{zxid} follows {}", self.last);
            return Err(self.finding(Case::LogGap, path, at, detail).into());
        }

        match decoded {
            Ok(decoded) if zxid == self.last => self.handle_duplicate(&decoded, entry, path),
            Ok(decoded) => {
                self.apply(&decoded, entry, path);
                Ok(())
            }
            Err(e) => {
                let detail = format!("zxid {zxid}: {e}");
                Err(self.finding(Case::LogUndecodable, path, at, detail).into())
            }
        }
    }

    fn continues_with(&self, zxid: Zxid) -> bool {
        // A standalone server lets the counter overflow into the epoch.
        let is_successor = zxid == self.last.next();
        let may_be_first = self.starts_anywhere && self.last == self.start;
        is_successor || zxid.follows(self.last) || may_be_first
    }

    /// Handles an entry with the same zxid as the previous one. Two causes are harmless: Java logs
    /// an undecodable request as an error transaction with the previous zxid, and a member may log
    /// the same proposal twice.
    fn handle_duplicate(
        &mut self,
        decoded: &LogEntry<'_>,
        entry: LogEntryBytes<'_>,
        path: &Path,
    ) -> Result<(), Error> {
        let at = Some(entry.offset);
        let is_harmless = entry.sum == self.last_checksum || matches!(decoded.txn, Txn::Error(_));
        if !is_harmless {
            return Err(self.finding(Case::LogConflict, path, at, String::new()).into());
        }

        let finding = self.finding(Case::LogRepeated, path, at, String::new());
        self.report_once(finding);

        Ok(())
    }

    fn apply(&mut self, decoded: &LogEntry<'_>, entry: LogEntryBytes<'_>, path: &Path) {
        match self.tree.replay(decoded) {
            Replayed::DigestMismatch { expected, actual } if self.mismatch.is_none() => {
                let zxid = decoded.header.zxid;
                let detail = format!("at zxid {zxid} {actual:x} instead of {expected:x}");
                let at = Some(entry.offset);
                self.mismatch = Some(self.finding(Case::LogDigest, path, at, detail));
            }
            Replayed::DigestMismatch { .. } => {}
            // After a fuzzy snapshot, digests do not match until the replay has caught up, because
            // the snapshot can hold part of a later transaction. A digest covers the whole tree, so
            // one match clears all earlier mismatches, including the snapshot's.
            Replayed::Applied if decoded.digest.is_some() => self.mismatch = None,
            Replayed::Applied => {}
        }

        self.txns += 1;
        self.bytes += entry.payload.len() as u64;
        if decoded.header.zxid.epoch() > self.last.epoch() {
            self.log_tail.epoch_ends.push((self.last, decoded.header.zxid.epoch()));
        }

        self.last = decoded.header.zxid;
        self.last_checksum = entry.sum;
        self.log_tail.push(self.last, entry.payload);
        self.check_snapshot_digest();
    }

    /// Checks the snapshot's digest once the replay reaches its zxid. In Java's snapshots, that
    /// zxid may be later than the one in the file name.
    fn check_snapshot_digest(&mut self) {
        let Some((zxid, expected)) = self.digest.filter(|(zxid, _)| *zxid <= self.last) else {
            return;
        };
        self.digest = None;

        let actual = self.tree.digest();
        let is_comparable = !self.tree.options().digest_disabled && self.tree.has_portable_digest();
        if zxid == self.last && expected != actual && is_comparable {
            let detail = format!("{actual:x} instead of {expected:x}");
            let finding = self.finding(Case::SnapshotDigest, Path::new(""), None, detail);
            self.mismatch.get_or_insert(finding);
        }
    }

    fn record_end(&mut self, offset: u64, end: LogEnd, path: &Path) {
        let detail = match end {
            LogEnd::Boundary | LogEnd::Padding => {
                self.end = offset;
                return;
            }
            LogEnd::Truncated => "the file ends within an entry",
            LogEnd::NoEndMarker => "an entry's end-of-record byte is missing",
        };
        self.record_torn_tail(offset, path, detail.to_owned());
    }

    fn record_torn_tail(&mut self, offset: u64, path: &Path, detail: String) {
        self.end = offset;
        self.has_trailing_data = true;
        self.findings.push(self.finding(Case::TornTail, path, Some(offset), detail));
    }

    fn check_trailing_data(&mut self, reader: &mut LogReader) -> Result<(), Error> {
        if self.has_trailing_data {
            return Ok(());
        }

        if let Some(offset) = reader.find_data_after_end()? {
            self.has_trailing_data = true;
            let path = reader.path().to_owned();
            let finding = self.finding(Case::DataBehindEnd, &path, Some(offset), String::new());
            self.findings.push(finding);
        }
        Ok(())
    }

    /// Adds the last intact zxid to a finding of the reader, which knows only its own file.
    fn with_last_zxid(&self, error: Error) -> Error {
        match error {
            Error::Refused(mut finding) => {
                finding.zxid = Some(self.last);
                Error::Refused(finding)
            }
            other => other,
        }
    }

    /// Records a finding unless one of the same case exists.
    fn report_once(&mut self, finding: Finding) {
        if self.findings.iter().all(|f| f.case != finding.case) {
            self.findings.push(finding);
        }
    }

    fn finding(&self, case: Case, path: &Path, offset: Option<u64>, detail: String) -> Finding {
        Finding { case, file: path.to_owned(), offset, zxid: Some(self.last), detail }
    }
}
