//! Runs the programs of each page through a lost connection, a session expiry and a hung leader.
//!
//! The four versions of a page mostly wait, so they run side by side, each with its own servers.
//! Starting the programs is costly, so only `--full` gives each page all three faults. Otherwise
//! the seed picks one for each page.

mod commands;
mod recovery;
mod relay;
mod trial;

use std::thread;

use anyhow::{Result, anyhow};
use harness::{Failures, workspace};

use self::trial::{Fault, Trial};
use super::programs::Language;

const FAULTS: [Fault; 3] = [Fault::LostConnection, Fault::Expiry, Fault::HungLeader];

macro_rules! pages {
    ($($page:ident)*) => {
        $(#[test]
        fn $page() -> Result<()> {
            run_trials(stringify!($page), recovery::$page, commands::$page)
        })*

        pub const PAGES: &[&str] = &[$(stringify!($page)),*];
    };
}

pages! {
    barriers_and_counters caches configuration heartbeats locks machine_monitoring master_election
    naming queues servers_online service_discovery
}

fn run_trials(
    page: &str,
    try_programs: fn(&mut Trial, Language) -> Result<()>,
    try_commands: fn(&mut Trial) -> Result<()>,
) -> Result<()> {
    let run = |fault, language| {
        let mut trial = Trial::new(&page.replace('_', "-"), fault)?;
        match language {
            Some(language) => try_programs(&mut trial, language),
            None => try_commands(&mut trial),
        }
    };

    let versions = [Some(Language::Java), Some(Language::Python), Some(Language::Rust), None];
    let mut failures = Failures::default();
    for fault in choose_faults(page)? {
        thread::scope(|scope| {
            let trials = versions.map(|language| scope.spawn(move || run(fault, language)));
            for (language, trial) in versions.into_iter().zip(trials) {
                let version = language.map_or("the shell".into(), |it| format!("{it:?}"));
                let outcome = || trial.join().map_err(|_| anyhow!("panicked; see above"))?;
                failures.run(&format!("{fault:?} in {version}"), outcome);
            }
        });
    }
    failures.finish()
}

/// Consecutive pages get different faults, so every run has all three.
fn choose_faults(page: &str) -> Result<Vec<Fault>> {
    let position = PAGES.iter().take_while(|it| **it != page).count();
    let first = usize::try_from(workspace::seed()? % 3)? + position;
    Ok(FAULTS.into_iter().cycle().skip(first).take(workspace::by_tier(1, 3)).collect())
}
