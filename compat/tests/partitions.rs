//! Servers whose network comes apart under load, in every way that three can, and some of five: a majority goes on, nothing that was acknowledged is
//! lost, and all hold the same once they hear each other again.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat::Settings;
use compat::ensemble::Ensemble;
use compat::kind::Kind;
use compat::load::{self, End, Load};
use compat::network::Network;
use compat::shapes::{OF_FIVE, OF_THREE, PAUSE_MAX, Shape};
use compat::wires::Way;
use compat::workspace;

/// Times through all shapes. `ROOKEEPER_PARTITIONS` asks for more.
const ROUNDS: usize = 1;

const WORKERS: u64 = 4;

/// Writes that are acknowledged before the network comes apart, and again before it is whole.
const ACKNOWLEDGED: usize = 500;

fn settings(folder: &Path) -> Settings {
    // So that they soon notice: five ticks.
    load::settings(folder).line("tickTime=500")
}

#[test]
fn three_survive_that_packets_are_dropped() -> Result<()> {
    on_hosts("three_survive_that_packets_are_dropped", 3, OF_THREE)
}

#[test]
fn five_survive_that_packets_are_dropped() -> Result<()> {
    on_hosts("five_survive_that_packets_are_dropped", 5, OF_FIVE)
}

#[test]
fn three_survive_one_way_partitions() -> Result<()> {
    on_wires(3, OF_THREE)
}

#[test]
fn five_survive_one_way_partitions() -> Result<()> {
    on_wires(5, OF_FIVE)
}

/// Where packets are dropped one way, connections soon stand both ways. On wires the other way goes on.
fn on_wires(servers: usize, shapes: &[Shape]) -> Result<()> {
    let (folder, kinds) = (tempfile::tempdir()?, vec![Kind::under_test(); servers]);
    let mut ensemble = Ensemble::start_wired(&kinds, folder.path(), settings, false)?;
    let wires = ensemble.wires.take().context("there are wires")?;
    survives(ensemble, shapes.iter().filter(|shape| !shape.both_ways).collect(), &|ways| {
        wires.hold(ways);
        Ok(())
    })
}

fn on_hosts(test: &str, servers: usize, shapes: &[Shape]) -> Result<()> {
    Network::around(test, servers, |network| {
        let (folder, kinds) = (tempfile::tempdir()?, vec![Kind::under_test(); servers]);
        let ensemble = Ensemble::start_on(network, &kinds, folder.path(), settings)?;
        survives(ensemble, shapes.iter().collect(), &|ways| network.drop_packets(ways))
    })
}

/// Lets nothing pass on these ways, and everything on all others.
type Bar<'b> = &'b dyn Fn(&[Way]) -> Result<()>;

fn survives(mut ensemble: Ensemble, shapes: Vec<&Shape>, bar: Bar<'_>) -> Result<()> {
    let rounds = match std::env::var("ROOKEEPER_PARTITIONS") {
        Ok(given) => given.parse()?,
        Err(_) => ROUNDS,
    };
    let mut load = Load::begin(ensemble.addr(0), WORKERS, workspace::seed()?)?;
    let (begun, mut longest) = (Instant::now(), Duration::ZERO);
    for (round, shape) in (0..rounds).flat_map(|round| shapes.iter().map(move |it| (round, it))) {
        let pause = come_apart(&mut ensemble, &mut load, shape, bar)
            .with_context(|| format!("round {round}: {}\n{}", shape.what, ensemble.logs()))?;
        longest = longest.max(pause);
    }
    let (count, servers) = (rounds * shapes.len(), ensemble.servers.len());
    println!(
        "{count} partitions of {servers} in {:.0?}: writes were back within {longest:.1?}",
        begun.elapsed()
    );
    Ok(())
}

/// Returns how long the majority was without writes.
fn come_apart(
    ensemble: &mut Ensemble,
    load: &mut Load,
    shape: &Shape,
    bar: Bar<'_>,
) -> Result<Duration> {
    let members = ensemble.leader_first()?;
    let (leader, at_leader) = (members[0], ensemble.addr(members[0]));
    load.resume(at_leader).context("at the leader")?;
    let how = if shape.leader_stays { End::Answered } else { End::Cut };
    let mut parted = Instant::now();
    load.burst(at_leader, ACKNOWLEDGED, how, || {
        parted = Instant::now();
        bar(&shape.held(&members))
    })?;
    let member = if shape.leader_stays { leader } else { members[2] };
    ensemble.await_write(member)?;
    let pause = parted.elapsed();
    ensure!(pause < PAUSE_MAX, "writes were back after {pause:?}");
    let majority = ensemble.addr(member);
    load.settle(&ensemble.read(member)?).context("before the network is whole")?;
    load.resume(majority).context("with the majority")?;
    ensemble.await_refusal(&shape.left_out(&members))?;
    load.burst(majority, ACKNOWLEDGED, End::Answered, || Ok(()))?;
    bar(&[])?;
    ensemble.wait_until_serving()?;
    if shape.leader_stays {
        // On the same connections: who looked for another leader, and who came back, has toppled nobody.
        load.burst(majority, ACKNOWLEDGED, End::Answered, || Ok(()))?;
    }
    ensemble.see_that_all_agree(load).context("once the network is whole")?;
    Ok(pause)
}
