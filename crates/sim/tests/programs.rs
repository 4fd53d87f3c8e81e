//! Simulates programs that use the recipes, with fault injection.

mod common;

use common::{assert_deterministic, run_count, run_seeds, seeds};
use sim::Plan;

const RUNS: u64 = 15;

/// Seeds that once failed.
const REGRESSION_SEEDS: [u64; 4] = [
    13_210_675_768_583_313_001,
    5_982_792_989_070_070_958,
    17_511_929_680_160_512_718,
    7_979_370_799_963_958_898,
];

#[test]
fn recipes_keep_their_guarantees_under_faults() {
    run_seeds(Plan::for_any_recipe, " --recipe", seeds(run_count(RUNS)).chain(REGRESSION_SEEDS));
}

#[test]
fn equal_plans_give_equal_runs() {
    // Capped, because a soak run repeats this test in every slice.
    assert_deterministic(Plan::for_any_recipe, (run_count(RUNS) / 10).min(50));
}
