//! Waits until the servers have finished what an earlier load has started, such as a snapshot.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::Result;

use super::Fixture;

/// The servers have settled once they are quiet for this long.
const QUIET_TIME: Duration = Duration::from_millis(500);

/// The share of one core that a quiet server may use.
const CPU_SHARE_MAX: f64 = 0.05;

const DEADLINE: Duration = Duration::from_secs(120);

impl Fixture<'_> {
    /// Waits until no server is busy and no file grows. The CPU time alone would miss a snapshot
    /// that waits for the disk. Servers that never settle are measured anyway.
    pub(super) fn settle(&self) -> Result<()> {
        let interval = QUIET_TIME / self.scale.divisor;
        let deadline = Instant::now() + DEADLINE / self.scale.divisor;

        while Instant::now() < deadline {
            let cpu_before = self.running.cpu_times()?;
            let bytes_before = bytes_below(&self.folder);
            thread::sleep(interval);

            let spent = self.running.cpu_times()?.into_iter().zip(cpu_before);
            let busiest = spent.map(|(after, before)| after.saturating_sub(before)).max();
            let is_idle = busiest < Some(interval.mul_f64(CPU_SHARE_MAX));
            if is_idle && bytes_below(&self.folder) == bytes_before {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Returns the size of all files below a folder. A file that is removed meanwhile counts as empty.
fn bytes_below(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_below(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}
