//! Removal of old snapshots and logs (`autopurge`).

use std::path::{Path, PathBuf};

use crate::disk::{Disk, WithHistory};
use crate::error::Error;
use crate::layout::Layout;
use crate::log::{list_logs, parse_tail_name};
use crate::old_files::remove_if_exists;
use crate::retention::{HistoryRetention, count_logs_before};
use crate::snapshot::{SnapshotFile, candidates, verify_snapshot};
use crate::staging::names;

/// Removes the files that are not needed to recover from any of the `retain` newest valid
/// snapshots: older snapshots and truncated tails, and the logs before the one that covers the oldest
/// retained snapshot.
///
/// Returns the removed files, logs first. A snapshot counts as valid if it passes Java's
/// quick check.
///
/// `on_remove` is called for each file before it is removed.
///
/// Nothing is removed until one retained snapshot has been verified in full. If all of them were
/// corrupt, the older files would be the only way to recover (ZOOKEEPER-2325).
///
/// # Errors
/// Returns an error if a directory or file cannot be read or removed, or if no retained snapshot is
/// intact.
pub fn purge(
    disk: &dyn Disk,
    layout: &Layout,
    retain: usize,
    on_remove: &mut dyn FnMut(&Path),
) -> Result<Vec<PathBuf>, Error> {
    purge_keeping(disk, layout, retain, None, on_remove)
}

/// Like [`purge`], but also keeps the files that `history` needs.
///
/// # Errors
/// See [`purge`].
pub fn purge_keeping(
    disk: &dyn Disk,
    layout: &Layout,
    retain: usize,
    history: Option<HistoryRetention>,
    on_remove: &mut dyn FnMut(&Path),
) -> Result<Vec<PathBuf>, Error> {
    let retained = retained_snapshots(disk, layout, retain)?;
    let purgeable = purgeable(disk, layout, &retained, history)?;
    if !purgeable.is_empty() {
        verify_one(disk, &retained)?;
    }
    remove_all(disk, purgeable, on_remove)
}

/// Like [`purge`], but reads no snapshot: it removes nothing unless `loaded`, which recovery has
/// just verified, is among the retained ones.
pub(crate) fn purge_with_loaded(
    disk: &dyn Disk,
    layout: &Layout,
    retain: usize,
    history: Option<HistoryRetention>,
    loaded: &Path,
) -> Result<Vec<PathBuf>, Error> {
    let retained = retained_snapshots(disk, layout, retain)?;
    if retained.iter().all(|snapshot| snapshot.path != loaded) {
        return Ok(Vec::new());
    }
    remove_all(disk, purgeable(disk, layout, &retained, history)?, &mut |_| {})
}

/// The `retain` newest valid snapshots. An older one stays in place of each that cannot be read.
/// Fails if there are too few for that, as for a user who may read none.
fn retained_snapshots(
    disk: &dyn Disk,
    layout: &Layout,
    retain: usize,
) -> Result<Vec<SnapshotFile>, Error> {
    let mut retained = Vec::new();
    let mut unreadable = None;
    for candidate in candidates(disk, &layout.snap_dir)? {
        match candidate.into_valid() {
            Some(Ok(snapshot)) if retained.len() < retain => retained.push(snapshot),
            Some(Err(error)) => unreadable = Some(error),
            Some(Ok(_)) | None => {}
        }
    }

    match unreadable {
        Some(error) if retained.len() < retain => Err(error),
        Some(_) | None => Ok(retained),
    }
}

fn remove_all(
    disk: &dyn Disk,
    paths: Vec<PathBuf>,
    on_remove: &mut dyn FnMut(&Path),
) -> Result<Vec<PathBuf>, Error> {
    for path in &paths {
        on_remove(path);
        // Another process may be purging too.
        remove_if_exists(&WithHistory(disk), path)?;
    }
    Ok(paths)
}

fn purgeable(
    disk: &dyn Disk,
    layout: &Layout,
    retained: &[SnapshotFile],
    history: Option<HistoryRetention>,
) -> Result<Vec<PathBuf>, Error> {
    let disk = &WithHistory(disk);
    let space = || [&layout.snap_dir, &layout.log_dir].map(|dir| disk.space(dir));
    let oldest = match history {
        Some(history) => history.oldest_kept(disk, layout, retained, space())?,
        None => retained.last().map(|snapshot| snapshot.zxid),
    };
    let Some(oldest) = oldest else {
        return Ok(Vec::new());
    };

    let logs = list_logs(disk, &layout.log_dir)?;
    let old_logs = &logs[..count_logs_before(&logs, oldest)];
    let mut purgeable: Vec<PathBuf> = old_logs.iter().map(|first| layout.log(*first)).collect();

    let mut tails = names(disk, &layout.log_dir)?;
    tails.retain(|name| parse_tail_name(name).is_some_and(|last| last < oldest));
    purgeable.extend(tails.iter().map(|name| layout.log_dir.join(name)));

    for candidate in candidates(disk, &layout.snap_dir)?.into_iter().rev() {
        if candidate.file.zxid < oldest {
            purgeable.push(candidate.file.path);
        }
    }
    Ok(purgeable)
}

fn verify_one(disk: &dyn Disk, retained: &[SnapshotFile]) -> Result<(), Error> {
    let mut verified = Ok(());
    for snapshot in retained {
        verified = verify_snapshot(disk, snapshot);
        if verified.is_ok() {
            break;
        }
    }
    verified
}
