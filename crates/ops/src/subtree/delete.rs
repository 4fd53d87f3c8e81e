//! Deletes the znodes of a subtree.

use std::collections::BTreeSet;

use command::CommandResult;
use rookeeper_client::{Client, Delete, ErrorCode, MultiError, Perms};

use super::walk::{DELETE_BATCH, batch_length, error_of, for_each};
use crate::permissions::{self, Need};
use crate::{PathContext, Progress};

/// Deletes `paths`, which lists parents before their children, in multis of up to `batch` deletes.
/// Like Apache's `deleteall`, it stops at the first multi that fails.
pub async fn delete_all(client: &Client, paths: &[String], batch: usize) -> CommandResult {
    let mut progress = Progress::new("deleting", paths.len());
    for paths in last_batch_first(paths, batch) {
        delete_at_once(client, paths).await?;
        progress.advance(paths.len(), 0);
    }
    Ok(())
}

/// Like [`delete_all`], but deletes nothing if a permission is missing, and goes on if another
/// client has deleted one of the znodes.
pub async fn delete_subtree(client: &Client, paths: &[String]) -> CommandResult {
    check_deletable(client, paths.iter()).await?;

    let delete = |path: &String| {
        let client = client.clone();
        let path = path.clone();
        async move { client.delete(&path).await.for_path(&path) }
    };
    let is_gone =
        |it: &CommandResult| error_of(it).is_some_and(|it| it.code == Some(ErrorCode::NoNode));

    let mut progress = Progress::new("deleting", paths.len());
    for paths in last_batch_first(paths, DELETE_BATCH) {
        let mut results = vec![delete_at_once(client, paths).await];
        if is_gone(&results[0]) {
            let children_first = paths.iter().rev().collect();
            results = for_each(&mut Progress::hidden(), children_first, error_of, delete).await;
        }

        results.into_iter().filter(|it| !is_gone(it)).collect::<CommandResult>()?;
        progress.advance(paths.len(), 0);
    }
    Ok(())
}

/// Fails if the client may not delete one of the znodes.
pub(super) async fn check_deletable(
    client: &Client,
    paths: impl Iterator<Item = impl AsRef<str>>,
) -> CommandResult {
    let mut parents = BTreeSet::new();
    for path in paths {
        parents.extend(wire::path::split(path.as_ref()).map(|(parent, _)| parent.to_owned()));
    }

    let needs = parents.into_iter().map(|path| Need { path, perms: Perms::DELETE });
    permissions::check(client, needs.collect()).await
}

fn last_batch_first(mut paths: &[String], batch: usize) -> impl Iterator<Item = &[String]> {
    std::iter::from_fn(move || {
        let length = batch_length(paths.iter().rev().take(batch).map(String::as_str));
        let start = paths.len().checked_sub(length)?;
        paths.split_off(start..)
    })
}

async fn delete_at_once(client: &Client, paths: &[String]) -> CommandResult {
    let deletes = paths.iter().rev().map(|path| Delete::new(path));
    let deleted = deletes.fold(client.multi(), |multi, delete| multi.delete(delete)).await;

    let part = if let Err(MultiError::Part { part, .. }) = deleted { part } else { 0 };
    deleted.for_path(paths.iter().nth_back(part).map_or("", String::as_str)).map(drop)
}
