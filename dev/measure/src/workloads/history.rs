//! Measures a scan of a log by `rookeeper history`.

use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::Runner;
use harness::processes::usage::Usage;

use super::Fixture;
use super::report::figures;
use super::running::RunningServer;
use super::tool::RunLength;
use crate::record::Measurements;
use crate::row::Traffic;

const DEADLINE: Duration = Duration::from_secs(300);
/// The interval at which the command's peak memory is read.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(2);

impl Fixture<'_> {
    /// Logs `count` operations and kills the server. Then scans the log.
    pub(super) fn history(&mut self, traffic: &Traffic, count: u64) -> Result<Measurements> {
        let path = self.path().context("the setup has no tree")?.to_owned();
        self.tool().load(
            traffic,
            RunLength::Operations(self.scale.operations(count)),
            Some(&path),
        )?;
        let RunningServer::Standalone(server) = &mut self.running else {
            bail!("a scan is measured on a standalone server");
        };
        server.kill9()?;

        let mut command = Runner::rookeeper();
        command.args(["history", &path, "--diff", "--data-dir"]).arg(server.data_dir());
        let (took, peak_bytes) = run(&mut command)?;
        Ok(figures([("list_s", took.as_secs_f64()), ("list_bytes", peak_bytes as f64)]))
    }
}

/// Returns the command's time and peak memory.
fn run(command: &mut Command) -> Result<(Duration, u64)> {
    let (begun, mut peak_bytes) = (Instant::now(), 0);
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn()?;
    while child.try_wait()?.is_none() {
        peak_bytes = peak_bytes.max(Usage::of(child.id()).map_or(0, |it| it.peak_bytes));
        if begun.elapsed() > DEADLINE {
            child.kill()?;
        }
        thread::sleep(SAMPLE_INTERVAL);
    }
    ensure!(child.wait()?.success(), "{command:?} failed");
    Ok((begun.elapsed(), peak_bytes))
}
