//! Workloads that measure throughput, latency and CPU time.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::Server;

use super::report::{load_figures, number};
use super::running::RunningServer;
use super::tool::RunLength;
use super::{Fixture, overhead, running};
use crate::record::Measurements;
use crate::row::{Task, Traffic, TreeSpec};

impl Fixture<'_> {
    pub(super) fn application(
        &self,
        name: &str,
        (option, size): (&str, u32),
    ) -> Result<Measurements> {
        let arguments = [
            format!("{option}={}", self.scale.count(size)),
            format!("--seconds={}", self.scale.measured.as_secs_f64()),
            format!("--warm-up={}", self.scale.warm_up.as_secs_f64()),
        ];
        load_figures(&self.tool().run(name, &arguments.each_ref().map(String::as_str))?)
    }

    pub(super) fn overhead(&self, traffic: &Traffic, task: Task) -> Result<Measurements> {
        let RunningServer::Standalone(server) = &self.running else {
            anyhow::bail!("an overhead is measured on a standalone server");
        };
        let load = self.tool().start_load(traffic, self.path())?;
        overhead::compare(server, load, task, self.scale)
    }

    /// Runs a load while a low-rate client measures its own latency.
    pub(super) fn interference(&self, traffic: &Traffic) -> Result<Measurements> {
        let tool = self.tool();
        let whole = self.scale.measured + self.scale.warm_up;
        let (load, others) = thread::scope(|scope| {
            let others = scope.spawn(|| tool.low_rate_client(200, whole));
            let load = tool.load(traffic, self.length(), self.path());
            (load, others.join())
        });
        let others = others.ok().context("the low-rate client panicked")??;
        let mut figures = load_figures(&load?)?;
        figures.insert("others_p99_us".into(), number(&others, &["latency_us", "p99"])?);
        figures.insert("others_max_us".into(), number(&others, &["latency_us", "max"])?);
        Ok(figures)
    }

    pub(super) fn cpu_s_per_million(&self, traffic: &Traffic, operations: u64) -> Result<f64> {
        let operations = self.scale.operations(operations);
        let before = self.running.usage()?.cpu;
        self.tool().load(traffic, RunLength::Operations(operations), self.path())?;
        let spent = self.running.usage()?.cpu.saturating_sub(before);
        Ok(spent.as_secs_f64() * 1e6 / operations as f64)
    }

    /// Measures servers with 1, 2 and 4 I/O threads, one at a time.
    pub(super) fn cpu_by_threads(
        &self,
        traffic: &Traffic,
        operations: u64,
    ) -> Result<Measurements> {
        let mut found = Measurements::new();
        for threads in [1, 2, 4] {
            let folder = self.folder.join(format!("threads-{threads}"));
            let settings = running::settings(self.setup, &folder)
                .property(format!("zookeeper.nio.numSelectorThreads={threads}"));
            let kind = self.subject.kind().context("the null server has one thread")?;
            let running = RunningServer::Standalone(Server::start(kind, &settings)?);
            let mut fixture = Fixture { running, folder, secure: None, filled: None, ..*self };
            let tree = TreeSpec { keys: 100_000, shape: "flat", value_bytes: Some(100) };
            fixture.filled = Some(fixture.fill(tree)?);
            let seconds = fixture.cpu_s_per_million(traffic, operations)?;
            found.insert(format!("threads_{threads}"), seconds);
        }
        Ok(found)
    }

    /// Compares the first and last tenth of the run, which works for any duration.
    pub(super) fn steady(&self, traffic: &Traffic, seconds: u32) -> Result<Measurements> {
        let measured = Duration::from_secs(seconds.into()) / self.scale.divisor;
        let tool = self.tool();
        let length = RunLength::Time { measured, warm_up: self.scale.warm_up };
        let (report, begin) = thread::scope(|scope| {
            let load = scope.spawn(|| tool.load(traffic, length, self.path()));
            thread::sleep(self.scale.warm_up + measured / 10);
            let begin = self.running.usage();
            (load.join(), begin)
        });
        let report = report.ok().context("the load panicked")??;
        let mut found = load_figures(&report)?;
        let end = self.running.usage()?;
        found.insert("memory_growth".into(), end.rss_bytes as f64 / begin?.rss_bytes as f64);
        let timeline = report["timeline"].as_array().context("timeline")?;
        let per_second: Vec<f64> =
            timeline.iter().map(|second| number(second, &["operations"])).collect::<Result<_>>()?;
        // The last entry covers only part of a second.
        let whole = per_second.split_last().map_or(&per_second[..], |(_, whole)| whole);
        let tenth = (whole.len() / 10).max(1);
        let first: f64 = whole.iter().take(tenth).sum();
        let last: f64 = whole.iter().rev().take(tenth).sum();
        found.insert("last_to_first".into(), if first > 0.0 { last / first } else { 1.0 });
        Ok(found)
    }
}
