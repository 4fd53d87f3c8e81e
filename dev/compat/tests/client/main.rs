//! The client library against ensembles and against Apache ZooKeeper.
//!
//! The `library` test of the `rookeeper` package runs these cases against one Rookeeper server.
//! This suite runs them against one of five other configurations, chosen by the seed.
//! `ROOKEEPER_CLIENT=all` runs all five.

mod examples;

use anyhow::Result;
use compat::library::client::{self, Case, Fixture, is_full_run};
use compat::{Failures, Kind, Release, ours, workspace};

macro_rules! define_table {
    ($($root:literal => $module:ident::$name:ident,)*) => {
        /// The name, chroot and function of each case.
        const CASES: &[(&str, &str, Case)] =
            &[$((stringify!($name), $root, client::$module::$name)),*];
    };
}

compat::with_client_cases!(define_table);

/// Runs cases against one ensemble, because Java servers are slow to start.
fn run_cases(kinds: &[Kind], cases: &[(&str, &'static str, Case)]) -> Result<()> {
    let mut fixture = Fixture::start(kinds)?;
    let mut failures = Failures::default();
    for &(name, root, case) in cases {
        if failures.run(name, || fixture.run(root, case)).is_some() {
            continue;
        }
        // Without servers, every remaining case would only wait for its timeout.
        let check = "ensemble is down; skipping the remaining cases";
        if failures.run(check, || fixture.ensemble.wait_until_ready()).is_none() {
            break;
        }
    }
    failures.finish()
}

#[test]
fn examples_run_on_one_server() -> Result<()> {
    run_cases(&ours(1), examples::CASES)
}

#[test]
fn client_cases_pass_on_ensembles_and_apache() -> Result<()> {
    let kinds = [Kind::under_test(), Kind::Java(Release::V3_8), Kind::Java(Release::V3_9)];
    let all: Vec<Vec<Kind>> = [1, 3]
        .iter()
        .flat_map(|count| kinds.iter().map(|kind| vec![kind.clone(); *count]))
        .collect();
    let (others, cases) = (&all[1..], [examples::CASES, CASES].concat());
    let first = usize::try_from(workspace::seed()? % others.len() as u64)?;
    let mut failures = Failures::default();
    for number in 0..if is_full_run() { others.len() } else { 1 } {
        let kinds = &others[(first + number) % others.len()];
        let what = format!("{} x {}", kinds.len(), kinds[0]);
        failures.run(&what, || run_cases(kinds, &cases));
        println!("{what}: {} cases", cases.len());
    }
    failures.finish()
}
