//! Replaces the state of a running server, or of its whole ensemble, with a snapshot file.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{fmt, sync};

use base::{Epoch, Zxid};
use metrics::Summary;
use node::{Input, RestoreOutcome, ServerMode};
use storage::{Compression, RealDisk, SnapshotFile};
use tree::Tree;

use crate::driver::Driver;
use crate::runtime::random_seed;

/// The longest wait for the new epoch, which includes sending the snapshot to a quorum.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(3600);

/// Why a restore has not succeeded.
#[derive(Debug)]
pub(crate) enum RestoreError {
    InProgress,
    /// This server cannot become the leader.
    NotVoter,
    BesideJava,
    Unreadable(io::Error),
    Storage(storage::Error),
    /// Both trees do not fit within the memory limit.
    TooLarge {
        used_bytes: usize,
        limit_bytes: usize,
    },
    EpochTooHigh,
    Canceled,
    Unknown,
}

impl RestoreError {
    /// True if the restore was not attempted.
    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self, RestoreError::InProgress | RestoreError::NotVoter | RestoreError::BesideJava)
    }
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const OFFLINE: &str = "stop all members and run `rookeeper restore` on each";
        match self {
            RestoreError::InProgress => write!(f, "another restore is in progress"),
            RestoreError::NotVoter => {
                write!(f, "only a serving voter can restore; send the snapshot to the leader")
            }
            RestoreError::BesideJava => write!(f, "the ensemble has a Java member; {OFFLINE}"),
            RestoreError::Unreadable(error) => write!(f, "cannot read the snapshot: {error}"),
            RestoreError::Storage(error) => write!(f, "nothing was restored: {error}"),
            RestoreError::TooLarge { used_bytes, limit_bytes } => write!(
                f,
                "nothing was restored: the snapshot does not fit beside the {} MiB in use, within \
                 the memory limit of {} MiB; raise the limit, or {OFFLINE}",
                used_bytes >> 20,
                limit_bytes >> 20
            ),
            RestoreError::EpochTooHigh => {
                write!(f, "the snapshot's epoch is too far ahead of this server's; {OFFLINE}")
            }
            RestoreError::Canceled => write!(
                f,
                "nothing was restored, because this server did not become the leader; try again \
                 at the leader"
            ),
            RestoreError::Unknown => write!(
                f,
                "the restore was interrupted, and may or may not take effect; repeat it once the \
                 ensemble has a leader"
            ),
        }
    }
}

/// Restores a snapshot, and returns the new last zxid. Blocks until the new state is durable.
pub(crate) fn restore(driver: &Driver, snapshot: &Path) -> Result<Zxid, RestoreError> {
    let mut attempts = driver.restore.attempts.try_lock().ok_or(RestoreError::InProgress)?;
    *attempts += 1;
    check_server(driver)?;

    let started = Instant::now();
    let file = snapshot_file(snapshot).map_err(RestoreError::Unreadable)?;
    let (mut tree, epoch) = load_within_limit(driver, &file)?;

    let zxid = driver.lock().engine.core.restore_zxid(epoch).ok_or(RestoreError::EpochTooHigh)?;
    let staged = driver.shared.stage_restore(&mut tree, zxid, *attempts);
    let staged = staged.map_err(RestoreError::Storage)?;

    let nodes = tree.node_count();
    tracing::warn!(%zxid, nodes, "restoring a snapshot; all sessions end, and the old files are kept as `replaced.*`");
    let (sender, outcome) = sync::mpsc::sync_channel(1);
    *driver.restore.waiter.lock() = Some(sender);
    driver.restore.is_refused.store(false, Ordering::Relaxed);
    driver.submit([engine::Message::Core(Input::Restore(staged, tree))]);

    match outcome.recv_timeout(RESTORE_TIMEOUT) {
        Ok(RestoreOutcome::Restored) => {
            driver.metrics.sample_time(Summary::RestoreTime, started.elapsed());
            Ok(zxid)
        }
        Ok(RestoreOutcome::Canceled) if driver.restore.is_refused.load(Ordering::Relaxed) => {
            Err(RestoreError::BesideJava)
        }
        Ok(RestoreOutcome::Canceled) => Err(RestoreError::Canceled),
        Ok(RestoreOutcome::Unknown) | Err(_) => Err(RestoreError::Unknown),
    }
}

/// Loads the new tree beside the old one. The file's size says little about the tree's, so the
/// usage is measured during the load.
fn load_within_limit(
    driver: &Driver,
    file: &SnapshotFile,
) -> Result<(Box<Tree>, Epoch), RestoreError> {
    let memory = &driver.memory;
    let used_before = memory.used_bytes().unwrap_or(0);
    let has_room = |pending_bytes: u64| {
        let used = memory.used_bytes().unwrap_or(0);
        // The index is built at the end, and what was read is copied twice on its way to the tree.
        let index_bytes = used.saturating_sub(used_before) / 8;
        (used + index_bytes) as u64 + 2 * pending_bytes <= memory.critical_bytes() as u64
    };

    let loaded = driver.shared.load_restore(&RealDisk, file, random_seed(), &has_room);
    loaded.map_err(|error| match error {
        storage::Error::Io { source, .. } if source.kind() == io::ErrorKind::OutOfMemory => {
            RestoreError::TooLarge { used_bytes: used_before, limit_bytes: memory.limit_bytes() }
        }
        error => RestoreError::Storage(error),
    })
}

/// Fails if this server already knows that it cannot restore.
pub(crate) fn check_server(driver: &Driver) -> Result<(), RestoreError> {
    let Some(links) = &driver.links else { return Ok(()) };
    let is_serving =
        matches!(driver.lock().engine.core.mode(), ServerMode::Leading | ServerMode::Following);
    if !is_serving || !links.view().membership.committed.quorum.may_lead(links.me) {
        return Err(RestoreError::NotVoter);
    }
    if links.has_java_peer() { Err(RestoreError::BesideJava) } else { Ok(()) }
}

/// Describes a snapshot whose name says nothing about it. Its first byte shows the compression.
fn snapshot_file(path: &Path) -> io::Result<SnapshotFile> {
    let mut file = File::open(path)?;
    let mut first = [0];
    let compression = match (file.read(&mut first)?, first) {
        (1, [0x1f]) => Compression::Gzip,
        (1, [0x82]) => Compression::Snappy,
        _ => Compression::None,
    };
    let bytes = file.metadata()?.len();
    Ok(SnapshotFile { path: path.to_owned(), zxid: Zxid::ZERO, compression, bytes })
}
