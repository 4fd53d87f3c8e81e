//! The client library against ensembles and against Apache ZooKeeper.
//!
//! `one_server.rs` runs these cases against one Rookeeper server. Here they run against one of five
//! other configurations, chosen by the seed. `ROOKEEPER_CLIENT=all` runs all five.

use anyhow::Result;
use harness::library::client::{self, Case, Fixture, is_full_run};
use harness::test_bed::SECURITY;
use harness::{Conditions, Failures, Kind, Release, workspace};

use crate::library::client::examples;

macro_rules! define_table {
    ($($root:literal => $module:ident::$name:ident,)*) => {
        /// The name, chroot and function of each case.
        const CASES: &[(&str, &str, Case)] =
            &[$((stringify!($name), $root, client::$module::$name)),*];
    };
}

harness::with_client_cases!(define_table);

/// Runs cases against one ensemble, because Java servers are slow to start.
fn run_cases(mut fixture: Fixture, cases: &[(&str, &'static str, Case)]) -> Result<()> {
    let mut failures = Failures::default();
    for &(name, root, case) in cases {
        if failures.run(name, || fixture.run(root, case)).is_some() {
            continue;
        }
        // Without servers, every remaining case would only wait for its timeout.
        let check = "ensemble is down; skipping the remaining cases";
        if failures.run(check, || fixture.bed.ensemble.wait_until_ready()).is_none() {
            break;
        }
    }
    failures.finish()
}

/// The examples take only a connect string.
fn example_conditions() -> Conditions {
    Conditions::current().without(SECURITY)
}

#[test]
fn examples_run_on_one_server() -> Result<()> {
    run_cases(Fixture::single(&Kind::under_test(), example_conditions())?, examples::CASES)
}

#[test]
fn client_cases_pass_on_ensembles_and_apache() -> Result<()> {
    let others = [
        (Kind::Java(Release::V3_8), false),
        (Kind::Java(Release::V3_9), false),
        (Kind::Java(Release::V3_10), false),
        (Kind::under_test(), true),
        (Kind::Java(Release::V3_8), true),
        (Kind::Java(Release::V3_9), true),
    ];
    let first = usize::try_from(workspace::seed()? % others.len() as u64)?;

    let mut failures = Failures::default();
    for number in 0..if is_full_run() { others.len() } else { 1 } {
        let (kind, is_ensemble) = &others[(first + number) % others.len()];
        let start = if *is_ensemble { Fixture::for_failover } else { Fixture::single };
        let what = format!("{} x {kind}", if *is_ensemble { 3 } else { 1 });

        // The conditions test our server, and would only slow Apache's down.
        if *kind == Kind::under_test() {
            failures.run(&what, || run_cases(start(kind, example_conditions())?, examples::CASES));
            failures.run(&what, || run_cases(start(kind, Conditions::current())?, CASES));
        } else {
            let cases = [examples::CASES, CASES].concat();
            failures.run(&what, || run_cases(start(kind, Conditions::PLAIN)?, &cases));
        }
        println!("{what}: {} cases", examples::CASES.len() + CASES.len());
    }
    failures.finish()
}
