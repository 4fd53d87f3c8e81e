//! Seed selection and assertions for the tests that run random plans.

use sim::{Plan, Summary, run, run_many};

/// Simulator runs per test. `cargo xtask ci` asks for more than the default.
pub(crate) fn run_count(default: u64) -> u64 {
    std::env::var("ROOKEEPER_RUNS").map_or(default, |text| text.parse().expect("a number"))
}

/// Consecutive seeds from `ROOKEEPER_SEED`, wrapping on overflow.
pub(crate) fn seeds(count: u64) -> impl Iterator<Item = u64> + Send {
    let first: u64 =
        std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"));
    (0..count).map(move |number| first.wrapping_add(number))
}

/// Asserts that no seed has a violation. `flag` selects `plan` in `cargo xtask sim`.
pub(crate) fn run_seeds(
    plan: fn(u64) -> Plan,
    flag: &str,
    seeds: impl Iterator<Item = u64> + Send,
) -> Summary {
    let summary = run_many(plan, seeds);
    if let Some((seed, violation)) = summary.failed.first() {
        panic!("{violation}\nreplay with: cargo xtask sim{flag} --seed {seed}");
    }
    summary
}

pub(crate) fn assert_deterministic(plan: fn(u64) -> Plan, count: u64) {
    for seed in seeds(count) {
        assert_eq!(run(&plan(seed)).trace.hash(), run(&plan(seed)).trace.hash(), "seed {seed}");
    }
}
