//! The job that Helm runs before and after each change of a release.

use std::process::ExitCode;
use std::time::Duration;

use super::{admin, beacon, pod, volume, votes};
use crate::Result;
use crate::founding::{Release, find_conflict, lists};
use crate::run::system::System;
use crate::run::{log, log_failure, poll, variable};
use crate::tasks::scaling::{Change, Phase, Rollout, has_surplus, judge_rollout, reconcile};

const BACKOFF: Duration = Duration::from_secs(1);

/// The time for the pods to answer. A network policy can take a while to admit a new pod.
const ROLLOUT_CHECK_SECONDS: u32 = 15;

/// The value `clientLimits` that is being installed.
const NEW_LIMITS: &str = "/release/limits.conf";

pub(super) fn run(system: &System<'_>, phase: Phase, count: u8, seconds: u32) -> Result<ExitCode> {
    // Before an upgrade, this still has the old count.
    let installed = beacon::count_pods(&pod::release()?);
    if count == 0 {
        return Err("an ensemble needs at least one member".into());
    } else if let Some(text) = volume::read_optional(NEW_LIMITS)? {
        config::limits_file::parse(text.as_bytes()).map_err(|it| format!("clientLimits: {it}"))?;
    }
    if let Some(revision) = variable("CHART_NEW_REVISION") {
        check_rollout(&Release { count: installed.min(count), ..pod::release()? }, &revision)?;
    }

    let pods = Release { count: installed.max(count), ..pod::release()? };
    let record_shrink = |target| votes::update_shrinks(&pods.hosts(), target, |_| true);
    if phase == Phase::Before && count >= installed {
        // An upgrade that repairs an ensemble must not need a quorum. If there is one, the members
        // are read, because some may have no pod.
        let is_up = beacon::ask_all(&pods, None).iter().any(|it| it.is_serving);
        let members = is_up.then(|| log_failure(admin::read_members(&pods))).flatten();
        if members.as_ref().is_none_or(|it| !has_surplus(count, &it.lines)) {
            if members.is_some() {
                log_failure(record_shrink(None));
                log("no member has to leave");
            } else {
                log("not checked: whether a member has to leave, since no pod lists the members");
            }
            return Ok(ExitCode::SUCCESS);
        }
    }

    let shrink = (count < installed).then_some(count);
    let attempt = || {
        if phase == Phase::After {
            check_pods()?;
        }

        record_shrink(shrink)?;
        if shrink.is_some() && beacon::ask_all(&pods, None).iter().any(|it| it.is_asking) {
            return Err("a pod is asking for its vote; waiting".into());
        }

        let lines = admin::read_members(&pods)?.lines;
        Ok(reconcile(phase, count, &lines, |it| log_failure(apply(system, &pods, it)).is_some()))
    };

    if !poll(seconds, BACKOFF, || log_failure(attempt()) == Some(true)) {
        // A shrink that has removed no server must not keep later pods from their votes.
        let is_whole = |lines: &str| (1..=installed).all(|id| lists(lines, id));
        if admin::read_members(&pods).is_ok_and(|it| is_whole(&it.lines)) {
            log_failure(record_shrink(None));
        }
        return Err(format!("the members are not servers 1 to {count} after {seconds} s"));
    }

    log(&format!("the members are servers 1 to {count}"));
    Ok(ExitCode::SUCCESS)
}

fn check_rollout(pods: &Release, revision: &str) -> Result {
    let mut rollout = Rollout::Unknown;
    poll(ROLLOUT_CHECK_SECONDS, BACKOFF, || {
        rollout = judge_rollout(pods, revision, &beacon::ask_all(pods, None));
        rollout == Rollout::Safe
    });

    match rollout {
        Rollout::Safe => {}
        Rollout::Unknown => {
            log("not checked: whether restarts are safe, since no pod reports that it serves; the \
             upgrade goes on")
        }
        Rollout::Lacks(id) => {
            return Err(format!(
                "{} does not serve, so restarting the other pods could cost the quorum; bring it \
                 back first, or upgrade with allowDegradedUpgrade=true",
                pods.host(id)
            ));
        }
    }
    Ok(())
}

pub(super) fn apply(system: &System<'_>, pods: &Release, change: Change) -> Result {
    let (verb, operand) = match change {
        Change::Remove(id) => ("remove", id.to_string()),
        Change::Add(id) => ("add", pods.line(id)),
    };
    let words = ["cluster", verb, "--wait", "20", operand.trim_end()];
    admin::succeed(admin::command(system, &pods.hosts())?.args(words))
}

/// Fails if a pod reports a problem, or two pods serve different ensembles.
fn check_pods() -> Result {
    let release = pod::release()?;
    let reports = beacon::ask_all(&release, None);
    for id in 1..=release.count {
        if release.identify(&reports).all(|(other, _)| other != id) {
            log(&format!(
                "not checked: the ensemble of {}, which does not answer",
                release.host(id)
            ));
        }
    }

    let problem = release.identify(&reports).find_map(|(id, it)| {
        let conflict = || find_conflict(&release, id, it, &reports);
        it.problem.clone().or_else(|| conflict().filter(|_| it.is_serving))
    });
    problem.map_or(Ok(()), Err)
}
