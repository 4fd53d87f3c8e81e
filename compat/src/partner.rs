//! Programs on other libraries that use recipes beside ours.

use std::path::Path;
use std::process::Command;

use crate::workspace;
use anyhow::{Context, Result};

use crate::{Dialogue, class_path, java, javac};

/// A program on another library that does as it is told, beside us.
pub struct Partner {
    dialogue: Dialogue,
    told: Vec<String>,
}

impl Partner {
    /// `compat/java/Recipes.java`, for these servers; it runs in `folder`.
    ///
    /// # Errors
    /// When it cannot be compiled, or finds no server.
    pub fn on_curator(servers: &str, folder: &Path) -> Result<Partner> {
        Partner::in_java("curator", "Recipes", servers, folder)
    }

    /// `compat/java/Shop.java`.
    ///
    /// # Errors
    /// The same.
    pub fn on_spring(servers: &str, folder: &Path) -> Result<Partner> {
        Partner::in_java("spring", "Shop", servers, folder)
    }

    /// `compat/kazoo/recipes.py`.
    ///
    /// # Errors
    /// The same.
    pub fn on_kazoo(servers: &str) -> Result<Partner> {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("kazoo/recipes.py");
        let mut python = Command::new(workspace::cache().join("venv/bin/python"));
        python.env("PYTHONPATH", workspace::cache().join("kazoo")).arg(source);
        Partner::start(&mut python, servers)
    }

    fn in_java(jars: &str, class: &str, servers: &str, folder: &Path) -> Result<Partner> {
        let mut java = java(&javac::compile(&class_path(jars), &[class])?, class);
        java.current_dir(folder);
        Partner::start(java.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.log.level=WARN"), servers)
    }

    fn start(command: &mut Command, servers: &str) -> Result<Partner> {
        let mut dialogue = Dialogue::start(command.arg(servers))?;
        dialogue.hear("ready")?;
        Ok(Partner { dialogue, told: Vec::new() })
    }

    /// Has it begin something.
    ///
    /// # Errors
    /// When it listens no more.
    pub fn begin(&mut self, command: &str) -> Result<()> {
        self.told.push(command.to_owned());
        self.dialogue.say(command)
    }

    /// Waits for what has come of what it began first.
    ///
    /// # Errors
    /// When that has failed, or does not end.
    pub fn end(&mut self) -> Result<String> {
        let command = self.told.remove(0);
        let line = self.dialogue.hear(&format!("{command} -> "))?;
        let outcome = line.split_once(" -> ").context("no arrow")?.1.to_owned();
        anyhow::ensure!(!outcome.starts_with("failed"), "{line}");
        Ok(outcome)
    }

    /// Has it end, which it does once its input is closed.
    ///
    /// # Errors
    /// When it does not, or not well.
    pub fn leave(self) -> Result<()> {
        let (status, heard) = self.dialogue.finish()?;
        anyhow::ensure!(status.success(), "{status}: {heard}");
        Ok(())
    }

    /// Has it do something, and waits for what comes of it.
    ///
    /// # Errors
    /// As of [`Partner::begin`] and [`Partner::end`].
    pub fn ask(&mut self, command: &str) -> Result<String> {
        self.begin(command)?;
        self.end()
    }
}
