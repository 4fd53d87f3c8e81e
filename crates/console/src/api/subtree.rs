//! Operations on subtrees, with the code of the shell's `cp`, `mv`, `diff`, `export`, `import` and
//! `deleteall`. Each measures the subtree first, and refuses one that is too large to hold.

use std::collections::BTreeMap;

use cli::shared::{self, NodeCopy, PathContext, Skipped};
use futures_util::future::join_all;
use rookeeper_client::{Client, ReadError};
use serde_json::{Value, json};

use super::{Arguments, Reply};
use crate::error::ApiError;

const ZNODES_MAX: usize = 200_000;
const BYTES_MAX: u64 = 16 << 20;
const IN_FLIGHT_MAX: usize = 64;

type Znodes = BTreeMap<String, NodeCopy>;

/// The extent of a subtree.
#[derive(Default)]
struct Extent {
    /// Parents come before their children.
    paths: Vec<String>,
    bytes: u64,
    ephemerals: usize,
    /// Znodes that this session may not list. Their descendants are not counted.
    unreadable: usize,
}

async fn measure(client: &Client, root: &str) -> Result<Extent, ApiError> {
    let (mut extent, mut next) = (Extent { paths: vec![root.to_owned()], ..Extent::default() }, 0);
    while next < extent.paths.len() {
        let batch = extent.paths[next..].iter().take(IN_FLIGHT_MAX);
        for listed in join_all(batch.map(|path| client.children(path))).await {
            let parent = extent.paths[next].clone();
            next += 1;
            match listed {
                Err(ReadError::NoNode) if parent != root => {}
                Err(ReadError::NoAuth) => extent.unreadable += 1,
                listed => {
                    let (children, parent) =
                        (listed.for_path(&parent)?, parent.trim_end_matches('/'));
                    extent.bytes += u64::try_from(children.stat.data_length).unwrap_or(0);
                    extent.ephemerals += usize::from(children.stat.ephemeral_owner != 0);
                    extent.paths.extend(children.names.iter().map(|it| format!("{parent}/{it}")));
                }
            }
            if extent.paths.len() > ZNODES_MAX {
                return Err(too_large(root, &format!("{ZNODES_MAX} znodes")));
            }
        }
    }
    Ok(extent)
}

fn too_large(root: &str, limit: &str) -> ApiError {
    ApiError::new("Failed", format!("{root} has more than {limit}; use rookeeper shell for it"))
}

async fn read(client: &Client, root: &str) -> Result<(Znodes, Skipped), ApiError> {
    if measure(client, root).await?.bytes > BYTES_MAX {
        return Err(too_large(root, &format!("{} MiB of data", BYTES_MAX >> 20)));
    }
    Ok(shared::read_subtree(client, root).await?)
}

pub(super) async fn count(client: &Client, arguments: &Arguments) -> Reply {
    let extent = measure(client, arguments.path("path")?).await?;
    Ok(json!({
        "znodes": extent.paths.len(),
        "bytes": extent.bytes,
        "ephemerals": extent.ephemerals,
        "unreadable": extent.unreadable,
    }))
}

/// Deletes a subtree, unless it has more znodes than the user confirmed.
pub(super) async fn delete(client: &Client, arguments: &Arguments) -> Reply {
    let root = check_removable(arguments.path("path")?)?;
    client.sync(root).await?;
    let paths = measure(client, root).await?.paths;
    if paths.len() > arguments.number("znodes")? {
        let message = format!("{root} now has {} znodes; nothing was deleted", paths.len());
        return Err(ApiError::new("BadVersion", message));
    }
    shared::delete_all(client, &paths, shared::DELETE_BATCH).await?;
    Ok(json!({ "znodes": paths.len() }))
}

/// The server refuses to delete these too, but only after their children are gone.
fn check_removable(path: &str) -> Result<&str, ApiError> {
    if ["/", "/zookeeper", "/zookeeper/quota"].contains(&path) {
        return Err(ApiError::invalid(format!("{path} cannot be deleted or moved")));
    }
    Ok(path)
}

/// Copies a subtree. With `isMove`, then deletes the source.
pub(super) async fn copy(client: &Client, arguments: &Arguments) -> Reply {
    let (source, target) = (arguments.path("path")?, arguments.path("target")?);
    let is_move = arguments.flag("isMove");
    shared::check_target_outside(source, target)?;
    if is_move {
        // With `overwrite`, the copy could write into the source, which is deleted afterward.
        shared::check_target_outside(target, check_removable(source)?).map_err(|_| {
            ApiError::invalid(format!("{source} cannot be moved onto its ancestor {target}"))
        })?;
    }
    let (znodes, skipped) = read(client, source).await?;
    if is_move && skipped.count > 0 {
        let message = format!("{source} has ephemeral or unreadable znodes; nothing was moved");
        return Err(ApiError::new("Failed", message));
    }
    let versions = shared::source_versions(source, &znodes);
    let mut reply = write(client, target, znodes, arguments).await?;
    if is_move {
        shared::delete_copied(client, source, &versions).await?;
    }
    reply["skipped"] = skipped.count.into();
    Ok(reply)
}

async fn write(client: &Client, target: &str, znodes: Znodes, arguments: &Arguments) -> Reply {
    let written =
        shared::write_subtree(client, target, znodes, arguments.flag("overwrite")).await?;
    Ok(json!({ "znodes": written.count, "skipped": usize::from(written.root_differs) }))
}

pub(super) async fn export(client: &Client, arguments: &Arguments) -> Reply {
    let (znodes, skipped) = read(client, arguments.path("path")?).await?;
    let mut reply = json!({ "znodes": znodes.len(), "skipped": skipped.count });
    reply["text"] = shared::format_export(&znodes)?.into();
    Ok(reply)
}

fn parse_file(arguments: &Arguments) -> Result<Znodes, ApiError> {
    let parsed = shared::parse_export(&arguments.bytes("file")?.unwrap_or_default());
    parsed.map_err(|reason| ApiError::new("Failed", format!("not an export file: {reason}")))
}

pub(super) async fn import(client: &Client, arguments: &Arguments) -> Reply {
    write(client, arguments.path("path")?, parse_file(arguments)?, arguments).await
}

/// Compares what is at `path`, on the left, with a file.
pub(super) async fn preview_import(client: &Client, arguments: &Arguments) -> Reply {
    let file = parse_file(arguments)?;
    let (existing, skipped) = match read(client, arguments.path("path")?).await {
        Err(error) if error.kind == "NoNode" => (Znodes::new(), 0),
        read => read.map(|(znodes, skipped)| (znodes, skipped.count))?,
    };
    Ok(describe_differences(&existing, &file, skipped))
}

pub(super) async fn compare(client: &Client, arguments: &Arguments) -> Reply {
    let (left, skipped) = read(client, arguments.path("path")?).await?;
    let (right, right_skipped) = read(client, arguments.path("target")?).await?;
    Ok(describe_differences(&left, &right, skipped.count + right_skipped.count))
}

fn describe_differences(left: &Znodes, right: &Znodes, skipped: usize) -> Value {
    let all = shared::differences(left, right).into_iter();
    let all: Vec<_> = all.map(|(path, how)| json!({ "path": path, "is": how })).collect();
    json!({ "differences": all, "znodes": right.len(), "skipped": skipped })
}
