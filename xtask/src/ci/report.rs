//! The result of a run: a table of the steps, a command for each failure, and the test count.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::steps::{SUITES, Step};
use super::test_tree::path_of;
use crate::conditions::CONDITIONS;
use crate::workspace::SEED;

/// A user's credentials, which must not reach a log.
const AUTH: &str = "ROOKEEPER_AUTH";

/// The number of slow tests that the report lists.
const SLOWEST: usize = 20;

/// How a step ended.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Status {
    Passed,
    Failed(String),
    /// Stopped because another step failed.
    Cancelled,
    /// Not started because another step failed.
    Skipped,
}

impl Status {
    pub(super) fn word(&self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed(_) => "FAILED",
            Self::Cancelled => "cancelled",
            Self::Skipped => "skipped",
        }
    }
}

/// The result of one test.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct TestResult {
    /// nextest's id of the test program, such as `rookeeper::slow`.
    pub(super) binary: String,
    pub(super) name: String,
    pub(super) has_passed: bool,
    /// `None` unless nextest has timed it.
    pub(super) took: Option<Duration>,
    /// The conditions of a suite's test, as text.
    pub(super) conditions: Option<String>,
}

impl TestResult {
    /// Parses rustdoc's `test src/lib.rs - Client (line 7) ... ok`.
    pub(super) fn of_doc_test(line: &str) -> Option<Self> {
        let (name, result) = line.strip_prefix("test ")?.rsplit_once(" ... ")?;
        let is_doc_test = name.contains(" (line ") && result != "ignored";
        is_doc_test.then(|| Self {
            binary: "doc".into(),
            name: name.into(),
            has_passed: result == "ok",
            took: None,
            conditions: None,
        })
    }
}

/// The result of a step.
pub(super) struct Outcome {
    pub(super) step: &'static Step,
    pub(super) status: Status,
    pub(super) time: Option<Range<Instant>>,
    pub(super) tests: Vec<TestResult>,
}

impl Outcome {
    pub(super) fn skipped(step: &'static Step) -> Self {
        Self { step, status: Status::Skipped, time: None, tests: Vec::new() }
    }

    /// The commands that repeat each failure of this step. `ci` is the command without a selection.
    fn repeat_commands(&self, ci: &str) -> Vec<String> {
        let step = self.step;
        let repeat = |test: &TestResult| {
            let name = &test.name;
            let Some(conditions) = &test.conditions else {
                return format!("{ci} --only {} --test {name}", step.name);
            };
            let path = path_of(&test.binary, name);
            let suite = path.as_deref().and_then(|path| path.split('/').next()).unwrap_or(SUITES);
            format!("{CONDITIONS}={conditions} {ci} --only {suite} --test {name}")
        };

        let failed = self.tests.iter().filter(|test| step.has_tests && !test.has_passed);
        let commands: BTreeSet<String> = failed.map(repeat).collect();
        if commands.is_empty() {
            return vec![format!("{ci} --only {}", step.name)];
        }
        commands.into_iter().collect()
    }
}

/// Prints the report, and fails unless every step passed.
pub(super) fn print(outcomes: &[Outcome], seed: u64, size_flag: &str) -> Result<()> {
    let ci = format!("{SEED}={seed} {}cargo xtask ci{size_flag}", assignments(std::env::vars_os()));
    print_slowest(outcomes);
    print_table(outcomes);
    let mut failures = 0;
    for outcome in outcomes {
        let Status::Failed(error) = &outcome.status else { continue };
        println!("\n{} failed: {error}\nTo repeat:", outcome.step.name);
        for command in outcome.repeat_commands(&ci) {
            println!("  {command}");
            failures += 1;
        }
    }
    // A test that runs in two steps counts once.
    let tests = outcomes.iter().flat_map(|outcome| &outcome.tests);
    let passed: BTreeSet<_> =
        tests.filter(|test| test.has_passed).map(|test| (&test.binary, &test.name)).collect();
    println!("\n{} passed, {failures} failed", passed.len());
    ensure!(outcomes.iter().all(|outcome| outcome.status == Status::Passed), "ci failed");
    Ok(())
}

