//! A pod's requests for an invitation and for its vote, and the znode that keeps it from asking for
//! the vote during a shrink.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use cli::common::session::with_session;
use ops::PathContext;
use ops::cluster::INVITATION_INTERVAL;

use super::pod::{self, at};
use super::{admin, beacon, scale, volume};
use crate::Result;
use crate::founding::{Release, lists};
use crate::run::log;
use crate::run::system::System;
use crate::tasks::scaling::Change;
use crate::tasks::votes::{SHRINK_PREFIX, find_exclusion, parse_shrinks};

/// Exists once this pod has been a member, or has seen that a shrink excludes it. The znode of that
/// shrink can go before this pod has the new `replicaCount`.
const HAS_FINISHED: &str = "/tmp/vote-settled";

/// The parent of the znodes that record a shrink.
const PARENT: &str = "/zookeeper";

const BACKOFF: Duration = Duration::from_secs(2);

/// Set before the pod looks for a shrink. A shrink that begins later waits until it is cleared.
static IS_ASKING: AtomicBool = AtomicBool::new(false);

pub(super) fn is_asking() -> bool {
    IS_ASKING.load(Ordering::SeqCst)
}

fn read_shrinks(hosts: &[String]) -> Result<BTreeSet<u8>> {
    let children = with_session(&admin::connection(hosts)?, async |client| {
        client.children(PARENT).await.for_path(PARENT)
    });
    let children = children.map_err(|error| format!("cannot list {PARENT}: {}", error.text))?;
    Ok(parse_shrinks(&children.names))
}

/// Records the target of a shrink that `begins`, and removes the others that are over.
pub(super) fn update_shrinks(
    hosts: &[String],
    begins: Option<u8>,
    is_over: impl Fn(u8) -> bool,
) -> Result {
    let path_of = |target: u8| format!("{PARENT}/{SHRINK_PREFIX}{target}");
    let updated = with_session(&admin::connection(hosts)?, async |client| {
        let known = parse_shrinks(&client.children(PARENT).await.for_path(PARENT)?.names);

        if let Some(path) = begins.filter(|it| !known.contains(it)).map(path_of) {
            client.create(&path, b"").await.for_path(&path)?;
        }
        for path in known.into_iter().filter(|it| Some(*it) != begins && is_over(*it)).map(path_of)
        {
            client.delete(&path).await.for_path(&path)?;
        }
        Ok(())
    });
    updated.map_err(|error| format!("cannot update the record of a shrink: {}", error.text))
}

/// Whenever the server serves, asks for its vote until it has one, and ends the shrinks whose
/// pods are gone. Invites a server that is no member until it serves. Runs until the container
/// ends.
pub(super) fn run(system: &System<'_>, id: u8) {
    let mut handled_count = None;
    let mut logged = None;
    let mut invitation_due = Instant::now() + INVITATION_INTERVAL;
    let mut step = || {
        let release = pod::release()?;
        if Instant::now() >= invitation_due {
            invitation_due = Instant::now() + INVITATION_INTERVAL;
            if !volume::read()?.is_member(id) && !beacon::own_report(true)?.is_serving {
                return admin::invite(&release, id);
            }
        }

        let is_new = !Path::new(HAS_FINISHED).exists();
        let count = beacon::count_pods(&release);
        if !is_new && handled_count == Some(count) || !beacon::own_report(true)?.is_serving {
            return Ok(());
        }

        if is_new {
            IS_ASKING.store(true, Ordering::SeqCst);
            let asked = ask(system, &release, id);
            IS_ASKING.store(false, Ordering::SeqCst);
            asked?;
        }

        update_shrinks(&[release.host(id)], None, |target| count <= target)?;
        handled_count = Some(count);
        Result::Ok(())
    };

    loop {
        let problem = step().err();
        if let Some(text) = problem.as_ref().filter(|_| problem != logged) {
            log(&format!("warning: {text}"));
        }
        logged = problem;
        thread::sleep(BACKOFF);
    }
}

fn ask(system: &System<'_>, release: &Release, id: u8) -> Result {
    // This server has applied all committed changes after the sync that reading the members sends.
    let own = [release.host(id)];
    let finish = || at(HAS_FINISHED, fs::write(HAS_FINISHED, ""));
    if lists(&admin::read_members_from(release, &own)?.lines, id) {
        return finish();
    } else if let Some(reason) = find_exclusion(id, release.count, &read_shrinks(&own)?) {
        return finish().and(Err(reason));
    } else if id > release.count {
        return Err(format!("server {id} has no vote, because replicaCount is {}", release.count));
    }

    log(&format!("server {id} has caught up; asking for its vote"));
    scale::apply(system, release, Change::Add(id)).and_then(|()| finish())
}
