//! Creates missing znodes while an application creates and deletes some of the same paths.
//!
//! A znode that another client creates first keeps that client's data and ACL.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::{Client, ErrorCode};

use super::apply::{IN_FLIGHT_MAX, send};
use super::past::PastZnodes;
use super::present::Present;
use super::write::{Kind, Write};
use super::{Plan, ancestors};

/// How often a znode is created whose parent keeps coming and going.
const ATTEMPTS: usize = 100;

/// What other clients have done during the undo.
#[derive(Default)]
pub(super) struct Preempted {
    /// The znodes that they have created first.
    pub(super) paths: HashSet<Arc<str>>,
    /// True once a conflict has made the undo send the writes of a multi one by one.
    pub(super) has_split_a_batch: bool,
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

        match send(client, &batch).await {
            Err(error) if may_be_conflict(&error) => preempted.has_split_a_batch = true,
            sent => return sent,
        }

        // Beside a busy application, a repeated multi could fail forever.
        for writes in batch.chunks(IN_FLIGHT_MAX) {
            let results = join_all(writes.chunks(1).map(|it| send(client, it))).await;
            for (write, mut result) in writes.iter().zip(results) {
                let is_create = matches!(write.kind, Kind::Create { .. });
                if is_create && result.as_ref().is_err_and(|it| it.code == Some(ErrorCode::NoNode))
                {
                    result = self.create_with_ancestors(client, write, preempted).await;
                }
                preempted.accept(write, result)?;
            }
        }
        Ok(())
    }

    /// An application may delete an empty parent at once, so both are created in one multi.
    async fn create_with_ancestors(
        &self,
        client: &Client,
        write: &Write,
        preempted: &mut Preempted,
    ) -> CommandResult {
        for _ in 1..ATTEMPTS {
            let mut batch = self.missing_ancestors(client, &write.path).await;
            let has_ancestors = !batch.is_empty();
            batch.push(write);

            // Large znodes take an attempt each.
            let bytes: usize = batch.iter().map(|it| self.capacity.size_of(it)).sum();
            let is_last = !has_ancestors || bytes <= self.capacity.bytes;
            if !is_last {
                batch.truncate(1);
            }

            match send(client, &batch).await {
                Err(error) if error.code == Some(ErrorCode::NoNode) => continue,
                Err(error) if error.code == Some(ErrorCode::NodeExists) && has_ancestors => {
                    continue;
                }
                sent => sent?,
            }

            // These are the undo's own znodes after all, and need their final ACLs.
            for created in batch {
                preempted.paths.remove(&created.path);
            }
            if is_last {
                return Ok(());
            }
        }
        send(client, &[write]).await
    }

    /// The creates of the ancestors that do not exist, highest first.
    async fn missing_ancestors(&self, client: &Client, path: &str) -> Vec<&Write> {
        let mut creates = Vec::new();
        for ancestor in ancestors(path) {
            // The write reports any error that matters.
            if !matches!(client.exists(ancestor).await, Ok(None)) {
                break;
            }
            let spare = find_create(&self.spare_parents, ancestor);
            creates.extend(spare.or_else(|| find_create(&self.writes, ancestor)));
        }
        creates.reverse();
        creates
    }
}

impl Preempted {
    /// Returns the error of a write, unless another client has made that write needless.
    fn accept(&mut self, write: &Write, result: CommandResult) -> CommandResult {
        let Err(error) = result else { return Ok(()) };
        match (&write.kind, error.code) {
            (Kind::Create { .. }, Some(ErrorCode::NodeExists)) => {
                self.paths.insert(Arc::clone(&write.path));
                Ok(())
            }
            // The restored znode has been deleted, replaced or set already.
            (Kind::Counter { .. } | Kind::Set { .. }, _) if may_be_conflict(&error) => Ok(()),
            _ => Err(error),
        }
    }
}

fn may_be_conflict(error: &CommandError) -> bool {
    use ErrorCode::{BadVersion, NoChildrenForEphemerals, NoNode, NodeExists};
    matches!(error.code, Some(BadVersion | NoChildrenForEphemerals | NoNode | NodeExists))
}

/// `writes` is sorted by restored path, and a create precedes the other writes for its znode.
fn find_create<'w>(writes: &'w [Write], path: &str) -> Option<&'w Write> {
    let first = writes.get(writes.partition_point(|it| it.restored_path() < path))?;
    (*first.path == *path && matches!(first.kind, Kind::Create { .. })).then_some(first)
}
