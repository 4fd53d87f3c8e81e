//! Workloads that measure the time of a start.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::Server;
use harness::processes::usage::Usage;
use harness::processes::wait::wait_until;

use super::report::figures;
use super::running::RunningServer;
use super::tool::RunLength;
use super::{Fixture, prepared, running};
use crate::record::Measurements;
use crate::row::{Traffic, TreeSpec};

impl Fixture<'_> {
    pub(super) fn start(&self, count: u32) -> Result<Measurements> {
        let kind = self.subject.kind().context("the null server has no data to start on")?;
        let folder = self.folder.join("timed");
        let settings = running::settings(self.setup, &folder);
        prepared::snapshot(self.scale.count(count), &settings.data_dir)?;

        let (server, took) = Server::start_timed(kind, &settings)?;
        let usage = Usage::of(server.pid())?;
        Ok(figures([("start_s", took.as_secs_f64()), ("rss_bytes", usage.rss_bytes as f64)]))
    }

    pub(super) fn start_per_znode(&self, small: u32, large: u32) -> Result<Measurements> {
        let (small_s, large_s) = (self.snapshot_start_s(small)?, self.snapshot_start_s(large)?);
        let ratio = (large_s / f64::from(large)) / (small_s / f64::from(small));
        Ok(figures([("small_s", small_s), ("large_s", large_s), ("large_to_small", ratio)]))
    }

    /// Stops the server with SIGTERM and restarts it on the same data with extra configuration
    /// lines. Returns the startup time.
    fn restart(&mut self, lines: &[&str]) -> Result<Duration> {
        let RunningServer::Standalone(server) = &mut self.running else {
            anyhow::bail!("the null server has no data to start on");
        };
        let (kind, mut settings) = (server.kind().clone(), server.settings().clone());
        server.terminate()?;
        settings.lines.extend(lines.iter().map(|&line| line.to_owned()));
        let (server, took) = Server::start_timed(kind, &settings)?;
        self.running = RunningServer::Standalone(server);
        Ok(took)
    }

    /// Fills a new server with a production-like tree and lets it take a snapshot. Returns the
    /// median of three startup times, in seconds.
    fn snapshot_start_s(&self, keys: u32) -> Result<f64> {
        let folder = tempfile::tempdir_in(&self.folder)?;
        let mut fixture = Fixture::set_up(self.setup, self.subject, self.scale, folder.path())?;
        let tree = TreeSpec { keys, shape: "production", value_bytes: None };
        fixture.tree = Some(fixture.fill(tree)?);
        fixture.settle()?;
        fixture.restart(&["snapCount=1000"])?;
        fixture.one_snapshot()?;
        let mut times = Vec::new();
        for _ in 0..3 {
            fixture.settle()?;
            times.push(fixture.restart(&[])?);
        }
        times.sort_unstable();
        Ok(times[1].as_secs_f64())
    }

    /// Triggers a snapshot on an otherwise idle server, and waits until it is written.
    fn one_snapshot(&self) -> Result<()> {
        const ENOUGH: RunLength = RunLength::Operations(1500);
        const DEADLINE: Duration = Duration::from_secs(300);

        let log = self.folder.join("server.log");
        let count = || anyhow::Ok(fs::read_to_string(&log)?.matches("snapshot written").count());
        let before = count()?;

        let sets = Traffic { mix: "set=100", connections: 1, outstanding: 16, multi_size: 1 };
        self.tool().load(&sets, ENOUGH, self.path())?;
        wait_until("a snapshot is written", DEADLINE, || Ok(count()? > before))
    }
}