/// The other `ROOKEEPER_*` variables as shell assignments. They select what is tested.
fn assignments(variables: impl Iterator<Item = (OsString, OsString)>) -> String {
    let text =
        variables.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let ours = text.filter(|(name, _)| {
        name.starts_with("ROOKEEPER_") && ![SEED, CONDITIONS, AUTH].contains(&name.as_str())
    });
    ours.map(|(name, value)| format!("{name}='{}' ", value.replace('\'', r"'\''"))).collect()
}

fn print_slowest(outcomes: &[Outcome]) {
    let tests = outcomes.iter().flat_map(|outcome| &outcome.tests);
    let timed: BTreeSet<_> = tests.filter_map(|test| Some((test.took?, test))).collect();
    if !timed.is_empty() {
        println!("\nslowest tests");
    }
    for (took, test) in timed.into_iter().rev().take(SLOWEST) {
        println!("{:>7.1} s  {} {}", took.as_secs_f64(), test.binary, test.name);
    }
}

fn print_table(outcomes: &[Outcome]) {
    let times = || outcomes.iter().filter_map(|outcome| outcome.time.as_ref());
    let start = times().map(|time| time.start).min().unwrap_or_else(Instant::now);
    println!("\n{:<15}{:<10}{:>7}{:>7}{:>7}", "step", "result", "start", "took", "tests");
    for Outcome { step, status, time, tests } in outcomes {
        let [began, took] = time.as_ref().map_or_else(Default::default, |time| {
            [minutes(time.start - start), minutes(time.end - time.start)]
        });
        let tests = if tests.is_empty() { String::new() } else { tests.len().to_string() };
        println!("{:<15}{:<10}{began:>7}{took:>7}{tests:>7}", step.name, status.word());
    }
    println!("{:<32}{:>7}", "total", minutes(start.elapsed()));
}

fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

#[cfg(test)]
mod tests {
    use super::super::steps::STEPS;
    use super::*;

    fn repeat(step: &str, tests: &[(&str, &str, bool)]) -> Vec<String> {
        let step = STEPS.iter().find(|it| it.name == step).unwrap();
        let tests = tests.iter().map(|&(binary, name, has_passed)| TestResult {
            binary: binary.into(),
            name: name.into(),
            has_passed,
            took: None,
            conditions: ["suites", "conditions"].contains(&step.name).then(|| "tls".into()),
        });
        Outcome { tests: tests.collect(), ..Outcome::skipped(step) }.repeat_commands("ci")
    }

    #[test]
    fn a_failure_is_repeated_as_narrowly_as_possible() {
        let tests = [("rookeeper::slow", "server::b", false), ("rookeeper::slow", "c", true)];
        for step in ["suites", "conditions"] {
            let expected = "ROOKEEPER_CONDITIONS=tls ci --only server --test server::b";
            assert_eq!(repeat(step, &tests), [expected]);
        }
        assert_eq!(
            repeat("suites", &[("harness", "x", false)]),
            ["ROOKEEPER_CONDITIONS=tls ci --only suites --test x"]
        );
        assert_eq!(
            repeat("unit", &[("rookeeper-node::core", "x", false)]),
            ["ci --only unit --test x"]
        );
        assert_eq!(repeat("docs", &[("doc", "x", false)]), ["ci --only docs"]);
        assert_eq!(repeat("lints", &[]), ["ci --only lints"]);
    }

    #[test]
    fn variables_that_select_the_tests_are_repeated() {
        let set = [("ROOKEEPER_BIN", "it's"), (SEED, "1"), (AUTH, "secret"), ("HOME", "/")];
        let variables = set.into_iter().map(|(name, value)| (name.into(), value.into()));
        assert_eq!(assignments(variables), r"ROOKEEPER_BIN='it'\''s' ");
    }

    #[test]
    fn doc_tests_are_recognized() {
        let passed = |line| TestResult::of_doc_test(line).map(|test| test.has_passed);
        assert_eq!(passed("test src/lib.rs - (line 7) - compile ... ok"), Some(true));
        assert_eq!(passed("test src/lib.rs - Client (line 7) ... FAILED"), Some(false));
        assert_eq!(passed("test tests::x ... ok"), None);
    }
}
