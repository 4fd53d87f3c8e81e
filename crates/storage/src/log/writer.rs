//! Appends to the transaction log: preallocation, fsync, file rolling and the watermark.
//!
//! The caller appends any number of batches and then fsyncs once (group commit). A file's header,
//! its name and a watermark that names it are durable before its first entry is written.

use std::io;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::{Epoch, Zxid, mutant};

use super::needed::{EntriesEnd, NEEDED_LOGS_MAX, NewestSnapshot, find_end, needed_logs};
use super::watermark::{
    Watermark, WatermarkFile, lower_watermark, read_fingerprint, record_log_name,
};
use super::{UNSYNCED_BYTES_MAX, assert_appendable, header_after, list_logs, order};
use crate::disk::{Access, Disk, DiskFile};
use crate::error::Error;
use crate::exclusive::{Claim, Exclusive};
use crate::file_name::{FileName, UNFINISHED_PREFIX};
use crate::own_files::OwnFiles;
use crate::placement::{Placement, moved_error};

/// Options for writing the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// The step in bytes by which a file is preallocated (`preAllocSize`). 0 disables
    /// preallocation.
    pub preallocate_bytes: u64,
    /// Whether [`LogWriter::sync`] fsyncs (`forceSync`). Without it, a power cut loses acknowledged
    /// writes.
    pub force_sync: bool,
}

impl Default for LogOptions {
    fn default() -> LogOptions {
        LogOptions { preallocate_bytes: 64 << 20, force_sync: true }
    }
}

/// Java grows the file when fewer than this many bytes are left of it.
const PREALLOCATE_MARGIN: u64 = 4096;

/// How far ahead real zeros are written. Java only sets the file length, so each fsync must
/// allocate blocks and commit the filesystem journal. Writing zeros ahead spares small batches that
/// cost (4 KiB batches on ext4: 8.9k instead of 6.6k fsyncs per second).
const ZERO_FILL_BYTES: u64 = 256 << 10;

/// Larger batches gain nothing from zero filling, which would only write everything twice.
const SMALL_BATCH_BYTES: usize = 32 << 10;

/// This much of a log's end stays in the page cache, for restarts and learners. The kernel reuses
/// the freed pages before it, which costs far less CPU time than new ones.
const CACHED_BYTES: u64 = 64 << 20;

/// Pages are freed in aligned steps, because the kernel keeps a large page that a range only cuts.
const UNCACHE_STEP_BYTES: u64 = 4 << 20;

/// Appends to the log. Owned by the one thread that writes it.
///
/// # Invariants
/// - The first append after [`new`](LogWriter::new) and after [`roll`](LogWriter::roll) opens a new
///   file, unless recovery already needs [`NEEDED_LOGS_MAX`] files. It then continues the newest.
/// - Zxids rise, and the watermark covers only fsynced bytes.
/// - An fsync succeeds only if the next start would read the file (C-141).
/// - After an error, nothing more is written.
#[derive(Debug)]
pub struct LogWriter {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// The directory in which to record the name of the first log file ([`record_log_name`]).
    record_name_in: Option<PathBuf>,
    is_name_recorded: bool,
    options: LogOptions,
    /// The last logged transaction, or 0 if unknown.
    last: Zxid,
    /// The directory's log files.
    logs: Exclusive,
    placement: Arc<Placement>,
    own_files: Option<Arc<OwnFiles>>,
    /// True if entries were appended since the place of the files was last checked.
    is_unchecked: bool,
    /// True if the open file was removed and has been written again, until that is reported.
    is_rewritten: bool,
    snapshot: NewestSnapshot,
    /// The first zxids of the log files, as of the last time that one was opened.
    names: Vec<Zxid>,
    open: Option<OpenLog>,
    /// The watermark file. `None` until the first log file is opened, and without `force_sync`.
    watermark: Option<WatermarkFile>,
    failed: Option<PathBuf>,
}

