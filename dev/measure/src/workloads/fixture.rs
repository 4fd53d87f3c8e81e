//! Starts the server of a setup, and dispatches each workload to its module.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::processes::usage::Usage;
use harness::{ForeignClient, Kind, workspace};

use super::report::{figures, load_figures, load_with_cpu};
use super::running::RunningServer;
use super::secure_port::SecurePort;
use super::tool::{RunLength, Tool};
use super::warm_up::{Jvms, WarmUp};
use super::{Scale, console, recipes};
use crate::record::Measurements;
use crate::row::{Setup, Traffic, TreeSpec, Work};
use crate::subject::Subject;

/// A setup that is running for one subject.
pub struct Fixture<'a> {
    pub(super) setup: &'a Setup,
    pub(super) subject: Subject,
    pub(super) scale: &'a Scale,
    /// Holds all files that the fixture's servers write.
    pub(super) folder: PathBuf,
    pub(super) running: RunningServer,
    pub(super) secure: Option<SecurePort>,
    /// The tree's path and the measurements of its fill.
    pub(super) filled: Option<(String, Measurements)>,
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
        let mut fixture = Self { setup, subject, scale, folder, running, secure, filled: None };
        if let (Some(tree), true) = (setup.tree, subject != Subject::Null) {
            fixture.filled = Some(fixture.fill(tree)?);
        }
        Ok(fixture)
    }

    pub(super) fn tool(&self) -> Tool {
        let (value_bytes, secure) = (self.setup.value_bytes(), self.secure.clone());
        Tool { address: self.running.address(), secure, subject: self.subject, value_bytes }
    }

    pub(super) fn length(&self) -> RunLength {
        RunLength::Time { measured: self.scale.measured, warm_up: self.scale.warm_up }
    }

    pub(super) fn path(&self) -> Option<&str> {
        self.filled.as_ref().map(|(path, _)| path.as_str())
    }

    pub(super) fn fill(&self, tree: TreeSpec) -> Result<(String, Measurements)> {
        let (path, mut figures) = if tree.shape == "old" {
            (self.grow_old_tree()?, Measurements::new())
        } else {
            let (path, report) = self.tool().fill(self.scale.tree(tree))?;
            (path, load_figures(&report)?)
        };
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
        let jvms = self.jvms();
        match WarmUp::of(work) {
            WarmUp::Repeat => return jvms.repeat_until_warm(|| self.run(work)),
            WarmUp::Before => {
                jvms.warm_up(&self.tool(), &self.running.connect_string(), self.scale)?;
            }
            WarmUp::None => {}
        }
        self.run(work)
    }

    pub(super) fn jvms(&self) -> Jvms {
        Jvms::among(self.running.pids(), self.subject, self.scale)
    }

    fn run(&mut self, work: &Work) -> Result<Measurements> {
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
            Work::DeepLoad(traffic) => self.deep_load(traffic),
            Work::SmallestHeap(traffic) => self.smallest_heap(traffic),
            Work::IdleCpu => self.idle_cpu(),
            Work::SessionFailover(count) => self.session_failover(self.scale.count(*count)),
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
            Work::Reconnect { clients, watches } => self.reconnect(*clients, *watches),
            Work::LeaderCost(traffic, writes) => self.leader_cost(traffic, *writes),
            Work::CreateAndList(count) => self.create_and_list(*count),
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
            Work::OldTree(work) => self.old_tree(*work),
            Work::Growth => self.growth(),
            Work::Trial(_) => anyhow::bail!("a trial starts its own ensemble"),
            Work::ConsoleDirectory => {
                let path = self.path().context("the setup has no tree")?;
                console::open_directory(self.address(), path, &self.folder)
            }
            Work::Isolation(heavy, placement) => self.isolation(*heavy, *placement),
            Work::History(traffic, count) => self.history(traffic, *count),
            Work::Overhead(traffic, task) => self.overhead(traffic, *task),
        }
    }

    fn deep_load(&self, traffic: &Traffic) -> Result<Measurements> {
        let servers = self.running.connect_string();
        let traffic = Traffic { outstanding: self.scale.count(traffic.outstanding), ..*traffic };
        load_figures(&self.tool().spread_load(&servers, &traffic, self.length(), self.path())?)
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.running.address()
    }

    /// Starts the Curator client if the subject is Apache ZooKeeper.
    fn foreign_client(&self) -> Result<Option<ForeignClient>> {
        let servers = harness::Endpoint::plain(self.address().to_string());
        (self.subject == Subject::Java)
            .then(|| ForeignClient::on_curator(&servers, &self.folder))
            .transpose()
    }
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
