//! Runs one scenario on one kind of server, in a process that is the router of its own network.
//!
//! The process prints [`READY`] once its servers run, and waits for the end of its standard input.
//! It then measures, and prints the figures as JSON.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::network::Network;
use harness::slow_disk::with_fsync_delay;
use harness::{Server, Settings};
use serde::{Deserialize, Serialize};

use super::faults::FaultInjector;
use super::figure::{ELECTIONS, Figure, Window};
use super::probes::{self, NO_DNS, PreparedProbe};
use super::scenario::Scenario;
use super::timeline::{join, log, sleep_until};
use super::{find_scenario, load};
use crate::record::Measurements;
use crate::subject::Subject;

pub const READY: &str = "ready";

/// How long the clients run before the script starts.
const LEAD_TIME: Duration = Duration::from_secs(3);

/// The argument of `--gray-trial`.
#[derive(Serialize, Deserialize)]
pub struct Trial {
    pub scenario: String,
    pub subject: Subject,
    /// Holds the servers' files.
    pub folder: PathBuf,
    /// The wait after the end of standard input.
    pub delay: Duration,
}

/// Runs the [`Trial`] that `argument` describes.
///
/// # Errors
/// Returns an error if a server or a client fails before the fault, or a fault cannot be injected.
pub fn run_trial(argument: &str) -> Result<()> {
    let trial: Trial = serde_json::from_str(argument)?;
    let scenario = find_scenario(&trial.scenario)?;
    let members = scenario.voters + usize::from(scenario.observers);
    let kinds = vec![trial.subject.kind().context("not a ZooKeeper server")?; members];
    let network = Network::new(members)?;
    let mut ensemble = Ensemble::of(&kinds)
        .folder(&trial.folder)
        .settings(settings)
        .observers(scenario.observers)
        .network(&network)
        .start()?;
    load::prepare(&Vec::from_iter(ensemble.servers.values().map(Server::addr)))?;
    let probe = scenario.probe.map(|it| probes::prepare(it, ensemble.addr(1))).transpose()?;
    println!("{READY}");
    io::read_to_string(io::stdin())?;
    thread::sleep(trial.delay);
    let figures = measure(scenario, &network, &mut ensemble, probe)?;
    println!("{}", serde_json::to_string(&figures)?);
    ensemble.kill_all()?;
    Ok(ensemble.servers.values().try_for_each(|it| fs::remove_dir_all(it.data_dir()))?)
}

fn settings(folder: &Path) -> Settings {
    let mut settings = with_fsync_delay(Settings::new(folder), 0);
    // A JVM queues all proposals on its heap while its disk stalls.
    settings.jvm.extend([NO_DNS, "-Xmx2g"].map(String::from));
    settings
}

fn measure(
    scenario: &Scenario,
    network: &Network,
    ensemble: &mut Ensemble,
    probe: Option<PreparedProbe>,
) -> Result<Measurements> {
    let (first_epoch, leader) = (accepted_epoch(ensemble)?, ensemble.leader()?);
    let mut members = vec![leader];
    members.extend(ensemble.ids().into_iter().rev().filter(|it| *it != leader));
    let servers = ensemble.socket_addrs(&members);
    for (position, member) in members.iter().enumerate() {
        log(&format!("position {position} is server {member} at {}", servers[position]));
    }
    let start = Instant::now() + LEAD_TIME;
    let window = Window { start, end: start + Duration::from_secs(scenario.window_s) };
    thread::scope(|scope| {
        let load = scope.spawn(|| load::measure(scenario.load, &servers, window));
        let probe = probe.map(|probe| scope.spawn(|| probe(&servers, window)));
        sleep_until(start);
        ensure!(accepted_epoch(ensemble)? == first_epoch, "an election preceded the fault");
        FaultInjector { network, ensemble, members: &members }.run(scenario.script)?;
        let mut figures = join(load)?;
        figures.extend(probe.map(join).transpose()?.unwrap_or_default());
        let elections = accepted_epoch(ensemble)? - first_epoch;
        figures.extend([Figure::exact(elections.into()).to_entry(ELECTIONS)]);
        Ok(figures)
    })
}

/// Returns the highest epoch that a member has accepted. The files show it even without a leader.
fn accepted_epoch(ensemble: &Ensemble) -> Result<u32> {
    ensemble.servers.values().try_fold(0, |highest: u32, server| {
        let text = fs::read_to_string(server.data_dir().join("version-2/acceptedEpoch"))?;
        Ok(highest.max(text.trim().parse()?))
    })
}