#[derive(Debug)]
struct OpenLog {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    /// The offset of the next entry.
    position: u64,
    /// The file's length.
    allocated: u64,
    /// The offset up to which the file holds written data or written zeros.
    zeroed: u64,
    /// Bytes written since the last fsync.
    unsynced: usize,
    /// The last completely written transaction.
    last: Zxid,
    _claim: Claim,
}

impl LogWriter {
    /// Creates a writer for `dir`. No file is created until the first append, which names it.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, dir: &Path, options: LogOptions) -> LogWriter {
        LogWriter {
            disk,
            dir: dir.to_owned(),
            record_name_in: None,
            is_name_recorded: false,
            options,
            last: Zxid::ZERO,
            logs: Exclusive::default(),
            placement: Arc::default(),
            own_files: None,
            is_unchecked: false,
            is_rewritten: false,
            snapshot: NewestSnapshot::default(),
            names: Vec::new(),
            open: None,
            watermark: None,
            failed: None,
        }
    }

    /// Makes the writer claim `logs` while it has a file open, and bound the files after `snapshot`.
    pub(crate) fn claiming(self, logs: &Exclusive, snapshot: &NewestSnapshot) -> LogWriter {
        LogWriter { logs: logs.clone(), snapshot: snapshot.clone(), ..self }
    }

    /// Makes the writer fail once a directory of `placement` is no longer at its path.
    pub(crate) fn placed(self, placement: &Arc<Placement>, own_files: &Arc<OwnFiles>) -> LogWriter {
        LogWriter { placement: placement.clone(), own_files: Some(own_files.clone()), ..self }
    }

    /// Sets the last transaction that the log in the directory already holds.
    #[must_use]
    pub fn with_last_zxid(self, last: Zxid) -> LogWriter {
        LogWriter { last, ..self }
    }

    /// For a separate `dataLogDir`: records the name of the first new log file in `dir`, so that
    /// recovery detects an unmounted log disk.
    #[must_use]
    pub fn record_name_in(self, dir: &Path) -> LogWriter {
        LogWriter { record_name_in: Some(dir.to_owned()), ..self }
    }

    /// Appends a batch of entries framed by [`frame_entry`](super::frame_entry). `zxids` are those
    /// of the first and the last entry. The batch is durable only after [`sync`](LogWriter::sync)
    /// returns.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The writer is then unusable.
    ///
    /// # Panics
    /// Panics if the zxids do not rise, if the last entry is incomplete, or if another writer of
    /// the directory has a file open.
    pub fn append(&mut self, zxids: RangeInclusive<Zxid>, entries: &[u8]) -> Result<(), Error> {
        self.check_usable()?;
        if entries.is_empty() {
            return Ok(());
        }

        let first = *zxids.start();
        let last = *zxids.end();
        assert!(order(first) <= order(last), "batch runs backward from {first} to {last}");
        assert_appendable(self.last, first, entries);

        self.is_unchecked = true;
        let result = self.write(&zxids, entries);
        self.record_failure(result)
    }

    /// Makes the appended entries durable, and advances the watermark.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The writer is then unusable, because after a failed
    /// fsync the kernel may mark lost pages clean.
    pub fn sync(&mut self) -> Result<(), Error> {
        self.check_usable()?;

        // There is no watermark file without `force_sync`, and then nothing is fsynced.
        let result = match (&mut self.open, &mut self.watermark) {
            (Some(log), Some(watermark)) if log.unsynced > 0 => {
                log.sync().and_then(|()| log.advance_watermark(watermark))
            }
            _ => Ok(()),
        };
        let result = result.and_then(|()| self.check_place());
        self.record_failure(result)
    }

    /// Checks that the next start would read the open file (C-141). This follows the fsync, so that
    /// files which are moved later take every acknowledged write along.
    fn check_place(&mut self) -> Result<(), Error> {
        let is_unchecked = std::mem::take(&mut self.is_unchecked);
        let Some(log) = self.open.as_mut().filter(|_| is_unchecked) else { return Ok(()) };

        if log.file.is_at(&log.path) {
            return self.placement.check_except(&self.dir);
        }

        // The server repairs only a deletion. Another file at the path, or a foreign file beside
        // it, may belong to an operator's restore, which the old entries must not join.
        self.placement.check()?;
        match self.disk.open(&log.path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            _ => return Err(moved_error(&log.path)),
        }
        let count = self.own_files.as_ref().and_then(|own_files| own_files.count());
        if count.is_some_and(|count| count.foreign > 0) {
            return Err(moved_error(&log.path));
        }

        self.is_rewritten = true;
        log.rewrite(&*self.disk, &self.dir)?;
        self.record_open_file();
        Ok(())
    }

    fn record_open_file(&self) {
        if let Some(log) = &self.open
            && let Some(own_files) = &self.own_files
            && let Some(name) =
                log.path.file_name().and_then(|name| FileName::parse(name.to_str()?))
        {
            own_files.record(name, log.file.identity());
        }
    }

    /// Writes the open file again if it was removed, without waiting for the next append.
    ///
    /// # Errors
    /// See [`sync`](LogWriter::sync).
    pub fn rewrite_if_removed(&mut self) -> Result<(), Error> {
        self.is_unchecked = true;
        self.sync()
    }

    /// True once after the open file was removed and has been written again. The job that removed
    /// it may have removed older files too.
    pub fn take_rewritten(&mut self) -> bool {
        std::mem::take(&mut self.is_rewritten)
    }

    /// Records that the log is committed up to `zxid`, which must be durable. The watermark's next
    /// write stores that, and so does [`sync_watermark`](LogWriter::sync_watermark).
    pub fn record_committed(&mut self, zxid: Zxid) {
        if let Some(watermark) = &mut self.watermark {
            watermark.record_committed(zxid);
        }
    }

    /// True if the latest watermark is durable.
    #[must_use]
    pub fn is_watermark_synced(&self) -> bool {
        self.watermark.as_ref().is_none_or(WatermarkFile::is_synced)
    }

    /// Makes the watermark durable, so that recovery can tell corruption from a torn write. This
    /// costs an fsync; call it periodically and when the log is idle.
    ///
    /// # Errors
    /// See [`sync`](LogWriter::sync).
    pub fn sync_watermark(&mut self) -> Result<(), Error> {
        self.check_usable()?;
        let result = self.watermark.as_mut().map_or(Ok(()), WatermarkFile::sync_if_dirty);
        self.record_failure(result)
    }

    /// Makes the current file durable and closes it. The next append opens a new one.
    ///
    /// # Errors
    /// See [`sync`](LogWriter::sync).
    pub fn roll(&mut self) -> Result<(), Error> {
        self.sync()?;
        self.sync_watermark()?;

        if let (Some(log), Some(watermark)) = (self.open.take(), &self.watermark) {
            let covered = watermark.durable_bytes();
            let written = Some(log.position);
            assert_eq!(covered, written, "log closed without a durable watermark at its end");
        }
        Ok(())
    }

    /// False if the next append after a [`roll`](LogWriter::roll) would only continue the current
    /// file. A newer snapshot changes that.
    #[must_use]
    pub fn can_start_file(&self) -> bool {
        mutant!(FourthLogStarted, return true);
        let needed = |snapshot| needed_logs(&self.names, snapshot).len();
        self.snapshot.get().map_or(0, needed) < NEEDED_LOGS_MAX
    }

    /// Bytes written to the current file, including its header. 0 if no file is open.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.open.as_ref().map_or(0, |log| log.position)
    }

    /// The current file, if one is open.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        self.open.as_ref().map(|log| log.path.as_path())
    }

    fn write(&mut self, zxids: &RangeInclusive<Zxid>, entries: &[u8]) -> Result<(), Error> {
        if self.open.is_none() {
            self.open = Some(self.open_file(*zxids.start(), entries)?);
            self.record_open_file();
        }
        let Some(log) = &mut self.open else { return Ok(()) };

        log.preallocate(entries.len() as u64, self.options.preallocate_bytes)?;
        if self.options.preallocate_bytes > 0 && entries.len() <= SMALL_BATCH_BYTES {
            log.zero_fill(entries.len() as u64)?;
        }

        for chunk in entries.chunks(UNSYNCED_BYTES_MAX) {
            if self.options.force_sync && log.unsynced + chunk.len() > UNSYNCED_BYTES_MAX {
                log.sync()?;
            }
            log.write(chunk)?;
        }

        // Recovery rewrites only this much of a log that has no watermark.
        let is_bounded = !self.options.force_sync || log.unsynced <= UNSYNCED_BYTES_MAX;
        assert!(is_bounded, "{} bytes written without an fsync", log.unsynced);

        log.last = *zxids.end();
        self.last = log.last;
        mutant!(
            WatermarkBeforeFsync,
            if let Some(watermark) = &mut self.watermark {
                watermark.advance(log.position, log.last)?;
            }
        );
        Ok(())
    }

    /// Opens the file for `entries`, which start at `first`.
    fn open_file(&mut self, first: Zxid, entries: &[u8]) -> Result<OpenLog, Error> {
        let claim = self.logs.claim("log file opened while another operation changes the log");
        self.placement.check()?;
        self.names = list_logs(&*self.disk, &self.dir)?;

        // A clean-up job could delete a needed log if there were a fourth. So the writer continues
        // the newest file, unless that is impossible (C-130).
        while let Some(&newest) = self.names.last().filter(|_| !self.can_start_file()) {
            let path = self.dir.join(FileName::Log(newest).to_string());
            let end = match find_end(&*self.disk, &path) {
                // Leave the damage for the next recovery to report.
                Err(Error::Refused(_)) => break,
                found => found?,
            };

            if end.last.is_none() && order(newest) > order(self.last) {
                self.remove_empty_file(&path)?;
                continue;
            }

            // After any other transaction, the new entries would leave a gap or a conflict within
            // the file.
            if end.last != Some(self.last) {
                break;
            }

            match self.disk.open(&path, Access::Write) {
                // Another user put the file here.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => break,
                opened => {
                    let file = opened.map_err(Error::io("open", &path))?;
                    let log = OpenLog::at_end(file, path, claim, end)?;
                    return self.continue_file(newest, log);
                }
            }
        }

        if self.names.last() != Some(&first) {
            self.names.push(first);
        }
        self.start_file(first, entries, claim)
    }

    /// Removes the newest file, which a crash has left without an entry.
    fn remove_empty_file(&mut self, path: &Path) -> Result<(), Error> {
        // Both watermarks change first, or a start after a crash could take the file for lost.
        if let Some(dir) = &self.record_name_in {
            record_log_name(&*self.disk, dir, None)?;
        }
        self.watermark = None;
        lower_watermark(&*self.disk, &self.dir, self.last)?;

        self.disk.remove(path).map_err(Error::io("remove", path))?;
        if let Some((name, own_files)) = self.names.pop().zip(self.own_files.as_ref()) {
            own_files.forget(FileName::Log(name));
        }
        self.disk.sync_dir(&self.dir).map_err(Error::io("sync", &self.dir))
    }

    /// Prepares the newest file for further entries, and records its end in the watermark.
    fn continue_file(&mut self, name: Zxid, mut log: OpenLog) -> Result<OpenLog, Error> {
        log.preallocate(0, self.options.preallocate_bytes)?;

        if self.options.force_sync {
            let watermark = match &mut self.watermark {
                Some(watermark) => watermark,
                none => none.insert(WatermarkFile::open(&*self.disk, &self.dir)?),
            };
            log.sync_header(&*self.disk, &self.dir)?;
            let fingerprint = read_fingerprint(&*log.file).map_err(Error::io("read", &log.path))?;
            watermark.continue_log(Watermark {
                log: name,
                bytes: log.position,
                last: log.last,
                fingerprint,
            })?;
        }
        Ok(log)
    }

    /// Creates a log file and records it in the watermark.
    fn start_file(&mut self, first: Zxid, entries: &[u8], claim: Claim) -> Result<OpenLog, Error> {
        let path = self.dir.join(FileName::Log(first).to_string());
        let before = self.prev_zxid_for(first);
        let log =
            OpenLog::create(&*self.disk, path, claim, before, self.options.preallocate_bytes)?;

        let record_name_in = self.record_name_in.as_ref().filter(|_| !self.is_name_recorded);
        if self.options.force_sync {
            let watermark = match &mut self.watermark {
                Some(watermark) => watermark,
                none => none.insert(WatermarkFile::open(&*self.disk, &self.dir)?),
            };
            log.sync_header(&*self.disk, &self.dir)?;
            watermark.begin_log(first, entries)?;
        } else if record_name_in.is_some() {
            // A start is refused if the recorded name survives a power cut and the log does not.
            log.sync_header(&*self.disk, &self.dir)?;
        }

        if let Some(dir) = record_name_in {
            // The snapshot disk may be full, which must not stop the log.
            let _ = record_log_name(&*self.disk, dir, Some(first));
            self.is_name_recorded = true;
        }
        Ok(log)
    }

    /// The `prev_zxid` for the header of a file that starts at `first` (C-041).
    fn prev_zxid_for(&self, first: Zxid) -> Zxid {
        // Within an epoch, the file name implies the previous zxid. A zxid with counter 0 is not a
        // transaction.
        let is_implied = first == self.last.next() || self.last.counter() == 0;
        if !is_implied {
            return self.last;
        }

        if first.epoch() == Epoch::ZERO { Zxid::ZERO } else { Zxid::NONE }
    }

    fn check_usable(&self) -> Result<(), Error> {
        match &self.failed {
            None => Ok(()),
            Some(path) => Err(Error::LogFailed { path: path.clone() }),
        }
    }

    fn record_failure(&mut self, result: Result<(), Error>) -> Result<(), Error> {
        mutant!(LogContinuesAfterError, return Ok(()));
        if result.is_err() {
            let file = self.open.take().map(|log| log.path);
            self.failed = Some(file.unwrap_or_else(|| self.dir.clone()));
        }
        result
    }
}

