//! Programs that run other libraries' recipes, for interoperability tests.

use std::path::Path;
use std::process::Command;

use crate::processes::workspace;
use anyhow::{Context, Result};

use crate::{ChildProcess, Endpoint, class_path, java, javac};

/// A child process that executes commands with another client library.
pub struct ForeignClient {
    child: ChildProcess,
    pending: Vec<String>,
}

impl ForeignClient {
    /// Starts `dev/clients/java/Recipes.java` in `folder`, connected to `servers`.
    ///
    /// # Errors
    /// Returns an error if the program fails to compile or connect.
    pub fn on_curator(servers: &Endpoint, folder: &Path) -> Result<ForeignClient> {
        ForeignClient::in_java("curator", "Recipes", servers, folder)
    }

    /// Starts `dev/clients/java/Shop.java` in `folder`, connected to `servers`.
    ///
    /// # Errors
    /// Returns an error if the program fails to compile or connect.
    pub fn on_spring(servers: &Endpoint, folder: &Path) -> Result<ForeignClient> {
        ForeignClient::in_java("spring", "Shop", servers, folder)
    }

    /// Starts `dev/clients/java/Dubbo.java` in `folder`, with `servers` as its registry.
    ///
    /// # Errors
    /// Returns an error if the program fails to compile or connect.
    pub fn on_dubbo(servers: &Endpoint, folder: &Path) -> Result<ForeignClient> {
        ForeignClient::in_java("dubbo", "Dubbo", servers, folder)
    }

    /// Starts `dev/clients/kazoo/recipes.py`, connected to `servers`.
    ///
    /// # Errors
    /// Returns an error if the program fails to start or connect.
    pub fn on_kazoo(servers: &Endpoint) -> Result<ForeignClient> {
        let source = workspace::root().join("dev/clients/kazoo/recipes.py");
        let mut python = Command::new(workspace::cache().join("venv/bin/python"));
        python.env("PYTHONPATH", workspace::cache().join("kazoo")).arg(source);
        ForeignClient::start(&mut python, servers)
    }

    /// Starts `dev/clients/clickhouse/clickhouse.py`, whose commands are SQL, with its data in
    /// `folder`. `settings` is XML for the `zookeeper` element.
    ///
    /// # Errors
    /// Returns an error if the program fails to start.
    pub fn on_clickhouse(servers: &str, folder: &Path, settings: &str) -> Result<ForeignClient> {
        let source = workspace::root().join("dev/clients/clickhouse/clickhouse.py");
        let mut python = Command::new(workspace::cache().join("chdb/bin/python"));
        ForeignClient::start(
            python.arg(source).arg(folder).arg(settings),
            &Endpoint::plain(servers),
        )
    }

    /// Starts a program of `dev/clients/java` in `folder`, with the class path named `jars`.
    ///
    /// # Errors
    /// Returns an error if the program fails to compile or connect.
    pub fn in_java(
        jars: &str,
        class: &str,
        servers: &Endpoint,
        folder: &Path,
    ) -> Result<ForeignClient> {
        let mut java = java(&javac::compile(&class_path(jars), &[class])?, class);
        java.current_dir(folder);
        ForeignClient::start(java.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.log.level=WARN"), servers)
    }

    /// Starts any program that prints `ready`, and then `COMMAND -> RESULT` for each line of input.
    ///
    /// # Errors
    /// Returns an error if the program fails to start or connect.
    pub fn start(command: &mut Command, servers: &Endpoint) -> Result<ForeignClient> {
        let mut child = ChildProcess::start(servers.pass_to(command))?;
        child.wait_for_line("ready")?;
        Ok(ForeignClient { child, pending: Vec::new() })
    }

    /// Sends a command without waiting for its result.
    ///
    /// # Errors
    /// Returns an error if the program's input is closed.
    pub fn send(&mut self, command: &str) -> Result<()> {
        self.pending.push(command.to_owned());
        self.child.send_line(command)
    }

    /// Waits for the result of the oldest pending command.
    ///
    /// # Errors
    /// Returns an error if the command fails or times out.
    pub fn receive(&mut self) -> Result<String> {
        let command = self.pending.remove(0);
        let line = self.child.wait_for_line(&format!("{command} -> "))?;
        let outcome = line.split_once(" -> ").context("the reply lacks ` -> `")?.1.to_owned();
        anyhow::ensure!(!outcome.starts_with("failed"), "{line}");
        Ok(outcome)
    }

    /// Closes the program's input and waits for it to exit.
    ///
    /// # Errors
    /// Returns an error on timeout or an unsuccessful exit.
    pub fn shutdown(self) -> Result<()> {
        let (status, output) = self.child.finish()?;
        anyhow::ensure!(status.success(), "{status}: {output}");
        Ok(())
    }

    /// Sends a command and waits for its result.
    ///
    /// # Errors
    /// Fails like [`ForeignClient::send`] and [`ForeignClient::receive`].
    pub fn call(&mut self, command: &str) -> Result<String> {
        self.send(command)?;
        self.receive()
    }
}
