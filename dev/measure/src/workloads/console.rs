//! Measures the web console: a large directory in a browser, and the requests of open pages.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::processes::browser;
use harness::{http, process};
use serde_json::{Value, json};

use crate::record::Measurements;

const DEADLINE: Duration = Duration::from_secs(120);

/// The rows of the tree that a large window shows.
const ROWS_IN_VIEW: usize = 60;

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

/// Sends what the cluster, tree and sessions pages send together. A browser would compete with the
/// server for the cores of this machine.
pub struct OpenPages {
    console: SocketAddr,
    tab: String,
}

impl OpenPages {
    /// Opens a session on the console at this address.
    ///
    /// # Errors
    /// Returns an error if the console refuses.
    pub fn open(console: SocketAddr) -> Result<OpenPages> {
        let reply = OpenPages { console, tab: String::new() }.call("open", &json!({}))?;
        Ok(OpenPages { console, tab: reply["tab"].as_str().context("no tab")?.to_owned() })
    }

    /// Sends the requests of one refresh.
    ///
    /// # Errors
    /// Returns an error if a request fails.
    pub fn refresh(&self) -> Result<()> {
        self.call("status", &json!({}))?;
        self.call("cluster", &json!({ "withMetrics": true }))?;
        self.call("stats", &json!({ "paths": vec!["/"; ROWS_IN_VIEW] }))?;
        for word in ["cons", "mntr", "dump", "wchc"] {
            self.call("word", &json!({ "word": word }))?;
        }
        Ok(())
    }

    fn call(&self, operation: &str, body: &Value) -> Result<Value> {
        let (OpenPages { console, tab }, body) = (self, body.to_string());
        let line = format!("POST /api/{operation}");
        let headers = format!("Origin: http://{console}\nX-Rookeeper-Tab: {tab}");
        let reply = http::send(*console, &line, &headers, body.as_bytes(), DEADLINE)?.json()?;
        ensure!(reply["failure"].is_null(), "{operation} failed: {reply}");
        Ok(reply)
    }
}
