//! Benchmark records: one JSON line per row, subject and round.
//!
//! Records persist across runs, so rows measured on another day or machine appear alongside new
//! ones.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::fixture::Measurements;
use super::machine::Machine;
use super::subject::Subject;

/// One measurement.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The row's id.
    pub row: String,
    /// The measured server.
    pub subject: Subject,
    /// The round, counted from 0.
    pub round: u32,
    /// The last commit that changed the measured code.
    pub commit: String,
    /// The date, formatted like `2026-01-31`.
    pub day: String,
    /// The benchmark machine.
    pub machine: Machine,
    /// The disk's performance at the start of the run.
    pub disk: String,
    /// The fraction of CPU time stolen by the hypervisor, if it reports that.
    pub stolen: f64,
    /// The results, which are empty if the measurement failed.
    pub figures: Measurements,
    /// The reason why the measurement failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// All records, oldest first.
#[derive(Debug, Default)]
pub struct RecordStore {
    path: PathBuf,
    records: Vec<Record>,
}

impl RecordStore {
    /// Loads the records. A missing file yields an empty store.
    ///
    /// # Errors
    /// Returns an error if a line is not a valid record.
    pub fn open(path: PathBuf) -> Result<Self> {
        let text = if path.exists() { fs::read_to_string(&path)? } else { String::new() };
        let records = text
            .lines()
            .enumerate()
            .map(|(number, line)| {
                serde_json::from_str(line)
                    .with_context(|| format!("{}:{}", path.display(), number + 1))
            })
            .collect::<Result<_>>()?;
        Ok(Self { path, records })
    }

    /// Adds a record and writes it to the file.
    ///
    /// Removes the row's records from other commits on this machine, for all subjects, because a
    /// ratio must come from one run.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn add(&mut self, record: Record) -> Result<()> {
        let kept = self.records.len();
        self.records.retain(|old| {
            (&old.row, &old.machine) != (&record.row, &record.machine)
                || old.commit == record.commit
        });
        let is_append = self.records.len() == kept;
        if let Some(folder) = self.path.parent() {
            fs::create_dir_all(folder)?;
        }
        self.records.push(record);
        if is_append {
            let line = self.records.last().map(serde_json::to_string).transpose()?;
            let mut file = File::options().create(true).append(true).open(&self.path)?;
            return Ok(writeln!(file, "{}", line.unwrap_or_default())?);
        }
        let mut text = String::new();
        for record in &self.records {
            text += &serde_json::to_string(record)?;
            text.push('\n');
        }
        let staging = self.path.with_extension("half");
        fs::write(&staging, text)?;
        Ok(fs::rename(staging, &self.path)?)
    }

    /// Returns true if this measurement exists for the given commit and machine.
    #[must_use]
    pub fn has(&self, row: &str, subject: Subject, round: u32, at: (&str, &Machine)) -> bool {
        self.records.iter().any(|record| {
            (record.row.as_str(), record.subject, record.round) == (row, subject, round)
                && (record.commit.as_str(), &record.machine) == at
        })
    }

    /// Returns a row's records from the machine on which it was last measured.
    #[must_use]
    pub fn newest(&self, row: &str) -> Vec<&Record> {
        let of_row = || self.records.iter().filter(|record| record.row == row);
        let Some(last) = of_row().next_back() else { return Vec::new() };
        of_row().filter(|record| record.machine == last.machine).collect()
    }
}

#[cfg(test)]
mod harness {
    use super::*;

    fn record(row: &str, round: u32, commit: &str) -> Record {
        Record {
            row: row.into(),
            subject: Subject::Rookeeper,
            round,
            commit: commit.into(),
            day: "2026-01-31".into(),
            machine: Machine { cpu: "one".into(), system: "two".into() },
            disk: "fast".into(),
            stolen: 0.0,
            figures: Measurements::from([("ops_per_s".into(), 7.5)]),
            failure: None,
        }
    }

    #[test]
    fn reopened_store_keeps_its_records() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("not/there/yet/records.jsonl");
        let mut ledger = RecordStore::open(path.clone()).unwrap();
        ledger.add(record("R1", 0, "a")).unwrap();
        ledger.add(record("R2", 0, "a")).unwrap();
        let ledger = RecordStore::open(path).unwrap();
        let machine = record("", 0, "").machine;
        assert!(ledger.has("R1", Subject::Rookeeper, 0, ("a", &machine)));
        assert!(!ledger.has("R1", Subject::Rookeeper, 1, ("a", &machine)));
        assert!(!ledger.has("R1", Subject::Java, 0, ("a", &machine)));
        assert!(!ledger.has("R1", Subject::Rookeeper, 0, ("b", &machine)));
    }

    #[test]
    fn new_commit_replaces_older_records() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("records.jsonl");
        let mut ledger = RecordStore::open(path.clone()).unwrap();
        let java = Record { subject: Subject::Java, ..record("R1", 0, "a") };
        for old in [java, record("R1", 0, "a"), record("R1", 1, "a"), record("R2", 0, "a")] {
            ledger.add(old).unwrap();
        }
        ledger.add(record("R1", 0, "b")).unwrap();
        ledger.add(record("R1", 1, "b")).unwrap();
        let ledger = RecordStore::open(path).unwrap();
        let commits = |row| ledger.newest(row).iter().map(|r| r.commit.clone()).collect::<Vec<_>>();
        assert_eq!((commits("R1"), commits("R2")), (vec!["b".into(); 2], vec!["a".to_string()]));
    }
}
