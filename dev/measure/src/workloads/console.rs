//! Measures the web console on a large directory, in a browser.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::process;
use harness::processes::browser;

use crate::record::Measurements;

const DEADLINE: Duration = Duration::from_secs(120);

/// Opens and scrolls the children of `path` in Chromium.
///
/// # Errors
/// Returns an error if the browser fails.
pub fn open_directory(server: SocketAddr, path: &str, folder: &Path) -> Result<Measurements> {
    let mut command = browser::command("benchmark.js", folder)?;
    let mut report = String::new();
    command.args([&server.to_string(), path]);
    let status = process::run_lines(&mut command, DEADLINE, |line| report.push_str(line))?;
    ensure!(status.success(), "the browser program ended with {status}");
    serde_json::from_str(&report).with_context(|| format!("unexpected report: {report}"))
}
