//! The programs of the Helm chart's pods. The pod templates set the `CHART_` variables.

mod beacon;
mod pod;
mod start;
mod volume;

use std::process::ExitCode;

use super::log;
use super::system::System;
use crate::Result;
use crate::founding::find_conflict;

pub(super) fn run(system: &System<'_>, words: &[String]) -> ExitCode {
    let result = match words.split_first().map(|(first, rest)| (first.as_str(), rest)) {
        Some(("start", restore_options)) => start::run(system, restore_options),
        Some(("watch", [])) => beacon::watch(),
        Some(("check", [])) => check(),
        _ => Err("usage: chart.sh start [RESTORE_OPTION]... | watch | check".into()),
    };
    result.unwrap_or_else(|error| {
        log(&format!("error: {error}"));
        ExitCode::FAILURE
    })
}

/// For a job: fails if a pod reports a problem, or two pods serve different ensembles.
fn check() -> Result<ExitCode> {
    let release = pod::release()?;
    let reports = beacon::ask_all(&release);
    let problem = release.identify(&reports).find_map(|(id, it)| {
        let conflict = || find_conflict(&release, id, it.identity.as_ref(), &reports);
        it.problem.clone().or_else(|| conflict().filter(|_| it.is_serving))
    });
    problem.map_or(Ok(ExitCode::SUCCESS), Err)
}
