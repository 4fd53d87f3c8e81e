//! The workloads of the failover and cloud sections. Each starts its own ensemble.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::availability_probe::AvailabilityProbe;
use harness::client::Session;
use harness::curator_load::CuratorLoad;
use harness::ensemble::{Ensemble, EnsembleBuilder};
use harness::network::Network;
use harness::processes::usage::Usage;
use harness::{Runner, Server, Settings, process};
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};

use super::etcd::EtcdCluster;
use super::report::{figures, number};
use super::restarts::logged_snapshots;
use super::tool::{RunLength, Tool};
use super::{Scale, running};
use crate::gray::NO_DNS;
use crate::record::Measurements;
use crate::row::{LeaderFault, Section, Setup, Traffic, Trial};
use crate::rows::ROWS;
use crate::subject::Subject;

/// How long a client writes before a fault.
const MARGIN: Duration = Duration::from_millis(500);

/// Time limit for a trial in another process, and for a purge.
const DEADLINE: Duration = Duration::from_secs(1800);

/// Seconds of load between two purges. Ten minutes of logs and snapshots could fill the disk.
const SLICE_S: u32 = 30;

/// What a trial needs to start its ensemble.
pub struct TrialSite<'a> {
    pub setup: &'a Setup,
    pub subject: Subject,
    pub scale: &'a Scale,
    /// Holds the files of the trial's servers.
    pub folder: &'a Path,
}

/// The argument of `--isolated`.
#[derive(Serialize, Deserialize)]
struct IsolatedTrial {
    setup: String,
    subject: Subject,
    folder: PathBuf,
    is_smoke: bool,
}

/// Runs [`Trial::DropPackets`] or [`Trial::Cloud`] in a process that is the router of its own
/// network, and prints the measurements as its last line.
///
/// # Errors
/// Returns an error if `argument` is malformed or the trial fails.
pub fn run_isolated(argument: &str) -> Result<()> {
    let IsolatedTrial { setup, subject, folder, is_smoke } = serde_json::from_str(argument)?;
    let setup = ROWS.iter().map(|row| row.setup).find(|it| it.name == setup).context(setup)?;
    let scale = if is_smoke { &Scale::SMOKE } else { &Scale::FULL };
    let site = TrialSite { setup, subject, scale, folder: &folder };

    let network = Network::new(setup.members)?;
    let found = if setup.section == Section::Cloud {
        site.cloud_latencies(&network)?
    } else {
        figures([("pause_s", site.silent_leader(Some(&network))?.as_secs_f64())])
    };
    println!("{}", serde_json::to_string(&found)?);
    Ok(())
}

