use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use base::{Mutant, Zxid, is_planted};
use tree::{Replayed, Tree};
use wire::{Limits, LogEntry, Txn};

use super::{Case, Finding, KnownDigest, Progress, RecoveryOptions};
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::FileName;
use crate::log::{Entries, LogEnd, LogEntryBytes, LogReader, LogStep};

/// How many transactions pass between two reports of progress.
const REPORT_EVERY: u64 = 65_536;

/// The last entries of a log, as they are in it.
#[derive(Clone, Debug, Default)]
pub struct KeptEntries {
    /// The transaction before the first of them.
    pub base: Zxid,
    /// With their zxids, in order.
    pub entries: VecDeque<(Zxid, Vec<u8>)>,
    bytes: usize,
    most: usize,
    bytes_max: usize,
}

impl KeptEntries {
    fn push(&mut self, zxid: Zxid, payload: &[u8]) {
        if self.most == 0 {
            self.base = zxid;
            return;
        }
        let mut entry = Vec::new();
        self.bytes += payload.len();
        while (self.entries.len() >= self.most || self.bytes > self.bytes_max)
            && let Some((first, spare)) = self.entries.pop_front()
        {
            self.bytes -= spare.len();
            (self.base, entry) = (first, spare);
        }
        entry.clear();
        // What a long one has left would not be counted.
        entry.shrink_to(2 * payload.len());
        entry.extend_from_slice(payload);
        self.entries.push_back((zxid, entry));
    }
}

/// The log, replayed file by file onto a tree.
///
/// # Invariant
/// Transactions are applied in the order of their zxids, without a hole: each is the successor of
/// the one before, or the first of a later epoch.
pub(super) struct Replay {
    pub(super) tree: Tree,
    pub(super) txns: u64,
    pub(super) bytes: u64,
    pub(super) findings: Vec<Finding>,
    /// The files so far, by their first zxids.
    pub(super) files: Vec<Zxid>,
    /// Where the entries of the last one end.
    pub(super) end: u64,
    /// How much of it is known to be durable.
    pub(super) synced: Option<u64>,
    /// Whether anything but padding lies behind its end: where it is known how much is durable, parts of a write
    /// that was never acknowledged.
    pub(super) has_rest: bool,
    /// Log files that hold nothing and would be in the way.
    pub(super) empty_files: Vec<PathBuf>,
    pub(super) kept: KeptEntries,
    /// Where the snapshot ended; what is not above it is skipped.
    start: Zxid,
    last: Zxid,
    /// Checksum of the last entry applied.
    last_sum: u64,
    digest: KnownDigest,
    /// The first of the mismatches that the tree still has.
    mismatch: Option<Finding>,
    /// Whether the first transaction may have any zxid.
    starts_anywhere: bool,
}

