//! Labels a run's records with its commit, date and machine.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::Runner;
use harness::workspace::{self, git};

use crate::machine::{Disk, Machine};
use crate::record::{self, Measurements, Record, RecordStore};
use crate::subject::Subject;

/// The record store, and what all records of this run have in common.
pub struct Recorder {
    pub store: RecordStore,
    commit: String,
    day: String,
    machine: Machine,
    disk: Disk,
}

impl Recorder {
    /// Opens the store, prints the machine, and measures the disk that holds `folder`.
    ///
    /// # Errors
    /// Returns an error if the measured binary is not a clean build of a commit.
    pub fn open(folder: &Path) -> Result<Self> {
        let machine = Machine::current()?;
        println!("{}; {}", machine.cpu, machine.system);
        println!("Apache ZooKeeper's flags: {}", crate::java::flags().join(" "));

        Ok(Self {
            store: RecordStore::open(record::path())?,
            commit: measured_commit()?,
            day: today()?,
            machine,
            disk: Disk::measure(folder)?,
        })
    }

    /// Returns true if this measurement is recorded for the run's commit and machine.
    pub fn has(&self, row: &str, subject: Subject, round: u32) -> bool {
        self.store.has(row, subject, round, (&self.commit, &self.machine))
    }

    /// Returns a record of this run without results.
    pub fn new_record(&self, row: &str, subject: Subject, round: u32) -> Record {
        Record {
            row: row.into(),
            subject,
            version: None,
            round,
            commit: self.commit.clone(),
            day: self.day.clone(),
            machine: self.machine.clone(),
            disk: self.disk,
            stolen: 0.0,
            figures: Measurements::new(),
            failure: None,
        }
    }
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
        let output = Runner::new(binary).arg("--version").output().context(workspace::BIN)?;
        return Ok(commit_in(&String::from_utf8_lossy(&output.stdout))?.to_owned());
    }
    // The workspace manifest and lock file are omitted, because most of their changes concern
    // tests and tools.
    const MEASURED: &[&str] =
        &["crates", "rust-toolchain.toml", ".cargo", ":(exclude,glob)crates/**/tests/**"];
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
}
