//! Runs a client program that checks a server and reports line by line.
//!
//! The program prints `ok BEHAVIOR` for each passed check, `please kill and restart` to request a
//! server restart, and `done` at the end. On the first failed check it prints a message and exits
//! with an error.

use std::fs::File;
use std::process::Command;
use std::time::Duration;

use crate::processes::process::run_lines;
use anyhow::{Context, Result, ensure};

use crate::ensemble::Ensemble;
use crate::{Server, TestBed};

/// Time limit for one program.
const DEADLINE: Duration = Duration::from_secs(120);

/// The server or ensemble that a program connects to.
pub trait Target {
    /// Kills the server that the program is connected to. A standalone server is restarted; with an
    /// ensemble, the program must fail over.
    ///
    /// # Errors
    /// Returns an error if a server does not come back.
    fn restart(&mut self) -> Result<()>;

    /// Returns the tail of the server logs, for error messages.
    fn log_excerpt(&self) -> String;
}

impl Target for Server {
    fn restart(&mut self) -> Result<()> {
        Server::restart(self)
    }

    fn log_excerpt(&self) -> String {
        self.log_tail()
    }
}

impl Target for Ensemble {
    fn restart(&mut self) -> Result<()> {
        for server in self.servers.values_mut() {
            if !server.is_running() {
                server.respawn()?;
            }
        }
        self.wait_until_ready()?;
        let member = self.member_with_clients()?;
        self[member].kill9()
    }

    fn log_excerpt(&self) -> String {
        self.logs()
    }
}

impl Target for TestBed {
    fn restart(&mut self) -> Result<()> {
        match self.client_members[..] {
            [only] => self.ensemble[only].restart(),
            _ => self.ensemble.restart(),
        }
    }

    fn log_excerpt(&self) -> String {
        self.ensemble.logs()
    }
}

/// Runs a program against a server or ensemble, and returns the names of the passed checks.
///
/// # Errors
/// Returns an error if a check fails.
pub fn run(command: &mut Command, server: &mut (impl Target + Send)) -> Result<Vec<String>> {
    run_within(command, server, DEADLINE)
}

/// Like [`run`], with another time limit for the whole program.
///
/// # Errors
/// Returns an error if a check fails.
pub fn run_within(
    command: &mut Command,
    server: &mut (impl Target + Send),
    deadline: Duration,
) -> Result<Vec<String>> {
    let folder = tempfile::tempdir()?;
    let stderr = folder.path().join("stderr");
    let mut lines = Vec::new();
    let mut restarted = Ok(());
    let status = run_lines(command.stderr(File::create(&stderr)?), deadline, |line| {
        if line == "please kill and restart" {
            restarted = server.restart();
        }
        lines.push(line.to_owned());
    });
    restarted.context("the server failed to restart")?;
    let output_tail = || {
        format!(
            "{}\n{}\n{}",
            lines.join("\n"),
            std::fs::read_to_string(&stderr).unwrap_or_default(),
            server.log_excerpt()
        )
    };
    let status = status.with_context(output_tail)?;
    let done = lines.last().is_some_and(|line| line == "done");
    ensure!(status.success() && done, "the program ended with {status}:\n{}", output_tail());
    Ok(lines.iter().filter_map(|line| line.strip_prefix("ok ")).map(String::from).collect())
}
