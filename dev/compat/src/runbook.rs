//! The commands of `docs/operations/incidents.md`, for the tests that execute them.

use std::fs;

use crate::harness::workspace;

/// The script in the runbook that starts with this text.
///
/// # Panics
/// Panics if the page has no such script.
#[must_use]
pub fn documented(start: &str) -> String {
    let page = workspace::root().join("docs/operations/incidents.md");
    let text = fs::read_to_string(page).expect("the runbook can be read");

    let script = text.split("```").map(str::trim).find(|block| block.starts_with(start));
    script.unwrap_or_else(|| panic!("no script in the runbook starts with {start:?}")).to_owned()
}
