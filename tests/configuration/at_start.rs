//! Checks the configuration table against a real server process: every row that depends on sockets
//! or directories, and a sample of the others.

use harness::Kind;
use harness::configuration::{Case, Table, run, strip_message};
use libtest_mimic::{Failed, Trial};

/// One in this many rows is run, in addition to those that need a real startup.
const SAMPLE: usize = 10;

/// One test per row, named after the row.
pub fn trials() -> Vec<Trial> {
    let cases = Table::load().expect("the table can be read").case;
    let selected: Vec<Case> = cases
        .into_iter()
        .enumerate()
        .filter(|(row, case)| case.at_start || row % SAMPLE == 0)
        .map(|(_, case)| case)
        .collect();
    for name in ["data-dir-is-a-file", "client-port-address-not-ours"] {
        assert!(selected.iter().any(|case| case.name == name), "{name} needs a real start");
    }
    let trial = |case: Case| Trial::test(format!("at_start::{}", case.name), move || check(&case));
    selected.into_iter().map(trial).collect()
}

fn check(case: &Case) -> Result<(), Failed> {
    let outcome = run(&Kind::rookeeper(), case).map_err(|error| format!("{error:#}"))?;
    if strip_message(&outcome) != strip_message(&case.ours) {
        return Err(format!("{outcome}\n    instead of: {}", case.ours).into());
    }
    Ok(())
}
