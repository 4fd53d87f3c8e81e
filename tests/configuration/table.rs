//! Rookeeper treats every configuration in the table as the table says.

use harness::configuration::{Case, Table, read};
use libtest_mimic::Trial;

fn table() -> Vec<Case> {
    Table::load().expect("the table can be read").case
}

/// One test per row, named `table::row::NAME`, and the checks of the table as a whole.
pub fn trials() -> Vec<Trial> {
    let mut trials = vec![
        trial("every_difference_from_java_has_a_reason", every_difference_from_java_has_a_reason),
        trial(
            "the_table_is_large_and_every_file_is_in_it",
            the_table_is_large_and_every_file_is_in_it,
        ),
    ];
    for case in table() {
        trials.push(trial(&format!("row::{}", case.name), move || check_row(&case)));
    }
    trials
}

/// Wraps a test that fails by panicking.
fn trial(name: &str, test: impl FnOnce() + Send + 'static) -> Trial {
    Trial::test(format!("table::{name}"), || {
        test();
        Ok(())
    })
}

fn check_row(case: &Case) {
    let (outcome, notices) = read(case).expect("the case can be read");
    assert_eq!(notices, case.says);
    if case.at_start {
        assert!(outcome.starts_with("starts: "), "{outcome}");
    } else {
        assert_eq!(outcome, case.ours);
    }
}

fn every_difference_from_java_has_a_reason() {
    for case in table() {
        let reason = case.why.as_deref().unwrap_or_default();
        assert_eq!(
            case.agrees(),
            reason.is_empty(),
            "{}: {} / {}: {reason}",
            case.name,
            case.java,
            case.ours
        );
    }
}

fn the_table_is_large_and_every_file_is_in_it() {
    let cases = table();
    assert!(cases.len() >= 60, "{} cases", cases.len());
    for entry in
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/configuration/cases"))
            .expect("cases")
    {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().and_then(|stem| stem.to_str()).expect("a name");
        assert!(cases.iter().any(|case| case.name == name), "no row is named {name}");
    }
}
