//! The gray failure section: partial faults of processes, disks and links, as clients see them.
//!
//! A trial mostly waits, so these rows run in parallel [`waves`] instead of a [`crate::plan::Plan`].

// What is measured.
mod figure;
mod scenario;
mod scenarios;

// One trial.
mod client;
mod faults;
mod load;
mod probes;
mod timeline;
mod trial;

// The whole section.
mod table;
mod waves;

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::workspace;

use self::figure::{COMMON, Figure, SPECIFIC};
pub use self::probes::NO_DNS;
pub use self::scenario::Scenario;
pub use self::scenarios::SCENARIOS;
use self::table::Outcome;
pub use self::trial::run_trial;
use crate::machine;
use crate::record::{Record, RecordStore};
use crate::recorder::Recorder;
use crate::row::Unit;
use crate::steal::{self, Attempt};
use crate::subject::Subject;

const SUBJECTS: &[Subject] = &[Subject::Java, Subject::Rookeeper];

/// The times of the scenarios without a fault differ by less than this.
const NOISE_S: f64 = 0.05;

fn find_scenario(id: &str) -> Result<&'static Scenario> {
    let found = SCENARIOS.iter().find(|it| it.id == id);
    found.with_context(|| format!("unknown gray failure {id}; --list shows all rows"))
}

/// Returns the scenarios with these ids, or all if there is no id.
///
/// # Errors
/// Returns an error if an id is unknown.
pub fn select(ids: &[String]) -> Result<Vec<&'static Scenario>> {
    ids.iter().try_for_each(|id| find_scenario(id).map(drop))?;
    Ok(SCENARIOS.iter().filter(|it| ids.is_empty() || ids.iter().any(|id| id == it.id)).collect())
}

/// Returns the scenarios that lack a result for the recorder's commit and machine.
pub fn unrecorded(recorder: &Recorder, rounds: u32) -> Vec<&'static Scenario> {
    let has = |id, round| SUBJECTS.iter().all(|subject| recorder.has(id, *subject, round));
    SCENARIOS.iter().filter(|it| !(0..rounds).all(|round| has(it.id, round))).collect()
}

/// Returns true if a time of Rookeeper's in the first round exceeds Apache ZooKeeper's.
pub fn is_behind(scenario: &Scenario, store: &RecordStore) -> bool {
    let records = store.newest(scenario.id);
    let time = |subject, metric| {
        let first = records.iter().find(|it| (it.subject, it.round) == (subject, 0))?;
        Some(Figure::find(&first.figures, metric)?.value)
    };

    COMMON.iter().chain(SPECIFIC).filter(|it| it.unit == Unit::Seconds).any(|&metric| {
        let both = time(Subject::Rookeeper, metric).zip(time(Subject::Java, metric));
        both.is_some_and(|(ours, java)| ours > java + NOISE_S)
    })
}

/// Measures scenarios and prints their figures. A smoke run omits Apache ZooKeeper, and records
/// nothing.
///
/// # Errors
/// Returns an error if a trial fails, after the others have run.
pub fn run(
    scenarios: &[&'static Scenario],
    rounds: Range<u32>,
    is_smoke: bool,
    repeat_budget: &mut Duration,
) -> Result<()> {
    let logs = workspace::target().join("bench/gray-failures");
    fs::create_dir_all(&logs)?;
    let mut recorder = (!is_smoke).then(|| Recorder::open(&logs)).transpose()?;
    let waves = waves::plan(scenarios, if is_smoke { &[Subject::Rookeeper] } else { SUBJECTS });
    let (mut outcomes, mut failures) = (Vec::new(), Vec::new());
    for (round, wave) in rounds.flat_map(|round| waves.iter().map(move |it| (round, it))) {
        let mut attempts = 0;
        let mut measure = |_| {
            attempts += 1;
            attempt(wave, &logs.join(format!("round-{}-attempt-{attempts}", round + 1)))
        };
        let kept = if is_smoke {
            measure(wave.len())?
        } else {
            steal::repeat_disturbed(wave.len(), repeat_budget, measure)?
        };
        for (&(scenario, subject), Attempt { stolen, figures, failure }) in wave.iter().zip(kept) {
            let shown = failure.clone().unwrap_or_else(|| format!("{figures:.2?}"));
            println!("{:<20} {:<18} round {} {shown}", scenario.id, subject.title(), round + 1);
            failures.extend(failure.clone());
            if let Some(recorder) = &mut recorder {
                let record = recorder.new_record(scenario.id, subject, round);
                recorder.store.add(Record {
                    stolen,
                    figures: figures.clone(),
                    failure,
                    ..record
                })?;
            }
            outcomes.push(Outcome { scenario: scenario.id, subject, figures, stolen });
        }
    }
    println!("\nApache ZooKeeper / Rookeeper, in seconds; (!) is more than 1 s worse.\n");
    println!("{}\nThe logs are in {}.", table::tables(&outcomes), logs.display());
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Runs each trial of the wave once.
fn attempt(wave: &waves::Wave, logs: &Path) -> Result<Vec<Attempt>> {
    let before = machine::ticks()?;
    let results = waves::run(wave, logs)?;
    let stolen = machine::stolen_since(before)?;
    let attempts = results.into_iter().map(|result| {
        let failure = result.as_ref().err().map(|error| format!("{error:#}"));
        Attempt { stolen, figures: result.unwrap_or_default(), failure }
    });
    Ok(attempts.collect())
}

/// Returns the tables of each scenario's newest run, and the records behind them.
///
/// # Errors
/// Returns an error if a scenario has no records, or its newest run has failed.
pub fn recorded_tables(store: &RecordStore) -> Result<(String, Vec<&Record>)> {
    let (mut outcomes, mut all) = (Vec::new(), Vec::new());
    for (id, subject) in SCENARIOS.iter().flat_map(|it| SUBJECTS.iter().map(|s| (it.id, *s))) {
        let mut records = store.newest(id);
        records.retain(|it| it.subject == subject);
        records.truncate(records.iter().position(|it| it.round == 0).map_or(0, |first| first + 1));
        ensure!(
            !records.is_empty() && records.iter().all(|it| it.failure.is_none()),
            "the page is unchanged, because a row has no result; run `cargo xtask bench --section gray-failures {id}`"
        );
        let outcome = |it: &&Record| Outcome {
            scenario: id,
            subject,
            figures: it.figures.clone(),
            stolen: it.stolen,
        };
        outcomes.extend(records.iter().map(outcome));
        all.extend(records);
    }
    Ok((table::tables(&outcomes), all))
}
