//! Looks up the markers of applications where a walk does not pass: above its root or its chroot,
//! and below its last level.

use command::CommandResult;
use futures_util::future::try_join_all;
use inspect::applications::{Applications, Layout, ancestry, matches_name};
use rookeeper_client::{AccessError, Client, ReadError};

use crate::PathContext;

/// A wider directory is not listed for a marker, because the reply could end the connection.
const LISTED_CHILDREN_MAX: i32 = 10_000;

/// Finds the applications that own the server's path `path`. `top` has no chroot.
pub(super) async fn find_owners(
    top: &Client,
    path: &str,
    found: &mut Applications,
) -> CommandResult {
    top.sync(path).await.for_path(path)?;
    for (root, name) in ancestry(path) {
        find_layouts(top, root, Layout::claiming(root, name).collect(), found).await?;
    }
    Ok(())
}

/// Finds the owners of `paths` that the names of their siblings alone do not reveal.
pub(super) async fn find_nested(
    top: &Client,
    paths: impl Iterator<Item = String>,
    found: &mut Applications,
) -> CommandResult {
    let claims = Vec::from_iter(Layout::nested_claims());
    for path in paths {
        let (root, name) = wire::path::split(&path).unwrap_or_default();
        let layouts = claims.iter().filter(|it| matches_name(name, it.0)).map(|it| it.1);
        find_layouts(top, root, layouts.collect(), found).await?;
    }
    Ok(())
}

/// Records those of `layouts` that the directory `root` has.
async fn find_layouts(
    top: &Client,
    root: &str,
    layouts: Vec<&'static Layout>,
    found: &mut Applications,
) -> CommandResult {
    let verdicts = try_join_all(layouts.iter().map(|it| has_layout(top, root, it))).await?;
    for (layout, is_present) in layouts.into_iter().zip(verdicts) {
        if is_present {
            found.insert(root, layout);
        }
    }
    Ok(())
}

async fn has_layout(top: &Client, root: &str, layout: &Layout) -> CommandResult<bool> {
    for signature in layout.signatures() {
        let markers = try_join_all(signature.map(|it| has_marker(top, root, it))).await?;
        if !markers.contains(&false) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn has_marker(top: &Client, root: &str, marker: &str) -> CommandResult<bool> {
    let mut paths = vec![root.to_owned()];
    for pattern in marker.split('/') {
        let mut below = Vec::new();
        for parent in &paths {
            let names = expand(top, parent, pattern).await?;
            below.extend(names.iter().map(|it| format!("{}/{it}", parent.trim_end_matches('/'))));
        }
        paths = below;
    }

    for path in paths {
        match top.exists(&path).await {
            // Only an existing znode has an ACL.
            Ok(Some(_)) | Err(AccessError::NoAuth) => return Ok(true),
            absent => absent.for_path(&path)?,
        };
    }
    Ok(false)
}

/// The names that `pattern` can stand for in `parent`.
async fn expand(top: &Client, parent: &str, pattern: &str) -> CommandResult<Vec<String>> {
    if !pattern.contains('*') {
        return Ok(vec![pattern.to_owned()]);
    }

    let stat = match top.exists(parent).await {
        Err(AccessError::NoAuth) => None,
        stat => stat.for_path(parent)?,
    };
    if stat.is_none_or(|it| it.num_children > LISTED_CHILDREN_MAX) {
        return Ok(Vec::new());
    }

    let mut names = match top.children(parent).await {
        Err(ReadError::NoNode | ReadError::NoAuth) => Vec::new(),
        children => children.for_path(parent)?.names,
    };
    names.retain(|name| matches_name(name, pattern));
    Ok(names)
}
