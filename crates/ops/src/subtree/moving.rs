//! The checks of a source and a target, and the deletion that turns a copy into a move.

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, ReadError};

use super::batch::{MULTI_DELETES_MAX, Write};
use super::counters::Counters;
use super::delete::{Deleter, OnConflict, check_deletable, distinct};
use super::sample::PathSample;
use super::znode::{NodeCopy, Revision, counter_of, join};
use super::znodes::Znodes;
use crate::error::read_error;
use crate::paths::{is_within, parent_of};

/// How many znodes of the source are read again, and then deleted.
const CHECKED_ZNODES: usize = 1000;

/// Fails if copying `source` to `target` would write into the source.
pub fn check_target_outside(source: &str, target: &str) -> CommandResult {
    if is_within(target, source) {
        return Err(CommandError::new(format!(
            "the target {target} is inside the source subtree {source}"
        )));
    }
    Ok(())
}

/// Fails for the znodes that a server refuses to delete only after their children are gone.
pub fn check_removable(path: &str) -> CommandResult {
    if ["/", "/zookeeper", "/zookeeper/quota"].contains(&path) {
        return Err(CommandError::new(format!("{path} cannot be deleted or moved")));
    }
    Ok(())
}

/// Fails if `source` cannot be deleted, or if deleting it could delete part of its copy.
pub fn check_movable(source: &str, target: &str, overwrite: bool) -> CommandResult {
    check_removable(source)?;
    // Without `overwrite`, `/` is the only ancestor that can be a target, and nothing is replaced.
    if is_within(source, target) && (overwrite || target != "/") {
        return Err(CommandError::new(format!(
            "{source} cannot be moved onto its ancestor {target}"
        )));
    }
    Ok(())
}

/// Fails if the client may not delete the znodes that were read from `source`.
pub async fn check_source_deletable(
    client: &Client,
    source: &str,
    nodes: &Znodes,
) -> CommandResult {
    let inside = distinct(nodes.paths().filter_map(|below| Some(below.rsplit_once('/')?.0)));
    let inside = inside.into_iter().map(|below| join(source, below));
    check_deletable(client, parent_of(source).map(str::to_owned).into_iter().chain(inside)).await
}

/// Deletes the source of a move, given what was read from it. A znode that was created or changed
/// since the copy is not at the target, so it stays. `overwrite` names the option that finishes
/// such a move.
pub async fn delete_copied(
    client: &Client,
    source: &str,
    copied: &Znodes,
    counters: Counters,
    overwrite: &str,
) -> CommandResult {
    let mut deleter = Deleter::new(client, copied.len(), OnConflict::Continue);

    let kept_counter = |it: &NodeCopy| (counters == Counters::All).then(|| it.counter.unwrap_or(0));

    // The server itself deletes a container or a TTL znode whose children this move has deleted.
    let is_reaped = |it: &NodeCopy| it.lifetime.is_some() && kept_counter(it) != Some(0);
    let mut revived = PathSample::default();
    let mut on_gone = |path: &str| {
        if copied.get(&path[source.len()..]).is_some_and(|it| !is_reaped(it)) {
            revived.record(path);
        }
    };

    let mut children_first = (0..copied.len()).rev().peekable();
    while children_first.peek().is_some() && !deleter.has_stopped {
        let indexes = children_first.by_ref().take(CHECKED_ZNODES);
        let znodes = indexes.map(|index| {
            let node = copied.node(index);
            (join(source, copied.path(index)), node.revision, kept_counter(node))
        });
        let deletes = keep_unchanged(client, znodes.collect(), &mut deleter, &mut on_gone).await;
        if !deleter.has_stopped {
            deleter.delete(deletes.into_iter(), MULTI_DELETES_MAX, &mut on_gone).await;
        }
    }

    let done = deleter.done;
    let revived = (!revived.is_empty()).then(|| {
        format!("these were deleted after they were copied, so the target has them: {revived}")
    });
    let error = match (&done.error, revived) {
        (None, None) => return Ok(()),
        (None, Some(revived)) => {
            return Err(CommandError::new(format!("{source} is moved, but not exactly"))
                .with_line(&revived));
        }
        (Some(error), revived) => {
            revived.iter().fold(error.clone(), |error, line| error.with_line(line))
        }
    };
    Err(error.with_line(&format!(
        "the move is incomplete: the copy is done, but of {source}, {}; repeat it with {overwrite}",
        done.summary()
    )))
}

/// Returns the deletes of the znodes that are as they were copied. The version of a delete shows
/// no new ACL, no advanced counter and no other znode at its path, so each is read just before.
async fn keep_unchanged(
    client: &Client,
    znodes: Vec<(String, Revision, Option<u32>)>,
    deleter: &mut Deleter<'_>,
    mut on_gone: impl FnMut(&str),
) -> Vec<Write> {
    let stats = client.stat_each(znodes.iter().map(|(path, ..)| path)).await;

    let mut deletes = Vec::with_capacity(znodes.len());
    for ((path, revision, counter), stat) in znodes.iter().zip(stats) {
        let is_unchanged = |stat| {
            Revision::of(stat) == *revision && counter.is_none_or(|it| counter_of(stat) == it)
        };
        match stat {
            Ok(ref stat) if is_unchanged(stat) => deletes.push(Write::delete(path, stat.version)),
            Ok(_) | Err(ReadError::NoAuth) => deleter.keep_changed(path),
            Err(ReadError::NoNode) => on_gone(path),
            Err(error) => deleter.stop(read_error(&error, path)),
        }
    }
    deletes
}
