//! The steps that run the suites: all under one set of conditions, and some under many.

use anyhow::Result;

use super::job::Job;
use super::nextest::{self, Run};
use super::steps::binary_under_test;
use super::test_tree::{self, SLOW_PROGRAM};
use crate::conditions::Conditions;
use crate::workspace::BIN;

/// The tests that start real processes, as a nextest filter.
pub(super) const SUITE_TESTS: &str =
    "package(=harness) | ((package(=rookeeper) | package(=xtask)) & kind(test))";

/// The suites of the Java, Curator, kazoo, C, Node.js and Rust clients.
const CLIENT_SUITES: &[&str] = &[
    "commands/recipes/kazoo",
    "interop/clients/c",
    "interop/clients/java",
    "interop/clients/node",
    "interop/recipes/curator",
    "interop/recipes/kazoo",
];

/// The tests of the Rust client and its recipes on one server.
const LIBRARY_TESTS: &str =
    "(binary_id(=rookeeper::fast) & test(/^library::/) - test(/^library::recipes::scale::/))";

/// The suites that run only once for each number of threads, because they take no other condition.
const LONG_SUITES: &[&str] = &["server/disk/crash", "ensemble/history"];

/// This test also runs only that often, because it takes minutes.
const LONG_TEST: &str = "test(=interop::clients::kazoo::kazoo_passes_its_own_suite)";

/// The tests of the cookbook, which wait for minutes until the sessions of killed clients expire.
/// Those of `faults` are quick.
const COOKBOOK_TESTS: &str =
    "(test(/^interop::cookbook::/) - test(/^interop::cookbook::faults::/))";

/// Runs the chosen suites under the run's conditions. Most of the cookbook needs `--full` or
/// `--only`.
pub(super) fn run(job: &mut Job) -> Result<()> {
    let chosen = if job.suites.is_empty() {
        test_tree::ensure_all_built(&nextest::list(SUITE_TESTS)?)?;
        nextest::check_overrides()?;
        nextest::ensure_matches(COOKBOOK_TESTS)?;
        if job.options.full { "all()".into() } else { format!("not {COOKBOOK_TESTS}") }
    } else {
        any_of(job.suites, &[])?
    };

    let runs = runs(job, &chosen, job.conditions)?;
    nextest::run(job, &runs)
}

/// Runs the clients under further conditions, and the long tests with each number of threads among
/// them. `--full` takes the seed's sample, and `--exhaustive` every pair.
pub(super) fn run_under_further_conditions(job: &mut Job) -> Result<()> {
    let sets = if job.options.exhaustive {
        Conditions::pairwise().to_vec()
    } else if job.options.full {
        Conditions::pairwise_sample(job.seed)
    } else {
        job.print("skipped; it needs --full");
        return Ok(());
    };

    let client_tests = any_of(CLIENT_SUITES, &[LIBRARY_TESTS])?;
    let long_tests = any_of(LONG_SUITES, &[LONG_TEST])?;

    let mut all = Vec::new();
    let mut thread_counts = Vec::new();
    for conditions in sets {
        let mut filter = client_tests.clone();
        if !thread_counts.contains(&conditions.threads) {
            thread_counts.push(conditions.threads);
            filter = format!("{filter} | {long_tests}");
        }
        all.extend(runs(job, &filter, conditions)?);
    }
    nextest::run(job, &all)
}

/// One filter for these suites and further filters. Each must match a test, or else a renamed test
/// would no longer run, unnoticed.
fn any_of(suites: &[impl AsRef<str>], further: &[&str]) -> Result<String> {
    let filters = suites.iter().map(|name| test_tree::filter(name.as_ref()));
    let mut filters = filters.collect::<Result<Vec<_>>>()?;
    filters.extend(further.iter().map(|&filter| filter.to_owned()));

    filters.iter().try_for_each(|filter| nextest::ensure_matches(filter))?;
    Ok(filters.join(" | "))
}

/// The runs for the suites' tests that match `filter`. Those of `cargo test` get the bare machine.
fn runs(job: &Job, filter: &str, conditions: Conditions) -> Result<[Run; 2]> {
    let binary = binary_under_test(job)?;

    let of = |programs: &str| Run {
        variables: vec![(BIN, binary.clone().into())],
        conditions: Some(conditions),
        ..Run::new("suites", format!("({SUITE_TESTS}) & ({programs}) & ({filter})"))
    };
    let default_programs = format!("package(=rookeeper) - {SLOW_PROGRAM}");
    Ok([of(&format!("not ({default_programs})")), Run { is_bare: true, ..of(&default_programs) }])
}
