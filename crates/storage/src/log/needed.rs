//! Bounds the number of log files that recovery needs.
//!
//! Clean-up jobs written for Apache ZooKeeper keep the newest three logs and snapshots, and delete
//! the rest without reading them. So the writer never creates a fourth log that recovery would
//! need; it continues the third instead (C-130). That takes no snapshot, so it also holds in a
//! crash loop, without a quorum, and while snapshots fail.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use base::Zxid;

use super::{LogReader, LogStep};
use crate::disk::Disk;
use crate::error::Error;

/// The most log files that recovery from the newest snapshot may need.
pub const NEEDED_LOGS_MAX: usize = 3;

/// Of the ascending `logs`, those that may hold transactions after `snapshot`: the one that would
/// hold the next transaction, and all later ones.
pub(crate) fn needed_logs(logs: &[Zxid], snapshot: Zxid) -> &[Zxid] {
    let later = logs.partition_point(|first| *first <= snapshot.next());
    &logs[later.saturating_sub(1)..]
}

/// The zxid of the newest snapshot that is known to be intact and durable. A directory listing
/// cannot tell that. Clones share the value.
#[derive(Clone, Debug)]
pub(crate) struct NewestSnapshot(Arc<AtomicI64>);

impl Default for NewestSnapshot {
    fn default() -> NewestSnapshot {
        NewestSnapshot(Arc::new(Zxid::NONE.0.into()))
    }
}

impl NewestSnapshot {
    /// `None` until the directory is recovered, or a snapshot is written or installed.
    pub(crate) fn get(&self) -> Option<Zxid> {
        Some(Zxid(self.0.load(Ordering::Acquire))).filter(|zxid| *zxid != Zxid::NONE)
    }

    pub(crate) fn set(&self, zxid: Option<Zxid>) {
        self.0.store(zxid.unwrap_or(Zxid::NONE).0, Ordering::Release);
    }
}

/// Where the entries of a log file end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntriesEnd {
    pub(super) offset: u64,
    /// The last transaction, or `None` if the file has no entry.
    pub(crate) last: Option<Zxid>,
}

/// Reads a log file up to its last intact entry.
pub(crate) fn find_end(disk: &dyn Disk, path: &Path) -> Result<EntriesEnd, Error> {
    let mut reader = LogReader::open(disk, path)?;
    let mut last = None;
    loop {
        match reader.step()? {
            LogStep::Entry(entry) => last = entry.zxid(),
            LogStep::End { offset, .. } => return Ok(EntriesEnd { offset, last }),
        }
    }
}
