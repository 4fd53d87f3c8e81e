//! The job that Helm runs before and after each change of a release.

use std::process::ExitCode;
use std::time::Duration;

use super::{admin, beacon, pod};
use crate::Result;
use crate::founding::{Release, find_conflict};
use crate::run::system::System;
use crate::run::{log, log_failure, poll};
use crate::tasks::scaling::{Change, Phase, has_work, reconcile};

const BACKOFF: Duration = Duration::from_secs(1);

pub(super) fn run(system: &System<'_>, phase: Phase, count: u8, seconds: u32) -> Result<ExitCode> {
    // Before an upgrade, this still has the old count.
    let installed = pod::release()?;
    if count == 0 {
        return Err("an ensemble needs at least one member".into());
    } else if !has_work(phase, installed.count, count) {
        log("no member has to leave");
        return Ok(ExitCode::SUCCESS);
    }
    let pods = Release { count: installed.count.max(count), ..installed };
    let attempt = || {
        if phase == Phase::After {
            check_pods()?;
        }
        let lines = admin::read_members(system, &pods)?.lines;
        Ok(reconcile(phase, count, &lines, |it| log_failure(apply(system, &pods, it)).is_some()))
    };
    if !poll(seconds, BACKOFF, || log_failure(attempt()) == Some(true)) {
        return Err(format!("the members are not servers 1 to {count} after {seconds} s"));
    }
    log(&format!("the members are servers 1 to {count}"));
    Ok(ExitCode::SUCCESS)
}

fn apply(system: &System<'_>, pods: &Release, change: Change) -> Result {
    let (verb, operand) = match change {
        Change::Remove(id) => ("remove", id.to_string()),
        Change::Add(id) => ("add", pods.line(id)),
    };
    let words = ["cluster", verb, "--wait", "20", operand.trim_end()];
    admin::succeed(admin::command(system, pods)?.args(words))
}

/// Fails if a pod reports a problem, or two pods serve different ensembles.
pub(super) fn check_pods() -> Result {
    let release = pod::release()?;
    let reports = beacon::ask_all(&release);
    let problem = release.identify(&reports).find_map(|(id, it)| {
        let conflict = || find_conflict(&release, id, it, &reports);
        it.problem.clone().or_else(|| conflict().filter(|_| it.is_serving))
    });
    problem.map_or(Ok(()), Err)
}
