//! Runs the selected rows round by round, and records the results.

use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::{process, workspace};
use tempfile::TempDir;

use crate::gray::Scenario;
use crate::record::{self, Measurements, Record, RecordStore};
use crate::recorder::Recorder;
use crate::row::{HeavyClient, Row, Setup, Unit, Work};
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
    /// Measures Apache ZooKeeper 3.9 beside 3.10, and no other server.
    pub compares_java: bool,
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
    /// The results in `store` can add later rounds.
    ///
    /// # Errors
    /// Returns an error if a row id is unknown.
    pub fn steps(&self, store: &RecordStore) -> Result<Vec<Step>> {
        let mut steps = Vec::new();
        for (setup, rows) in self.setups()? {
            let rounds = 0..rows.iter().map(|row| self.rounds_of(row, store)).max().unwrap_or(0);
            for (round, &subject) in
                rounds.flat_map(|n| self.subjects_of(setup).iter().map(move |it| (n, it)))
            {
                let mut rows = rows.clone();
                rows.retain(|row| round < self.rounds_of(row, store) && self.measures(subject));
                steps.push(Step { setup, rows, subject, round });
            }
        }
        steps.retain(|step| !step.rows.is_empty());
        steps.sort_by_key(|step| step.round);
        Ok(steps)
    }

    fn rounds_of(&self, row: &'static Row, store: &RecordStore) -> u32 {
        self.rounds.unwrap_or(if self.is_for_page {
            published::rounds(row, store)
        } else {
            row.setup.rounds
        })
    }

    fn subjects_of(&self, setup: &Setup) -> &'static [Subject] {
        match (self.compares_java, setup.subjects.contains(&Subject::Java)) {
            (false, _) => setup.subjects,
            (true, true) => &[Subject::Java, Subject::NewestJava],
            (true, false) => &[],
        }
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

        for step in self.steps(&bench.recorder.store)?.into_iter().filter(|it| it.round == 0) {
            bench.measure(step, &mut repeat_budget)?;
        }
        if self.has_gray_failures {
            bench.measure_gray_failures(self.rounds, &mut repeat_budget)?;
        }

        // Only now is it known in which rows Rookeeper is behind.
        for step in self.steps(&bench.recorder.store)?.into_iter().filter(|it| it.round > 0) {
            bench.measure(step, &mut repeat_budget)?;
        }

        self.print_tables(&bench.recorder.store)?;
        Ok(bench.failures)
    }

    fn print_tables(&self, store: &RecordStore) -> Result<()> {
        let mut summaries = Vec::new();
        for row in self.setups()?.into_iter().flat_map(|(_, rows)| rows) {
            summaries.extend(row.metrics.iter().map(|it| Summary::of(row, *it, store)));
        }

        if self.compares_java {
            print!("\n{}", summary::releases_table(&summaries));
            return Ok(());
        }

        for group in summaries.chunk_by(|a, b| a.row.setup.section == b.row.setup.section) {
            print!("\n{}", summary::table(group[0].row.setup.section, group));
        }
        if let Some(table) = targets::table(&summaries) {
            print!("\n{table}");
        }
        Ok(())
    }

    /// Runs each row once at reduced scale, only to check that it works.
    pub fn smoke(&self) -> Result<()> {
        for Step { setup, rows, subject, .. } in
            self.steps(&RecordStore::default())?.into_iter().filter(|it| it.round == 0)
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
            let version = subject.is_java().then(|| java::flags().join(" "));
            let record = self.recorder.new_record(row.id, subject, round);
            self.recorder.store.add(Record { version, stolen, figures, failure, ..record })?;
        }
        Ok(())
    }

    /// Measures the gray failures that are not yet recorded. Without a number of rounds, each gets
    /// one, and more if Rookeeper is behind in it.
    fn measure_gray_failures(
        &mut self,
        rounds: Option<u32>,
        repeat_budget: &mut Duration,
    ) -> Result<()> {
        let planned = rounds.unwrap_or(1);
        let scenarios = gray::unrecorded(&self.recorder, planned);
        self.run_scenarios(&scenarios, 0..planned, repeat_budget)?;

        if rounds.is_none() {
            let mut behind = gray::unrecorded(&self.recorder, published::ROUNDS_WHEN_BEHIND);
            behind.retain(|it| gray::is_behind(it, &self.recorder.store));
            self.run_scenarios(&behind, 1..published::ROUNDS_WHEN_BEHIND, repeat_budget)?;
        }
        Ok(())
    }

    fn run_scenarios(
        &mut self,
        scenarios: &[&'static Scenario],
        rounds: Range<u32>,
        repeat_budget: &mut Duration,
    ) -> Result<()> {
        if scenarios.is_empty() {
            return Ok(());
        }

        machine::settle();
        let result = gray::run(scenarios, rounds, false, repeat_budget);
        self.failures.extend(result.err().map(|error| format!("{error:#}")));

        // The gray failures have added their records through a store of their own.
        self.recorder.store = RecordStore::open(record::path())?;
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
                Ok(fixture) => fixture.work(row).and_then(|it| reject_zeros(row, it)),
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

/// Fails a round that has measured a time, a size or a rate of zero, which would give no ratio and
/// yet enter the median.
fn reject_zeros(row: &Row, figures: Measurements) -> Result<Measurements> {
    let has_no_load = matches!(row.work, Work::Isolation(HeavyClient::Idle));

    for metric in row.metrics {
        let may_be_zero = metric.unit == Unit::Count
            || matches!(row.work, Work::StaleReads(_))
            || (has_no_load && metric.unit == Unit::PerSecond);
        let value = *figures.get(metric.key).with_context(|| format!("no {}", metric.name))?;
        ensure!(may_be_zero || value > 0.0, "measured {value} for {}", metric.name);
    }
    Ok(figures)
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

    #[test]
    fn a_row_in_which_rookeeper_is_behind_gets_three_rounds() {
        let folder = tempfile::tempdir().unwrap();
        let mut store = RecordStore::open(folder.path().join("records.jsonl")).unwrap();
        let rounds = [
            ("IS-gets", Subject::Java, 39.0),
            ("IS-gets", Subject::Rookeeper, 187.0),
            ("IS-list", Subject::Java, 448.0),
            ("IS-list", Subject::Rookeeper, 3.0),
        ];
        for (id, subject, value) in rounds {
            let figures = [("set_max_us".into(), value)].into();
            store.add(Record { subject, figures, ..Record::example(id, 0, "abc") }).unwrap();
        }

        let rows = published::ISOLATION.iter().map(|&id| id.to_owned()).collect();
        let steps = Plan { rows, is_for_page: true, ..Plan::default() }.steps(&store).unwrap();
        let ids = |step: &Step| Vec::from_iter(step.rows.iter().map(|row| row.id));

        assert_eq!(ids(&steps[0])[0], "IS-alone");
        assert_eq!(Vec::from_iter(steps[2..].iter().map(ids)), [["IS-gets"]; 4]);
    }

    #[test]
    fn a_zero_fails_its_round_unless_it_is_a_count_or_an_absent_load() {
        let passes = |id, zero_key| {
            let row = rows::find(id).unwrap();
            let value = |key| if key == zero_key { 0.0 } else { 1.0 };
            let figures = row.metrics.iter().map(|it| (it.key.into(), value(it.key))).collect();
            reject_zeros(row, figures).is_ok()
        };

        assert!(!passes("M3", "bytes_each"));
        assert!(!passes("IS-gets", "ops_per_s"));
        assert!(passes("IS-gets", "elections"));
        assert!(passes("IS-alone", "ops_per_s"));
    }
}
