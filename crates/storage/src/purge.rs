use std::path::{Path, PathBuf};

use base::Zxid;

use crate::directory::Layout;
use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::FileName;
use crate::log::list_logs;
use crate::snapshot::{SnapshotFile, candidates, valid_snapshots, verify_snapshot};
use crate::staging::remove_if_exists;

/// Removes what is not needed to restore any of the `retain` newest valid snapshots: older files
/// of both kinds, but of the logs that which the oldest kept snapshot lies in stays. Returns what
/// was removed, logs first. A snapshot counts as valid by the quick look that Java takes.
///
/// `tell` hears of each before it goes.
///
/// Before anything goes, one of the kept snapshots is read to its end: were none of them whole,
/// the older ones would be the only way back (ZOOKEEPER-2325), and nothing is removed.
///
/// # Errors
/// When a directory or file cannot be read or removed, or no kept snapshot is whole.
pub fn purge(
    disk: &dyn Disk,
    layout: &Layout,
    retain: usize,
    on_remove: &mut dyn FnMut(&Path),
) -> Result<Vec<PathBuf>, Error> {
    let retained = valid_snapshots(disk, &layout.snap_dir, retain)?;
    let Some(oldest) = retained.last().map(|snapshot| snapshot.zxid) else {
        return Ok(Vec::new());
    };
    let purgeable = purgeable(disk, layout, oldest)?;
    if purgeable.is_empty() {
        return Ok(purgeable);
    }
    verify_one(disk, &retained)?;
    for path in &purgeable {
        on_remove(path);
        // Somebody else may tidy up, too.
        remove_if_exists(disk, path)?;
    }
    Ok(purgeable)
}

fn purgeable(disk: &dyn Disk, layout: &Layout, oldest: Zxid) -> Result<Vec<PathBuf>, Error> {
    let logs = list_logs(disk, &layout.log_dir)?;
    // The newest log that begins no later than the snapshot ends may run beyond it.
    let needed = logs.partition_point(|first| *first <= oldest).saturating_sub(1);
    let name = |zxid: &Zxid| layout.log_dir.join(FileName::Log(*zxid).to_string());
    let mut purgeable: Vec<PathBuf> = logs[..needed].iter().map(name).collect();
    let older = candidates(disk, &layout.snap_dir)?.into_iter().rev();
    purgeable.extend(
        older.filter(|candidate| candidate.file.zxid < oldest).map(|candidate| candidate.file.path),
    );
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
