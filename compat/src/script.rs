//! A client program that checks a server and says so, line by line.
//!
//! It prints `ok BEHAVIOUR` for all that holds, `please kill and restart` where the server has to go down and come
//! back, and `done` at its end. The first behaviour that does not hold ends it with a message and a failure.

use std::fs::File;
use std::process::Command;
use std::time::Duration;

use crate::process::run_lines;
use anyhow::{Context, Result, ensure};

use crate::Server;
use crate::ensemble::Ensemble;

/// What a program may take.
const DEADLINE: Duration = Duration::from_secs(120);

/// Whom a program talks to.
pub trait Target {
    /// Kills the server that the program is connected to. One that is alone is started again; of several the program has to take another.
    ///
    /// # Errors
    /// When it does not come back.
    fn restart(&mut self) -> Result<()>;

    /// What is logged, for messages.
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
        for server in &mut self.servers {
            if !server.is_running() {
                server.respawn()?;
            }
        }
        self.wait_until_serving()?;
        let member = self.member_with_clients()?;
        self.servers[member].kill9()
    }

    fn log_excerpt(&self) -> String {
        self.logs()
    }
}

/// Runs a program against a server, or several, and hands back the behaviours that it found to hold.
///
/// # Errors
/// When one does not hold.
pub fn run(command: &mut Command, server: &mut (impl Target + Send)) -> Result<Vec<String>> {
    let folder = tempfile::tempdir()?;
    let stderr = folder.path().join("stderr");
    let mut lines = Vec::new();
    let mut restarted = Ok(());
    let status = run_lines(command.stderr(File::create(&stderr)?), DEADLINE, |line| {
        if line == "please kill and restart" {
            restarted = server.restart();
        }
        lines.push(line.to_owned());
    });
    restarted.context("the server does not come back")?;
    let told = || {
        format!(
            "{}\n{}\n{}",
            lines.join("\n"),
            std::fs::read_to_string(&stderr).unwrap_or_default(),
            server.log_excerpt()
        )
    };
    let status = status.with_context(told)?;
    let done = lines.last().is_some_and(|line| line == "done");
    ensure!(status.success() && done, "the program ended with {status}:\n{}", told());
    Ok(lines.iter().filter_map(|line| line.strip_prefix("ok ")).map(String::from).collect())
}
