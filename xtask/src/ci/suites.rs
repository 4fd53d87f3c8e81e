//! The steps that run the suites: all under one set of conditions, and some under many.

use std::fs;

use anyhow::Result;

use super::job::Job;
use super::nextest::{self, Run};
use super::steps::{EVERY_PAIR, binary_under_test};
use crate::conditions::Conditions;
use crate::workspace::{BIN, root};

/// The tests that drive the binary, as a nextest filter.
pub(super) const SUITE_TESTS: &str = "package(=compat) | (package(=rookeeper) & kind(test))";

/// The tests of the Java, Curator, kazoo, C, Node.js and Rust clients.
const CLIENT_TESTS: &str = "binary(=java_client) | binary(=c_client) | binary(=node_client) \
    | (binary(=recipes) & test(/^(curator|kazoo)::/)) \
    | (binary(=library) - test(/^recipes::scale::/))";

/// The tests that run only once for each number of threads. The crash tests and the history checks
/// take no other condition, and kazoo's own suite takes minutes.
const LONG_TESTS: &str = "binary(=crash) | binary(=history) | test(=kazoo_passes_its_own_suite)";

/// The names of the suites: the test targets of `compat` and of the root package.
pub(super) fn names() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for folder in ["dev/compat/tests", "crates/rookeeper/tests"] {
        for entry in fs::read_dir(root().join(folder))? {
            let path = entry?.path();
            if path.extension().is_some_and(|it| it == "rs") || path.join("main.rs").exists() {
                names.extend(path.file_stem().map(|stem| stem.to_string_lossy().into_owned()));
            }
        }
    }
    names.sort();
    Ok(names)
}

/// Runs the chosen suites under the run's conditions.
pub(super) fn run(job: &mut Job) -> Result<()> {
    let chosen: Vec<String> = job.suites.iter().map(|name| format!("binary(={name})")).collect();
    let chosen = if chosen.is_empty() { "all()".into() } else { chosen.join(" | ") };

    let runs = runs(job, &chosen, job.conditions)?;
    nextest::run(job, &runs)
}

/// Runs the clients under every pair of conditions, and the long tests with each number of threads.
pub(super) fn run_under_every_pair(job: &mut Job) -> Result<()> {
    if !job.options.full && !job.options.only.iter().any(|name| name == EVERY_PAIR) {
        job.print("skipped; it needs --full");
        return Ok(());
    }

    let mut all = Vec::new();
    let mut thread_counts = Vec::new();
    for conditions in Conditions::pairwise() {
        let mut filter = CLIENT_TESTS.to_owned();
        if !thread_counts.contains(&conditions.threads) {
            thread_counts.push(conditions.threads);
            filter = format!("{filter} | {LONG_TESTS}");
        }
        all.extend(runs(job, &filter, conditions)?);
    }
    nextest::run(job, &all)
}

/// The runs for the suites' tests that match `filter`. The root package's are part of `cargo test`.
fn runs(job: &Job, filter: &str, conditions: Conditions) -> Result<[Run; 2]> {
    let binary = binary_under_test(job)?;
    let of = |package: &str| Run {
        variables: vec![(BIN, binary.clone().into())],
        conditions: Some(conditions),
        ..Run::new("suites", format!("({SUITE_TESTS}) & package(={package}) & ({filter})"))
    };
    Ok([of("compat"), Run { is_bare: true, ..of("rookeeper") }])
}
