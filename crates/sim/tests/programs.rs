//! Simulates programs that use the recipes, with fault injection.

use sim::{Plan, Summary, run, run_many};

/// Simulator runs. `cargo xtask ci` asks for more.
fn run_count() -> u64 {
    std::env::var("ROOKEEPER_WORLDS").map_or(15, |text| text.parse().expect("a number"))
}

/// Seeds that once failed.
const REGRESSION_SEEDS: [u64; 4] = [
    13_210_675_768_583_313_001,
    5_982_792_989_070_070_958,
    17_511_929_680_160_512_718,
    7_979_370_799_963_958_898,
];

fn first_seed() -> u64 {
    std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"))
}

/// Consecutive seeds from the first one, wrapping on overflow.
fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let first = first_seed();
    (0..count).map(move |number| first.wrapping_add(number))
}

#[test]
fn recipes_keep_their_guarantees_under_faults() {
    let seeds = seeds(run_count()).chain(REGRESSION_SEEDS);
    let Summary { failed, .. } = run_many(Plan::for_any_recipe, seeds);
    if let Some((seed, violation)) = failed.first() {
        panic!("{violation}\nread what happened: cargo xtask sim --recipe --seed {seed}");
    }
}

#[test]
fn equal_plans_give_equal_runs() {
    // Capped, because a soak run repeats this test in every slice.
    for seed in seeds((run_count() / 10).min(50)) {
        let plan = Plan::for_any_recipe(seed);
        assert_eq!(run(&plan).trace.hash(), run(&plan).trace.hash(), "seed {seed}");
    }
}
