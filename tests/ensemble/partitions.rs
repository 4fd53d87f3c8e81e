//! Network partitions under load: every pattern for three servers, and some for five.
//!
//! The majority must keep serving, no acknowledged write may be lost, and all members must converge
//! once the partition heals.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::load::{self, BurstEnd, Load};
use harness::network::Network;
use harness::partitions::{OF_FIVE, OF_THREE, PAUSE_MAX, Partition};
use harness::quorum_proxy::Link;
use harness::{Settings, ours, workspace};

/// Default number of passes over all partitions. `ROOKEEPER_PARTITIONS` overrides it.
const ROUNDS: usize = 1;

const WORKERS: u64 = 4;

/// Writes that are acknowledged before each partition, and again before it heals.
const ACKNOWLEDGED: usize = 500;

fn settings(folder: &Path) -> Settings {
    // A short tick detects partitions quickly (`syncLimit` is five ticks).
    load::settings(folder).line("tickTime=500")
}

#[test]
fn three_survive_that_packets_are_dropped() -> Result<()> {
    check_on_hosts(3, OF_THREE)
}

#[test]
fn five_survive_that_packets_are_dropped() -> Result<()> {
    check_on_hosts(5, OF_FIVE)
}

#[test]
fn three_survive_one_way_partitions() -> Result<()> {
    check_with_proxy(3, OF_THREE)
}

#[test]
fn five_survive_one_way_partitions() -> Result<()> {
    check_with_proxy(5, OF_FIVE)
}

/// Dropping packets in one direction soon stalls TCP in both. With the proxy, the reverse direction
/// keeps working.
fn check_with_proxy(servers: usize, partitions: &[Partition]) -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(servers)).settings(settings).proxied().start()?;
    let proxy = ensemble.proxy.take().context("the ensemble has no proxy")?;
    check_partitions(
        ensemble,
        partitions.iter().filter(|partition| !partition.both_ways).collect(),
        &|links| {
            proxy.hold(links);
            Ok(())
        },
    )
}

fn check_on_hosts(servers: usize, partitions: &[Partition]) -> Result<()> {
    Network::run_isolated(servers, |network| {
        let ensemble = Ensemble::of(&ours(servers)).settings(settings).network(network).start()?;
        check_partitions(ensemble, partitions.iter().collect(), &|links| network.block(links))
    })
}

/// Blocks the given links and unblocks all others.
type BlockLinks<'b> = &'b dyn Fn(&[Link]) -> Result<()>;

fn check_partitions(
    mut ensemble: Ensemble,
    partitions: Vec<&Partition>,
    block_links: BlockLinks<'_>,
) -> Result<()> {
    let rounds = match std::env::var("ROOKEEPER_PARTITIONS") {
        Ok(given) => given.parse()?,
        Err(_) => ROUNDS,
    };
    let mut load = Load::new(ensemble.addr(1), WORKERS, workspace::seed()?)?;
    let (begun, mut longest) = (Instant::now(), Duration::ZERO);
    for (round, partition) in
        (0..rounds).flat_map(|round| partitions.iter().map(move |it| (round, it)))
    {
        let pause =
            run_partition(&mut ensemble, &mut load, partition, block_links).with_context(|| {
                format!("round {round}: {}\n{}", partition.description, ensemble.logs())
            })?;
        longest = longest.max(pause);
    }
    let (count, servers) = (rounds * partitions.len(), ensemble.servers.len());
    println!(
        "{count} partitions of {servers} in {:.0?}: writes resumed within {longest:.1?}",
        begun.elapsed()
    );
    Ok(())
}

/// Creates and heals one partition. Returns how long the majority could not write.
fn run_partition(
    ensemble: &mut Ensemble,
    load: &mut Load,
    partition: &Partition,
    block_links: BlockLinks<'_>,
) -> Result<Duration> {
    let members = ensemble.leader_first()?;
    let (leader, at_leader) = (members[0], ensemble.addr(members[0]));
    load.resume(at_leader).context("at the leader")?;
    let how = if partition.leader_stays { BurstEnd::Drained } else { BurstEnd::Interrupted };
    let mut parted = Instant::now();
    load.burst(at_leader, ACKNOWLEDGED, how, || {
        parted = Instant::now();
        block_links(&partition.blocked_links(&members))
    })?;
    let member = if partition.leader_stays { leader } else { members[2] };
    ensemble.wait_for_write(member)?;
    let pause = parted.elapsed();
    ensure!(pause < PAUSE_MAX, "writes resumed after {pause:?}");
    let majority = ensemble.addr(member);
    load.verify(&ensemble.read(member)?).context("before the partition heals")?;
    load.resume(majority).context("with the majority")?;
    ensemble.wait_until_not_serving(&partition.excluded_members(&members))?;
    load.burst(majority, ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    block_links(&[])?;
    ensemble.wait_until_ready()?;
    if partition.leader_stays {
        // The connections must have survived: a rejoining member must not depose the leader.
        load.burst(majority, ACKNOWLEDGED, BurstEnd::Drained, || Ok(()))?;
    }
    ensemble.assert_converged(load).context("after the partition heals")?;
    Ok(pause)
}
