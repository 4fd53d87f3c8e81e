//! Measures a subtree, and refuses one that is too large to hold in memory.

use ops::PathContext;
use ops::subtree::{Detail, Entry, Found, Rules, Walk, WalkError};
use rookeeper_client::{Acl, Client, ErrorCode, ReadError, RequestError};

use crate::error::ApiError;
use crate::limits::Limits;

/// The extent of a subtree.
#[derive(Default)]
pub(super) struct Extent {
    /// Parents come before their children.
    pub(super) paths: Vec<String>,
    pub(super) data_bytes: usize,
    /// The size of the paths, and of the ACLs if those were read.
    name_bytes: usize,
    pub(super) ephemerals: usize,
    /// Znodes that this session may not list. Their descendants are not counted.
    pub(super) unreadable: usize,
}

pub(super) async fn measure(
    client: &Client,
    root: &str,
    limits: &Limits,
) -> Result<Extent, ApiError> {
    measure_all(client, &[root], limits).await
}

/// What an error calls some subtrees.
pub(super) fn subject<'a>(roots: &[&'a str]) -> &'a str {
    if let [root] = roots { root } else { "the selection" }
}

/// Measures subtrees that do not overlap.
pub(super) async fn measure_all(
    client: &Client,
    roots: &[&str],
    limits: &Limits,
) -> Result<Extent, ApiError> {
    walk(client, roots, Detail::Stat, limits).await
}

async fn walk(
    client: &Client,
    roots: &[&str],
    detail: Detail,
    limits: &Limits,
) -> Result<Extent, ApiError> {
    for (root, stat) in roots.iter().zip(client.stat_each(roots).await) {
        if stat != Err(ReadError::NoAuth) {
            stat.for_path(root)?;
        }
    }

    let rules = Rules { unsized_replies_max: limits.reads_in_flight, ..Rules::new(detail) };
    let mut walk = Walk::start(client, roots, rules);
    let mut extent = Extent::default();
    let entry_bytes = |it: &Acl<'_>| size_of_val(it) + it.id.scheme().len() + it.id.name().len();
    while let Some(Entry { path, found }) = walk.next().await.map_err(|it| explain(client, it))? {
        if let Found::Znode(znode) = found {
            extent.data_bytes += usize::try_from(znode.stat.data_length).unwrap_or(0);
            extent.ephemerals += usize::from(znode.stat.ephemeral_owner != 0);
            extent.name_bytes +=
                znode.acl.iter().flat_map(|acl| acl.iter()).map(entry_bytes).sum::<usize>();
        } else {
            extent.unreadable += 1;
        }

        extent.name_bytes += path.len();
        extent.paths.push(path);
        let known = usize::try_from(walk.known).unwrap_or(usize::MAX);
        check_size(subject(roots), known, extent.name_bytes, limits)?;
    }
    Ok(extent)
}

fn explain(client: &Client, error: WalkError) -> ApiError {
    if let WalkError::List(path, cause) = &error
        && let Err(too_large) = check_listing(client, path, Some(cause))
    {
        return too_large;
    }
    command::CommandError::from(error).into()
}

/// Fails with the cause if the children of `path` were not listed because of their size.
pub(super) fn check_listing(
    client: &Client,
    path: &str,
    error: Option<&ReadError>,
) -> Result<(), ApiError> {
    let Some(error) = error else { return Ok(()) };
    let subject = format!("the list of children of {path}");
    if *error == RequestError::TooLong.into() {
        let limit = format!("{} bytes, the console's limit", client.response_bytes_max());
        return Err(ApiError::too_large(&subject, &limit));
    }

    match error.code() {
        Some(ErrorCode::MarshallingError) => Err(ApiError::new(
            "TooLarge",
            format!("{subject} is too long for the server's memory limit"),
        )),
        Some(ErrorCode::ThrottledOp | ErrorCode::OperationTimeout) => Err(ApiError::new(
            "Busy",
            format!("the server is overloaded, or lacks the memory for {subject}"),
        )),
        _ => Ok(()),
    }
}

/// Checks that subtrees fit in memory with their data and ACLs.
pub(super) async fn check_content(
    client: &Client,
    roots: &[&str],
    limits: &Limits,
) -> Result<(), ApiError> {
    let extent = walk(client, roots, Detail::Metadata, limits).await?;
    if extent.data_bytes > limits.subtree_data_bytes {
        let limit = format!("{} MiB of data", limits.subtree_data_bytes >> 20);
        return Err(ApiError::too_large(subject(roots), &limit));
    }
    Ok(())
}

/// `name_bytes` is the size of the paths and ACLs.
pub(super) fn check_size(
    subject: &str,
    znodes: usize,
    name_bytes: usize,
    limits: &Limits,
) -> Result<(), ApiError> {
    let limit = if znodes > limits.subtree_znodes {
        format!("{} znodes", limits.subtree_znodes)
    } else if name_bytes > limits.subtree_name_bytes {
        format!("{} MiB of paths and ACLs", limits.subtree_name_bytes >> 20)
    } else {
        return Ok(());
    };
    Err(ApiError::too_large(subject, &limit))
}
