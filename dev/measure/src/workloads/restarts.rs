//! Workloads that stop and start servers: failover, rejoin, snapshots and startup.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result};
use harness::Server;
use harness::processes::usage::Usage;

use super::report::{figures, load_figures, number};
use super::running::RunningServer;
use super::tool::RunLength;
use super::{Fixture, failover, prepared, running};
use crate::record::Measurements;
use crate::row::{FailoverCause, StartData, Traffic, TreeSpec};
use crate::subject::Subject;

impl Fixture<'_> {
    /// Measures the write unavailability during a failover, and the time that the old leader takes
    /// to rejoin.
    pub(super) fn failover(&mut self, cause: FailoverCause) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            anyhow::bail!("a failover needs an ensemble");
        };
        let pause = failover::longest_pause(ensemble, *leader, cause)?;
        let back = ensemble[*leader].respawn_timed()?;
        ensemble.wait_until_ready()?;
        *leader = ensemble.leader()?;
        Ok(figures([("pause_s", pause.as_secs_f64()), ("back_s", back.as_secs_f64())]))
    }

    /// Measures the time that a killed follower takes to rejoin, and the leader's latency
    /// meanwhile.
    pub(super) fn rejoin(&mut self, traffic: &Traffic, missed: u64) -> Result<Measurements> {
        let (tool, whole) = (self.tool(), self.scale.measured + self.scale.warm_up);
        let baseline_us = number(&tool.low_rate_client(200, whole)?, &["latency_us", "p99"])?;
        let missed = RunLength::Operations(self.scale.operations(missed));
        let path = self.path().map(str::to_owned);
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            anyhow::bail!("a rejoin needs an ensemble");
        };
        let follower = ensemble.next(*leader);
        ensemble[follower].kill9()?;
        tool.load(traffic, missed, path.as_deref())?;
        let (client, back) = thread::scope(|scope| {
            let client = scope.spawn(|| tool.low_rate_client(200, whole));
            let back = ensemble[follower].respawn_timed();
            (client.join(), back)
        });
        let client = client.ok().context("the low-rate client panicked")??;
        let p99_us = number(&client, &["latency_us", "p99"])?;
        Ok(figures([
            ("back_s", back?.as_secs_f64()),
            ("baseline_p99_us", baseline_us),
            ("p99_us", p99_us),
        ]))
    }

    /// Runs the same load on the same data, first without snapshots and then with continuous ones.
    pub(super) fn snapshots(&mut self, traffic: &Traffic) -> Result<Measurements> {
        let length =
            RunLength::Time { measured: self.scale.measured * 2, warm_up: self.scale.warm_up };
        let quiet = load_figures(&self.tool().load(traffic, length, self.path())?)?;
        // The null server takes no snapshots, so it shows the machine's own noise.
        if self.subject != Subject::Null {
            self.restart(&["snapCount=1000"])?;
        }
        let busy = load_figures(&self.tool().load(traffic, length, self.path())?)?;
        let mut found = busy.clone();
        found.insert("loss".into(), 1.0 - busy["ops_per_s"] / quiet["ops_per_s"]);
        for (key, figure) in quiet {
            found.insert(format!("quiet_{key}"), figure);
        }
        Ok(found)
    }

    pub(super) fn start(&self, data: StartData) -> Result<Measurements> {
        let kind = self.subject.kind().context("the null server has no data to start on")?;
        let folder = self.folder.join("timed");
        let settings = running::settings(self.setup, &folder);
        match data {
            StartData::Nothing => {}
            StartData::Snapshot(count) => {
                prepared::snapshot(self.scale.count(count), &settings.data_dir)?;
            }
            StartData::Log(count) => prepared::log(self.scale.count(count), &settings.data_dir)?,
        }
        let (server, took) = Server::start_timed(kind, &settings)?;
        let usage = Usage::of(server.pid())?;
        Ok(figures([
            ("start_s", took.as_secs_f64()),
            ("rss_bytes", usage.rss_bytes as f64),
            ("cpu_s", usage.cpu.as_secs_f64()),
        ]))
    }

    pub(super) fn start_per_znode(&self, small: u32, large: u32) -> Result<Measurements> {
        let (small_s, large_s) = (self.snapshot_start_s(small)?, self.snapshot_start_s(large)?);
        let ratio = (large_s / f64::from(large)) / (small_s / f64::from(small));
        Ok(figures([("small_s", small_s), ("large_s", large_s), ("large_to_small", ratio)]))
    }

    pub(super) fn growth(&mut self) -> Result<Measurements> {
        let (_, filled) = self.filled.as_ref().context("the null server holds no tree")?;
        let mut found =
            figures([("fill_per_s", filled["ops_per_s"]), ("rss_bytes", filled["rss_bytes"])]);
        self.wait_until_idle()?;
        for (mix, name) in [("get=100", "get"), ("set=100", "set")] {
            let traffic = Traffic { mix, connections: 32, outstanding: 16, multi_size: 1 };
            let report = load_figures(&self.tool().load(&traffic, self.length(), self.path())?)?;
            found.insert(format!("{name}_per_s"), report["ops_per_s"]);
            found.insert(format!("{name}_p99_us"), report["p99_us"]);
        }
        found.insert("start_s".into(), self.restart(&["snapCount=1000"])?.as_secs_f64());
        if self.subject == Subject::Rookeeper {
            let (bytes, seconds) = self.one_snapshot()?;
            found.insert("snapshot_bytes".into(), bytes);
            found.insert("snapshot_s".into(), seconds);
        }
        Ok(found)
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
        fixture.filled = Some(fixture.fill(tree)?);
        fixture.wait_until_idle()?;
        fixture.restart(&["snapCount=1000"])?;
        fixture.one_snapshot()?;
        let mut times = Vec::new();
        for _ in 0..3 {
            fixture.wait_until_idle()?;
            times.push(fixture.restart(&[])?);
        }
        times.sort_unstable();
        Ok(times[1].as_secs_f64())
    }

    /// Waits for the snapshots and garbage collection that follow the fill. A server that never
    /// becomes idle is measured anyway.
    fn wait_until_idle(&self) -> Result<()> {
        const POLLS_MAX: u32 = 20;
        let interval = self.scale.warm_up;
        for _ in 0..self.scale.count(POLLS_MAX) {
            let before = self.running.usage()?.cpu;
            thread::sleep(interval);
            if self.running.usage()?.cpu.saturating_sub(before) < interval / 50 {
                break;
            }
        }
        Ok(())
    }

    /// Triggers a snapshot on an otherwise idle server. Returns its size in bytes and its duration
    /// in seconds, from the log.
    fn one_snapshot(&self) -> Result<(f64, f64)> {
        const ENOUGH: RunLength = RunLength::Operations(1500);
        const DEADLINE: Duration = Duration::from_secs(300);
        let log = self.folder.join("server.log");
        let before = logged_snapshots(&log)?.len();
        let one = Traffic { mix: "set=100", connections: 1, outstanding: 16, multi_size: 1 };
        self.tool().load(&one, ENOUGH, self.path())?;
        let end = Instant::now() + DEADLINE;
        while Instant::now() < end {
            if let Some(&logged) = logged_snapshots(&log)?.get(before) {
                return Ok(logged);
            }
            thread::sleep(Duration::from_millis(100));
        }
        anyhow::bail!("no snapshot was written within {} s", DEADLINE.as_secs())
    }
}

/// Parses the size in bytes and duration in seconds of each snapshot from a Rookeeper log.
pub(super) fn logged_snapshots(log: &Path) -> Result<Vec<(f64, f64)>> {
    let text = fs::read_to_string(log)?;
    let field = |line: &str, name: &str| -> Option<f64> {
        line.split_once(name)?.1.split_whitespace().next()?.parse().ok()
    };
    let lines = text.lines().filter(|line| line.contains("snapshot written"));
    lines
        .map(|line| {
            let (bytes, ms) = (field(line, "bytes="), field(line, "took_ms="));
            Ok((bytes.context(line.to_owned())?, ms.context(line.to_owned())?.max(1.0) / 1000.0))
        })
        .collect()
}
