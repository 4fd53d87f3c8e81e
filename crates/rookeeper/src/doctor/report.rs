//! What `doctor` has found, and its two forms: text for a person, and JSON.

use command::outln;
use formats::escape::{escape_field, escape_json, escape_lines};
use formats::finding::{Finding, Severity};
use serde_json::{Value, json};

/// One subject that was examined.
pub(super) struct Check {
    /// Its stable name in JSON.
    name: &'static str,
    /// The heading of its facts.
    title: String,
    /// What was seen, in a few lines.
    pub(super) facts: Vec<String>,
    /// Further facts, which the text has only with `--all`.
    pub(super) details: Vec<String>,
    pub(super) findings: Vec<Finding>,
}

impl Check {
    pub(super) fn new(name: &'static str, title: impl Into<String>) -> Check {
        let title = title.into();
        Check { name, title, facts: Vec::new(), details: Vec::new(), findings: Vec::new() }
    }

    pub(super) fn fact(&mut self, line: impl Into<String>) {
        self.facts.push(line.into());
    }

    fn to_json(&self) -> Value {
        let result = match self.findings.iter().map(|finding| finding.severity).min() {
            None => "passed",
            Some(Severity::Unchecked) => "not-checked",
            Some(Severity::Error | Severity::Note) => "findings",
        };
        let facts: Vec<_> = self.facts.iter().chain(&self.details).map(|it| it.trim()).collect();
        let findings: Vec<_> = self.findings.iter().map(Finding::to_json).collect();
        json!({ "name": self.name, "result": result, "facts": facts, "findings": findings })
    }
}

/// Whether the server would start.
pub(super) struct Verdict {
    /// Scripts search for these words.
    pub(super) sentence: String,
    pub(super) would_start: bool,
    pub(super) exit_code: u8,
}

/// The checks that have run, in the order of their facts in the text.
#[derive(Default)]
pub(super) struct Report {
    checks: Vec<Check>,
}

impl Report {
    /// Adds a check, unless it had nothing to examine.
    pub(super) fn add(&mut self, check: Check) {
        if !(check.facts.is_empty() && check.details.is_empty() && check.findings.is_empty()) {
            self.checks.push(check);
        }
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.checks.iter().flat_map(|check| &check.findings)
    }

    pub(super) fn has_errors_in(&self, name: &str) -> bool {
        self.checks.iter().any(|it| it.name == name && it.findings.iter().any(Finding::is_error))
    }

    pub(super) fn print_json(&self, verdict: &Verdict) {
        let value = json!({
            "verdict": verdict.sentence,
            "wouldStart": verdict.would_start,
            "checks": self.checks.iter().map(Check::to_json).collect::<Vec<_>>(),
        });
        outln!("{}", escape_json(&value.to_string()));
    }

    /// Prints the verdict, what is to be done, what was not checked, and then the facts.
    pub(super) fn print_text(&self, verdict: &Verdict, shows_all: bool) {
        outln!("{}", verdict.sentence);
        self.print_findings("must be done", Severity::Error, "error:");
        self.print_findings("should be done", Severity::Note, "!");
        self.print_findings("not checked", Severity::Unchecked, "?");

        for check in &self.checks {
            let details = check.details.iter().filter(|_| shows_all);
            let lines: Vec<_> = check.facts.iter().chain(details).collect();
            if !lines.is_empty() {
                outln!("\n{}", escape_field(&check.title));
                lines.iter().for_each(|line| outln!("  {}", escape_field(line)));
            }
        }
    }

    fn print_findings(&self, heading: &str, severity: Severity, mark: &str) {
        let findings: Vec<_> = self.findings().filter(|it| it.severity == severity).collect();
        if !findings.is_empty() {
            outln!("\n{heading}");
        }

        for Finding { id, problem, remedy, .. } in findings {
            let label =
                if severity == Severity::Unchecked { String::new() } else { format!(" [{id}]") };
            outln!("  {mark} {}{}", escape_field(problem), escape_field(&label));

            // The error of a configuration can end with its usage, on lines of their own.
            escape_lines(remedy).lines().for_each(|line| outln!("      {line}"));
        }
    }
}
