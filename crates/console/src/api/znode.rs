//! Reads and writes one znode. Every change is conditional on the version that the user saw.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ops::{PathContext, stat_json};
use rookeeper_client::{Client, CreateError, ErrorCode, ReadError, SetError};
use serde_json::json;

use super::{Arguments, Reply};
use crate::error::ApiError;

/// Returns the stat, the ACL and the data. ADMIN permission alone shows the first two.
pub(super) async fn get(client: &Client, arguments: &Arguments) -> Reply {
    let path = arguments.path("path")?;
    let (node, acl) = tokio::join!(client.get(path), client.acl(path));
    let (acl, stat) = acl?;
    let node = match node {
        Err(ReadError::NoAuth) => None,
        node => Some(node?),
    };

    // Each version is the one that was read with its value.
    let mut shown = node.as_ref().map_or(stat, |node| node.stat);
    shown.aversion = stat.aversion;
    Ok(json!({
        "stat": stat_json(&shown),
        "acl": acl.iter().map(inspect::acl::text).collect::<Vec<_>>(),
        "isReadable": node.is_some(),
        "data": node.filter(|node| !node.is_null).map(|node| BASE64.encode(node.data)),
    }))
}

pub(super) async fn set(client: &Client, arguments: &Arguments) -> Reply {
    let path = arguments.path("path")?;
    let data = arguments.bytes("data")?;
    check_same_znode(client, path, arguments).await?;
    let set = client.set(path, data.as_deref().unwrap_or_default());
    let set = if data.is_none() { set.without_data() } else { set };
    Ok(json!({ "stat": stat_json(&set.version(arguments.number("version")?).await?) }))
}

pub(super) async fn set_acl(client: &Client, arguments: &Arguments) -> Reply {
    let path = arguments.path("path")?;
    let acl = arguments.acl()?;
    check_same_znode(client, path, arguments).await?;
    let stat = client.set_acl(path, &acl).version(arguments.number("version")?).await?;
    Ok(json!({ "stat": stat_json(&stat) }))
}

/// A znode that was deleted and created again can have the expected version, so the request also
/// names the zxid of the creation.
async fn check_same_znode(
    client: &Client,
    path: &str,
    arguments: &Arguments,
) -> Result<(), ApiError> {
    client.sync(path).await?;
    let (_, stat) = client.acl(path).await?;
    if stat_json(&stat)["cZxid"] != arguments.text("cZxid")? {
        return Err(SetError::BadVersion.into());
    }
    Ok(())
}

/// Creates a znode and its missing ancestors, which are persistent and have the same ACL.
pub(super) async fn create(client: &Client, arguments: &Arguments) -> Reply {
    let path = arguments.text("path")?;
    let data = arguments.bytes("data")?;
    let acl = arguments.acl()?;
    let mode = arguments.text("mode")?;
    let is_sequential = arguments.flag("isSequential");

    let create = || {
        let create = client.create(path, data.as_deref().unwrap_or_default()).acl(&acl);
        let create = if data.is_none() { create.without_data() } else { create };
        let create = if is_sequential { create.sequential() } else { create };
        match mode {
            "persistent" => Ok(create),
            "ephemeral" => Ok(create.ephemeral()),
            "container" if !is_sequential => Ok(create.container()),
            "container" => Err(ApiError::invalid("a container cannot be sequential")),
            "ttl" => Ok(create.ttl(Duration::from_millis(arguments.number("ttlMs")?))),
            _ => Err(ApiError::invalid("mode must be persistent, ephemeral, container or ttl")),
        }
    };

    let mut created = create()?.await;
    if created == Err(CreateError::NoNode) {
        for (end, _) in path.match_indices('/').skip(1) {
            match client.create(&path[..end], b"").acl(&acl).await {
                // An existing ancestor's parent may deny CREATE. The last create reports the rest.
                Err(CreateError::NodeExists | CreateError::NoAuth) => {}
                parent => parent.for_path(&path[..end]).map(drop)?,
            }
        }
        created = create()?.await;
    }

    match created {
        Err(CreateError::NoNode) => Err(CreateError::NoAuth.into()),
        Err(error) if mode == "ttl" && error.code() == Some(ErrorCode::Unimplemented) => {
            Err(ApiError::new(
                "Failed",
                "TTL znodes need extendedTypesEnabled=true on the servers, and ZooKeeper 3.5.4",
            ))
        }
        Err(error) if error.code() == Some(ErrorCode::Unimplemented) => {
            Err(ApiError::new("Failed", "a container needs ZooKeeper 3.5 or later"))
        }
        created => Ok(json!({ "path": created?.path })),
    }
}