/// Which of the files it is that is replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// There are later ones.
    Earlier,
    /// It is the newest.
    Newest {
        /// How much of it is known to be durable, in bytes.
        synced: Option<u64>,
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
            synced: None,
            has_rest: false,
            empty_files: Vec::new(),
            kept: KeptEntries {
                base: start,
                most: options.entries_kept,
                bytes_max: options.kept_bytes_max,
                ..KeptEntries::default()
            },
            start,
            last: start,
            last_sum: 0,
            digest,
            mismatch: None,
            starts_anywhere,
        };
        replay.check_snapshot_digest();
        replay
    }

    /// Everything that is to be said of the files.
    pub(super) fn findings(&mut self) -> impl Iterator<Item = Finding> + use<> {
        std::mem::take(&mut self.findings).into_iter().chain(self.mismatch.take())
    }

    /// The last transaction that the tree holds.
    pub(super) fn last(&self) -> Zxid {
        self.last
    }

    /// Replays one file.
    pub(super) fn file(
        &mut self,
        disk: &dyn Disk,
        path: &Path,
        place: Place,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let mut reader = match LogReader::open(disk, path) {
            Ok(reader) => reader,
            Err(e) => match self.placed(e) {
                Error::Refused(finding) => return self.no_header(*finding, place),
                other => return Err(other),
            },
        };
        self.follows(reader.before(), path)?;
        self.has_rest = false;
        if let Place::Newest { synced } = place {
            self.synced = synced;
        }
        if self.last == self.start {
            // The snapshot has these, which may be all of a long file: they are not passed from thread to thread.
            reader.skip_through(self.start);
        }
        loop {
            reader.entries(|entries| self.entries(entries, path, progress))?;
            match reader.step() {
                Ok(LogStep::Entry(entry)) => self.entry(entry, path)?,
                Ok(LogStep::End { offset, .. }) if self.ends_too_early(offset) => {
                    let detail = "the log ends here".to_owned();
                    return Err(self.finding(Case::SyncedLost, path, Some(offset), detail).into());
                }
                Ok(LogStep::End { offset, end }) => {
                    self.follows_name(path)?;
                    self.end(offset, end, path);
                    break;
                }
                Err(Error::Refused(finding)) if self.is_scrap(&finding) => {
                    self.follows_name(path)?;
                    self.torn(finding.offset.unwrap_or_default(), path, finding.detail);
                    break;
                }
                Err(other) => return Err(self.placed(other)),
            }
        }
        match place {
            Place::Newest { .. } => self.look_behind_end(&mut reader),
            Place::Earlier => Ok(()),
        }
    }

    /// Whether the log was longer, and that durable.
    fn ends_too_early(&self, offset: u64) -> bool {
        let ends = self.synced.is_some_and(|synced| offset < synced);
        ends && !is_planted(Mutant::LostEndOverlooked)
    }

    /// Whether what looks like damage is a part of a write that was never acknowledged: it lies behind
    /// what is known to be durable.
    fn is_scrap(&self, finding: &Finding) -> bool {
        let looks_torn = matches!(finding.case, Case::LogChecksum | Case::LogLength);
        looks_torn && self.synced.is_some_and(|synced| finding.offset >= Some(synced))
    }

    /// Transactions up to `last` were durable in the log at `path`, and are nowhere.
    pub(super) fn lost(&self, path: &Path, last: Zxid) -> Finding {
        self.finding(Case::SyncedLost, path, None, format!("those up to {last} were there"))
    }

    /// A file without a header holds nothing that was ever acknowledged: no entry is synced before
    /// its header is. That is believed of the newest file only, and if no mark speaks of it.
    fn no_header(&mut self, mut finding: Finding, place: Place) -> Result<(), Error> {
        let empty = matches!(finding.case, Case::LogHeaderShort | Case::LogBlank);
        let newest = place == Place::Newest { synced: None };
        if empty && !newest {
            finding.case = Case::LogHeaderLost;
        }
        if !empty || !newest {
            return Err(finding.into());
        }
        self.follows_name(&finding.file)?;
        self.files.pop();
        self.empty_files.push(finding.file.clone());
        self.findings.push(finding);
        Ok(())
    }

    /// A file that begins with a new epoch says with which transaction the epoch before has ended: a disk may have lost those.
    fn follows(&self, before: Zxid, path: &Path) -> Result<(), Error> {
        let name = path.file_name().and_then(|name| name.to_str()).and_then(FileName::parse);
        let is_there = before <= self.last || name.is_none_or(|name| before >= name.zxid());
        if is_there || is_planted(Mutant::LostEndOverlooked) {
            return Ok(());
        }
        let detail =
            format!("{before} came before this file, and {} is the last there is", self.last);
        Err(self.finding(Case::LogGap, path, None, detail).into())
    }

    /// A file's name says which transaction it begins with, so those before it were written. Where
    /// they are neither in the tree nor in this file, they are lost.
    fn follows_name(&self, path: &Path) -> Result<(), Error> {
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

    fn entries(
        &mut self,
        entries: &Entries,
        path: &Path,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<(), Error> {
        let mut ahead = entries.iter().filter_map(|entry| LogEntry::leading_path(entry.payload));
        for (place, entry) in entries.iter().enumerate() {
            if place % Tree::WARM_MAX == 0 {
                self.tree.warm(ahead.by_ref().take(Tree::WARM_MAX));
            }
            self.entry(entry, path)?;
            if self.txns % REPORT_EVERY == 1 {
                let (txns, zxid) = (self.txns, self.last);
                progress(Progress::Log { txns, zxid });
            }
        }
        Ok(())
    }

    fn entry(&mut self, entry: LogEntryBytes<'_>, path: &Path) -> Result<(), Error> {
        let at = Some(entry.offset);
        let Some(zxid) = entry.zxid() else {
            let detail = "it is shorter than a transaction's header".to_owned();
            return Err(self.finding(Case::LogUndecodable, path, at, detail).into());
        };
        let nothing_applied = self.last == self.start;
        if nothing_applied && zxid <= self.start {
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
        // Its fields are bounded by the entry, which is in memory: nothing is gained by a limit.
        let unlimited = Limits::new(u32::MAX, 0);
        match LogEntry::decode(entry.payload, unlimited) {
            Ok(decoded) if zxid == self.last => self.repeated(&decoded, entry, path),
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
        // A server alone counts on across the end of an epoch.
        let counts_on = zxid == self.last.next();
        counts_on || zxid.follows(self.last) || self.starts_anywhere && self.last == self.start
    }

    /// Java answers a request that it cannot decode with an error transaction that takes the zxid
    /// of the one before; and a member may have logged the same proposal twice.
    fn repeated(
        &mut self,
        decoded: &LogEntry<'_>,
        entry: LogEntryBytes<'_>,
        path: &Path,
    ) -> Result<(), Error> {
        let same = entry.sum == self.last_sum;
        let harmless = same || matches!(decoded.txn, Txn::Error(_));
        let case = match harmless {
            true => Case::LogRepeated,
            false => Case::LogConflict,
        };
        let finding = self.finding(case, path, Some(entry.offset), String::new());
        if !harmless {
            return Err(finding.into());
        }
        self.findings_once(finding);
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
            // Behind a fuzzy snapshot digests do not fit until the log has caught up with it: it can
            // hold a part of a transaction that was under way when its own digest was written. They
            // are of the whole tree: one that fits answers for all before it, the snapshot's too.
            Replayed::Applied if decoded.digest.is_some() => self.mismatch = None,
            Replayed::Applied => {}
        }
        self.txns += 1;
        self.bytes += entry.payload.len() as u64;
        self.last = decoded.header.zxid;
        self.last_sum = entry.sum;
        self.kept.push(self.last, entry.payload);
        self.check_snapshot_digest();
    }

    /// The digest in a snapshot is of one transaction; Java's may be later than the file's name.
    fn check_snapshot_digest(&mut self) {
        let Some((zxid, expected)) = self.digest.filter(|(zxid, _)| *zxid <= self.last) else {
            return;
        };
        self.digest = None;
        let actual = self.tree.digest();
        if zxid == self.last && expected != actual && !self.tree.options().digest_disabled {
            let detail = format!("{actual:x} instead of {expected:x}");
            let finding = self.finding(Case::SnapshotDigest, Path::new(""), None, detail);
            self.mismatch.get_or_insert(finding);
        }
    }

    fn end(&mut self, offset: u64, end: LogEnd, path: &Path) {
        match end {
            LogEnd::Boundary | LogEnd::Padding => self.end = offset,
            LogEnd::CutShort => self.torn(offset, path, "the file ends within an entry".into()),
            LogEnd::Unclosed => {
                self.torn(offset, path, "an entry's closing mark is missing".into())
            }
        }
    }

    fn torn(&mut self, offset: u64, path: &Path, detail: String) {
        (self.end, self.has_rest) = (offset, true);
        self.findings.push(self.finding(Case::TornTail, path, Some(offset), detail));
    }

    fn look_behind_end(&mut self, reader: &mut LogReader) -> Result<(), Error> {
        if self.has_rest {
            return Ok(());
        }
        if let Some(offset) = reader.data_behind_end()? {
            self.has_rest = true;
            let path = reader.path().to_owned();
            let finding = self.finding(Case::DataBehindEnd, &path, Some(offset), String::new());
            self.findings.push(finding);
        }
        Ok(())
    }

    /// The reader knows one file only; what is good before it is known here.
    fn placed(&self, error: Error) -> Error {
        match error {
            Error::Refused(mut finding) => {
                finding.zxid = Some(self.last);
                Error::Refused(finding)
            }
            other => other,
        }
    }

    /// A log full of one thing is said once.
    fn findings_once(&mut self, finding: Finding) {
        if self.findings.iter().all(|f| f.case != finding.case) {
            self.findings.push(finding);
        }
    }

    fn finding(&self, case: Case, path: &Path, offset: Option<u64>, detail: String) -> Finding {
        Finding { case, file: path.to_owned(), offset, zxid: Some(self.last), detail }
    }
}
