//! Runs the selected rows round by round, and records the results.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use compat::workspace::{self, git};
use tempfile::TempDir;

use crate::machine::{self, Disk, Machine};
use crate::record::{self, Measurements, Record, RecordStore};
use crate::row::{Row, Section, Setup, Work};
use crate::rows::ROWS;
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
    /// Returns an error if a server or the tool fails. Earlier measurements remain recorded.
    pub fn run(&self) -> Result<()> {
        let scratch = tempfile::tempdir_in(scratch()?)?;
        let mut bench = Bench {
            store: RecordStore::open(record::path())?,
            commit: measured_commit()?,
            day: today()?,
            machine: Machine::current()?,
            disk: Disk::measure(scratch.path())?,
            scratch,
        };
        println!("{}; {}", bench.machine.cpu, bench.machine.system);
        let mut summaries = Vec::new();
        for (setup, rows) in self.setups()? {
            for round in 0..self.rounds.unwrap_or(setup.rounds) {
                for &subject in setup.subjects {
                    bench.measure(setup, &rows, subject, round)?;
                }
            }
            for row in rows {
                summaries.extend(row.metrics.iter().map(|it| Summary::of(row, *it, &bench.store)));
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
    store: RecordStore,
    commit: String,
    day: String,
    machine: Machine,
    disk: Disk,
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
        let at = (self.commit.as_str(), &self.machine);
        let rows: Vec<&Row> = rows
            .iter()
            .filter(|row| row.is_for(subject))
            .filter(|row| !self.store.has(row.id, subject, round, at))
            .copied()
            .collect();
        if rows.is_empty() {
            return Ok(());
        }
        // The servers of these rows leave too little behind to disturb the next ones.
        if setup.section != Section::Failover || setup.is_long {
            machine::settle();
        }
        let folder = tempfile::tempdir_in(self.scratch.path())?;
        let mut fixture = Workbench::set_up(setup, subject, &Scale::FULL, folder.path())
            .with_context(|| format!("starting {} with {}", subject.title(), setup.name));
        for row in rows {
            let before = machine::ticks()?;
            let found = match &mut fixture {
                Ok(fixture) => fixture.work(&row.work),
                Err(error) => Err(anyhow::anyhow!("{error:#}")),
            };
            let after = machine::ticks()?;
            let stolen = (after.0 - before.0) as f64 / (after.1 - before.1).max(1) as f64;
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
            self.store.add(Record {
                row: row.id.into(),
                subject,
                version: (subject == Subject::Etcd).then(etcd::version).transpose()?,
                round,
                commit: self.commit.clone(),
                day: self.day.clone(),
                machine: self.machine.clone(),
                disk: self.disk,
                stolen,
                figures,
                failure,
            })?;
        }
        Ok(())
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

/// Returns the commit in the output of `rookeeper --version`.
fn commit_in(version: &str) -> Result<&str> {
    let commit = version.split(',').next().and_then(|it| it.trim_end().rsplit('-').next());
    let commit = commit.filter(|it| it.len() >= 7 && it.chars().all(|it| it.is_ascii_hexdigit()));
    commit.with_context(|| {
        format!("results are recorded by commit; the binary is not a clean build of one: {version}")
    })
}

/// Returns the commit of `$ROOKEEPER_BIN`, or else the last commit that changed the measured code.
/// Fails if that code has uncommitted changes.
fn measured_commit() -> Result<String> {
    if let Some(binary) = std::env::var_os(workspace::BIN) {
        let output = Command::new(binary).arg("--version").output().context(workspace::BIN)?;
        return Ok(commit_in(&String::from_utf8_lossy(&output.stdout))?.to_owned());
    }
    // The workspace manifest and lock file are omitted, because most of their changes concern
    // tests and tools.
    const MEASURED: &[&str] = &[
        "crates",
        "rust-toolchain.toml",
        ".cargo",
        ":(exclude)crates/fuzz",
        ":(exclude)crates/measure",
        ":(exclude)crates/sim",
        ":(exclude,glob)crates/**/tests/**",
    ];
    let changed = git(&[&["status", "--porcelain", "--"], MEASURED].concat())?;
    ensure!(
        changed.is_empty(),
        "results are recorded by commit; commit these changes first:\n{changed}"
    );
    git(&[&["log", "-1", "--format=%h", "--abbrev=12", "--"], MEASURED].concat())
}

/// Returns the date, formatted like `2026-01-31`.
fn today() -> Result<String> {
    let output = Command::new("date").arg("+%F").output().context("failed to run date")?;
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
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
    fn only_a_clean_build_has_a_commit() {
        let version =
            |label| format!("rookeeper 3.9.5-rookeeper.0.1.0-{label}, built on 2026-01-31");
        assert_eq!(commit_in(&version("f765fa5344a8")).unwrap(), "f765fa5344a8");
        for label in ["f765fa5344a8.dirty", "f765fa5344a8.mutants", "unknown"] {
            assert!(commit_in(&version(label)).is_err(), "{label}");
        }
    }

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
