//! Runs every pair that `docs/recipes.md` allows on one path, in both orders, and the mixes of
//! locks that it forbids.
//!
//! The pairs come from the page itself, so a name in its table that no driver knows fails the test.
//! They share one server, one JVM and one Python process, and run side by side on paths of their own.

mod checks;
mod command;
mod foreign;
mod library;
mod mixes;
mod participant;
mod table;

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::{Result, ensure};

use participant::Bench;
use table::Entry;

/// The cases mostly wait, so many more of them run at once than there are cores.
const WORKERS: usize = 24;

/// A check of two entries on one path, where the first one comes first.
type Check = fn(&Bench, &str, &Entry, &Entry) -> Result<()>;

/// A check, with what it runs on.
struct Case<'t> {
    check: Check,
    first: &'t Entry,
    second: &'t Entry,
}

#[test]
fn the_table_says_which_recipes_share_a_path() -> Result<()> {
    let rows = table::read()?;
    let mut cases = Vec::new();
    for row in &rows {
        let check = checks::for_layout(&row.layout)?;
        ensure!(row.entries.len() > 1, "the row {:?} has no pair", row.layout);
        for first in &row.entries {
            let others = row.entries.iter().filter(|second| *second != first);
            cases.extend(others.map(|second| Case { check, first, second }));
        }
    }
    let allowed = cases.len();
    cases.extend(mixes::cases(&rows)?);
    println!("{allowed} ordered pairs in {} rows, and {} mixes", rows.len(), cases.len() - allowed);

    let failures = run_all(&Bench::start()?, &cases);
    ensure!(failures.is_empty(), "{} cases failed:\n{}", failures.len(), failures.join("\n"));
    Ok(())
}

/// Runs the cases, and returns a line for each failure.
fn run_all(bench: &Bench, cases: &[Case<'_>]) -> Vec<String> {
    let next = AtomicUsize::new(0);
    let failures = Mutex::new(Vec::new());
    let work = || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(Case { check, first, second }) = cases.get(number) else { return };

            let outcome =
                bench.new_path(number).and_then(|path| check(bench, &path, first, second));
            if let Err(error) = outcome {
                let line = format!("{first}, then {second}: {error:#}");
                failures.lock().expect("no worker panics").push(line);
            }
        }
    };

    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(work);
        }
    });
    failures.into_inner().expect("no worker panics")
}
