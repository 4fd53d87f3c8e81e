//! Worlds from the seed of the tree's content, so that what was green stays green.

use sim::{Plan, Tally, run, run_many};

/// Simulator runs of each kind. `cargo xtask ci` asks for more.
fn worlds() -> u64 {
    std::env::var("ROOKEEPER_WORLDS").map_or(20, |text| text.parse().expect("a number"))
}

fn first_seed() -> u64 {
    std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"))
}

/// Seeds from now on, round and round.
fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let first = first_seed();
    (0..count).map(move |number| first.wrapping_add(number))
}

/// What has failed once. A change of the simulator makes other worlds of them: each bug has a script, too (docs/design/simulator.md).
const PAST: &[u64] = &[
    8_837_833_445_885_771_330,
    1656,
    14_820_279_215_330_809_266,
    3_523_926_065_845_652_034,
    6_628_526_021_383_848_464,
    4_452_335_644_507_193_254,
    1_554_045_354,
    3_596_369_310_060_566,
];

fn live(seeds: Vec<u64>) -> Tally {
    let tally = run_many(Plan::drawn, seeds.into_iter());
    if let Some((seed, violation)) = tally.failed.first() {
        panic!("{violation}\nread what happened: cargo xtask sim --seed {seed}");
    }
    tally
}

/// Of an odd seed comes a single server, of an even one an ensemble.
fn live_busily(lowest_bit: u64) {
    let seeds: Vec<u64> = seeds(worlds()).map(|seed| seed << 1 | lowest_bit).collect();
    let plans: Vec<Plan> = seeds.iter().copied().map(Plan::drawn).collect();
    let median = |least: u64, of: fn(&Plan) -> u64| {
        let mut all: Vec<u64> = plans.iter().map(of).collect();
        all.sort_unstable();
        assert!(all[0] >= least, "a world in which little happens shows nothing");
        all[all.len() / 2]
    };
    let seconds = median(60, |plan| plan.seconds);
    let rate = median(20, |plan| plan.rate * plan.clients as u64);
    let faults = median(5, |plan| plan.faults.len() as u64);
    let (worlds, Tally { checked, starts, .. }) = (plans.len(), live(seeds));
    println!(
        "{worlds} worlds, {checked} answers, {starts} starts; medians: {seconds} s, {rate} requests a second, {faults} faults"
    );
    assert!(checked > 2000 * worlds && starts > 2 * worlds, "the worlds are busy");
}

#[test]
fn whatever_goes_wrong_a_server_keeps_its_promises() {
    live_busily(1);
}

#[test]
fn whatever_goes_wrong_an_ensemble_keeps_its_promises() {
    live_busily(0);
}

#[test]
fn serving_members_have_one_history_after_a_majority_is_restored() {
    let tally = run_many(Plan::of_restore, seeds(worlds() / 2));
    if let Some((seed, violation)) = tally.failed.first() {
        panic!("{violation}\nread what happened: cargo xtask sim --restore --seed {seed}");
    }
}

#[test]
fn what_has_failed_once_does_not_again() {
    live(PAST.to_vec());
}

#[test]
fn equal_plans_give_equal_runs() {
    for seed in seeds(worlds() / 10) {
        let plan = Plan::drawn(seed);
        assert_eq!(run(&plan).trace.hash(), run(&plan).trace.hash(), "seed {seed}");
    }
}
