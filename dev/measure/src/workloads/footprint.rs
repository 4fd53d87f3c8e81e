//! What a server needs of its machine: the least memory at which it is still fast, and the CPU time
//! that it takes without clients.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use harness::Server;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;

use super::Fixture;
use super::report::{figures, load_figures};
use super::running::RunningServer;
use crate::java;
use crate::record::Measurements;
use crate::row::Traffic;

/// The share of its throughput that a JVM must keep with a smaller heap.
const THROUGHPUT_KEPT: f64 = 0.8;

/// The heaps that are tried, in percent of the live objects.
const HEAP_PERCENTS: [u64; 6] = [115, 130, 150, 200, 300, 400];

/// What a JVM needs beside its tree, however small that is.
const HEAP_MIB_MIN: u64 = 64;

impl Fixture<'_> {
    /// Measures the resident memory after a load. A JVM gets the smallest heap that keeps four
    /// fifths of its throughput, because it fills any heap that it is given.
    pub(super) fn smallest_heap(&mut self, traffic: &Traffic) -> Result<Measurements> {
        let full_per_s = self.warm_throughput(traffic)?;
        if !self.subject.is_java() {
            return Ok(figures([("rss_bytes", self.running.usage()?.rss_bytes as f64)]));
        }

        // At a reduced scale no JVM is warm, so any heap will do that serves.
        let needed_per_s = if self.scale.divisor == 1 { THROUGHPUT_KEPT * full_per_s } else { 1.0 };

        let live_mib = self.used_bytes()? >> 20;
        for percent in HEAP_PERCENTS {
            let heap_mib = (live_mib * percent / 100).max(HEAP_MIB_MIN);

            // A JVM whose heap is too small fails to start, or exits under the load.
            let restarted = self.restart_with_heap(heap_mib, live_mib);
            let per_s = restarted.and_then(|()| self.warm_throughput(traffic)).unwrap_or(0.0);
            println!("a heap of {heap_mib} MiB keeps {:.0}%", 100.0 * per_s / full_per_s);

            if per_s >= needed_per_s {
                return Ok(figures([("rss_bytes", self.running.usage()?.rss_bytes as f64)]));
            }
        }
        bail!("no heap keeps four fifths of {full_per_s:.0} requests per second")
    }

    fn warm_throughput(&self, traffic: &Traffic) -> Result<f64> {
        let load = || self.tool().load(traffic, self.length(), self.path());
        Ok(load_figures(&self.jvms().repeat_until_warm(load)?)?["ops_per_s"])
    }

    fn restart_with_heap(&mut self, heap_mib: u64, live_mib: u64) -> Result<()> {
        let RunningServer::Standalone(server) = &mut self.running else {
            bail!("the smallest heap is measured on a standalone server");
        };
        server.kill9()?;

        // By default the young generation takes a third, and the tree would not fit into the rest.
        let young_mib = (heap_mib - live_mib) * 2 / 3;
        let mut settings = java::settings(&self.folder, &format!("{heap_mib}m"));
        settings.jvm.extend([format!("-Xmn{young_mib}m"), "-XX:+ExitOnOutOfMemoryError".into()]);

        *server = Server::start(server.kind().clone(), &settings)?;
        Ok(())
    }

    /// Measures the CPU time of all members together, per second without clients.
    pub(super) fn idle_cpu(&self) -> Result<Measurements> {
        let cpu = || anyhow::Ok(self.running.cpu_times()?.into_iter().sum::<Duration>());
        thread::sleep(self.scale.warm_up);

        let before = cpu()?;
        let started = Instant::now();
        thread::sleep(2 * self.scale.measured);
        let share = cpu()?.saturating_sub(before).div_duration_f64(started.elapsed());
        Ok(figures([("cpu_us_per_s", 1e6 * share)]))
    }
}

/// The CPU time of a process, with that of the threads that have exited, as a JVM's do while it is
/// idle. The total in `/proc` is counted in ticks of 10 ms, too coarse for an idle server.
pub(super) fn cpu_time(pid: u32) -> Result<Duration> {
    let clock = clock_getcpuclockid(Pid::from_raw(pid.cast_signed()))?;
    Ok(clock.now()?.into())
}

#[cfg(test)]
mod tests {
    use nix::time::ClockId;

    use super::*;

    #[test]
    fn the_cpu_time_includes_threads_that_have_exited() {
        let work = Duration::from_millis(50);
        let thread_time = || Duration::from(ClockId::CLOCK_THREAD_CPUTIME_ID.now().unwrap());

        let before = cpu_time(std::process::id()).unwrap();
        thread::spawn(move || while thread_time() < work {}).join().unwrap();
        let after = cpu_time(std::process::id()).unwrap();

        assert!(after >= before + work, "{before:?}, then {after:?}");
    }
}
