//! Whether the next snapshot and log file can be written.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use formats::finding::{Finding, Kind};
use platform::file::{self, FileId};
use storage::{Compression, DataDirectory, Disk, DiskSpace, Layout, RealDisk};
use tree::Tree;

use crate::config::ServerConfig;

/// Space is low below a tenth of the disk, or of this size if the disk is larger. The alert rule
/// `RookeeperDiskLow` has the same threshold.
const SIZE_BYTES_MAX: u64 = 100 << 30;

/// The size of a log file that is not preallocated.
const LOG_BYTES_MIN: u64 = 1 << 20;

/// What a snapshot has for each znode besides its path and data: two lengths, the ACL id and a
/// stat.
const ZNODE_BYTES: u64 = 76;

const FREE_SPACE: &str =
    "the server stops once the disk is full, so purge old files, or enlarge it";

/// The size of a tree's snapshot without compression, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TreeSize(u64);

impl TreeSize {
    pub(crate) fn of(tree: &Tree) -> TreeSize {
        TreeSize(tree.data_size() as u64 + tree.node_count() as u64 * ZNODE_BYTES)
    }
}

/// The directories of a server, and how it writes to them.
pub(crate) struct DiskCheck {
    layout: Layout,
    /// The folder in which a reconfiguration is stored.
    config_dir: Option<PathBuf>,
    log_bytes: u64,
    is_compressed: bool,
}

impl DiskCheck {
    pub(crate) fn new(config: &ServerConfig) -> DiskCheck {
        let files = config.ensemble.as_ref().and_then(|ensemble| ensemble.files.as_ref());
        DiskCheck {
            layout: Layout::new(&config.dirs.data_dir, &config.dirs.data_log_dir),
            config_dir: files.and_then(|files| files.main.parent()).map(Path::to_owned),
            log_bytes: config.txn_log.pre_alloc_kb.saturating_mul(1024).max(LOG_BYTES_MIN),
            is_compressed: config.snapshots.compression != Compression::None,
        }
    }

    /// `was_low` is true if the last check has found too little space.
    pub(crate) fn check_space(
        &self,
        directory: &DataDirectory,
        tree: TreeSize,
        was_low: bool,
    ) -> Vec<Finding> {
        // Only the last snapshot shows how well the tree compresses.
        let snapshot_bytes = match self.is_compressed {
            true => directory.snapshot_bytes().unwrap_or(0),
            false => tree.0,
        };

        let [snap_dir, log_dir] =
            [&self.layout.snap_dir, &self.layout.log_dir].map(|it| nearest(it));
        let needs = match is_one_disk(snap_dir, log_dir) {
            true => vec![(snap_dir, snapshot_bytes, self.log_bytes)],
            false => vec![(snap_dir, snapshot_bytes, 0), (log_dir, 0, self.log_bytes)],
        };

        let check = |(dir, snapshot_bytes, log_bytes)| {
            judge_space(dir, RealDisk.space(dir)?, snapshot_bytes, log_bytes, was_low)
        };
        needs.into_iter().filter_map(check).collect()
    }

    /// Finds the directories that have become read-only. A missing one is a case of recovery.
    pub(crate) fn check_permissions(&self) -> Vec<Finding> {
        let refusal = |dir: &Path| {
            let error = file::check_writable(dir).err()?;
            (error.kind() != ErrorKind::NotFound).then(|| format!("{} ({error})", dir.display()))
        };

        let of_data = self.layout.dirs().filter_map(refusal).map(|place| {
            let problem = format!("cannot create the next log or snapshot in {place}");
            let remedy = "check the mount, and let the server's user write there";
            Finding::new(Kind::DirectoryUnwritable, problem, remedy)
        });

        // A member starts without writing its configuration, and then stores it only in `dataDir`.
        let of_config = self.config_dir.as_deref().and_then(refusal).map(|place| {
            let problem = format!("reconfigEnabled needs to write in {place}");
            let remedy =
                "make it writable before you return to Apache ZooKeeper or an older release";
            Finding::new(Kind::ConfigUnwritable, problem, remedy)
        });
        of_data.chain(of_config).collect()
    }
}

/// The directory, or else its nearest ancestor that exists.
pub(crate) fn nearest(dir: &Path) -> &Path {
    dir.ancestors().find(|it| it.exists()).unwrap_or(dir)
}

fn is_one_disk(one: &Path, other: &Path) -> bool {
    let shares_device = || Some(FileId::at(one).ok()?.may_share_device(FileId::at(other).ok()?));
    one == other || !platform::IS_WINDOWS && shares_device() == Some(true)
}

fn judge_space(
    dir: &Path,
    space: DiskSpace,
    snapshot_bytes: u64,
    log_bytes: u64,
    was_low: bool,
) -> Option<Finding> {
    let low_bytes = space.total_bytes.min(SIZE_BYTES_MAX) / 10;

    // The padding of a log takes no space, so an empty disk of any size has room for one.
    let needed_bytes = snapshot_bytes + log_bytes.min(low_bytes);
    let is_full = space.free_bytes < needed_bytes;

    // The margin keeps a disk at the threshold from flooding the log.
    let margin_bytes = if was_low { low_bytes / 4 } else { 0 };
    if !is_full && space.free_bytes >= low_bytes + margin_bytes {
        return None;
    }

    // This figure changes only when the free space has halved, and the log gets a line each time.
    let free_mib = ((space.free_bytes >> 20) + 1).next_power_of_two();
    let problem = match space.free_bytes {
        0 => format!("disk space low: {} has run out of blocks or inodes", dir.display()),
        _ => format!("disk space low: {} has less than {free_mib} MiB free", dir.display()),
    };
    Some(match is_full {
        true => {
            let problem = format!("{problem}, and the next snapshot and log file would not fit");
            Finding::new(Kind::DiskFull, problem, FREE_SPACE)
        }
        false => Finding::new(Kind::DiskLow, problem, FREE_SPACE),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn judge(total_mib: u64, free_mib: u64, snapshot_mib: u64) -> Option<Finding> {
        let space = DiskSpace { free_bytes: free_mib * MIB, total_bytes: total_mib * MIB };
        judge_space(Path::new("/data"), space, snapshot_mib * MIB, 64 * MIB, false)
    }

    #[test]
    fn a_disk_is_full_only_if_the_next_files_do_not_fit() {
        for (total, free, snapshot, expected) in [
            (10_000, 1000, 1, ""),
            (10_000, 999, 1, "disk-low"),
            (10_000, 65, 1, "disk-low"),
            (10_000, 64, 1, "disk-full"),
            (10_000, 3000, 3000, "disk-full"),
            (4 << 20, 10 << 10, 1, ""),
            (4 << 20, 9 << 10, 1, "disk-low"),
            (20, 19, 1, ""),
        ] {
            let id = judge(total, free, snapshot).map(|it| it.id).unwrap_or_default();
            assert_eq!(id, expected, "{free} of {total} MiB");
        }
    }

    #[test]
    fn low_space_ends_only_well_above_the_threshold() {
        let is_low = |free_bytes| {
            let space = DiskSpace { free_bytes, total_bytes: 1000 };
            judge_space(Path::new("/data"), space, 0, 0, true).is_some()
        };
        assert_eq!([124, 125].map(is_low), [true, false]);
    }

    #[test]
    fn the_text_changes_when_the_free_space_halves() {
        assert_eq!(judge(10_000, 999, 1), judge(10_000, 512, 1));
        assert_ne!(judge(10_000, 512, 1), judge(10_000, 511, 1));
    }
}
