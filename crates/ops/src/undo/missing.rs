//! Creates missing znodes while an application creates and deletes some of the same paths.
//!
//! A znode that another client creates first keeps that client's data and ACL.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use command::CommandResult;
use rookeeper_client::{Client, ErrorCode};

use super::Plan;
use super::apply::explain;
use super::past::PastZnodes;
use super::present::Present;
use crate::paths::ancestors;
use crate::subtree::batch::{Failure, Kind, Write, create_with_ancestors, send_or_split};

/// What other clients have done during the undo.
#[derive(Default)]
pub(super) struct Preempted {
    /// The znodes that they have created first.
    pub(super) paths: HashSet<Arc<str>>,
    /// True once the undo has applied a write, even if others of its batch have failed.
    pub(super) has_written: bool,
}

/// The creates of the existing ancestors of `writes`, sorted. The server removes an empty container
/// at any time, and a cleanup has just emptied these.
pub(super) fn spare_parents(writes: &[Write], past: &PastZnodes, now: &Present) -> Vec<Write> {
    let mut above = BTreeSet::new();
    for write in writes {
        for ancestor in ancestors(write.restored_path()) {
            if !above.insert(ancestor) {
                break;
            }
        }
    }

    let create = |path| {
        let (path, then) = past.share(path);
        let then = then?;
        let data = then.data.as_deref().map(Box::from);
        Some(Write {
            path,
            kind: Kind::Create { data, acl: then.acl.clone(), owner: then.owner() },
        })
    };
    above.into_iter().filter(|it| now.znodes.contains_key(it)).filter_map(create).collect()
}

impl Plan {
    /// Sends a batch of a plan that only creates.
    pub(super) async fn create_missing(
        &self,
        client: &Client,
        mut batch: Vec<&Write>,
        preempted: &mut Preempted,
    ) -> CommandResult {
        // Data that does not fit in its create comes in a later batch.
        batch.retain(|it| !preempted.paths.contains(&it.path));
        if batch.is_empty() {
            return Ok(());
        }

        let count = batch.len();
        let failures = send_or_split(client, &batch, may_be_conflict).await;
        preempted.has_written |= failures.len() < count;

        for Failure { write, mut error } in failures {
            if matches!(write.kind, Kind::Create { .. }) && error.code == Some(ErrorCode::NoNode) {
                let find = |path: &str| {
                    find_create(&self.spare_parents, path)
                        .or_else(|| find_create(&self.writes, path))
                };
                // These are the undo's own znodes after all, and need their final ACLs.
                let on_created = |created: &Write| {
                    preempted.paths.remove(&created.path);
                    preempted.has_written = true;
                };
                match create_with_ancestors(client, self.capacity, write, find, on_created).await {
                    Ok(()) => continue,
                    Err(cause) => error = cause,
                }
            }
            preempted.accept(Failure { write, error })?;
        }
        Ok(())
    }
}

impl Preempted {
    /// Returns the error of a write, unless another client has made that write needless.
    fn accept(&mut self, failure: Failure<'_>) -> CommandResult {
        match (&failure.write.kind, failure.error.code) {
            (Kind::Create { .. }, Some(ErrorCode::NodeExists)) => {
                self.paths.insert(Arc::clone(&failure.write.path));
                Ok(())
            }
            // The restored znode has been deleted, replaced or set already.
            (Kind::Counter { .. } | Kind::Set { .. }, Some(code)) if may_be_conflict(code) => {
                Ok(())
            }
            _ => Err(explain(failure)),
        }
    }
}

fn may_be_conflict(code: ErrorCode) -> bool {
    use ErrorCode::{BadVersion, NoChildrenForEphemerals, NoNode, NodeExists};
    matches!(code, BadVersion | NoChildrenForEphemerals | NoNode | NodeExists)
}

/// `writes` is sorted by restored path, and a create precedes the other writes for its znode.
fn find_create<'w>(writes: &'w [Write], path: &str) -> Option<&'w Write> {
    let first = writes.get(writes.partition_point(|it| it.restored_path() < path))?;
    (*first.path == *path && matches!(first.kind, Kind::Create { .. })).then_some(first)
}
