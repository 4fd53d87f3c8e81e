//! The checks of a source and a target, and the deletion that turns a copy into a move.

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, Delete};

use super::delete::check_deletable;
use super::walk::{DELETE_BATCH, batch_length};
use super::znode::join;
use super::znodes::Znodes;
use crate::error::is_connection_error;

fn is_inside(path: &str, root: &str) -> bool {
    let rest = path.strip_prefix(root.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Fails if copying `source` to `target` would write into the source.
pub fn check_target_outside(source: &str, target: &str) -> CommandResult {
    if is_inside(target, source) {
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
    if is_inside(source, target) && (overwrite || target != "/") {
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
    check_deletable(client, nodes.paths().map(|below| join(source, below))).await
}

/// Returns the paths and versions of the znodes that were read from `source`, parents first.
#[must_use]
pub fn source_versions(source: &str, nodes: &Znodes) -> Vec<(String, i32)> {
    nodes.iter().map(|(below, node)| (join(source, below), node.version)).collect()
}

/// Deletes the source of a move, given what was read from it. The deletes are conditional: a znode
/// created or changed since the copy is not at the target, so it must stay.
pub async fn delete_copied(client: &Client, source: &str, copied: &Znodes) -> CommandResult {
    let mut remaining = copied.len();
    while remaining > 0 {
        let children_first = (0..remaining).rev().take(DELETE_BATCH);
        let mut paths: Vec<String> =
            children_first.clone().map(|index| join(source, copied.path(index))).collect();
        paths.truncate(batch_length(paths.iter().map(String::as_str)));

        let deletes =
            paths.iter().zip(children_first).fold(client.multi(), |multi, (path, index)| {
                multi.delete(Delete::new(path).version(copied.node(index).version))
            });
        deletes.await.map_err(|error| {
            let text = format!(
                "failed to delete {source} after copying; some or all of it remains: {error}"
            );
            let code = error.code().filter(|code| is_connection_error(Some(*code)));
            CommandError { code, ..CommandError::new(text) }
        })?;
        remaining -= paths.len();
    }
    Ok(())
}
