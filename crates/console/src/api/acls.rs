//! Gives all znodes of a subtree one ACL, after a preview.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use ops::PathContext;
use rookeeper_client::{Client, ReadError, SetAclError};
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::extent::measure;
use super::{Arguments, Reply, names};
use crate::error::ApiError;
use crate::limits::Limits;

/// The znodes that a preview lists, and the size of their ACLs.
const ROWS_MAX: usize = 500;
const ROW_BYTES_MAX: usize = 1 << 20;

const WRITES_IN_FLIGHT: usize = 32;

#[derive(Default)]
struct Plan {
    /// The znodes with another ACL, and its version. Parents come before their children.
    changes: Vec<(String, i32)>,
    rows: Vec<Value>,
    unchanged: usize,
    fingerprint: String,
}

async fn plan(client: &Client, arguments: &Arguments, limits: &Limits) -> Result<Plan, ApiError> {
    let root = arguments.path("path")?;
    let wanted = arguments.acl()?;
    client.sync(root).await?;
    let extent = measure(client, root, limits).await?;
    if extent.unreadable > 0 {
        let message = format!("{root} has znodes that cannot be listed; nothing was changed");
        return Err(ApiError::new("NoAuth", message));
    }

    let mut paths = extent.paths;
    // `/zookeeper` belongs to the ensemble, and the ACL of its `config` guards `reconfig`.
    paths.retain(|path| root != "/" || path.split('/').nth(1) != Some("zookeeper"));
    names::sort(&mut paths);

    let mut plan = Plan::default();
    let mut hash = Sha1::new();
    let mut row_bytes = 0;
    let reads = stream::iter(&paths).map(async |path| (path, client.acl(path).await));
    let mut reads = reads.buffered(limits.reads_in_flight);
    while let Some((path, read)) = reads.next().await {
        let (acl, stat) = match read {
            Err(ReadError::NoNode) => continue,
            read => read.for_path(path)?,
        };
        if acl == wanted {
            plan.unchanged += 1;
            continue;
        }

        hash.update(format!("{path}\0{:?}\0{}\0", stat.czxid, stat.aversion));
        plan.changes.push((path.clone(), stat.aversion));
        if plan.rows.len() < ROWS_MAX && row_bytes < ROW_BYTES_MAX {
            let acl: Vec<String> = acl.iter().map(inspect::acl::text).collect();
            row_bytes += acl.iter().map(|it| size_of::<Value>() + it.len()).sum::<usize>();
            plan.rows.push(json!({ "path": path, "acl": acl }));
        }
    }

    plan.fingerprint = BASE64.encode(hash.finalize());
    Ok(plan)
}

pub(super) async fn preview(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let Plan { changes, rows, unchanged, fingerprint } = plan(client, arguments, limits).await?;
    let total = changes.len();
    Ok(json!({ "rows": rows, "total": total, "unchanged": unchanged, "fingerprint": fingerprint }))
}

/// Writes the previewed plan. A znode is changed only after its descendants, so after an error the
/// remaining znodes can still be reached.
pub(super) async fn apply(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let Plan { changes, fingerprint, .. } = plan(client, arguments, limits).await?;
    let root = arguments.path("path")?;
    let acl = arguments.acl()?;
    if fingerprint != arguments.text("fingerprint")? {
        let message = format!("{root} changed after the preview; nothing was changed");
        return Err(ApiError::new("BadVersion", message));
    }

    let depth = |path: &str| path.trim_end_matches('/').matches('/').count();
    let levels = changes.chunk_by(|one, next| depth(&one.0) == depth(&next.0));
    let mut changed = 0;
    let mut failure = None;
    for batch in levels.rev().flat_map(|level| level.chunks(WRITES_IN_FLIGHT)) {
        let write = async |(path, version): &(String, i32)| {
            client.set_acl(path, &acl).version(*version).await
        };
        for ((path, _), written) in batch.iter().zip(join_all(batch.iter().map(write)).await) {
            match written {
                Ok(_) => changed += 1,
                Err(SetAclError::NoNode) => {}
                Err(error) => failure = Some((path, ApiError::from(error))),
            }
        }

        if let Some((path, ApiError { kind, message })) = failure {
            let done = format!("{changed} of {} ACLs were changed", changes.len());
            return Err(ApiError::new(kind, format!("{message}: {path}; {done}")));
        }
    }
    Ok(json!({ "znodes": changed }))
}
