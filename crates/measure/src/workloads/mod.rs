//! Implements each benchmark workload.

pub mod etcd;
mod running;
mod secure_port;
mod tool;

mod console;
mod failover;
mod overhead;
mod prepared;
mod recipes;
pub mod trials;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat::harness::usage::Usage;
use compat::workspace;
use compat::{ForeignClient, Kind, Server, bad_clients};
use serde_json::Value;

use self::etcd::EtcdFixture;
use self::running::RunningServer;
use self::secure_port::SecurePort;
use self::tool::{RunLength, Tool};
use self::trials::TrialSite;
use crate::machine;
use crate::record::Measurements;
use crate::row::{
    FailoverCause, Section, Setup, StartData, Task, Traffic, TreeSpec, WatchLayout, Work,
};
use crate::subject::Subject;

/// The duration and size of the workloads.
#[derive(Debug, Clone)]
pub struct Scale {
    /// Measured time of each load.
    pub measured: Duration,
    /// Unmeasured time before each load, for the JVM's JIT compiler.
    pub warm_up: Duration,
    /// Counts of znodes, sessions, watches and operations are divided by this.
    pub divisor: u32,
}

impl Scale {
    /// The scale of published results.
    pub const FULL: Self =
        Self { measured: Duration::from_secs(5), warm_up: Duration::from_secs(3), divisor: 1 };
    /// A minimal scale that only checks that all rows run.
    pub const SMOKE: Self = Self {
        measured: Duration::from_millis(200),
        warm_up: Duration::from_millis(50),
        divisor: 500,
    };

    fn count(&self, full: u32) -> u32 {
        full.div_ceil(self.divisor)
    }

    fn operations(&self, full: u64) -> u64 {
        full.div_ceil(u64::from(self.divisor))
    }

    fn tree(&self, full: TreeSpec) -> TreeSpec {
        TreeSpec { keys: self.count(full.keys), ..full }
    }
}

