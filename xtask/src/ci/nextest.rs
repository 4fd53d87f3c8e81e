//! Builds the tests once, and runs them with cargo-nextest (settings: `.config/nextest.toml`).
//!
//! The build leaves a list of the test programs. Runs use that list instead of calling cargo, so
//! they never wait for the lock of a build in another lane.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::bare;
use super::job::Job;
use super::report::TestResult;
use crate::conditions::{CONDITIONS, Conditions};
use crate::workspace::root;
use crate::{cargo, fetch, process};

/// nextest's settings, from the root.
const SETTINGS: &str = ".config/nextest.toml";

/// nextest's exit code when tests have failed.
pub(super) const TESTS_FAILED: i32 = 100;

/// nextest's exit code when the filter matches no test.
const NO_TESTS: i32 = 4;

/// What nextest prints in that case.
const NO_TESTS_LINES: [&str; 2] = ["error: no tests to run", "hint: use `--no-tests`"];

/// Limit for writing one of the lists, once everything is built.
const LIST_DEADLINE: Duration = Duration::from_secs(30 * 60);

/// One invocation of nextest.
pub(super) struct Run {
    /// A profile of `.config/nextest.toml`.
    pub(super) profile: &'static str,
    /// Selects the tests, in nextest's filterset language.
    pub(super) filter: String,
    pub(super) variables: Vec<(&'static str, OsString)>,
    /// What the tests run under, if they start servers for real clients.
    pub(super) conditions: Option<Conditions>,
    /// True for the tests of `cargo test`, which run on the [bare machine](bare).
    pub(super) is_bare: bool,
}

impl Run {
    /// A run on this machine, without further variables.
    pub(super) fn new(profile: &'static str, filter: String) -> Run {
        Run { profile, filter, variables: Vec::new(), conditions: None, is_bare: false }
    }

