//! What a member's own files record beside the tree: the ensemble id, the history and the writers.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::Server;
use crate::processes::runner::Runner;

/// The `records.json` of a fixture: what the release itself read from the directory.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Records {
    ensemble_id: String,
    changes: Vec<Change>,
}

/// The stored part of a row of `rookeeper history --json`.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Change {
    zxid: String,
    operation: String,
    path: String,
    client: Writer,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Writer {
    address: String,
    identities: Vec<String>,
}

impl Records {
    const FILE: &str = "records.json";

    /// Reads the ensemble id and the changes of one znode from a member's files, with `binary`.
    pub fn collect(binary: &Path, server: &Server) -> Result<Self> {
        let config = server.settings().folder.join("zoo.cfg");
        let report = Runner::new(binary).arg("doctor").arg(&config).output()?.stdout;
        let report = String::from_utf8_lossy(&report);
        let id = report.lines().find_map(|line| line.strip_prefix("  ensemble id "));
        let ensemble_id = id.with_context(|| format!("no ensemble id in {report}"))?.to_owned();
        // The exit code is 1, because the history has a gap before the leader's snapshot.
        let output = Runner::new(binary)
            .args(["history", "/log/multi", "--json", "--config"])
            .arg(&config)
            .output()?;
        let rows = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        let changes: Vec<Change> = rows.collect::<Result<_, _>>()?;
        ensure!(!changes.is_empty(), "no history: {}", String::from_utf8_lossy(&output.stderr));
        Ok(Self { ensemble_id, changes })
    }

    /// Reads the file of the fixture in `folder`.
    pub fn read(folder: &Path) -> Result<Self> {
        Ok(serde_json::from_str(&fs::read_to_string(folder.join(Self::FILE))?)?)
    }

    /// Writes the file of the fixture in `folder`.
    pub fn write(&self, folder: &Path) -> Result<()> {
        Ok(fs::write(folder.join(Self::FILE), serde_json::to_string_pretty(self)? + "\n")?)
    }
}
