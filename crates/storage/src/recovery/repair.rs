//! The changes that recovery makes to the files, once its checks have allowed the start.

use std::io;
use std::path::{Path, PathBuf};

use base::{Zxid, mutant};
use tree::Tree;

use super::replay::Replay;
use super::{Origin, Recovery};
use crate::disk::{Access, DiskFile};
use crate::error::Error;
use crate::log::{UNSYNCED_BYTES_MAX, Watermark, lower_watermark, read_fingerprint};
use crate::purge::purge_with_loaded;
use crate::snapshot::{FrozenTree, Unthrottled, write_snapshot};

impl Recovery<'_> {
    pub(super) fn purge(&self) -> Result<Vec<PathBuf>, Error> {
        let retain = self.options.purge_retain.filter(|_| !self.options.is_running);
        let Some((retain, loaded)) = retain.zip(self.loaded.as_ref()) else {
            return Ok(Vec::new());
        };
        purge_with_loaded(self.disk, self.layout, retain, self.options.purge_history, loaded)
    }

    /// Makes the recovered state durable, because new transactions build on it.
    pub(super) fn make_durable(&self, replay: &Replay) -> Result<(), Error> {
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

    pub(super) fn remove_empty_logs(&self, replay: &Replay) -> Result<(), Error> {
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

    /// Writes a snapshot before the first log exists, and after `snapshot.trust.empty` was used.
    /// Both Java and Rookeeper refuse a log without a snapshot.
    pub(super) fn ensure_snapshot(&self, tree: &mut Tree, origin: Origin) -> Result<(), Error> {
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
