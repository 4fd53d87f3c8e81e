//! Benchmark records: one JSON line per row, subject and round.
//!
//! Records persist across runs, so an interrupted run resumes, and rows can be measured separately.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result};
use harness::workspace;
use serde::{Deserialize, Serialize};

use crate::machine::{Disk, Machine};
use crate::subject::Subject;

/// The results of one round, keyed by metric.
pub type Measurements = BTreeMap<String, f64>;

/// The file that holds the records.
pub fn path() -> PathBuf {
    workspace::target().join("bench/records.jsonl")
}

/// One measurement.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The row's id.
    pub row: String,
    /// The measured server.
    pub subject: Subject,
    /// The flags of the JVM, which neither the commit nor a pin determines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The round, counted from 0.
    pub round: u32,
    /// The last commit that changed the measured code.
    pub commit: String,
    /// The date, formatted like `2026-01-31`.
    pub day: String,
    /// The benchmark machine.
    pub machine: Machine,
    /// The disk's performance at the start of the run.
    pub disk: Disk,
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

    /// Appends a record to the file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn add(&mut self, record: Record) -> Result<()> {
        self.path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let mut file = File::options().create(true).append(true).open(&self.path)?;
        file.write_all((serde_json::to_string(&record)? + "\n").as_bytes())?;
        self.records.push(record);
        Ok(())
    }

    /// Returns true if the row's newest run has this measurement, at this commit and machine, and
    /// its last attempt did not fail.
    pub fn has(&self, row: &str, subject: Subject, round: u32, at: (&str, &Machine)) -> bool {
        let mut records = self.newest(row).into_iter();
        let last = records.find(|it| (it.subject, it.round, it.origin()) == (subject, round, at));
        last.is_some_and(|it| it.failure.is_none())
    }

    /// Returns a row's records since its commit or machine last changed, newest first. Older ones
    /// are ignored, because a ratio must come from one run.
    pub fn newest(&self, row: &str) -> Vec<&Record> {
        let of_row = || self.records.iter().rev().filter(|record| record.row == row);
        let newest = of_row().next().map(Record::origin);
        of_row().take_while(|record| Some(record.origin()) == newest).collect()
    }
}

impl Record {
    /// Returns the commit and the machine.
    pub fn origin(&self) -> (&str, &Machine) {
        (&self.commit, &self.machine)
    }

    /// A record of Rookeeper without results.
    #[cfg(test)]
    pub fn example(row: &str, round: u32, commit: &str) -> Self {
        Self {
            row: row.into(),
            subject: Subject::Rookeeper,
            version: None,
            round,
            commit: commit.into(),
            day: "2026-01-31".into(),
            machine: Machine { cpu: "a processor".into(), system: "a system".into() },
            disk: Disk { sync_ms: 0.1, write_mb_per_s: 300.0 },
            stolen: 0.012,
            figures: Measurements::new(),
            failure: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reopened_store_resumes_only_the_newest_run_of_each_row() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("not/there/yet/records.jsonl");
        let mut store = RecordStore::open(path.clone()).unwrap();
        for (row, round, commit) in [("R1", 0, "a"), ("R1", 1, "a"), ("R2", 0, "a"), ("R1", 0, "b")]
        {
            store.add(Record::example(row, round, commit)).unwrap();
        }
        let failure = Some("no leader".into());
        store.add(Record { failure, ..Record::example("R2", 1, "a") }).unwrap();
        let store = RecordStore::open(path).unwrap();
        let machine = Record::example("", 0, "").machine;
        let has =
            |row, round, commit| store.has(row, Subject::Rookeeper, round, (commit, &machine));
        assert!(has("R1", 0, "b") && has("R2", 0, "a") && !has("R2", 1, "a"));
        assert!(!has("R1", 1, "b") && !has("R1", 1, "a") && !has("R2", 0, "b"));
        assert!(!store.has("R1", Subject::Java, 0, ("b", &machine)));
        assert_eq!(store.newest("R1").len(), 1);
    }
}