impl TrialSite<'_> {
    /// Runs a trial and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or a client fails.
    pub fn run(&self, trial: Trial) -> Result<Measurements> {
        match trial {
            Trial::PauseLeader => {
                Ok(figures([("pause_s", self.silent_leader(None)?.as_secs_f64())]))
            }
            Trial::DropPackets | Trial::Cloud => self.in_own_network(),
            Trial::Curator(fault) => self.curator(fault),
            Trial::Idle => self.idle(),
            Trial::Saturate(traffic, seconds) => {
                let ensemble = self.start(None)?;
                let mut found = self.count_elections(&ensemble, &traffic, 0, seconds)?;
                let logged = ensemble.servers.values().map(|it| logged_snapshots(&it.log_path()));
                let snapshots = logged.map(|it| Ok(it?.len())).sum::<Result<usize>>()?;
                found.insert("snapshots".into(), snapshots as f64);
                Ok(found)
            }
            Trial::SlowLinks { traffic, round_trip_ms, seconds } => {
                let ensemble = self.start_with_delay(Duration::from_millis(round_trip_ms) / 2)?;
                self.count_elections(&ensemble, &traffic, seconds / 2, seconds / 2)
            }
        }
    }

    fn builder(&self) -> Result<EnsembleBuilder<'_>> {
        let kind = self.subject.kind().context("the trial needs a ZooKeeper server")?;
        let builder = Ensemble::of(&vec![kind; self.setup.members]).folder(self.folder);
        Ok(builder.settings(|folder| running::settings(self.setup, folder)))
    }

    pub(super) fn start(&self, network: Option<&Network>) -> Result<Ensemble> {
        let builder = self.builder()?.default_history();
        let Some(network) = network else { return builder.start() };

        let without_dns = |_, mut settings: Settings| {
            settings.jvm.push(NO_DNS.into());
            settings
        };
        builder.network(network).customize(without_dns).start()
    }

    fn start_with_delay(&self, one_way: Duration) -> Result<Ensemble> {
        let mut ensemble = self.builder()?.proxied().start()?;
        ensemble.kill_all()?;
        ensemble.proxy.as_ref().context("no proxy")?.delay_new_connections(one_way);
        ensemble.respawn_all()?;
        ensemble.wait_until_ready()?;
        Ok(ensemble)
    }

    fn in_own_network(&self) -> Result<Measurements> {
        let (setup, folder) = (self.setup.name.to_owned(), self.folder.to_owned());
        let is_smoke = self.scale.divisor > 1;
        let trial = IsolatedTrial { setup, subject: self.subject, folder, is_smoke };
        let trial = serde_json::to_string(&trial)?;

        let mut again = Network::router_command()?;
        again.args(["--isolated", &trial]);
        let mut output = String::new();
        let status = process::run_merged(&mut again, DEADLINE, |line| {
            output = format!("{output}{line}\n");
        })?;
        ensure!(status.success(), "{output}");
        serde_json::from_str(output.lines().last().unwrap_or_default()).context(output)
    }

    /// Drops the leader's packets on `network`, or pauses the leader if there is none. Returns how
    /// long a client of the followers gets no write acknowledged.
    fn silent_leader(&self, network: Option<&Network>) -> Result<Duration> {
        let count = self.setup.members;
        let silence = |host: usize, pid: u32| match network {
            Some(network) => {
                let others = (0..count).filter(|it| *it != host);
                let links = others.flat_map(|it| [(host, it), (it, host)]);
                network.drop_packets(&Vec::from_iter(links))
            }
            None => {
                let pid = Pid::from_raw(pid.cast_signed()).context("no process id")?;
                Ok(kill_process(pid, Signal::STOP)?)
            }
        };
        if self.subject == Subject::Etcd {
            let cluster = EtcdCluster::start(self.folder, network)?;
            thread::sleep(MARGIN);
            let leader = cluster.leader()?;
            let follower = (leader + 1) % count;
            cluster.write(follower)?;
            silence(leader, cluster.pids()[leader])?;
            let begun = Instant::now();
            cluster.write(follower)?;
            return Ok(begun.elapsed());
        }
        let ensemble = self.start(network)?;
        let leader = ensemble.leader()?;
        let probe =
            AvailabilityProbe::start(ensemble.socket_addrs(&ensemble.ids_from(leader)[1..]));
        thread::sleep(MARGIN);
        silence(Network::host_of(leader), ensemble[leader].pid())?;
        probe.longest_pause(Instant::now() + MARGIN)
    }

    fn curator(&self, fault: LeaderFault) -> Result<Measurements> {
        let mut ensemble = self.start(None)?;
        let members = ensemble.leader_first()?;
        let load = CuratorLoad::start(&ensemble.socket_addrs(&members[1..]))?;
        let leader = &mut ensemble[members[0]];
        match fault {
            LeaderFault::Killed => leader.kill9()?,
            LeaderFault::Terminated => leader.terminate().map(drop)?,
            LeaderFault::Paused => leader.signal(Signal::STOP)?,
        }
        let report = load.finish()?;
        Ok(figures([
            ("pause_s", f64::from(report.longest_pause_us) / 1e6),
            ("connection_losses", report.connection_losses.into()),
            ("other_errors", report.other_errors.into()),
            ("suspensions", report.suspensions.into()),
            ("lost", report.lost.into()),
            ("doubled", report.doubled.into()),
        ]))
    }

    /// Measures the share of a core that the busiest member uses without clients.
    fn idle(&self) -> Result<Measurements> {
        let measure = |pids: Vec<u32>| {
            let cpu = || pids.iter().map(|it| Ok(Usage::of(*it)?.cpu)).collect::<Result<Vec<_>>>();
            thread::sleep(self.scale.warm_up);
            let (before, begun) = (cpu()?, Instant::now());
            thread::sleep(self.scale.measured * 2);
            let spent = cpu()?.into_iter().zip(before).map(|(now, then)| now.saturating_sub(then));
            let share = spent.max().unwrap_or_default().div_duration_f64(begun.elapsed());
            Ok(figures([("cpu_share", share)]))
        };
        if self.subject == Subject::Etcd {
            let cluster = EtcdCluster::start(self.folder, None)?;
            return measure(cluster.pids());
        }
        let ensemble = self.start(None)?;
        measure(ensemble.servers.values().map(Server::pid).collect())
    }

    /// Counts the new epochs during the setup's fill, an idle time and then a load on the leader.
    fn count_elections(
        &self,
        ensemble: &Ensemble,
        traffic: &Traffic,
        idle_s: u32,
        load_s: u32,
    ) -> Result<Measurements> {
        let scaled = |seconds: u32| Duration::from_secs(seconds.into()) / self.scale.divisor;
        let tool = || -> Result<Tool> {
            let (address, value_bytes) =
                (ensemble.addr(ensemble.leader()?), self.setup.value_bytes());
            Ok(Tool { address, secure: None, subject: self.subject, value_bytes })
        };
        let first_epoch = epoch(ensemble)?;
        let (path, _) = tool()?.fill(self.scale.tree(self.setup.tree.context("no tree")?))?;
        thread::sleep(scaled(idle_s));
        let (begun, mut operations) = (Instant::now(), 0.0);
        // Even the smallest scale must span several round trips of a slow link.
        let measured = scaled(SLICE_S).max(Duration::from_secs(1));
        let length = RunLength::Time { measured, warm_up: Duration::ZERO };
        while begun.elapsed() < scaled(load_s) {
            let (tool, before) = (tool()?, epoch(ensemble)?);
            let (report, purged) = thread::scope(|scope| {
                let purged = scope.spawn(|| ensemble.servers.values().try_for_each(purge));
                (tool.load(traffic, length, Some(&path)), purged.join())
            });
            purged.ok().context("the purge panicked")??;
            match report {
                Ok(report) => operations += number(&report, &["operations"])?,
                // An election can disconnect the tool.
                Err(_) if epoch(ensemble)? > before => {}
                Err(error) => return Err(error),
            }
        }
        Ok(figures([
            ("ops_per_s", operations / begun.elapsed().as_secs_f64()),
            ("elections", (epoch(ensemble)? - first_epoch).into()),
        ]))
    }
}

/// Returns the epoch in which the leader commits a write.
fn epoch(ensemble: &Ensemble) -> Result<u32> {
    let mut session = Session::open(ensemble.addr(ensemble.leader()?), 10_000)?;
    let epoch = session.ping()?.header.zxid.epoch();
    session.close()?;
    Ok(epoch.0)
}

fn purge(server: &Server) -> Result<()> {
    let mut purge = Runner::rookeeper();
    process::run_quiet(purge.arg("purge").arg(server.data_dir()).args(["-n", "3"]), DEADLINE)
}
