//! The client library against ensembles and against Apache ZooKeeper.
//!
//! The `library` test of the `rookeeper` package runs these cases against one Rookeeper server.
//! This suite runs them against one of five other configurations, chosen by the seed.
//! `ROOKEEPER_CLIENT=all` runs all five.

#[path = "../../../crates/rookeeper/tests/library/client/cases/mod.rs"]
mod cases;
#[path = "../parts/mod.rs"]
mod parts;

use anyhow::Result;
use compat::workspace;
use compat::{Kind, Release};

use crate::cases::{Case, Fixture, is_full_run};
use crate::parts::Failures;

macro_rules! define_table {
    ($($root:literal => $module:ident::$name:ident,)*) => {
        /// The name, chroot and function of each case.
        const CASES: &[(&str, &str, Case)] =
            &[$((stringify!($name), $root, cases::$module::$name)),*];
    };
}

cases::with_cases!(define_table);

/// Runs all cases against one ensemble, because Java servers are slow to start.
fn run_cases(kinds: &[Kind]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut fixture = Fixture::start(kinds, folder.path())?;
    let mut failures = Failures::default();
    for &(name, root, case) in CASES {
        if failures.run(name, || fixture.run(root, case)).is_some() {
            continue;
        }
        // Without servers, every remaining case would only wait for its timeout.
        let check = "ensemble is down; skipping the remaining cases";
        if failures.run(check, || fixture.ensemble.wait_until_serving()).is_none() {
            break;
        }
    }
    failures.finish()
}

#[test]
fn client_cases_pass_on_ensembles_and_apache() -> Result<()> {
    let kinds = [Kind::under_test(), Kind::Java(Release::V3_8), Kind::Java(Release::V3_9)];
    let all: Vec<Vec<Kind>> = [1, 3]
        .iter()
        .flat_map(|count| kinds.iter().map(|kind| vec![kind.clone(); *count]))
        .collect();
    let others = &all[1..];
    let first = usize::try_from(workspace::seed()? % others.len() as u64)?;
    let mut failures = Failures::default();
    for number in 0..if is_full_run() { others.len() } else { 1 } {
        let kinds = &others[(first + number) % others.len()];
        let what = format!("{} x {}", kinds.len(), kinds[0]);
        failures.run(&what, || run_cases(kinds));
        println!("{what}: {} cases", CASES.len());
    }
    failures.finish()
}
