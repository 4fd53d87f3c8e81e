//! The one way in which a test starts a command of the product.
//!
//! A command inherits almost no variables, so that the developer's `ROOKEEPER_AUTH` or `JVMFLAGS`
//! cannot change a result.

use std::env;
use std::ffi::OsStr;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Command, ExitStatus, Output, Stdio};
use std::time::Duration;

use anyhow::Result;

use crate::processes::child_process::ChildProcess;
use crate::processes::{process, workspace};

/// Time limit for a command that runs to its end. It only catches a hang.
const DEADLINE: Duration = Duration::from_secs(300);

/// The variables that a command inherits. Our output is compared with Java's in the same time zone,
/// and the gate plants mutants in real servers.
const INHERITED: [&str; 4] = ["PATH", "TMPDIR", "TZ", "ROOKEEPER_MUTANT"];

/// A command with a cleared environment and no input.
///
/// It dereferences to its [`Command`], for a test that needs the child itself.
#[derive(Debug)]
pub struct Runner {
    command: Command,
    has_stdout: bool,
    has_stderr: bool,
}

impl Runner {
    /// The binary under test.
    #[must_use]
    pub fn rookeeper() -> Self {
        Self::new(workspace::binary())
    }

    /// A bash script that stops at the first failure.
    #[must_use]
    pub fn script(script: &str) -> Self {
        let mut bash = Self::new("bash");
        bash.args(["-e", "-o", "pipefail", "-c", script]);
        bash
    }

    /// Another build of the product, or a program that starts the product.
    pub fn new(program: impl AsRef<OsStr>) -> Self {
        let inherited = INHERITED.into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
        let mut command = Command::new(program);
        command.env_clear().envs(inherited).stdin(Stdio::null());
        Self { command, has_stdout: false, has_stderr: false }
    }

    /// Adds an argument.
    pub fn arg(&mut self, argument: impl AsRef<OsStr>) -> &mut Self {
        self.args([argument])
    }

    /// Adds arguments.
    pub fn args(&mut self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> &mut Self {
        self.command.args(arguments);
        self
    }

    /// Sets a variable.
    pub fn env(&mut self, name: impl AsRef<OsStr>, value: impl AsRef<OsStr>) -> &mut Self {
        self.envs([(name, value)])
    }

    /// Sets variables.
    pub fn envs(
        &mut self,
        variables: impl IntoIterator<Item = (impl AsRef<OsStr>, impl AsRef<OsStr>)>,
    ) -> &mut Self {
        self.command.envs(variables);
        self
    }

    /// Sets the working directory.
    pub fn current_dir(&mut self, folder: impl AsRef<Path>) -> &mut Self {
        self.command.current_dir(folder);
        self
    }

    /// Sets standard input.
    pub fn stdin(&mut self, source: impl Into<Stdio>) -> &mut Self {
        self.command.stdin(source);
        self
    }

    /// Redirects standard output, which is otherwise captured.
    pub fn stdout(&mut self, target: impl Into<Stdio>) -> &mut Self {
        self.command.stdout(target);
        self.has_stdout = true;
        self
    }

    /// Redirects standard error, which is otherwise captured.
    pub fn stderr(&mut self, target: impl Into<Stdio>) -> &mut Self {
        self.command.stderr(target);
        self.has_stderr = true;
        self
    }

    /// Runs the command to its end.
    ///
    /// # Panics
    /// Panics if the command cannot start, or misses its deadline.
    #[track_caller]
    pub fn run(&mut self) -> Outcome {
        let output = match self.output() {
            Ok(output) => output,
            Err(error) => panic!("{error:#}"),
        };

        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Outcome {
            command: process::name(&self.command),
            code: output.status.code(),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        }
    }

    /// Like [`Runner::run`], for a test that needs the bytes or the fatal signal.
    ///
    /// # Errors
    /// Returns an error if the command cannot start, or misses its deadline.
    pub fn output(&mut self) -> Result<Output> {
        if !self.has_stdout {
            self.command.stdout(Stdio::piped());
        }
        if !self.has_stderr {
            self.command.stderr(Stdio::piped());
        }
        process::output(&mut self.command, DEADLINE)
    }

    /// Like [`Runner::output`], but prints both streams, so that a failed test shows them.
    ///
    /// # Errors
    /// Returns an error if the command cannot start, or misses its deadline.
    pub fn status(&mut self) -> Result<ExitStatus> {
        let output = self.output()?;
        print!("{}", String::from_utf8_lossy(&output.stdout));
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        Ok(output.status)
    }

    /// Starts a command that keeps running, and that the test talks to.
    ///
    /// # Errors
    /// Returns an error if the command cannot start.
    pub fn start(&mut self) -> Result<ChildProcess> {
        ChildProcess::start(&mut self.command)
    }
}

impl Deref for Runner {
    type Target = Command;

    fn deref(&self) -> &Command {
        &self.command
    }
}

impl DerefMut for Runner {
    fn deref_mut(&mut self) -> &mut Command {
        &mut self.command
    }
}

impl From<Runner> for Command {
    fn from(runner: Runner) -> Command {
        runner.command
    }
}

/// What a command has done. A failed expectation shows all of it.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The command line.
    pub command: String,
    /// The exit code, or `None` if a signal killed the command.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Outcome {
    /// Checks the exit code.
    ///
    /// # Panics
    /// Panics if it is another.
    #[track_caller]
    pub fn expect_exit(self, code: i32) -> Self {
        assert!(self.code == Some(code), "expected exit code {code}\n{self}");
        self
    }

    /// Checks that standard output contains `text`.
    ///
    /// # Panics
    /// Panics if it does not.
    #[track_caller]
    pub fn expect_stdout(self, text: &str) -> Self {
        assert!(self.stdout.contains(text), "no {text:?} in stdout\n{self}");
        self
    }

    /// Checks that standard error contains `text`.
    ///
    /// # Panics
    /// Panics if it does not.
    #[track_caller]
    pub fn expect_stderr(self, text: &str) -> Self {
        assert!(self.stderr.contains(text), "no {text:?} in stderr\n{self}");
        self
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { command, code, stdout, stderr } = self;
        let end = code.map_or("killed by a signal".into(), |code| format!("exit code {code}"));
        write!(f, "$ {command}\n{end}\nstdout:\n{stdout}\nstderr:\n{stderr}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_inherits_only_the_listed_variables() {
        let outcome = Runner::new("env").env("GIVEN", "1").run();

        let names = outcome.stdout.lines().filter_map(|line| Some(line.split_once('=')?.0));
        assert_eq!(Vec::from_iter(names.filter(|name| !INHERITED.contains(name))), ["GIVEN"]);
    }

    #[test]
    #[should_panic(expected = "exit code 3\nstdout:\nout\n\nstderr:\nerr\n")]
    fn a_failed_expectation_shows_both_streams() {
        let outcome = Runner::script("echo out; echo err >&2; exit 3").run();

        outcome.expect_stdout("out").expect_stderr("err").expect_exit(0);
    }
}
