//! Simulates programs that use the recipes, with fault injection.

mod common;

use base::sample_or;
use common::{assert_deterministic, run_count, run_seeds, seeds};
use sim::Plan;

const RUNS: u64 = sample_or(2, 15);

#[test]
fn recipes_keep_their_guarantees_under_faults() {
    run_seeds(Plan::for_any_recipe, " --recipe", seeds(run_count(RUNS)));
}

#[test]
fn equal_plans_give_equal_runs() {
    // Capped, because a soak run repeats this test in every slice.
    assert_deterministic(Plan::for_any_recipe, (run_count(RUNS) / 10).clamp(1, 50));
}
