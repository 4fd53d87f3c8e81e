//! Programs on other libraries that use recipes beside ours.

use std::path::Path;
use std::process::Command;

use crate::workspace;
use anyhow::{Context, Result};

use crate::{ChildProcess, class_path, java, javac};

/// A program on another library that does as it is told, beside us.
pub struct ForeignClient {
    child: ChildProcess,
    pending: Vec<String>,
}

impl ForeignClient {
    /// `compat/java/Recipes.java`, for these servers; it runs in `folder`.
    ///
    /// # Errors
    /// When it cannot be compiled, or finds no server.
    pub fn on_curator(servers: &str, folder: &Path) -> Result<ForeignClient> {
        ForeignClient::in_java("curator", "Recipes", servers, folder)
    }

    /// `compat/java/Shop.java`.
    ///
    /// # Errors
    /// The same.
    pub fn on_spring(servers: &str, folder: &Path) -> Result<ForeignClient> {
        ForeignClient::in_java("spring", "Shop", servers, folder)
    }

    /// `compat/kazoo/recipes.py`.
    ///
    /// # Errors
    /// The same.
    pub fn on_kazoo(servers: &str) -> Result<ForeignClient> {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("kazoo/recipes.py");
        let mut python = Command::new(workspace::cache().join("venv/bin/python"));
        python.env("PYTHONPATH", workspace::cache().join("kazoo")).arg(source);
        ForeignClient::start(&mut python, servers)
    }

    fn in_java(jars: &str, class: &str, servers: &str, folder: &Path) -> Result<ForeignClient> {
        let mut java = java(&javac::compile(&class_path(jars), &[class])?, class);
        java.current_dir(folder);
        ForeignClient::start(java.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.log.level=WARN"), servers)
    }

    fn start(command: &mut Command, servers: &str) -> Result<ForeignClient> {
        let mut child = ChildProcess::start(command.arg(servers))?;
        child.wait_for_line("ready")?;
        Ok(ForeignClient { child, pending: Vec::new() })
    }

    /// Has it begin something.
    ///
    /// # Errors
    /// When it listens no more.
    pub fn send(&mut self, command: &str) -> Result<()> {
        self.pending.push(command.to_owned());
        self.child.send_line(command)
    }

    /// Waits for what has come of what it began first.
    ///
    /// # Errors
    /// When that has failed, or does not end.
    pub fn receive(&mut self) -> Result<String> {
        let command = self.pending.remove(0);
        let line = self.child.wait_for_line(&format!("{command} -> "))?;
        let outcome = line.split_once(" -> ").context("no arrow")?.1.to_owned();
        anyhow::ensure!(!outcome.starts_with("failed"), "{line}");
        Ok(outcome)
    }

    /// Has it end, which it does once its input is closed.
    ///
    /// # Errors
    /// When it does not, or not well.
    pub fn shutdown(self) -> Result<()> {
        let (status, output) = self.child.finish()?;
        anyhow::ensure!(status.success(), "{status}: {output}");
        Ok(())
    }

    /// Has it do something, and waits for what comes of it.
    ///
    /// # Errors
    /// As of [`Partner::begin`] and [`Partner::end`].
    pub fn call(&mut self, command: &str) -> Result<String> {
        self.send(command)?;
        self.receive()
    }
}
