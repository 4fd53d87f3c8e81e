//! `rookeeper.standalone` marks a member's data on which a standalone server has written. Those
//! writes continue the member's epoch, so only the marker tells them from transactions that were
//! never committed. Java ignores the file.
//!
//! Its one line has the last zxid before the first such write, and `currentEpoch`, in decimal. A run
//! that has only opened and closed sessions is undone with that, because its higher zxid would win
//! an election against members that have more (C-230). An empty file marks a run that stays.

use std::io;
use std::path::PathBuf;

use base::Zxid;
use wire::{Limits, OpCode, Reader, TxnHeader};

use super::DataDirectory;
use crate::disk::Access;
use crate::epochs::{EpochFile, write_atomically};
use crate::error::Error;
use crate::file_name::STANDALONE_FILE;
use crate::log::{LogCursor, list_logs};
use crate::old_files::remove_if_exists;
use crate::snapshot::{Candidate, candidates, verify_snapshot};

/// More than the longest line of a marker, in bytes.
const LINE_BYTES_MAX: usize = 64;

/// The transactions in which no client changes a znode. The ensemble removes the ephemeral,
/// container and TTL znodes again by itself.
const UNCHANGING: [OpCode; 4] =
    [OpCode::CreateSession, OpCode::CloseSession, OpCode::DeleteContainer, OpCode::Error];

/// True if a client may have changed a znode with this transaction.
#[must_use]
pub fn changes_znodes(payload: &[u8]) -> bool {
    let header = Reader::new(payload, Limits::default()).read::<TxnHeader>();
    !header.is_ok_and(|header| UNCHANGING.iter().any(|op| op.code() == header.op))
}

impl DataDirectory {
    fn standalone_path(&self) -> PathBuf {
        self.layout.snap_dir.join(STANDALONE_FILE)
    }

    /// True if a standalone server has written since the member last joined an epoch.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn has_standalone_writes(&self) -> Result<bool, Error> {
        let path = self.standalone_path();
        match self.disk.open(&path, Access::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(true),
            opened => opened.map(|_| true).map_err(Error::io("open", &path)),
        }
    }

    /// Creates the marker durably, before the first write after `last`.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn mark_standalone_writes(&self, last: Zxid) -> Result<(), Error> {
        self.placement.check()?;
        let unfinished = self.layout.snap_dir.join(format!("{STANDALONE_FILE}.tmp"));
        let line = format!("{} {}\n", last.0, self.stored_epoch());
        write_atomically(&*self.disk, &unfinished, &self.standalone_path(), &line)
    }

    /// Lets the standalone runs stay, whatever the log shows of them.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn keep_standalone_writes(&self) -> Result<(), Error> {
        if !self.has_standalone_writes()? {
            return Ok(());
        }

        let unfinished = self.layout.snap_dir.join(format!("{STANDALONE_FILE}.tmp"));
        write_atomically(&*self.disk, &unfinished, &self.standalone_path(), "")
    }

    /// Removes the marker, durably.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn forget_standalone_writes(&self) -> Result<(), Error> {
        self.placement.check()?;
        remove_if_exists(&*self.disk, &self.standalone_path())?;
        let dir = &self.layout.snap_dir;
        self.disk.sync_dir(dir).map_err(Error::io("sync", dir))
    }

    /// The zxid at which the standalone runs began, if no client has changed a znode since. The log
    /// ends at `last`, and what cannot be read of it counts as changed.
    #[must_use]
    pub fn find_unchanged_since(&self, last: Zxid) -> Option<Zxid> {
        let mut bytes = [0; LINE_BYTES_MAX];
        let file = self.disk.open(&self.standalone_path(), Access::Read).ok()?;
        let read = file.read_at(&mut bytes, 0).ok()?;
        let (since, epoch) = str::from_utf8(&bytes[..read]).ok()?.trim().split_once(' ')?;
        let since = Zxid(since.parse().ok()?);

        // Java ignores the marker, and may have joined an epoch since.
        if epoch.parse() != Ok(self.stored_epoch()) || since.epoch() != last.epoch() {
            return None;
        }

        // Java and older releases do not record their changes, so check the logs that are left.
        let logs = list_logs(&*self.disk, &self.layout.log_dir).ok()?;
        let purged = logs.first().map_or(last, |first| Zxid(first.0 - 1));
        let is_unchanged =
            self.has_all(since.max(purged), last, &mut |_, payload| !changes_znodes(payload));
        is_unchanged.then_some(since)
    }

    /// Returns the files to their state at `since`, and removes the marker. Returns false, and
    /// changes nothing, unless a snapshot from before is left, with the log from there to `last`.
    ///
    /// # Errors
    /// If the disk fails. The call can be repeated.
    pub fn undo_standalone_writes(&self, since: Zxid, last: Zxid) -> Result<bool, Error> {
        let snapshots = candidates(&*self.disk, &self.layout.snap_dir)?.into_iter();
        let mut earlier = snapshots.filter(|snapshot| snapshot.file.zxid <= since);
        let base = earlier.find_map(Candidate::into_valid).transpose()?;

        let is_recoverable = base.is_some_and(|base| {
            self.has_all(base.zxid, last, &mut |_, _| true)
                && verify_snapshot(&*self.disk, &base).is_ok()
        });
        if !is_recoverable {
            return Ok(false);
        }

        if let Err(error) = self.save_tail(since) {
            tracing::warn!(%error, "failed to save the sessions of a standalone run");
        }
        self.truncate(since)?;
        self.forget_standalone_writes()?;
        Ok(true)
    }

    /// True if the log has every transaction after `after` up to `upto`, and each is accepted.
    fn has_all(
        &self,
        after: Zxid,
        upto: Zxid,
        accept: &mut dyn FnMut(Zxid, &[u8]) -> bool,
    ) -> bool {
        // Without a transaction at `after`, the log may begin in any later epoch.
        let logs = list_logs(&*self.disk, &self.layout.log_dir).unwrap_or_default();
        let first = logs.into_iter().find(|name| *name > after);
        let start = match first {
            Some(first) if after.counter() == 0 && first.follows(after) => Zxid(first.0 - 1),
            _ => after,
        };

        after == upto
            || matches!(self.read_log_range(LogCursor::after(start), upto, accept), Ok(Some(_)))
    }

    /// `currentEpoch`, or 0 if it cannot be read.
    fn stored_epoch(&self) -> i64 {
        EpochFile::Current.read(&*self.disk, &self.layout).ok().flatten().unwrap_or(0)
    }
}
