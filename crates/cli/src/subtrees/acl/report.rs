//! The text of `rookeeper acl set`: the plan, the check of the clients, and the outcome.

use std::time::Duration;

use formats::escape::escape_field;
use ops::acl::{AclGroup, AclOutcome, AclSummary};
use ops::sessions::{AclTrial, Refusal, RefusedSession, SessionRow};
use ops::subtree::PathSample;

use crate::common::surveyor::SUPERUSER_ADVICE;

/// The most groups or sessions in a list. The JSON has all.
const LISTED_MAX: usize = 20;

/// What is known about the clients.
pub(super) enum Check {
    /// No client loses a permission.
    Needless,
    /// The servers were not asked.
    Skipped,
    Done(AclTrial),
}

impl Check {
    pub(super) fn trial(&self) -> Option<&AclTrial> {
        match self {
            Check::Done(trial) => Some(trial),
            Check::Needless | Check::Skipped => None,
        }
    }

    /// The word in the JSON.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Check::Needless => "not needed",
            Check::Done(trial) if !trial.refused.is_empty() => "refused",
            Check::Done(trial) if trial.problems.is_empty() => "passed",
            Check::Done(_) | Check::Skipped => "not checked",
        }
    }
}

pub(super) fn plan(plan: &AclSummary) -> Vec<String> {
    let AclSummary { planned, unchanged, .. } = plan;
    let mut lines =
        vec![format!("Znodes to change: {planned}; with that ACL already: {unchanged}")];

    lines.extend(list(&plan.groups, |AclGroup { from, to, count, example }| {
        let which =
            if *count > 1 { format!("{count}, such as {example}") } else { example.clone() };
        vec![format!("  {which}: {from} -> {to}")]
    }));
    lines.extend(name_paths("Skipped, because they were deleted", &plan.deleted));
    lines.extend(name_paths("Skipped, because they were created again", &plan.recreated));
    lines
}

pub(super) fn check(check: &Check, time: Duration) -> Vec<String> {
    let AclTrial { refused, idle, passed, problems, .. } = match check {
        Check::Needless => return vec!["No client loses a permission.".to_owned()],
        Check::Skipped => return vec!["Clients: not checked, because of --observe 0.".to_owned()],
        Check::Done(trial) => trial,
    };

    let mut lines = Vec::new();
    if problems.is_empty() || refused.len() + idle.len() + passed > 0 {
        lines.push(format!(
            "Sessions in {} s: {} would be refused, {passed} would pass, {} idle",
            time.as_secs_f64(),
            refused.len(),
            idle.len()
        ));
    }
    if !refused.is_empty() {
        lines.push("Would be refused:".to_owned());
        lines.extend(list(refused, describe_refused));
    }
    if !idle.is_empty() {
        lines.push("Idle on these znodes, so they may still need them:".to_owned());
        lines.extend(list(idle, |row| vec![describe_session(row)]));
    }

    if !problems.is_empty() {
        lines.push("Clients not checked:".to_owned());
        lines.extend(list(problems, |problem| vec![format!("  {problem}")]));
    }
    if problems.iter().any(|problem| problem.denied) {
        lines.push(format!("To check them, {SUPERUSER_ADVICE}."));
    }
    lines
}

pub(super) fn outcome(outcome: &AclOutcome) -> Vec<String> {
    let mut lines = vec![format!("Znodes changed: {}", outcome.set)];
    if outcome.deleted > 0 {
        lines.push(format!("Deleted meanwhile: {}", outcome.deleted));
    }
    lines.extend(name_paths("Skipped, because they were created again", &outcome.recreated));
    lines.extend(name_paths("Included, because clients created them meanwhile", &outcome.late));
    lines
}

fn describe_refused(RefusedSession { session, refusals }: &RefusedSession) -> Vec<String> {
    let describe = |Refusal { operation, path, znode, permission }: &Refusal| {
        format!("    {operation} {path} needs {permission} on {znode}")
    };
    [describe_session(session)].into_iter().chain(refusals.iter().map(describe)).collect()
}

fn describe_session(row: &SessionRow) -> String {
    let identities = match row.identities.as_deref() {
        None => "logins unknown".to_owned(),
        Some([]) => "no login".to_owned(),
        Some(identities) => identities.join(" "),
    };
    format!("  {}  {}  {identities}", row.id, row.address.as_deref().unwrap_or("-"))
}

/// The lines of the first items, escaped so that a name cannot forge a line.
fn list<T>(items: &[T], describe: impl Fn(&T) -> Vec<String>) -> Vec<String> {
    let lines = items.iter().take(LISTED_MAX).flat_map(describe);
    let mut lines = Vec::from_iter(lines.map(|line| escape_field(&line).into_owned()));
    if items.len() > LISTED_MAX {
        lines.push(format!("  ... and {} more, which --json lists", items.len() - LISTED_MAX));
    }
    lines
}

fn name_paths(title: &str, paths: &PathSample) -> Option<String> {
    (!paths.is_empty()).then(|| format!("{title}: {paths}"))
}
