//! Starts the server of a setup, and dispatches each workload to its module.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use harness::delay_line::DelayLine;
use harness::network::Network;

use super::report::{figures, load_figures};
use super::running::RunningServer;
use super::secure_port::SecurePort;
use super::tool::{RunLength, Tool};
use super::warm_up::{Jvms, WarmUp};
use super::{Scale, console};
use crate::cloud_cases::REGIONS;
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
    /// The path of the setup's tree.
    pub(super) tree: Option<String>,
    links: Option<Links>,
}

/// The network between the members of a routed setup.
struct Links {
    line: DelayLine,
    network: Network,
}

impl Links {
    /// The links start at their longest, so that no member has to notice that the others have moved
    /// away.
    fn start(members: usize) -> Result<Self> {
        let network = Network::new(members)?;
        let line = DelayLine::start(&network)?;
        line.set_round_trip(REGIONS.round_trip);
        Ok(Self { line, network })
    }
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
        let links = setup.is_routed.then(|| Links::start(setup.members)).transpose()?;
        let network = links.as_ref().map(|it| &it.network);
        let running = RunningServer::start(subject, setup, &folder, secure.as_ref(), network)?;

        let mut fixture =
            Self { setup, subject, scale, folder, running, secure, tree: None, links };
        if let (Some(tree), true) = (setup.tree, subject != Subject::Null) {
            fixture.tree = Some(fixture.fill(tree)?);
        }

        if setup.has_light_rows {
            fixture.set_round_trip(Duration::ZERO);
            fixture.warm_up()?;
        }
        Ok(fixture)
    }

    /// Sets the time that is added to a round trip between two members, if the setup is routed.
    pub(super) fn set_round_trip(&self, round_trip: Duration) {
        if let Some(links) = &self.links {
            links.line.set_round_trip(round_trip);
        }
    }

    pub(super) fn tool(&self) -> Tool {
        let (value_bytes, secure) = (self.setup.value_bytes(), self.secure.clone());
        Tool { address: self.running.address(), secure, subject: self.subject, value_bytes }
    }

    pub(super) fn length(&self) -> RunLength {
        RunLength::Time { measured: self.scale.measured, warm_up: self.scale.warm_up }
    }

    pub(super) fn path(&self) -> Option<&str> {
        self.tree.as_deref()
    }

    /// Creates a tree at the fixture's scale, and returns its path.
    pub(super) fn fill(&self, tree: TreeSpec) -> Result<String> {
        self.tool().fill(self.scale.tree(tree))
    }

    /// Runs a workload and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or the tool fails.
    pub fn work(&mut self, work: &Work) -> Result<Measurements> {
        match WarmUp::of(work) {
            WarmUp::Repeat => return self.jvms().repeat_until_warm(|| self.run(work)),
            WarmUp::Before => self.warm_up()?,
            WarmUp::None => {}
        }
        self.run(work)
    }

    fn warm_up(&self) -> Result<()> {
        self.jvms().warm_up(&self.tool(), &self.running.connect_string(), self.scale)
    }

    pub(super) fn jvms(&self) -> Jvms {
        Jvms::among(self.running.pids(), self.subject, self.scale)
    }

    fn run(&mut self, work: &Work) -> Result<Measurements> {
        self.settle()?;

        match work {
            Work::Memory => Ok(figures([("rss_bytes", self.running.usage()?.rss_bytes as f64)])),
            Work::Load(traffic) => {
                load_figures(&self.tool().load(traffic, self.length(), self.path())?)
            }
            Work::Application { name, size } => self.application(name, *size),
            Work::DeepLoad(traffic) => self.deep_load(traffic),
            Work::SmallestHeap(traffic) => self.smallest_heap(traffic),
            Work::IdleCpu => self.idle_cpu(),
            Work::Failover(kills) => self.failover(self.scale.count(*kills)),
            Work::IdleSessions(count) => self.idle_sessions(self.scale.count(*count)),
            Work::Watches(count) => self.watches(*count),
            Work::FanOut(watchers) => self.fan_out(self.scale.count(*watchers)),
            Work::Reconnect { clients, watches } => self.reconnect(*clients, *watches),
            Work::LeaderCost(traffic, writes) => self.leader_cost(traffic, *writes),
            Work::CreateAndList(count) => self.create_and_list(*count),
            Work::Start(count) => self.start(*count),
            Work::StartPerZnode { small, large } => self.start_per_znode(*small, *large),
            Work::Grid(cell) => self.grid_cell(cell),
            Work::StaleReads(round_trip) => self.stale_reads(*round_trip),
            Work::Cloud => self.cloud_latencies(),
            Work::ConsoleDirectory => {
                let path = self.path().context("the setup has no tree")?;
                console::open_directory(self.address(), path, &self.folder)
            }
            Work::Isolation(heavy) => self.isolation(*heavy),
            Work::Subtrees(shape) => self.subtree_commands(*shape),
            Work::History(traffic, count) => self.history(traffic, *count),
        }
    }

    fn application(&self, name: &str, (option, size): (&str, u32)) -> Result<Measurements> {
        let arguments = [
            format!("{option}={}", self.scale.count(size)),
            format!("--seconds={}", self.scale.measured.as_secs_f64()),
            format!("--warm-up={}", self.scale.warm_up.as_secs_f64()),
        ];
        load_figures(&self.tool().run(name, &arguments.each_ref().map(String::as_str))?)
    }

    fn deep_load(&self, traffic: &Traffic) -> Result<Measurements> {
        let servers = self.running.connect_string();
        let traffic = Traffic { outstanding: self.scale.count(traffic.outstanding), ..*traffic };
        load_figures(&self.tool().spread_load(&servers, &traffic, self.length(), self.path())?)
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.running.address()
    }
}
