//! One running step: starts its commands, logs their output and collects its test results.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::setpriority_process;

use super::Options;
use super::report::{Outcome, Status, TestResult};
use super::steps::{Lane, Step};
use crate::conditions::Conditions;
use crate::process;
use crate::workspace::{EXHAUSTIVE, FULL, SEED, target};

/// Limit for one command. It only catches hangs; each test has a shorter limit of its own.
const DEADLINE: Duration = Duration::from_secs(60 * 60);

/// The limit with `--full`. The simulator gets little CPU time while the suites run, which takes
/// over an hour on a slow machine.
const FULL_DEADLINE: Duration = Duration::from_secs(3 * 60 * 60);

/// The highest nice value.
const LOWEST_PRIORITY: i32 = 19;

/// A step while it runs.
pub(super) struct Job<'a> {
    step: &'static Step,
    pub(super) seed: u64,
    /// What the suites run under.
    pub(super) conditions: Conditions,
    log: Option<File>,
    pub(super) options: &'a Options,
    /// The suites that were asked for. Empty means all.
    pub(super) suites: &'a [String],
    pub(super) tests: Vec<TestResult>,
}

/// The folder with one log file per step.
pub(super) fn log_folder() -> PathBuf {
    target().join("ci-logs")
}

impl<'a> Job<'a> {
    pub(super) fn new(
        step: &'static Step,
        seed: u64,
        conditions: Conditions,
        options: &'a Options,
        suites: &'a [String],
    ) -> Self {
        Self { step, seed, conditions, log: None, options, suites, tests: Vec::new() }
    }

    /// Runs the step on the calling thread, which belongs to the step's lane.
    pub(super) fn run(mut self) -> Outcome {
        if process::is_cancelled() {
            return Outcome::skipped(self.step);
        }
        let started = Instant::now();
        self.print("started");
        let status = match self.prepare().and_then(|()| (self.step.run)(&mut self)) {
            Ok(()) => Status::Passed,
            Err(_) if process::is_cancelled() => Status::Cancelled,
            Err(error) => Status::Failed(format!("{error:#}")),
        };
        self.print(&format!("{} after {} s", status.word(), started.elapsed().as_secs()));
        Outcome { step: self.step, status, time: Some(started..Instant::now()), tests: self.tests }
    }

    fn prepare(&mut self) -> Result<()> {
        fs::create_dir_all(log_folder())?;
        self.log = Some(File::create(log_folder().join(format!("{}.log", self.step.name)))?);
        if self.step.lane == Lane::Background {
            // On Linux this applies to the calling thread, and the processes that it starts.
            setpriority_process(None, LOWEST_PRIORITY)?;
        }
        Ok(())
    }

    /// Prints a line under the step's name.
    pub(super) fn print(&self, line: &str) {
        println!("{}: {line}", self.step.name);
    }

    /// Runs a command, and fails if it does.
    pub(super) fn check(&mut self, command: &mut Command) -> Result<()> {
        let status = self.execute(command, |_| true)?;
        ensure!(status.success(), "`{}` failed with {status}", process::name(command));
        Ok(())
    }

    /// Runs a command. All output goes to the log, and is printed unless it only reports progress
    /// or `is_shown` rejects it.
    pub(super) fn execute(
        &mut self,
        command: &mut Command,
        mut is_shown: impl FnMut(&str) -> bool + Send,
    ) -> Result<ExitStatus> {
        command.env(SEED, self.seed.to_string()).env("RUST_LIB_BACKTRACE", "0");
        command.envs(self.options.full.then_some((FULL, "1")));
        command.envs(self.options.exhaustive.then_some((EXHAUSTIVE, "1")));
        // Results are read from the output, so it must be plain text.
        command.env("CARGO_TERM_COLOR", "never");
        let mut doc_tests = Vec::new();
        let deadline = if self.options.full { FULL_DEADLINE } else { DEADLINE };
        let status = process::run_merged(command, deadline, |line| {
            if let Some(mut log) = self.log.as_ref() {
                // The log is a convenience; a full disk fails the step in other ways.
                let _ = writeln!(log, "{line}");
            }
            doc_tests.extend(TestResult::of_doc_test(line));
            if is_shown(line) && !is_progress(line) {
                self.print(line);
            }
        });
        self.tests.append(&mut doc_tests);
        status
    }
}

/// True for the lines that cargo prints for each crate or passing test.
fn is_progress(line: &str) -> bool {
    const VERBS: &[&str] = &[
        "Checking",
        "Compiling",
        "Doc-tests",
        "Documenting",
        "Downloaded",
        "Packaged",
        "Packaging",
    ];
    let is_verb = line.split_whitespace().next().is_none_or(|word| VERBS.contains(&word));
    let is_doc_test =
        ["running ", "all doctests ran", "test result: ok"].iter().any(|it| line.starts_with(it));
    is_verb || is_doc_test || line.ends_with("... ok")
}
