//! Runs the selected rows round by round, and records the results.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::{process, workspace};
use tempfile::TempDir;

use crate::record::{Measurements, Record};
use crate::recorder::Recorder;
use crate::row::{Row, Setup};
use crate::rows;
use crate::steal::{self, Attempt};
use crate::subject::Subject;
use crate::summary::{self, Summary};
use crate::workloads::{Scale, Workbench};
use crate::{gray, java, machine, published, targets};

/// What to measure.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// Row ids. An empty list selects all rows.
    pub rows: Vec<String>,
    /// Rounds per row. `None` uses each setup's default.
    pub rounds: Option<u32>,
    /// Measures only the rounds and servers that the page needs.
    pub is_for_page: bool,
    /// Measures only this server.
    pub only: Option<Subject>,
    /// Also measures the gray failures, after the first round.
    pub has_gray_failures: bool,
}

/// The rows that run on one new server.
pub struct Step {
    pub setup: &'static Setup,
    pub rows: Vec<&'static Row>,
    pub subject: Subject,
    pub round: u32,
}

impl Plan {
    /// Returns the selected rows, grouped by setup. The setups are in the order of the ids.
    ///
    /// # Errors
    /// Returns an error if a row id is unknown.
    pub fn setups(&self) -> Result<Vec<(&'static Setup, Vec<&'static Row>)>> {
        if let Some(unknown) = self.rows.iter().find(|id| rows::find(id).is_none()) {
            bail!("unknown row {unknown}; --list shows all rows");
        }
        let wanted = |row: &&Row| self.rows.is_empty() || self.rows.iter().any(|id| id == row.id);
        let mut groups: Vec<(&Setup, Vec<&Row>)> = Vec::new();
        for row in rows::all().filter(wanted) {
            match groups.last_mut() {
                Some((setup, rows)) if *setup == row.setup => rows.push(row),
                _ => groups.push((row.setup, vec![row])),
            }
        }
        groups.sort_by_key(|(_, rows)| {
            self.rows.iter().position(|id| rows.iter().any(|row| row.id == id))
        });
        Ok(groups)
    }

    /// Returns the steps by round, so that an interrupted run covers as many rows as possible.
    ///
    /// # Errors
    /// Returns an error if a row id is unknown.
    pub fn steps(&self) -> Result<Vec<Step>> {
        let mut steps = Vec::new();
        for (setup, rows) in self.setups()? {
            let rounds = 0..rows.iter().map(|row| self.rounds_of(row)).max().unwrap_or(0);
            for (round, &subject) in
                rounds.flat_map(|n| setup.subjects.iter().map(move |it| (n, it)))
            {
                let mut rows = rows.clone();
                rows.retain(|row| round < self.rounds_of(row) && self.measures(subject));
                steps.push(Step { setup, rows, subject, round });
            }
        }
        steps.retain(|step| !step.rows.is_empty());
        steps.sort_by_key(|step| step.round);
        Ok(steps)
    }

    fn rounds_of(&self, row: &Row) -> u32 {
        self.rounds.unwrap_or(if self.is_for_page {
            published::rounds(row)
        } else {
            row.setup.rounds
        })
    }

    fn measures(&self, subject: Subject) -> bool {
        let is_hidden = self.is_for_page && subject == Subject::Null;
        !is_hidden && self.only.is_none_or(|only| only == subject)
    }

    /// Runs the measurements and prints a table of all their metrics. Returns the failures, after
    /// each of which the run has continued.
    ///
    /// # Errors
    /// Returns an error if the results cannot be recorded. Earlier rounds remain recorded.
    pub fn run(&self, mut repeat_budget: Duration) -> Result<Vec<String>> {
        let scratch = tempfile::tempdir_in(scratch()?)?;
        let recorder = Recorder::open(scratch.path())?;
        let mut bench = Bench { recorder, scratch, started: Instant::now(), failures: Vec::new() };
        let (first, later): (Vec<_>, Vec<_>) =
            self.steps()?.into_iter().partition(|it| it.round == 0);
        first.into_iter().try_for_each(|step| bench.measure(step, &mut repeat_budget))?;
        let rounds = self.rounds.unwrap_or(1);
        let scenarios = gray::unrecorded(&bench.recorder, rounds);
        if self.has_gray_failures && !scenarios.is_empty() {
            machine::settle();
            let result = gray::run(&scenarios, rounds, false, &mut repeat_budget);
            bench.failures.extend(result.err().map(|error| format!("{error:#}")));
        }
        later.into_iter().try_for_each(|step| bench.measure(step, &mut repeat_budget))?;
        let mut summaries = Vec::new();
        for row in self.setups()?.into_iter().flat_map(|(_, rows)| rows) {
            summaries
                .extend(row.metrics.iter().map(|it| Summary::of(row, *it, &bench.recorder.store)));
        }
        for group in summaries.chunk_by(|a, b| a.row.setup.section == b.row.setup.section) {
            print!("\n{}", summary::table(group[0].row.setup.section, group));
        }
        if let Some(table) = targets::table(&summaries) {
            print!("\n{table}");
        }
        Ok(bench.failures)
    }

