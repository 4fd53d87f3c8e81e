//! Describes the benchmark machine and its disk.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use procfs::{CpuInfo, Current, CurrentSI, KernelStats, Meminfo};
use serde::{Deserialize, Serialize};

/// Identifies a machine. Results from different machines are never mixed in a row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Machine {
    /// The processor's name and the number of its cores.
    pub cpu: String,
    /// Memory size, kernel version and Java version.
    pub system: String,
}

impl Machine {
    /// Describes the current machine.
    ///
    /// # Errors
    /// Returns an error if the system information is unavailable.
    pub fn current() -> Result<Self> {
        let cpus = CpuInfo::current()?;
        let model = cpus.model_name(0).unwrap_or("unknown processor");
        let cores = std::thread::available_parallelism()?;
        let memory_gib = Meminfo::current()?.mem_total >> 30;
        let kernel = rustix::system::uname().release().to_string_lossy().into_owned();
        Ok(Self {
            cpu: format!("{model}, {cores} cores"),
            system: format!("{memory_gib} GiB, Linux {kernel}, {}", java()?),
        })
    }
}

/// Waits for the machine to settle after the previous server. A virtual machine returns freed
/// memory and blocks to its host two seconds later, which stalls its disk, and nothing signals the
/// end of that.
pub fn settle() {
    rustix::fs::sync();
    std::thread::sleep(Duration::from_secs(4));
}

/// The first line of the baseline's `java -version`.
fn java() -> Result<String> {
    let output =
        crate::java::tool("java").arg("-version").output().context("failed to run java")?;
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    Ok(text.lines().next().unwrap_or("no Java").replace('"', ""))
}

/// The performance of the disk that holds the servers' data.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Disk {
    /// Median time of fdatasync after overwriting 4 KiB of an existing file.
    pub sync_ms: f64,
    /// Sequential write rate including the final fsync.
    pub write_mb_per_s: f64,
}

impl Disk {
    /// Measures the disk that holds `folder`.
    ///
    /// # Errors
    /// Returns an error if `folder` is not writable.
    pub fn measure(folder: &Path) -> Result<Self> {
        const BYTES: f64 = 512.0 * 1024.0 * 1024.0;
        Ok(Self {
            sync_ms: sync_time(folder)?.as_secs_f64() * 1000.0,
            write_mb_per_s: sequential_write_rate(folder, BYTES)? / 1e6,
        })
    }
}

fn sync_time(folder: &Path) -> Result<Duration> {
    const BLOCK: usize = 4096;
    const TIMES: usize = 401;
    let path = folder.join("sync");
    let mut file = File::create(&path)?;
    file.write_all(&vec![0; BLOCK * TIMES])?;
    file.sync_all()?;
    let mut file = File::options().write(true).open(&path)?;
    let mut times = Vec::with_capacity(TIMES);
    for _ in 0..TIMES {
        file.write_all(&[1; BLOCK])?;
        let begun = Instant::now();
        file.sync_data()?;
        times.push(begun.elapsed());
    }
    fs::remove_file(path)?;
    times.sort_unstable();
    Ok(times[TIMES / 2])
}

/// Returns the sequential write rate in `folder` in bytes per second, including a final fsync.
fn sequential_write_rate(folder: &Path, bytes: f64) -> Result<f64> {
    const CHUNK: usize = 4 << 20;
    let chunk = vec![0xa5; CHUNK];
    let path = folder.join("rate");
    let begun = Instant::now();
    let mut file = File::create(&path)?;
    let mut written = 0.0;
    while written < bytes {
        file.write_all(&chunk)?;
        written += CHUNK as f64;
    }
    file.sync_data()?;
    let rate = written / begun.elapsed().as_secs_f64();
    fs::remove_file(path)?;
    Ok(rate)
}

/// Returns the steal time and total CPU time since boot, in ticks.
///
/// # Errors
/// Returns an error if the kernel does not report them.
pub fn ticks() -> Result<(u64, u64)> {
    let cpu = KernelStats::current()?.total;
    let optional: u64 = [cpu.iowait, cpu.irq, cpu.softirq, cpu.steal].into_iter().flatten().sum();
    Ok((cpu.steal.unwrap_or(0), cpu.user + cpu.nice + cpu.system + cpu.idle + optional))
}

/// Returns the share of CPU time that the host has stolen since [`ticks`] returned `before`.
///
/// # Errors
/// Returns an error if the kernel does not report it.
pub fn stolen_since(before: (u64, u64)) -> Result<f64> {
    let after = ticks()?;
    Ok((after.0 - before.0) as f64 / (after.1 - before.1).max(1) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_kernel_counters() {
        let (stolen, all) = ticks().unwrap();
        assert!(all > 0 && stolen < all);
    }

    #[test]
    fn the_disk_is_measured_and_left_clean() {
        let folder = tempfile::tempdir().unwrap();
        assert!(sequential_write_rate(folder.path(), 1e6).unwrap() > 0.0);
        assert!(sync_time(folder.path()).unwrap() > Duration::ZERO);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
