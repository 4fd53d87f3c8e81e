//! Simulates servers and ensembles with fault injection. CI derives the first seed from the git
//! tree, so a commit's result is reproducible.

use sim::{Plan, Summary, run, run_many};

/// Simulator runs of each kind. `cargo xtask ci` asks for more.
fn run_count() -> u64 {
    std::env::var("ROOKEEPER_WORLDS").map_or(20, |text| text.parse().expect("a number"))
}

fn first_seed() -> u64 {
    std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"))
}

/// Consecutive seeds from the first one, wrapping on overflow.
fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let first = first_seed();
    (0..count).map(move |number| first.wrapping_add(number))
}

/// Seeds that once failed. A change to the simulator changes their runs, so each bug also has a
/// scripted test (docs/internals/simulator.md).
const REGRESSION_SEEDS: &[u64] = &[
    8_837_833_445_885_771_330,
    1656,
    14_820_279_215_330_809_266,
    3_523_926_065_845_652_034,
    6_628_526_021_383_848_464,
    4_452_335_644_507_193_254,
    1_554_045_354,
    3_596_369_310_060_566,
];

fn run_seeds(seeds: Vec<u64>) -> Summary {
    let summary = run_many(Plan::from_seed, seeds.into_iter());
    if let Some((seed, violation)) = summary.failed.first() {
        panic!("{violation}\nread what happened: cargo xtask sim --seed {seed}");
    }
    summary
}

/// Runs seeds with this lowest bit: 1 for a standalone server, 0 for an ensemble. Asserts that the
/// runs have enough load and faults.
fn run_under_load(lowest_bit: u64) {
    let seeds: Vec<u64> = seeds(run_count()).map(|seed| seed << 1 | lowest_bit).collect();
    let plans: Vec<Plan> = seeds.iter().copied().map(Plan::from_seed).collect();
    let median = |least: u64, of: fn(&Plan) -> u64| {
        let mut all: Vec<u64> = plans.iter().map(of).collect();
        all.sort_unstable();
        assert!(all[0] >= least, "a world in which little happens shows nothing");
        all[all.len() / 2]
    };
    let seconds = median(60, |plan| plan.seconds);
    let rate = median(20, |plan| plan.rate * plan.clients as u64);
    let faults = median(5, |plan| plan.faults.len() as u64);
    let (run_count, Summary { checked, starts, .. }) = (plans.len(), run_seeds(seeds));
    println!(
        "{run_count} worlds, {checked} answers, {starts} starts; medians: {seconds} s, {rate} requests a second, {faults} faults"
    );
    assert!(checked > 2000 * run_count && starts > 2 * run_count, "the worlds are busy");
}

#[test]
fn a_server_passes_all_checks_under_faults() {
    run_under_load(1);
}

#[test]
fn an_ensemble_passes_all_checks_under_faults() {
    run_under_load(0);
}

#[test]
fn serving_members_have_one_history_after_a_majority_is_restored() {
    let summary = run_many(Plan::for_restore, seeds(run_count() / 2));
    if let Some((seed, violation)) = summary.failed.first() {
        panic!("{violation}\nread what happened: cargo xtask sim --restore --seed {seed}");
    }
}

#[test]
fn regression_seeds_pass() {
    run_seeds(REGRESSION_SEEDS.to_vec());
}

#[test]
fn equal_plans_give_equal_runs() {
    for seed in seeds(run_count() / 10) {
        let plan = Plan::from_seed(seed);
        assert_eq!(run(&plan).trace.hash(), run(&plan).trace.hash(), "seed {seed}");
    }
}
