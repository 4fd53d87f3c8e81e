//! Kills the leader, followers or all members under load, and checks that no acknowledged write is
//! lost and all members converge.

use std::iter;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::load::{BurstEnd, Load};
use harness::network::Network;
use harness::{Kind, Release, ours, workspace};

/// Default number of kills. `ROOKEEPER_KILLS` overrides it.
const KILLS: usize = 12;

/// Fewer kills, because Apache servers take seconds to start.
const KILLS_BESIDE_JAVA: usize = 6;

pub const WORKERS: u64 = 8;

/// Writes that are acknowledged before each kill.
pub const ACKNOWLEDGED: usize = 1000;

#[test]
fn three_servers_keep_acknowledged_writes_through_kills() -> Result<()> {
    check_kills_on_hosts(&ours(3))
}

#[test]
fn five_servers_keep_acknowledged_writes_through_kills() -> Result<()> {
    check_kills_on_hosts(&ours(5))
}

fn check_kills_on_hosts(kinds: &[Kind]) -> Result<()> {
    Network::run_isolated(kinds.len(), |network| {
        check_kills(Ensemble::of(kinds).network(network).start()?, kinds, kills(KILLS)?)
    })
}

fn kills(usually: usize) -> Result<usize> {
    Ok(std::env::var("ROOKEEPER_KILLS").map_or(Ok(usually), |given| given.parse())?)
}

/// One member is an Apache server, which follows, leads and is killed like the others.
///
/// It takes no snapshots under load, because 3.9.6 can lose a znode when it replays its log over a
/// fuzzy one: if the log deletes the parent and creates it again, a child that the snapshot already
/// has counts as existing, and is not added to the new parent.
#[test]
fn mixed_ensemble_keeps_acknowledged_writes_through_kills() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::Java(Release::V3_9), Kind::rookeeper()];
    let builder = Ensemble::of(&kinds).customize(|id, settings| match id {
        2 => settings.property("zookeeper.snapCount=1000000000"),
        _ => settings,
    });
    check_kills(builder.start()?, &kinds, kills(KILLS_BESIDE_JAVA)?)
}

/// Runs `kills` rounds of kills under load. Each round kills either a minority, with or without the
/// leader, or all members.
fn check_kills(mut ensemble: Ensemble, kinds: &[Kind], kills: usize) -> Result<()> {
    let seed = workspace::seed()?;
    let (mut prng, count, ids) = (Prng::new(seed), kinds.len(), ensemble.ids());
    let mut any = |count: usize| usize::try_from(prng.below(count as u64)).unwrap_or(0);
    // The member that the clients connect to.
    let mut at = ids[any(count)];
    let mut load = Load::new(ensemble.addr(at), WORKERS, seed)?.led_by(kinds);
    let (begun, mut acknowledged, mut outstanding) = (Instant::now(), 0, 0);
    for kill in 0..kills {
        let leader = ensemble.leader()?;
        let address = ensemble.addr(at);
        let goal = ACKNOWLEDGED + any(1000);
        let others = ids.iter().copied().filter(|member| *member != leader && *member != at);
        let victims: Vec<Id> = match kill % 4 {
            0 | 1 => iter::once(leader).chain(others).take((count - 1) / 2).collect(),
            2 => others.take((count - 1) / 2).collect(),
            _ => ids.clone(),
        };
        // Clients notice nothing if their server and the leader both survive.
        let how = match (victims.contains(&at), victims.contains(&leader)) {
            (true, _) => BurstEnd::Interrupted,
            (false, true) => BurstEnd::LeaderLost,
            (false, false) => BurstEnd::Drained,
        };
        let burst = load.burst(address, goal, how, || ensemble.kill(&victims));
        let burst = burst.with_context(|| {
            format!("seed {seed}, kill {kill}: {victims:?} of leader {leader}\n{}", ensemble.logs())
        })?;
        ensemble.respawn(&victims)?;
        if how == BurstEnd::Drained {
            // The killed members rejoin under load.
            load.burst(address, goal, how, || Ok(())).with_context(|| ensemble.logs())?;
        }
        ensemble.wait_until_ready()?;
        ensemble
            .assert_converged(&mut load)
            .with_context(|| format!("seed {seed}, kill {kill}"))?;
        if how != BurstEnd::Drained {
            at = ids[any(count)];
            load.resume(ensemble.addr(at))
                .with_context(|| format!("seed {seed}, kill {kill}\n{}", ensemble.logs()))?;
        }
        acknowledged += burst.acknowledged;
        outstanding += burst.outstanding;
    }
    let lists = ids.iter().copied().map(|at| {
        let mut session = Session::open(ensemble.addr(at), 30_000)?;
        Ok(session.get_data("/zookeeper/config", false)?.0.unwrap_or_default())
    });
    let lists: Vec<Vec<u8>> = lists.collect::<Result<_>>()?;
    let first = format!("server.1={}:", ensemble.addr(1).ip());
    ensure!(lists[0].starts_with(first.as_bytes()), "{lists:?}");
    ensure!(lists.iter().all(|list| *list == lists[0]), "the member lists differ: {lists:?}");
    println!(
        "{kills} kills in {} s: {acknowledged} writes acknowledged, {outstanding} unanswered",
        begun.elapsed().as_secs(),
    );
    Ok(())
}
