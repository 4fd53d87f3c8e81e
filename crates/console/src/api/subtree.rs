//! Operations on subtrees, with the code of the shell's `cp`, `mv`, `diff`, `export`, `import` and
//! `deleteall`. Each measures the subtree first, and refuses one that is too large to hold.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use cli::shared::{self, NodeCopy, PathContext, Skipped};
use futures_util::future::join_all;
use rookeeper_client::{Client, ReadError};
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::{Arguments, Reply};
use crate::error::ApiError;

const ZNODES_MAX: usize = 200_000;
const BYTES_MAX: u64 = 16 << 20;
const IN_FLIGHT_MAX: usize = 64;

/// The number of differences that a reply lists.
const DIFFERENCES_MAX: usize = 500;

type Znodes = BTreeMap<String, NodeCopy>;

/// The extent of a subtree.
#[derive(Default)]
struct Extent {
    /// Parents come before their children.
    paths: Vec<String>,
    bytes: u64,
    ephemerals: Vec<String>,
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
                    if children.stat.ephemeral_owner != 0 {
                        extent.ephemerals.push(parent.to_owned());
                    }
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
        "ephemerals": extent.ephemerals.len(),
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
    if arguments.flag("overwrite") {
        check_target_persistent(client, target, &znodes, is_move).await?;
    }
    let versions = shared::source_versions(source, &znodes);
    let mut reply = write(client, target, znodes, arguments).await?;
    if is_move {
        shared::delete_copied(client, source, &versions).await?;
    }
    reply["skipped"] = skipped.count.into();
    Ok(reply)
}

/// Refuses to overwrite an ephemeral znode: the data would be lost when its session ends.
async fn check_target_persistent(
    client: &Client,
    target: &str,
    znodes: &Znodes,
    is_move: bool,
) -> Result<(), ApiError> {
    let extent = match measure(client, target).await {
        Err(error) if error.kind == "NoNode" => return Ok(()),
        extent => extent?,
    };
    let root_length = target.trim_end_matches('/').len();
    let message = match extent.ephemerals.iter().find(|it| znodes.contains_key(&it[root_length..]))
    {
        Some(path) => format!("{path} is ephemeral; nothing was written"),
        None if is_move && extent.unreadable > 0 => {
            format!("{target} has unreadable znodes, which may be ephemeral; nothing was moved")
        }
        None => return Ok(()),
    };
    Err(ApiError::new("Failed", message))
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
    let znodes = parsed
        .map_err(|reason| ApiError::new("Failed", format!("not an export file: {reason}")))?;
    if znodes.len() > ZNODES_MAX {
        return Err(too_large("the file", &format!("{ZNODES_MAX} znodes")));
    }
    Ok(znodes)
}

/// Reads the target of an import, which need not exist. Also returns the number of skipped znodes.
async fn read_target(client: &Client, path: &str) -> Result<(Znodes, usize), ApiError> {
    match read(client, path).await {
        Err(error) if error.kind == "NoNode" => Ok((Znodes::new(), 0)),
        read => read.map(|(znodes, skipped)| (znodes, skipped.count)),
    }
}

/// Hashes the paths and data versions of a subtree.
fn fingerprint(root: &str, znodes: &Znodes) -> String {
    let mut hash = Sha1::new();
    for (path, version) in shared::source_versions(root, znodes) {
        hash.update(format!("{path}\0{version}\0"));
    }
    BASE64.encode(hash.finalize())
}

/// Writes a file. It overwrites only a target that the preview saw in full and that is unchanged.
pub(super) async fn import(client: &Client, arguments: &Arguments) -> Reply {
    let path = arguments.path("path")?;
    if arguments.flag("overwrite") {
        client.sync(path).await?;
        let (existing, skipped) = read_target(client, path).await?;
        if skipped > 0 {
            let message =
                format!("{path} has ephemeral or unreadable znodes; nothing was imported");
            return Err(ApiError::new("Failed", message));
        }
        if fingerprint(path, &existing) != arguments.text("fingerprint")? {
            let message = format!("{path} changed after the preview; nothing was imported");
            return Err(ApiError::new("BadVersion", message));
        }
    }
    write(client, path, parse_file(arguments)?, arguments).await
}

/// Lists what a file would create (`right`) and change (`other`) at `path`.
pub(super) async fn preview_import(client: &Client, arguments: &Arguments) -> Reply {
    let (path, file) = (arguments.path("path")?, parse_file(arguments)?);
    let (existing, skipped) = read_target(client, path).await?;
    let mut differences = shared::differences(&existing, &file);
    differences.retain(|(_, how)| *how != "left");
    let mut reply = describe_differences(&differences, file.len(), skipped);
    reply["existing"] = file.keys().filter(|below| existing.contains_key(*below)).count().into();
    reply["fingerprint"] = fingerprint(path, &existing).into();
    Ok(reply)
}

pub(super) async fn compare(client: &Client, arguments: &Arguments) -> Reply {
    let (left, skipped) = read(client, arguments.path("path")?).await?;
    let (right, right_skipped) = read(client, arguments.path("target")?).await?;
    let differences = shared::differences(&left, &right);
    Ok(describe_differences(&differences, right.len(), skipped.count + right_skipped.count))
}

fn describe_differences(all: &[(&str, &str)], znodes: usize, skipped: usize) -> Value {
    let first = all.iter().take(DIFFERENCES_MAX);
    let first: Vec<_> = first.map(|(path, how)| json!({ "path": path, "is": how })).collect();
    json!({ "differences": first, "total": all.len(), "znodes": znodes, "skipped": skipped })
}