    /// Runs each row once at reduced scale, only to check that it works.
    pub fn smoke(&self) -> Result<()> {
        for Step { setup, rows, subject, .. } in
            self.steps()?.into_iter().filter(|it| it.round == 0)
        {
            let folder = tempfile::tempdir()?;
            let mut fixture = Workbench::set_up(setup, subject, &Scale::SMOKE, folder.path())?;
            for row in rows {
                let figures = fixture.work(row);
                let figures =
                    figures.with_context(|| format!("{} on {}", row.id, subject.title()))?;
                let missing = row.metrics.iter().find(|f| !figures.contains_key(f.key));
                ensure!(missing.is_none(), "{} lacks {missing:?}", row.id);
                let shown = format_figures(row, &figures);
                println!("{:<16} {:<18} {shown}", row.id, subject.title());
            }
        }
        Ok(())
    }
}

/// A run that records what it measures.
struct Bench {
    recorder: Recorder,
    /// Holds all files that the servers write. Removed when the run ends.
    scratch: TempDir,
    started: Instant,
    /// What has failed. A failure of Apache ZooKeeper is a result, and is not listed.
    failures: Vec<String>,
}

impl Bench {
    /// Measures the rows of one round that are not yet recorded.
    fn measure(&mut self, step: Step, repeat_budget: &mut Duration) -> Result<()> {
        let Step { setup, mut rows, subject, round } = step;
        rows.retain(|row| !self.recorder.has(row.id, subject, round));
        if rows.is_empty() {
            return Ok(());
        }
        let attempt = |count: usize| self.attempt(setup, &rows[..count], subject, round);
        let kept = steal::repeat_disturbed(rows.len(), repeat_budget, attempt)?;
        // Ctrl-C also ends the load, which is no failure of the server.
        ensure!(!process::is_cancelled(), "interrupted");
        for (row, Attempt { stolen, figures, failure }) in rows.iter().zip(kept) {
            if let (Some(failure), Subject::Rookeeper | Subject::Null) = (&failure, subject) {
                self.failures.push(format!("{} failed on {}: {failure}", row.id, subject.title()));
            }
            let version = (subject == Subject::Java).then(|| java::flags().join(" "));
            let record = self.recorder.new_record(row.id, subject, round);
            self.recorder.store.add(Record { version, stolen, figures, failure, ..record })?;
        }
        Ok(())
    }

    /// Measures each row once, on a new server.
    fn attempt(
        &self,
        setup: &Setup,
        rows: &[&Row],
        subject: Subject,
        round: u32,
    ) -> Result<Vec<Attempt>> {
        machine::settle();
        let folder = tempfile::tempdir_in(self.scratch.path())?;
        let mut fixture = Workbench::set_up(setup, subject, &Scale::FULL, folder.path())
            .with_context(|| format!("starting {} with {}", subject.title(), setup.name));
        let mut attempts = Vec::new();
        for row in rows {
            let before = machine::ticks()?;
            let found = match &mut fixture {
                Ok(fixture) => fixture.work(row),
                Err(error) => Err(anyhow::anyhow!("{error:#}")),
            };
            let stolen = machine::stolen_since(before)?;
            let (figures, failure) = match found {
                Ok(figures) => (figures, None),
                Err(error) => {
                    eprintln!("{} failed on {}: {error:#}", row.id, subject.title());
                    (Measurements::new(), Some(first_line(&format!("{error:#}"))))
                }
            };
            println!(
                "{:>5} s {:<16} {:<18} round {} {}",
                self.started.elapsed().as_secs(),
                row.id,
                subject.title(),
                round + 1,
                format_figures(row, &figures)
            );
            attempts.push(Attempt { stolen, figures, failure });
        }
        Ok(attempts)
    }
}

/// Formats a row's measurements on one line.
fn format_figures(row: &Row, figures: &Measurements) -> String {
    let shown = row.metrics.iter().filter_map(|figure| {
        let value = figures.get(figure.key)?;
        Some(format!("{} {}", figure.name, summary::format_value(*value, figure.unit)))
    });
    shown.collect::<Vec<_>>().join(", ")
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().to_owned()
}

/// Returns the directory for server data. It is on the repository's disk, which `/tmp` may not be.
fn scratch() -> Result<PathBuf> {
    let folder = workspace::cache().join("bench");
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_chosen_by_id() {
        let plan = |ids: &[&str]| Plan {
            rows: ids.iter().map(|&id| id.to_owned()).collect(),
            ..Plan::default()
        };
        let groups = plan(&["T3", "W3", "R4"]).setups().unwrap();
        let ids: Vec<Vec<_>> =
            groups.iter().map(|(_, rows)| rows.iter().map(|row| row.id).collect()).collect();
        assert_eq!(ids, [vec!["T3"], vec!["R4", "W3"]]);
        assert!(plan(&["R9"]).setups().unwrap_err().to_string().contains("R9"));
        let all: usize = plan(&[]).setups().unwrap().iter().map(|(_, rows)| rows.len()).sum();
        assert_eq!(all, rows::all().count());
    }
}
