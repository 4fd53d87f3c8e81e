//! The process that runs beside the server.

use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use super::{beacon, pod, volume, votes};
use crate::Result;
use crate::founding::{Release, find_conflict, server_ids};
use crate::run::log;
use crate::run::system::System;
use crate::tasks::votes::describe_orphans;

const INTERVAL: Duration = Duration::from_secs(5);
/// The interval while a pod is missing. Its readiness waits for this one to reach it.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn run(system: &System<'_>) -> Result<ExitCode> {
    let id = pod::server_id()?;
    let mut orphans = None;
    beacon::serve(true);

    thread::scope(|scope| {
        scope.spawn(|| votes::run(system, id));
        loop {
            let compared = compare(id, &mut orphans);
            thread::sleep(if compared == Ok(false) { SEARCH_INTERVAL } else { INTERVAL });
            let results = [compared.map(drop), pod::write_key_stores(), pod::copy_limits()];
            for error in results.into_iter().filter_map(Result::err) {
                log(&format!("warning: {error}"));
            }
        }
    })
}

/// Takes the pod out of the Service while another one serves a different ensemble: pods that start
/// together may not have seen each other. Returns true if all pods answer, and this one serves.
fn compare(id: u8, logged_orphans: &mut Option<String>) -> Result<bool> {
    let release = pod::release()?;
    let lines = volume::read()?.lines;
    let own = beacon::own_report(true)?;
    // The file with replicaCount can be a minute old.
    let highest = server_ids(&lines).last().and_then(|it| u8::try_from(*it).ok()).unwrap_or(0);
    let pods = Release { count: release.count.max(highest), ..pod::release()? };
    let reports = beacon::ask_all(&pods, Some(id));
    let conflict = find_conflict(&release, id, &own, &reports).filter(|_| own.is_serving);
    pod::set_problem(conflict.as_deref())?;

    let answering = Vec::from_iter(pods.identify(&reports).map(|(id, _)| id));
    let orphans = describe_orphans(release.count, &lines, |other| {
        answering.contains(&other) || beacon::is_heard(other)
    });
    if let Some(text) = orphans.as_ref().filter(|_| orphans != *logged_orphans) {
        log(&format!("warning: {text}"));
    }
    *logged_orphans = orphans;
    Ok(own.is_serving && answering.len() == usize::from(pods.count))
}