    pub(super) fn command(&self) -> Result<Command> {
        let mut nextest = match self.is_bare {
            true => bare::command(&fetch::nextest())?,
            false => Command::new(fetch::nextest()),
        };
        nextest.current_dir(root()).args(["nextest", "run", "--profile", self.profile]);
        nextest.arg("--binaries-metadata").arg(binaries_list());
        nextest.arg("--cargo-metadata").arg(packages_list());
        nextest.args(["--filterset", &self.filter, "--status-level=pass", "--no-tests=fail"]);
        nextest.envs(self.variables.iter().cloned());
        nextest.envs(self.conditions.map(|conditions| (CONDITIONS, conditions.to_string())));
        Ok(nextest)
    }
}

fn binaries_list() -> PathBuf {
    cargo::test_program("nextest-binaries.json")
}

fn packages_list() -> PathBuf {
    cargo::test_program("nextest-packages.json")
}

/// Builds all tests and programs, and writes the lists that [`run`] needs.
pub(super) fn build(job: &mut Job) -> Result<()> {
    // `--benches` adds the programs with `test = false`. The other examples are not run, and clippy
    // checks them.
    let mut build = cargo::test_build("build --tests --benches --bins");
    build.args(["--example", "measure", "--example", "rust"]);
    job.check(&mut build)?;

    let flags = cargo::test_build("");
    let mut list = Command::new(fetch::nextest());
    list.current_dir(root()).args(["nextest", "list", "--tests", "--benches"]);
    list.args(["--list-type=binaries-only", "--message-format=json", "--cargo-quiet"]);
    // nextest has profiles of its own, and another name for cargo's.
    let arguments = flags.get_args().map(|argument| argument.to_string_lossy());
    list.args(arguments.map(|argument| argument.replace("--profile", "--cargo-profile")));
    list.envs(flags.get_envs().filter_map(|(name, value)| Some((name, value?))));
    write_output(&mut list, binaries_list())?;
    write_output(&mut cargo::command("metadata --quiet --format-version=1"), packages_list())
}

fn write_output(command: &mut Command, path: PathBuf) -> Result<()> {
    let partial = path.with_extension("partial");
    let status = process::run(command.stdout(File::create(&partial)?), LIST_DEADLINE)?;
    ensure!(status.success(), "`{}` failed with {status}", process::name(command));
    Ok(fs::rename(partial, path)?)
}

/// The program and the name of each test that matches `filter`.
pub(super) fn list(filter: &str) -> Result<Vec<(String, String)>> {
    let mut list = Command::new(fetch::nextest());
    list.current_dir(root()).args(["nextest", "list", "--message-format=json"]);
    list.arg("--binaries-metadata").arg(binaries_list());
    list.arg("--cargo-metadata").arg(packages_list());

    let mut json = String::new();
    let status =
        process::run_lines(list.args(["--filterset", filter]), LIST_DEADLINE, |line| json += line)?;
    ensure!(status.success(), "nextest could not list the tests of `{filter}`");

    let listing: Value = serde_json::from_str(&json)?;
    let mut tests = Vec::new();
    for (program, suite) in listing["rust-suites"].as_object().into_iter().flatten() {
        let cases = suite["testcases"].as_object().into_iter().flatten();
        let matching = cases.filter(|(_, case)| case["filter-match"]["status"] == "matches");
        tests.extend(matching.map(|(name, _)| (program.clone(), name.clone())));
    }
    Ok(tests)
}

/// Fails unless a test matches `filter`.
pub(super) fn ensure_matches(filter: &str) -> Result<()> {
    ensure!(!list(filter)?.is_empty(), "no test matches `{filter}`");
    Ok(())
}

/// Fails if a part of a filter in nextest's settings matches no test, which nextest accepts.
pub(super) fn check_overrides() -> Result<()> {
    let settings = fs::read_to_string(root().join(SETTINGS))?;
    let filters =
        settings.lines().filter_map(|it| it.strip_prefix("filter = \"")?.strip_suffix('"'));
    filters.flat_map(|filter| filter.split(" | ")).try_for_each(ensure_matches).context(SETTINGS)
}

/// Runs tests and adds their results to the job.
pub(super) fn run(job: &mut Job, runs: &[Run]) -> Result<()> {
    // `--test`, or the name of a suite, may match in only one of a step's runs.
    let is_narrowed = job.options.test.is_some() || !job.suites.is_empty();

    let mut failure = None;
    for run in runs {
        if let Some(conditions) = run.conditions {
            job.print(&format!("under {conditions}"));
        }
        let mut command = run.command()?;
        command.arg(if job.options.keep_going { "--no-fail-fast" } else { "--fail-fast" });
        command.arg("--").args(&job.options.test);
        // A failure is listed twice: when it happens, and in the summary.
        let mut results = BTreeSet::new();
        let status = job.execute(&mut command, |line| {
            let result = parse_status_line(line);
            let has_passed = result.as_ref().is_some_and(|result| result.has_passed);
            results.extend(result);
            let is_expected_error =
                is_narrowed && NO_TESTS_LINES.iter().any(|it| line.contains(it));
            !has_passed && !is_expected_error
        });
        let conditions = run.conditions.map(|it| it.to_string());
        let results = results.into_iter();
        job.tests.extend(results.map(|it| TestResult { conditions: conditions.clone(), ..it }));

        let status = status?;
        let is_filtered_out = is_narrowed && status.code() == Some(NO_TESTS);
        if !status.success() && !is_filtered_out {
            failure = Some(status);
            if !job.options.keep_going {
                break;
            }
        }
    }
    ensure!(failure.is_none_or(|status| status.code() != Some(TESTS_FAILED)), "tests failed");
    ensure!(failure.is_none(), "nextest could not run the tests");
    ensure!(!job.tests.is_empty(), "no test matches");
    Ok(())
}

/// Parses nextest's `PASS [   0.012s] ( 3/40) rookeeper::server typing::completes_paths`.
fn parse_status_line(line: &str) -> Option<TestResult> {
    let (status, rest) = line.trim_start().split_once(" [")?;
    let has_passed = match status {
        "PASS" | "LEAK" => true,
        "FAIL" | "FAIL + LEAK" | "LEAK-FAIL" | "TIMEOUT" | "XFAIL" | "ABORT" => false,
        signal if signal.starts_with("SIG") => false,
        _ => return None,
    };
    let (seconds, rest) = rest.split_once("s] ")?;
    let took = Duration::try_from_secs_f64(seconds.trim().parse().ok()?).ok();
    let mut words = rest.split_whitespace().rev();
    let (name, binary) = (words.next()?.to_owned(), words.next()?.to_owned());
    Some(TestResult { binary, name, has_passed, took, conditions: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_lines_are_parsed() {
        let parse = |line| parse_status_line(line).map(|it| (it.binary, it.name, it.has_passed));
        let result = |has_passed| Some(("rookeeper::server".into(), "a::b".into(), has_passed));
        assert_eq!(parse("        PASS [   0.012s] ( 3/40) rookeeper::server a::b"), result(true));
        assert_eq!(parse("        FAIL [  10.000s] rookeeper::server a::b"), result(false));
        assert_eq!(parse("     SIGABRT [   0.012s] (40/40) rookeeper::server a::b"), result(false));
        assert_eq!(parse("        SLOW [> 60.000s] (─────) rookeeper::server a::b"), None);
        assert_eq!(parse("     Summary [   1.000s] 40 tests run: 40 passed"), None);
        let took = parse_status_line("PASS [  10.500s] rookeeper::server a::b").unwrap().took;
        assert_eq!(took, Some(Duration::from_millis(10_500)));
    }
}
