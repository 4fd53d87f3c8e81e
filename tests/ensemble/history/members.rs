//! History checks on ensembles, with each member on its own host.
//!
//! Clients keep sending to all members, so a paused or partitioned leader still receives syncs and
//! reads after it has been replaced.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::network::Network;
use harness::partitions::{OF_FIVE, OF_THREE, PAUSE_MAX, Partition};
use harness::{Server, Settings, load, ours};
use rustix::process::Signal;
use sim::history::History;

use crate::ensemble::history::socket_client::Workload;
use crate::ensemble::history::{
    check_history, read_history, run_clients, wait_for_replies, wait_until_all_served,
};

/// A fault to inject. Members are counted from the leader.
#[derive(Clone, Debug)]
enum Fault {
    Kill(Range<usize>),
    KillAll,
    StopLeader,
    Partitioned(&'static Partition),
}

#[test]
fn three_servers_pass_history_checks_under_faults() -> Result<()> {
    Network::run_isolated(3, |it| rounds(it, 3, OF_THREE))
}

#[test]
fn five_servers_pass_history_checks_under_faults() -> Result<()> {
    Network::run_isolated(5, |it| rounds(it, 5, OF_FIVE))
}

/// Runs one round by default. `ROOKEEPER_ROUNDS` overrides that.
fn rounds(network: &Network, servers: usize, partitions: &'static [Partition]) -> Result<()> {
    let spare = servers / 2;
    let kills = [Fault::Kill(0..spare), Fault::Kill(1..spare + 1), Fault::KillAll];
    let mut faults: Vec<Fault> =
        kills.into_iter().cycle().take(harness::workspace::by_tier(3, 12)).collect();
    faults.push(Fault::StopLeader);
    faults.extend(partitions.iter().map(Fault::Partitioned));
    let rounds = std::env::var("ROOKEEPER_ROUNDS").map_or(Ok(1), |text| text.parse())?;
    (0..rounds).try_for_each(|_| run_scenario(network, servers, &faults))
}

fn run_scenario(network: &Network, servers: usize, faults: &[Fault]) -> Result<()> {
    let kinds = ours(servers);
    let mut ensemble = Ensemble::of(&kinds).settings(without_snapshots).network(network).start()?;
    let mut longest = Duration::ZERO;
    let addresses = ensemble.servers.values().map(Server::addr).collect();
    let lives = run_clients(addresses, &kinds, |workload| {
        for fault in faults {
            let pause = inject_fault(&mut ensemble, network, workload, fault)
                .context(format!("{fault:?}"))?;
            ensure!(pause < PAUSE_MAX, "{fault:?}: writes resumed after {pause:?}");
            longest = longest.max(pause);
            ensemble.wait_until_ready()?;
            wait_until_all_served(workload)?;
        }
        Ok(())
    });
    let lives = lives.with_context(|| ensemble.logs())?;
    let history = History { sessions: lives, ..read_history(&ensemble[ensemble.leader()?])? };
    let (faults, answers) = (faults.len(), check_history(&history)?);
    println!(
        "{servers} servers, {faults} faults: {answers} replies verified, writes resumed within {longest:.1?}"
    );
    Ok(())
}

/// Returns settings under which no member syncs by snapshot, so every log is complete.
fn without_snapshots(folder: &Path) -> Settings {
    let settings = load::settings(folder).line("tickTime=500");
    settings.line("snapCount=100000000").line("commitLogCount=100000000")
}

/// Injects a fault, and repairs it once the remaining members have made progress. Returns how long
/// writes were unavailable.
fn inject_fault(
    ensemble: &mut Ensemble,
    network: &Network,
    workload: &Workload,
    fault: &Fault,
) -> Result<Duration> {
    let (members, begun) = (ensemble.leader_first()?, Instant::now());
    let wait_for_progress = |ensemble: &mut Ensemble, place: usize| {
        ensemble.wait_for_write(members[place])?;
        let pause = begun.elapsed();
        wait_for_replies(workload).map(|()| pause)
    };
    let pause;
    match fault {
        Fault::Kill(places) => {
            let victims = &members[places.clone()];
            ensemble.kill(victims)?;
            pause = wait_for_progress(ensemble, places.end)?;
            ensemble.respawn(victims)?;
        }
        Fault::KillAll => {
            ensemble.respawn_all()?;
            pause = wait_for_progress(ensemble, 0)?;
        }
        Fault::StopLeader => {
            ensemble[members[0]].signal(Signal::STOP)?;
            pause = wait_for_progress(ensemble, 1)?;
            ensemble[members[0]].signal(Signal::CONT)?;
        }
        Fault::Partitioned(partition) => {
            network.block(&partition.blocked_links(&members))?;
            pause = wait_for_progress(ensemble, 2)?;
            ensemble.wait_until_not_serving(&partition.excluded_members(&members))?;
            network.block(&[])?;
        }
    }
    Ok(pause)
}
