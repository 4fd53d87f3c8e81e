//! Reads a process's resource usage from `/proc`.

use std::time::Duration;

use anyhow::{Context, Result};
use procfs::process::Process;

/// The resource usage of a process since it started.
#[derive(Debug, Clone, Copy)]
pub struct Usage {
    /// User and system CPU time of all threads.
    pub cpu: Duration,
    /// `VmRSS`, in bytes.
    pub rss_bytes: u64,
    /// `VmHWM`, in bytes.
    pub peak_bytes: u64,
}

impl Usage {
    /// Reads the usage of process `pid`.
    ///
    /// # Errors
    /// Returns an error if the process has exited.
    pub fn of(pid: u32) -> Result<Self> {
        let process = Process::new(pid.cast_signed())?;
        let (stat, status) = (process.stat()?, process.status()?);
        let bytes = |kib: Option<u64>| kib.map(|kib| kib * 1024).context("the process has exited");
        let cpu_ms = (stat.utime + stat.stime) * 1000 / procfs::ticks_per_second();
        Ok(Self {
            cpu: Duration::from_millis(cpu_ms),
            rss_bytes: bytes(status.vmrss)?,
            peak_bytes: bytes(status.vmhwm)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_usage_of_this_process() {
        let usage = Usage::of(std::process::id()).unwrap();
        assert!(usage.rss_bytes > 100_000 && usage.peak_bytes >= usage.rss_bytes);
    }
}
