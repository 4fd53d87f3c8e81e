//! Curator clients that write through a fault, and report what an application would notice.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::processes::child_process::ChildProcess;
use crate::processes::javac;
use crate::processes::kind::{class_path, java};

const REPORT: &str = "report ";

/// A running `dev/clients/java/CuratorLoad.java`: eight clients with 10 s sessions and no retries,
/// each with one write in flight.
pub struct CuratorLoad(ChildProcess);

/// The sums over all clients.
#[derive(Debug, Clone, Copy, Deserialize)]
pub struct CuratorReport {
    /// Writes that succeeded.
    pub acknowledged: u32,
    /// Writes that failed with `ConnectionLossException`.
    pub connection_losses: u32,
    /// Writes that failed otherwise, for example because the session expired.
    pub other_errors: u32,
    /// Changes to the connection state `SUSPENDED`.
    pub suspensions: u32,
    /// Acknowledged writes whose znode is missing.
    pub lost: u32,
    /// Additional znodes of writes that were executed more than once.
    pub doubled: u32,
    /// The longest time between two acknowledged writes of one client, in microseconds.
    pub longest_pause_us: u32,
}

impl CuratorLoad {
    /// Connects each client to any of `servers`, and waits until all write.
    ///
    /// # Errors
    /// Returns an error if the program fails to compile or to write.
    pub fn start(servers: &[SocketAddr]) -> Result<CuratorLoad> {
        let classes = javac::compile(&class_path("curator"), &["CuratorLoad"])?;
        let mut java = java(&classes, "CuratorLoad");
        // Nothing reads the output during the fault, so log lines could block the clients.
        java.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.log.level=OFF");
        java.arg(servers.iter().map(SocketAddr::to_string).collect::<Vec<_>>().join(","));
        let mut child = ChildProcess::start(&mut java)?;
        child.wait_for_line("ready")?;
        Ok(CuratorLoad(child))
    }

    /// Waits until every client has completed more writes, and then checks the znodes.
    ///
    /// # Errors
    /// Returns an error if the writes do not resume in time.
    pub fn finish(mut self) -> Result<CuratorReport> {
        let line = self.0.request("finish", REPORT)?;
        let json = line.strip_prefix(REPORT).with_context(|| format!("not a report: {line}"))?;
        Ok(serde_json::from_str(json)?)
    }
}
