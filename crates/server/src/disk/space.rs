//! Warns before the disk of the snapshots or of the log is full.

use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use storage::{DataDirectory, Disk, DiskSpace, RealDisk};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Space is low below a tenth of the disk, or of this size if the disk is larger. The alert rule
/// `RookeeperDiskLow` has the same threshold.
const SIZE_BYTES_MAX: u64 = 100 << 30;

fn low_bytes(space: DiskSpace) -> u64 {
    space.total_bytes.min(SIZE_BYTES_MAX) / 10
}

/// The warning for a directory whose disk is almost full.
pub(crate) fn low_space_note(dir: &Path) -> Option<String> {
    let space = RealDisk.space(dir).filter(|space| space.free_bytes < low_bytes(*space))?;
    let DiskSpace { free_bytes, total_bytes } = space;
    Some(format!("disk space low: {} has {free_bytes} of {total_bytes} bytes free", dir.display()))
}

/// A change of the free space that is worth a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Low,
    Recovered,
}

/// Follows one disk. It reports low space once, and again whenever the free space has halved.
#[derive(Clone, Copy, Debug, Default)]
struct SpaceMonitor {
    /// The free bytes at the last warning, until the space has recovered.
    warned_at_bytes: Option<u64>,
}

impl SpaceMonitor {
    fn update(&mut self, space: DiskSpace) -> Option<Change> {
        let free = space.free_bytes;
        let low = low_bytes(space);
        if free < self.warned_at_bytes.map_or(low, |warned| warned / 2) {
            self.warned_at_bytes = Some(free);
            return Some(Change::Low);
        }
        // The margin keeps a disk at the threshold from flooding the log.
        self.warned_at_bytes.take_if(|_| free > low + low / 4).map(|_| Change::Recovered)
    }
}

/// Checks the free space periodically, until the directory is dropped. This has a thread of its own,
/// because the call can block on a network file system.
pub(crate) fn spawn_space_monitor(directory: &Arc<DataDirectory>) -> std::io::Result<()> {
    let layout = directory.layout().clone();
    let directory = Arc::downgrade(directory);
    let mut dirs = vec![layout.snap_dir, layout.log_dir];
    dirs.dedup();

    let watch = move || {
        let mut monitors = [SpaceMonitor::default(); 2];
        while directory.strong_count() > 0 {
            dirs.iter().zip(&mut monitors).for_each(|(dir, monitor)| check(dir, monitor));
            thread::sleep(CHECK_INTERVAL);
        }
    };
    thread::Builder::new().name("disk-space".into()).spawn(watch).map(drop)
}

fn check(dir: &Path, monitor: &mut SpaceMonitor) {
    let Some(space) = RealDisk.space(dir) else { return };
    let path = dir.display();
    let DiskSpace { free_bytes, total_bytes } = space;
    match monitor.update(space) {
        Some(Change::Low) => tracing::warn!(
            %path, free_bytes, total_bytes,
            "disk space low; the server stops once it is full, so purge old files or enlarge the disk"
        ),
        Some(Change::Recovered) => tracing::info!(%path, free_bytes, "disk space recovered"),
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use super::Change::{Low, Recovered};
    use super::*;

    fn changes<const N: usize>(total_bytes: u64, free: [u64; N]) -> [Option<Change>; N] {
        let mut monitor = SpaceMonitor::default();
        free.map(|free_bytes| monitor.update(DiskSpace { free_bytes, total_bytes }))
    }

    #[test]
    fn warns_at_a_tenth_and_at_each_halving_until_space_has_recovered() {
        assert_eq!(
            changes(1000, [100, 99, 101, 60, 48, 0, 0, 126, 99]),
            [None, Some(Low), None, None, Some(Low), Some(Low), None, Some(Recovered), Some(Low)]
        );
    }

    #[test]
    fn large_disk_is_low_below_ten_gibibytes() {
        assert_eq!(changes(1 << 42, [10 << 30, 9 << 30]), [None, Some(Low)]);
    }
}