/// The part of a log that leaves the page cache once this part is durable.
fn uncached_by(written: Range<u64>) -> Range<u64> {
    let limit =
        |end: u64| end.saturating_sub(CACHED_BYTES) / UNCACHE_STEP_BYTES * UNCACHE_STEP_BYTES;
    limit(written.start)..limit(written.end)
}

impl OpenLog {
    fn create(
        disk: &dyn Disk,
        path: PathBuf,
        claim: Claim,
        before: Zxid,
        step: u64,
    ) -> Result<OpenLog, Error> {
        let file = disk.create(&path).map_err(Error::io("create", &path))?;
        let mut log = OpenLog {
            file,
            path,
            position: 0,
            allocated: 0,
            zeroed: 0,
            unsynced: 0,
            last: Zxid::ZERO,
            _claim: claim,
        };

        log.write(&header_after(before))?;
        log.preallocate(0, step)?;
        Ok(log)
    }

    /// Continues an existing file. Whatever follows its entries is removed, so that the remains of
    /// a torn write cannot follow the new ones.
    fn at_end(
        file: Box<dyn DiskFile>,
        path: PathBuf,
        claim: Claim,
        end: EntriesEnd,
    ) -> Result<OpenLog, Error> {
        file.set_len(end.offset).map_err(Error::io("truncate", &path))?;

        Ok(OpenLog {
            file,
            path,
            position: end.offset,
            allocated: end.offset,
            zeroed: end.offset,
            unsynced: 0,
            last: end.last.unwrap_or(Zxid::ZERO),
            _claim: claim,
        })
    }

