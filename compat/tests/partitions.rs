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
use compat::wires::Way;
use xtask::workspace;

/// Times through all shapes. `ROOKEEPER_PARTITIONS` asks for more.
const ROUNDS: usize = 1;

const WORKERS: u64 = 4;

/// Writes that are acknowledged before the network comes apart, and again before it is whole.
const ACKNOWLEDGED: usize = 500;

/// Twice what it may take until writes are back: `syncLimit` to notice, and `initLimit` for an election and the way to a new leader.
const PAUSE_MAX: Duration = Duration::from_millis(2 * (2500 + 5000));

/// How a network comes apart. The leader is 0, the others follow; 2 is always among those who still make a majority.
struct Shape {
    what: &'static str,
    /// The latter do not hear the former.
    parts: [&'static [usize]; 2],
    /// Nor the other way.
    both_ways: bool,
    /// Whether the leader goes on.
    leader_stays: bool,
}

impl Shape {
    const fn new(what: &'static str, parts: [&'static [usize]; 2], leader_stays: bool) -> Shape {
        Shape { what, parts, both_ways: true, leader_stays }
    }

    const fn one_way(self) -> Shape {
        Shape { both_ways: false, ..self }
    }

    /// Who is not heard by whom.
    fn held(&self, members: &[usize]) -> Vec<Way> {
        let [some, others] = self.parts;
        let ways =
            some.iter().flat_map(|from| others.iter().map(|to| (members[*from], members[*to])));
        let back = |(from, to): Way| {
            [(from, to), (to, from)].into_iter().take(1 + usize::from(self.both_ways))
        };
        ways.flat_map(back).collect()
    }
}

const OF_THREE: &[Shape] = &[
    Shape::new("the leader is alone", [&[0], &[1, 2]], false),
    Shape::new("a follower is alone", [&[1], &[0, 2]], true),
    Shape::new("nobody hears the leader", [&[0], &[1, 2]], false).one_way(),
    Shape::new("the leader hears nobody", [&[1, 2], &[0]], false).one_way(),
    Shape::new("nobody hears a follower", [&[1], &[0, 2]], true).one_way(),
    Shape::new("a follower hears nobody", [&[0, 2], &[1]], true).one_way(),
    Shape::new("the followers do not hear each other", [&[1], &[2]], true),
    Shape::new("the leader and a follower have the third between them", [&[0], &[1]], true),
];

const OF_FIVE: &[Shape] = &[
    Shape::new("the leader and another are by themselves", [&[0, 1], &[2, 3, 4]], false),
    Shape::new("two followers are by themselves", [&[1, 3], &[0, 2, 4]], true),
    Shape::new("two halves have one server between them", [&[0, 1], &[3, 4]], true),
    Shape::new("three do not hear the leader and another", [&[0, 1], &[2, 3, 4]], false).one_way(),
];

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

/// Where packets are dropped one way, connections soon stand both ways. On wires the other way goes on.
#[test]
fn all_survive_that_words_go_one_way_only() -> Result<()> {
    [(3, OF_THREE), (5, OF_FIVE)].into_iter().try_for_each(|(servers, shapes)| {
        let (folder, kinds) = (tempfile::tempdir()?, vec![Kind::under_test(); servers]);
        let mut ensemble = Ensemble::start_wired(&kinds, folder.path(), settings, false)?;
        let wires = ensemble.wires.take().context("there are wires")?;
        survives(ensemble, shapes.iter().filter(|shape| !shape.both_ways).collect(), &|ways| {
            wires.hold(ways);
            Ok(())
        })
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
    let leader = ensemble.leader()?;
    let count = ensemble.servers.len();
    let members: Vec<usize> = (leader..leader + count).map(|member| member % count).collect();
    let at_leader = ensemble.addr(leader);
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
    load.burst(majority, ACKNOWLEDGED, End::Answered, || Ok(()))?;
    bar(&[])?;
    ensemble.see_that_all_agree(load).context("once the network is whole")?;
    Ok(pause)
}
