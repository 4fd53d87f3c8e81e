//! Decides which old snapshots and logs a purge keeps for `rookeeper history` (C-213).
//!
//! History starts at a snapshot, so files go in generations: the oldest snapshot, with the logs that
//! the next one does not need. Ages come from the transactions, because a copy changes a file's time.
//!
//! # Invariants
//! - Retention only adds to the snapshots that a purge keeps by count.
//! - A disk that stays short of space keeps nothing for history.

use std::path::Path;

use base::Zxid;
use wire::{Limits, Reader, TxnHeader};

use crate::disk::{Access, Disk, DiskSpace};
use crate::error::Error;
use crate::layout::Layout;
use crate::log::{LogReader, LogStep, list_logs};
use crate::snapshot::{SnapshotFile, candidates};

/// A fifth of each disk stays free, but no more than this. That is twice the level at which the
/// server warns of low space.
const RESERVE_BYTES_MAX: u64 = 20 << 30;

/// Two readings of one busy file system differ by less than this.
const READING_NOISE_BYTES: u64 = 16 << 20;

/// What a purge keeps beyond its count of snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryRetention {
    /// The time back to which history should go, in milliseconds since 1970.
    pub since_ms: i64,
    /// The limit on the disk space of the additional files.
    pub bytes_max: u64,
}

/// A snapshot that only retention can keep.
struct Generation {
    /// The zxid of the next newer snapshot.
    next: Zxid,
    /// What its removal frees in the snapshot directory and in the log directory.
    bytes: [u64; 2],
}

impl HistoryRetention {
    /// The bytes that the disks of the snapshots and of the logs lack for their reserves. The first
    /// must also have room for two more snapshots of `snapshot_bytes`.
    #[must_use]
    pub fn shortage(space: [Option<DiskSpace>; 2], snapshot_bytes: u64) -> [u64; 2] {
        [(space[0], 2 * snapshot_bytes), (space[1], 0)].map(|(space, room)| {
            let Some(space) = space else { return 0 };
            let reserve = (space.total_bytes / 5).min(RESERVE_BYTES_MAX) + room;
            reserve.saturating_sub(space.free_bytes)
        })
    }

    /// The zxid of the oldest snapshot to keep. `retained` are those kept by count, newest first.
    pub(crate) fn oldest_kept(
        self,
        disk: &dyn Disk,
        layout: &Layout,
        retained: &[SnapshotFile],
        space: [Option<DiskSpace>; 2],
    ) -> Result<Option<Zxid>, Error> {
        let Some((newest, last)) = retained.first().zip(retained.last()) else { return Ok(None) };
        let logs = list_logs(disk, &layout.log_dir)?;
        let (mut oldest, generations) = list_generations(disk, layout, &logs, last.zxid)?;

        let mut kept_bytes: u64 = generations.iter().flat_map(|generation| generation.bytes).sum();
        let mut shortage = Self::shortage(space, newest.bytes);
        let mut limit = None;
        let is_one_disk = layout.snap_dir == layout.log_dir || is_one_disk(space);
        for Generation { next, bytes } in generations {
            // A generation of unknown age counts as wanted. A wanted one goes only to meet a limit.
            let is_wanted =
                time_after(disk, layout, &logs, next).is_none_or(|ms| ms > self.since_ms);
            if is_wanted {
                limit = Some(match shortage {
                    [0, 0] if kept_bytes <= self.bytes_max => break,
                    [0, 0] => "rookeeper.historyRetentionSize",
                    _ => "free disk space",
                });
            }

            let total = bytes[0] + bytes[1];
            for (short, own) in shortage.iter_mut().zip(bytes) {
                *short = short.saturating_sub(if is_one_disk { total } else { own });
            }
            kept_bytes -= total;
            oldest = next;
        }

        if let Some(limit) = limit {
            tracing::warn!(limit, from = %oldest, "history shortened; rookeeper.historyRetention needs more space");
        }
        Ok(Some(oldest))
    }
}

/// A wrong guess only makes a purge free more than it must, or leave the rest to the next one.
fn is_one_disk(space: [Option<DiskSpace>; 2]) -> bool {
    let [Some(a), Some(b)] = space else { return false };
    a.total_bytes == b.total_bytes && a.free_bytes.abs_diff(b.free_bytes) < READING_NOISE_BYTES
}

/// The oldest valid snapshot, and the generations from it up to `next`, oldest first.
fn list_generations(
    disk: &dyn Disk,
    layout: &Layout,
    logs: &[Zxid],
    mut next: Zxid,
) -> Result<(Zxid, Vec<Generation>), Error> {
    // Another process may be purging too.
    let size =
        |path: &Path| disk.open(path, Access::Read).and_then(|file| file.used_bytes()).unwrap_or(0);

    let mut generations = Vec::new();
    let mut snapshot_bytes = 0;
    let end = next;
    let snapshots = candidates(disk, &layout.snap_dir)?;
    for snapshot in snapshots.iter().filter(|snapshot| snapshot.file.zxid < end) {
        // History cannot start at an invalid snapshot, so that counts toward the next older one.
        snapshot_bytes += size(&snapshot.file.path);
        if snapshot.is_invalid() {
            continue;
        }

        let own = &logs[count_logs_before(logs, snapshot.file.zxid)..count_logs_before(logs, next)];
        let log_bytes = own.iter().map(|first| size(&layout.log(*first))).sum();
        generations.push(Generation { next, bytes: [snapshot_bytes, log_bytes] });

        next = snapshot.file.zxid;
        snapshot_bytes = 0;
    }

    generations.reverse();
    Ok((next, generations))
}

/// The number of the ascending `logs` that a snapshot does not need. The newest log that starts at
/// or before the snapshot may extend past it.
pub(crate) fn count_logs_before(logs: &[Zxid], snapshot: Zxid) -> usize {
    logs.partition_point(|first| *first <= snapshot).saturating_sub(1)
}

/// A time that the snapshot is not newer than: the start of the first readable log after it.
fn time_after(disk: &dyn Disk, layout: &Layout, logs: &[Zxid], snapshot: Zxid) -> Option<i64> {
    logs[logs.partition_point(|first| *first <= snapshot)..].iter().find_map(|first| {
        let mut reader = LogReader::open(disk, &layout.log(*first)).ok()?;
        let LogStep::Entry(entry) = reader.step().ok()? else { return None };
        Some(Reader::new(entry.payload, Limits::default()).read::<TxnHeader>().ok()?.time_ms)
    })
}
