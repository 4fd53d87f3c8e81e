//! `xtask tidy`: checks of the project's structure that the compiler does not make.

mod arrows;
mod bare_starts;
mod cycles;
mod ledger;
mod links;
mod map;
mod portability;
mod sources;
mod translations;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::workspace::{self, root};

/// Folders that hold the project's own sources.
const SOURCES: &[&str] = &["crates", "dev", "tests", "xtask"];

/// The folders of the product's crates, and of those that only test and measure it.
const CRATE_FOLDERS: [&str; 2] = ["crates", "dev"];

/// The crates whose folders must not import each other in a cycle.
const ACYCLIC: &[&str] = &[
    "crates/bench",
    "crates/cli",
    "crates/node",
    "crates/recipes",
    "crates/server",
    "crates/tree",
    "crates/zab",
    "dev/harness",
    "dev/sim",
];

/// The crates whose top-level modules must not import each other in a cycle, even single files.
const STRICTLY_ACYCLIC: &[&str] = &["crates/storage"];

/// Runs all checks and prints every problem.
pub fn run() -> Result<()> {
    let problems = [
        arrows::check()?,
        cycles::check(ACYCLIC, cycles::Scope::Folders)?,
        cycles::check(STRICTLY_ACYCLIC, cycles::Scope::AllModules)?,
        cycles::check_families()?,
        map::check()?,
        sources::check()?,
        bare_starts::check()?,
        portability::check()?,
        ledger::check()?,
        links::check()?,
        translations::check()?,
    ]
    .concat();
    for problem in &problems {
        eprintln!("tidy: {problem}");
    }
    ensure!(problems.is_empty(), "tidy found {} problems", problems.len());
    Ok(())
}

/// The names of the crates and other folders in a folder, sorted. Ignored files do not count.
fn crates(folder: &str) -> Result<Vec<String>> {
    let inner_files = workspace::files(&[&format!("{folder}/*/*")])?;
    let names = inner_files.iter().filter_map(|file| file.iter().nth(1)?.to_str());
    Ok(BTreeSet::from_iter(names).into_iter().map(String::from).collect())
}

/// Every file under `folder` whose name ends with one of `ends`, relative to the root.
fn files(folder: &str, ends: &[&str]) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|end| ends.iter().any(|&wanted| end == wanted)) {
                found.push(path.strip_prefix(root())?.to_path_buf());
            }
        }
    }
    found.sort();
    Ok(found)
}

/// The text of a file named relative to the root.
fn text(path: &Path) -> Result<String> {
    Ok(fs::read_to_string(root().join(path))?)
}
