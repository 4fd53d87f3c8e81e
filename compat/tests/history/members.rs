//! Ensembles, each member on a host of its own. Clients are at all of them and never rest: a leader that is stopped or cut off still has
//! some when it is none any more, and they ask it for syncs and reads.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat::ensemble::Ensemble;
use compat::network::Network;
use compat::shapes::{OF_FIVE, OF_THREE, PAUSE_MAX, Shape};
use compat::{Kind, Server, Settings, load};
use rustix::process::Signal;
use sim::history::History;

use crate::visitor::Visit;
use crate::{await_answers, await_rush, judge, left_by, visited};

/// What is done to an ensemble. Members are counted from the leader.
#[derive(Clone, Debug)]
enum Blow {
    Kill(Range<usize>),
    KillAll,
    StopLeader,
    Part(&'static Shape),
}

#[test]
fn all_is_true_that_three_say() -> Result<()> {
    Network::around("members::all_is_true_that_three_say", 3, |it| rounds(it, 3, OF_THREE))
}

#[test]
fn all_is_true_that_five_say() -> Result<()> {
    Network::around("members::all_is_true_that_five_say", 5, |it| rounds(it, 5, OF_FIVE))
}

/// `ROOKEEPER_ROUNDS` asks for more than one.
fn rounds(network: &Network, servers: usize, shapes: &'static [Shape]) -> Result<()> {
    let spare = servers / 2;
    let kills = [Blow::Kill(0..spare), Blow::Kill(1..spare + 1), Blow::KillAll];
    let mut blows: Vec<Blow> = kills.into_iter().cycle().take(12).collect();
    blows.push(Blow::StopLeader);
    blows.extend(shapes.iter().map(Blow::Part));
    let rounds = std::env::var("ROOKEEPER_ROUNDS").map_or(Ok(1), |text| text.parse())?;
    (0..rounds).try_for_each(|_| live_through(network, servers, &blows))
}

fn live_through(network: &Network, servers: usize, blows: &[Blow]) -> Result<()> {
    let (folder, kinds) = (tempfile::tempdir()?, vec![Kind::under_test(); servers]);
    let mut ensemble = Ensemble::start_on(network, &kinds, folder.path(), with_whole_logs)?;
    let mut longest = Duration::ZERO;
    let lives = visited(ensemble.servers.iter().map(Server::addr).collect(), |visit| {
        for blow in blows {
            let pause = strike(&mut ensemble, network, visit, blow).context(format!("{blow:?}"))?;
            ensure!(pause < PAUSE_MAX, "{blow:?}: writes were back after {pause:?}");
            longest = longest.max(pause);
            ensemble.wait_until_serving()?;
            await_answers(visit)?;
        }
        Ok(())
    });
    let lives = lives.with_context(|| ensemble.logs())?;
    let history = History { lives, ..left_by(&ensemble.servers[ensemble.leader()?])? };
    let (blows, answers) = (blows.len(), judge(&history)?);
    println!(
        "{servers} servers, {blows} blows: {answers} answers are true, writes were back within {longest:.1?}"
    );
    Ok(())
}

/// Nobody gets a state in the place of its log.
fn with_whole_logs(folder: &Path) -> Settings {
    let settings = load::settings(folder).line("tickTime=500");
    settings.line("snapCount=100000000").line("commitLogCount=100000000")
}

/// Mends it only when the others have gone on alone. Returns how long they were without writes.
fn strike(
    ensemble: &mut Ensemble,
    network: &Network,
    visit: &Visit,
    blow: &Blow,
) -> Result<Duration> {
    let (members, begun) = (ensemble.leader_first()?, Instant::now());
    let go_on_at = |ensemble: &mut Ensemble, place: usize| {
        ensemble.await_write(members[place])?;
        let pause = begun.elapsed();
        await_rush(visit).map(|()| pause)
    };
    let pause;
    match blow {
        Blow::Kill(places) => {
            let victims = &members[places.clone()];
            victims.iter().try_for_each(|victim| ensemble.servers[*victim].kill9())?;
            pause = go_on_at(ensemble, places.end)?;
            victims.iter().try_for_each(|victim| ensemble.servers[*victim].begin_again())?;
        }
        Blow::KillAll => {
            ensemble.servers.iter_mut().try_for_each(Server::kill9)?;
            ensemble.servers.iter_mut().try_for_each(Server::begin_again)?;
            pause = go_on_at(ensemble, 0)?;
        }
        Blow::StopLeader => {
            ensemble.servers[members[0]].signal(Signal::STOP)?;
            pause = go_on_at(ensemble, 1)?;
            ensemble.servers[members[0]].signal(Signal::CONT)?;
        }
        Blow::Part(shape) => {
            network.drop_packets(&shape.held(&members))?;
            pause = go_on_at(ensemble, 2)?;
            ensemble.await_refusal(&shape.left_out(&members))?;
            network.drop_packets(&[])?;
        }
    }
    Ok(pause)
}