/// Runs the rows of one setup for one subject.
pub enum Workbench<'a> {
    /// The rows share a running server.
    Shared(Box<Fixture<'a>>),
    /// The rows share a running etcd member.
    SharedEtcd(EtcdFixture, &'a Scale),
    /// Each row starts its own ensemble.
    PerTrial(TrialSite<'a>),
}

impl<'a> Workbench<'a> {
    /// Starts the server that the rows share, if any.
    ///
    /// # Errors
    /// Returns an error if the server does not start serving or the tool fails.
    pub fn set_up(
        setup: &'a Setup,
        subject: Subject,
        scale: &'a Scale,
        folder: &'a Path,
    ) -> Result<Self> {
        if setup.section == Section::Failover {
            return Ok(Self::PerTrial(TrialSite { setup, subject, scale, folder }));
        }
        if subject == Subject::Etcd {
            let tree = scale.tree(setup.tree.context("the setup has no tree")?);
            return Ok(Self::SharedEtcd(EtcdFixture::set_up(tree, folder)?, scale));
        }
        Ok(Self::Shared(Box::new(Fixture::set_up(setup, subject, scale, folder)?)))
    }

    /// Runs a workload and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or a client fails.
    pub fn work(&mut self, work: &Work) -> Result<Measurements> {
        match (self, work) {
            (Self::Shared(fixture), _) => fixture.work(work),
            (Self::SharedEtcd(etcd, scale), Work::LoadWithCpu(traffic)) => {
                load_with_cpu(scale, |duration| etcd.load(traffic, duration), || etcd.usage())
            }
            (Self::SharedEtcd(..), _) => anyhow::bail!("etcd does not support this workload"),
            (Self::PerTrial(site), Work::Trial(trial)) => {
                let folder = tempfile::tempdir_in(site.folder)?;
                TrialSite { folder: folder.path(), ..*site }.run(*trial)
            }
            (Self::PerTrial(_), _) => anyhow::bail!("the failover section has only trials"),
        }
    }
}

/// A setup that is running for one subject.
pub struct Fixture<'a> {
    setup: &'a Setup,
    subject: Subject,
    scale: &'a Scale,
    /// Holds all files that the fixture's servers write.
    folder: PathBuf,
    running: RunningServer,
    secure: Option<SecurePort>,
    /// The tree's path and the measurements of its fill.
    filled: Option<(String, Measurements)>,
    /// True for a Java server until its first load.
    is_jvm_cold: bool,
}

impl<'a> Fixture<'a> {
    /// Starts the server and fills its tree.
    ///
    /// # Errors
    /// Returns an error if the server does not start serving or the tool fails.
    pub fn set_up(
        setup: &'a Setup,
        subject: Subject,
        scale: &'a Scale,
        folder: &Path,
    ) -> Result<Self> {
        let folder = folder.to_path_buf();
        let secure = setup.uses_tls.then(|| SecurePort::new(&folder)).transpose()?;
        let running = RunningServer::start(subject, setup, &folder, secure.as_ref())?;
        let is_jvm_cold = subject == Subject::Java;
        let mut fixture =
            Self { setup, subject, scale, folder, running, secure, filled: None, is_jvm_cold };
        if let (Some(tree), true) = (setup.tree, subject != Subject::Null) {
            fixture.filled = Some(fixture.fill(tree)?);
        }
        Ok(fixture)
    }

    fn tool(&self) -> Tool {
        let (value_bytes, secure) = (self.setup.value_bytes(), self.secure.clone());
        Tool { address: self.running.address(), secure, subject: self.subject, value_bytes }
    }

    fn length(&self) -> RunLength {
        RunLength::Time { measured: self.scale.measured, warm_up: self.scale.warm_up }
    }

    fn path(&self) -> Option<&str> {
        self.filled.as_ref().map(|(path, _)| path.as_str())
    }

    fn fill(&self, tree: TreeSpec) -> Result<(String, Measurements)> {
        let (path, report) = self.tool().fill(self.scale.tree(tree))?;
        let mut figures = load_figures(&report)?;
        let Usage { rss_bytes, peak_bytes, .. } = self.running.usage()?;
        figures.insert("rss_bytes".into(), rss_bytes as f64);
        figures.insert("peak_of_rss".into(), peak_bytes as f64 / rss_bytes as f64);
        Ok((path, figures))
    }

    /// Runs a workload and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or the tool fails.
    pub fn work(&mut self, work: &Work) -> Result<Measurements> {
        self.warm_up_jvm(work)?;
        match work {
            Work::Fill => {
                let (_, figures) = self.filled.as_ref().context("the null server holds no tree")?;
                Ok(figures.clone())
            }
            Work::Load(traffic) => {
                load_figures(&self.tool().load(traffic, self.length(), self.path())?)
            }
            Work::LoadWithCpu(traffic) => {
                let load = |measured| {
                    let length = RunLength::Time { measured, warm_up: Duration::ZERO };
                    load_figures(&self.tool().load(traffic, length, self.path())?)
                };
                load_with_cpu(self.scale, load, || self.running.usage())
            }
            Work::Application { name, size } => self.application(name, *size),
            Work::LoadOnFollower(traffic) => {
                let address = self.running.follower().context("there is no follower")?;
                let tool = Tool { address, ..self.tool() };
                load_figures(&tool.load(traffic, self.length(), self.path())?)
            }
            Work::Failover(cause) => self.failover(*cause),
            Work::Rejoin(traffic, missed) => self.rejoin(traffic, *missed),
            Work::Interference(traffic) => self.interference(traffic),
            Work::Cpu(traffic, operations) => {
                let seconds = self.cpu_s_per_million(traffic, *operations)?;
                Ok(figures([("cpu_s_per_million", seconds)]))
            }
            Work::CpuByThreads(traffic, operations) => self.cpu_by_threads(traffic, *operations),
            Work::Steady(traffic, seconds) => self.steady(traffic, *seconds),
            Work::IdleSessions(count) => self.idle_sessions(self.scale.count(*count)),
            Work::Watches(watched) => self.watches(*watched),
            Work::FanOut(watchers) => self.fan_out(self.scale.count(*watchers)),
            Work::BadClients(count) => self.with_bad_clients(self.scale.count(*count)),
            Work::Burst(count) => self.burst(self.scale.count(*count)),
            Work::Snapshots(traffic) => self.snapshots(traffic),
            Work::Start(data) => self.start(*data),
            Work::StartPerZnode { small, large } => self.start_per_znode(*small, *large),
            Work::Size => {
                let kind =
                    self.subject.kind().context("the null server is not installed separately")?;
                Ok(figures([("installed_bytes", installed_bytes(&kind, &self.folder)? as f64)]))
            }
            Work::Waiters(count) => {
                recipes::waiters(self.address(), self.foreign_client()?, self.scale.count(*count))
            }
            Work::Instances(count) => {
                recipes::instances(self.address(), self.foreign_client()?, self.scale.count(*count))
            }
            Work::Growth => self.growth(),
            Work::Trial(_) => anyhow::bail!("a trial belongs to the failover section"),
            Work::ConsoleDirectory => {
                let path = self.path().context("the setup has no tree")?;
                console::open_directory(self.address(), path, &self.folder)
            }
            Work::Overhead(traffic, task) => self.overhead(traffic, *task),
        }
    }

    /// Gives the JIT compiler extra time before the first load, which no earlier row has warmed up.
    fn warm_up_jvm(&mut self, work: &Work) -> Result<()> {
        if let Work::Load(traffic) | Work::LoadWithCpu(traffic) | Work::LoadOnFollower(traffic) =
            work
            && std::mem::take(&mut self.is_jvm_cold)
        {
            let traffic = Traffic { connections: 32, outstanding: 16, ..*traffic };
            let length =
                RunLength::Time { measured: 4 * self.scale.warm_up, warm_up: Duration::ZERO };
            self.tool().load(&traffic, length, self.path())?;
        }
        Ok(())
    }

    fn application(&self, name: &str, (option, size): (&str, u32)) -> Result<Measurements> {
        let arguments = [
            format!("{option}={}", self.scale.count(size)),
            format!("--seconds={}", self.scale.measured.as_secs_f64()),
            // The server is new, and an application has more paths for a JIT compiler than a get.
            format!("--warm-up={}", 3.0 * self.scale.warm_up.as_secs_f64()),
        ];
        load_figures(&self.tool().run(name, &arguments.each_ref().map(String::as_str))?)
    }

    fn overhead(&self, traffic: &Traffic, task: Task) -> Result<Measurements> {
        let RunningServer::Standalone(server) = &self.running else {
            anyhow::bail!("an overhead is measured on a standalone server");
        };
        let load = self.tool().start_load(traffic, self.path())?;
        overhead::compare(server, load, task, self.scale)
    }

    fn address(&self) -> SocketAddr {
        self.running.address()
    }

    /// Starts the Curator client if the subject is Apache ZooKeeper.
    fn foreign_client(&self) -> Result<Option<ForeignClient>> {
        let servers = self.address().to_string();
        (self.subject == Subject::Java)
            .then(|| ForeignClient::on_curator(&servers, &self.folder))
            .transpose()
    }

    /// Runs a load while a low-rate client measures its own latency.
    fn interference(&self, traffic: &Traffic) -> Result<Measurements> {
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

    fn cpu_s_per_million(&self, traffic: &Traffic, operations: u64) -> Result<f64> {
        let operations = self.scale.operations(operations);
        let before = self.running.usage()?.cpu;
        self.tool().load(traffic, RunLength::Operations(operations), self.path())?;
        let spent = self.running.usage()?.cpu.saturating_sub(before);
        Ok(spent.as_secs_f64() * 1e6 / operations as f64)
    }

    /// Measures servers with 1, 2 and 4 I/O threads, one at a time.
    fn cpu_by_threads(&self, traffic: &Traffic, operations: u64) -> Result<Measurements> {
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
    fn steady(&self, traffic: &Traffic, seconds: u32) -> Result<Measurements> {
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
        for (second, operations) in whole.iter().enumerate().step_by(5) {
            found.insert(format!("timeline/{second:04}"), *operations);
        }
        Ok(found)
    }

    /// Measures the memory per idle session, after a warm-up that excludes one-time allocations.
    fn idle_sessions(&self, count: u32) -> Result<Measurements> {
        let tool = self.tool();
        tool.run("sessions", &["--count", "100"])?;
        let before = self.running.usage()?.rss_bytes;
        // Each TLS handshake in progress takes more memory than the session that it opens.
        let limit = if self.setup.uses_tls { &["--in-flight", "16"][..] } else { &[] };
        let held = tool.hold("sessions", &[&["--count", &count.to_string()], limit].concat())?;
        let after = self.running.usage()?.rss_bytes;
        let refused = number(&held.release()?, &["refused"])?;
        ensure!(refused == 0.0, "{refused} of {count} sessions were refused");
        Ok(figures([("bytes_each", bytes_each(before, after, count))]))
    }

    fn watches(&self, watched: WatchLayout) -> Result<Measurements> {
        let tool = self.tool();
        tool.run("watches", &["--missing", "--count", "1000"])?;
        match watched {
            WatchLayout::Missing(count) => {
                let count = self.scale.count(count);
                let before = self.running.usage()?.rss_bytes;
                let many = self.held(&["--missing", "--count", &count.to_string()])?;
                Ok(figures([("bytes_each", bytes_each(before, many, count))]))
            }
            WatchLayout::Sparse(count) => {
                let tree = TreeSpec { keys: count, shape: "flat", value_bytes: Some(0) };
                let (path, _) = self.fill(tree)?;
                let count = self.scale.count(count);
                let (one, all) = ("1", count.to_string());
                let few = self.held(&["--spread", "--at", &path, "--count", one])?;
                let many = self.held(&["--spread", "--at", &path, "--count", &all])?;
                Ok(figures([("bytes_each", bytes_each(few, many, count - 1))]))
            }
            WatchLayout::Shared { sessions, paths } => {
                let sessions = self.scale.count(sessions);
                // Compare one watch per session with one on every path, so that only the watches
                // differ.
                let few = self.shared(sessions, 1)?;
                let many = self.shared(sessions, paths)?;
                Ok(figures([("bytes_each", bytes_each(few, many, sessions * (paths - 1)))]))
            }
        }
    }

    /// Returns the server's RSS while each of `sessions` watches each of `paths`.
    fn shared(&self, sessions: u32, paths: u32) -> Result<u64> {
        let (sessions, paths) = (sessions.to_string(), paths.to_string());
        self.held(&["--shared", "--sessions", &sessions, "--count", &paths])
    }

    /// Returns the server's RSS while the watches described by `arguments` are set.
    fn held(&self, arguments: &[&str]) -> Result<u64> {
        let held = self.tool().hold("watches", arguments)?;
        let rss_bytes = self.running.usage()?.rss_bytes;
        held.release()?;
        Ok(rss_bytes)
    }

    fn fan_out(&self, watchers: u32) -> Result<Measurements> {
        let watchers = watchers.to_string();
        let report = self.tool().run("fan-out", &["--watchers", &watchers, "--events", "11"])?;
        Ok(figures([
            ("last_us", number(&report, &["last_us", "median"])?),
            ("ping_late_us", number(&report, &["ping_late_us_max"])?),
        ]))
    }

    fn with_bad_clients(&self, count: u32) -> Result<Measurements> {
        let count = bad_clients::raise_file_limit(usize::try_from(count)?)?;
        let (tool, whole) = (self.tool(), self.scale.measured + self.scale.warm_up);
        let p99_us = |report: &Value| number(report, &["latency_us", "p99"]);
        let baseline_us = p99_us(&tool.low_rate_client(200, whole)?)?;
        let (connected, client) = thread::scope(|scope| {
            let connecting =
                scope.spawn(|| bad_clients::connect_bad_clients(tool.address, count, whole));
            let client = tool.low_rate_client(200, whole);
            (connecting.join(), client)
        });
        connected.ok().context("the misbehaving clients panicked")??;
        let disturbed_us = p99_us(&client?)?;
        Ok(figures([("baseline_p99_us", baseline_us), ("p99_us", disturbed_us)]))
    }

    fn burst(&self, count: u32) -> Result<Measurements> {
        let before = machine::listen_drops()?;
        let report = self.tool().run("sessions", &["--count", &count.to_string()])?;
        let drops = machine::listen_drops()?.saturating_sub(before);
        Ok(figures([
            ("elapsed_s", number(&report, &["elapsed_s"])?),
            ("p99_us", number(&report, &["latency_us", "p99"])?),
            ("listen_drops", drops as f64),
        ]))
    }

    /// Measures the write unavailability during a failover, and the time that the old leader takes
    /// to rejoin.
    fn failover(&mut self, cause: FailoverCause) -> Result<Measurements> {
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            anyhow::bail!("a failover needs an ensemble");
        };
        let pause = failover::longest_pause(ensemble, *leader, cause)?;
        let back = ensemble.servers[*leader].respawn_timed()?;
        ensemble.wait_until_serving()?;
        *leader = ensemble.leader()?;
        Ok(figures([("pause_s", pause.as_secs_f64()), ("back_s", back.as_secs_f64())]))
    }

    /// Measures the time that a killed follower takes to rejoin, and the leader's latency
    /// meanwhile.
    fn rejoin(&mut self, traffic: &Traffic, missed: u64) -> Result<Measurements> {
        let (tool, whole) = (self.tool(), self.scale.measured + self.scale.warm_up);
        let baseline_us = number(&tool.low_rate_client(200, whole)?, &["latency_us", "p99"])?;
        let missed = RunLength::Operations(self.scale.operations(missed));
        let path = self.path().map(str::to_owned);
        let RunningServer::Replicated(ensemble, leader) = &mut self.running else {
            anyhow::bail!("a rejoin needs an ensemble");
        };
        let follower = (*leader + 1) % ensemble.servers.len();
        ensemble.servers[follower].kill9()?;
        tool.load(traffic, missed, path.as_deref())?;
        let (client, back) = thread::scope(|scope| {
            let client = scope.spawn(|| tool.low_rate_client(200, whole));
            let back = ensemble.servers[follower].respawn_timed();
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
    fn snapshots(&mut self, traffic: &Traffic) -> Result<Measurements> {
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

    fn start(&self, data: StartData) -> Result<Measurements> {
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

    fn start_per_znode(&self, small: u32, large: u32) -> Result<Measurements> {
        let (small_s, large_s) = (self.snapshot_start_s(small)?, self.snapshot_start_s(large)?);
        let ratio = (large_s / f64::from(large)) / (small_s / f64::from(small));
        Ok(figures([("small_s", small_s), ("large_s", large_s), ("large_to_small", ratio)]))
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

    fn growth(&mut self) -> Result<Measurements> {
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

/// Runs `load` for the warm-up and again for the measurement, and adds the server's CPU time per
/// request during the second run.
fn load_with_cpu(
    scale: &Scale,
    load: impl Fn(Duration) -> Result<Measurements>,
    usage: impl Fn() -> Result<Usage>,
) -> Result<Measurements> {
    // A load fails if it has no reply, which a smoke run's warm-up is too short to guarantee.
    load(scale.warm_up.max(Scale::SMOKE.measured))?;
    let before = usage()?.cpu;
    let mut found = load(scale.measured)?;
    let spent = usage()?.cpu.saturating_sub(before);
    let cpu_us_per_s = 1e6 * spent.div_duration_f64(scale.measured);
    found.insert("cpu_us_each".into(), cpu_us_per_s / found["ops_per_s"]);
    Ok(found)
}

/// Returns the server's installed size in bytes.
fn installed_bytes(kind: &Kind, scratch: &Path) -> Result<u64> {
    match kind {
        Kind::Rookeeper(binary) => {
            let stripped = scratch.join("stripped");
            let status = Command::new("strip").arg("-o").arg(&stripped).arg(binary).status();
            ensure!(status.context("failed to run strip")?.success(), "strip failed");
            Ok(fs::metadata(stripped)?.len())
        }
        Kind::Java(release) => {
            let jars =
                fs::read_dir(workspace::cache().join("java").join(release.line()).join("lib"))?;
            jars.map(|jar| Ok(jar?.metadata()?.len())).sum()
        }
    }
}

/// Parses the size in bytes and duration in seconds of each snapshot from a Rookeeper log.
fn logged_snapshots(log: &Path) -> Result<Vec<(f64, f64)>> {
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

/// Extracts the measurements from a load report.
fn load_figures(report: &Value) -> Result<Measurements> {
    ensure!(number(report, &["operations"])? > 0.0, "nothing was measured: {report}");
    let latency = |key: &str| number(report, &["latency_us", key]);
    Ok(figures([
        ("ops_per_s", number(report, &["operations_per_s"])?),
        ("p50_us", latency("p50")?),
        ("p99_us", latency("p99")?),
        ("p99_9_us", latency("p99_9")?),
        ("max_us", latency("max")?),
    ]))
}

fn figures<const N: usize>(of: [(&str, f64); N]) -> Measurements {
    of.into_iter().map(|(key, figure)| (key.to_owned(), figure)).collect()
}

fn number(report: &Value, path: &[&str]) -> Result<f64> {
    let found = path.iter().fold(report, |value, key| &value[*key]);
    found.as_f64().with_context(|| format!("no number {} in {report}", path.join(".")))
}

/// Returns the memory growth per item, in bytes.
fn bytes_each(before: u64, after: u64, count: u32) -> f64 {
    after.saturating_sub(before) as f64 / f64::from(count)
}
