//! Runs the selected rows round by round, and records the results.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use compat::workspace;
use tempfile::TempDir;

use crate::machine;
use crate::record::{Measurements, Record};
use crate::recorder::Recorder;
use crate::row::{Row, Section, Setup, Work};
use crate::rows::ROWS;
use crate::steal::{self, Attempt};
use crate::subject::Subject;
use crate::summary::{self, Summary};
use crate::targets;
use crate::workloads::{Scale, Workbench, etcd};

/// What to measure.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// Row ids. An empty list selects all rows.
    pub rows: Vec<String>,
    /// Rounds per row. `None` uses each setup's default.
    pub rounds: Option<u32>,
    /// Runs each row once at reduced scale and records nothing.
    pub smoke: bool,
}

impl Plan {
    /// Returns the selected rows, grouped by setup.
    ///
    /// # Errors
    /// Returns an error if a row id is unknown.
    pub fn setups(&self) -> Result<Vec<(&'static Setup, Vec<&'static Row>)>> {
        if let Some(unknown) = self.rows.iter().find(|id| !ROWS.iter().any(|row| row.id == **id)) {
            bail!("unknown row {unknown}; --list shows all rows");
        }
        let wanted = |row: &&Row| self.rows.is_empty() || self.rows.iter().any(|id| id == row.id);
        let mut groups: Vec<(&Setup, Vec<&Row>)> = Vec::new();
        for row in ROWS.iter().filter(wanted) {
            match groups.last_mut() {
                Some((setup, rows)) if *setup == row.setup => rows.push(row),
                _ => groups.push((row.setup, vec![row])),
            }
        }
        Ok(groups)
    }

    /// Runs the measurements and prints a table of all their metrics.
    ///
    /// # Errors
    /// Returns an error if a server or the tool fails. Earlier rounds remain recorded.
    pub fn run(&self) -> Result<()> {
        let scratch = tempfile::tempdir_in(scratch()?)?;
        let mut bench = Bench { recorder: Recorder::open(scratch.path())?, scratch };
        let mut summaries = Vec::new();
        for (setup, rows) in self.setups()? {
            for round in 0..self.rounds.unwrap_or(setup.rounds) {
                for &subject in setup.subjects {
                    bench.measure(setup, &rows, subject, round)?;
                }
            }
            for row in rows {
                summaries.extend(
                    row.metrics.iter().map(|it| Summary::of(row, *it, &bench.recorder.store)),
                );
            }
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
        for (setup, rows) in self.setups()? {
            for &subject in setup.subjects {
                let folder = tempfile::tempdir()?;
                let mut fixture = Workbench::set_up(setup, subject, &Scale::SMOKE, folder.path())?;
                for row in rows.iter().filter(|row| row.is_for(subject)) {
                    let figures = fixture.work(&row.work);
                    let figures =
                        figures.with_context(|| format!("{} on {}", row.id, subject.title()))?;
                    let missing = row.metrics.iter().find(|f| !figures.contains_key(f.key));
                    ensure!(missing.is_none(), "{} lacks {missing:?}", row.id);
                    let shown = format_figures(row, &figures);
                    println!("{:<16} {:<18} {shown}", row.id, subject.title());
                }
            }
        }
        Ok(())
    }
}

impl Row {
    /// Returns true if the row applies to `subject`. The null server has no tree to fill.
    fn is_for(&self, subject: Subject) -> bool {
        subject != Subject::Null || !matches!(self.work, Work::Fill)
    }
}

/// A run that records what it measures.
struct Bench {
    recorder: Recorder,
    /// Holds all files that the servers write. Removed when the run ends.
    scratch: TempDir,
}

impl Bench {
    /// Measures the rows of one round that are not yet recorded.
    fn measure(
        &mut self,
        setup: &Setup,
        rows: &[&Row],
        subject: Subject,
        round: u32,
    ) -> Result<()> {
        let rows: Vec<&Row> = rows
            .iter()
            .filter(|row| row.is_for(subject))
            .filter(|row| !self.recorder.has(row.id, subject, round))
            .copied()
            .collect();
        if rows.is_empty() {
            return Ok(());
        }
        let attempt = |count: usize| self.attempt(setup, &rows[..count], subject, round);
        let kept = steal::repeat_disturbed(rows.len(), attempt)?;
        for (row, Attempt { stolen, figures, failure }) in rows.iter().zip(kept) {
            let version = (subject == Subject::Etcd).then(etcd::version).transpose()?;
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
        // The servers of these rows leave too little behind to disturb the next ones.
        if setup.section != Section::Failover || setup.is_long {
            machine::settle();
        }
        let folder = tempfile::tempdir_in(self.scratch.path())?;
        let before_setup = machine::ticks()?;
        let mut fixture = Workbench::set_up(setup, subject, &Scale::FULL, folder.path())
            .with_context(|| format!("starting {} with {}", subject.title(), setup.name));
        let stolen_in_setup = machine::stolen_since(before_setup)?;
        let mut attempts = Vec::new();
        for row in rows {
            let before = machine::ticks()?;
            let found = match &mut fixture {
                Ok(fixture) => fixture.work(&row.work),
                Err(error) => Err(anyhow::anyhow!("{error:#}")),
            };
            let stolen = match row.work {
                Work::Fill => stolen_in_setup,
                _ => machine::stolen_since(before)?,
            };
            // A failure of Apache ZooKeeper or etcd is recorded as a result. Any other failure
            // aborts the run.
            let (figures, failure) = match found {
                Ok(figures) => (figures, None),
                Err(error) if matches!(subject, Subject::Java | Subject::Etcd) => {
                    eprintln!("{} failed on {}: {error:#}", row.id, subject.title());
                    (Measurements::new(), Some(first_line(&format!("{error:#}"))))
                }
                Err(error) => {
                    return Err(error.context(format!("{} on {}", row.id, subject.title())));
                }
            };
            println!(
                "{:<16} {:<18} round {} {}",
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
        let groups = plan(&["W3", "R4", "T1"]).setups().unwrap();
        let ids: Vec<Vec<_>> =
            groups.iter().map(|(_, rows)| rows.iter().map(|row| row.id).collect()).collect();
        assert_eq!(ids, [vec!["R4", "W3"], vec!["T1"]]);
        assert!(plan(&["R9"]).setups().unwrap_err().to_string().contains("R9"));
        let all: usize = plan(&[]).setups().unwrap().iter().map(|(_, rows)| rows.len()).sum();
        assert_eq!(all, ROWS.len());
    }
}
