//! Starts the servers of a setup, and dispatches each workload to its module.

pub mod etcd;
mod running;
mod secure_port;
mod tool;

mod console;
mod failover;
mod loads;
mod overhead;
mod prepared;
mod recipes;
mod restarts;
mod sessions;
pub mod trials;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use compat::harness::usage::Usage;
use compat::{ForeignClient, Kind, workspace};
use serde_json::Value;

use self::etcd::EtcdFixture;
use self::running::RunningServer;
use self::secure_port::SecurePort;
use self::tool::{RunLength, Tool};
use self::trials::TrialSite;
use crate::record::Measurements;
use crate::row::{Section, Setup, Traffic, TreeSpec, Work};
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