    /// Makes header, length and name durable before the first append. A file with entries but no
    /// header is therefore corrupt, not torn.
    fn sync_header(&self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        self.file.sync_data().map_err(Error::io("sync", &self.path))?;
        mutant!(NameNotSynced, return Ok(()));
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Copies the entries of a file that has lost its name to a new file of that name, durably.
    fn rewrite(&mut self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let unfinished = dir.join(format!("{UNFINISHED_PREFIX}{name}"));
        let file = disk.create(&unfinished).map_err(Error::io("create", &unfinished))?;

        let mut buffer = vec![0; UNSYNCED_BYTES_MAX];
        let mut copied = 0;
        while copied < self.position {
            let read = self.file.read_at(&mut buffer, copied);
            let read = read.map_err(Error::io("read", &self.path))?;
            if read == 0 {
                return Err(moved_error(&self.path));
            }
            file.write_at(&buffer[..read], copied).map_err(Error::io("write", &unfinished))?;
            copied += read as u64;
        }

        let durable = file.set_len(self.allocated).and_then(|()| file.sync_data());
        durable.map_err(Error::io("sync", &unfinished))?;

        disk.rename(&unfinished, &self.path).map_err(Error::io("rename", &unfinished))?;
        self.file = file;
        self.zeroed = self.position;
        disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// Follows Java's rule: grow by a whole step once fewer than 4096 bytes are left. The file
    /// grows before the batch is written, so that a torn write is always followed by zeros.
    fn preallocate(&mut self, bytes: u64, step: u64) -> Result<(), Error> {
        let wanted = self.position + bytes + PREALLOCATE_MARGIN;
        if step == 0 || wanted < self.allocated {
            return Ok(());
        }

        let steps = (wanted - self.allocated) / step + 1;
        let length = self.allocated + steps * step;
        self.file.set_len(length).map_err(Error::io("preallocate", &self.path))?;
        self.allocated = length;
        Ok(())
    }

    /// Writes zeros ahead, unless they already cover the next `bytes`: see `ZERO_FILL_BYTES`.
    fn zero_fill(&mut self, bytes: u64) -> Result<(), Error> {
        let end = self.position + bytes;
        debug_assert!(end <= self.allocated, "log filled with zeros before it was preallocated");
        if end <= self.zeroed {
            return Ok(());
        }

        let from = self.zeroed.max(self.position);
        let upto = self.allocated.min(from + ZERO_FILL_BYTES);
        let zeros = vec![0; usize::try_from(upto - from).unwrap_or_default()];
        self.file.write_at(&zeros, from).map_err(Error::io("preallocate", &self.path))?;
        self.zeroed = upto;
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.unsynced += bytes.len();
        self.file.write_at(bytes, self.position).map_err(Error::io("write", &self.path))?;

        self.position += bytes.len() as u64;
        self.allocated = self.allocated.max(self.position);
        self.zeroed = self.zeroed.max(self.position);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        let synced = self.file.sync_data();
        mutant!(FailedSyncTriedAgain, let synced = synced.or_else(|_| self.file.sync_data()));
        synced.map_err(Error::io("sync", &self.path))?;

        let written = self.position - std::mem::take(&mut self.unsynced) as u64..self.position;
        let uncached = uncached_by(written);
        if !uncached.is_empty() {
            self.file.drop_cached(uncached);
        }
        Ok(())
    }

    fn advance_watermark(&self, watermark: &mut WatermarkFile) -> Result<(), Error> {
        assert_eq!(self.unsynced, 0, "watermark would cover bytes that are not durable");
        watermark.advance(self.position, self.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_writes_uncache_all_but_the_end_of_a_log_once() {
        let mut uncached_end = 0;
        for start in (0..200).map(|index| index * 999_999) {
            let uncached = uncached_by(start..start + 999_999);
            assert_eq!(uncached.start, uncached_end);
            uncached_end = uncached.end;
        }

        let cached_bytes = 200 * 999_999 - uncached_end;
        assert!((CACHED_BYTES..CACHED_BYTES + UNCACHE_STEP_BYTES).contains(&cached_bytes));
    }
}
