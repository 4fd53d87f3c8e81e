//! Measures a subtree, and refuses one that is too large to hold in memory.

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use ops::PathContext;
use rookeeper_client::{Acl, Client, ErrorCode, ReadError, RequestError};

use crate::error::ApiError;
use crate::limits::Limits;

/// The extent of a subtree.
#[derive(Default)]
pub(super) struct Extent {
    /// Parents come before their children.
    pub(super) paths: Vec<String>,
    pub(super) data_bytes: usize,
    path_bytes: usize,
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
    let root = subject(roots);
    let paths = roots.iter().map(|it| (*it).to_owned()).collect();
    let mut extent = Extent { paths, ..Extent::default() };

    let mut next = 0;
    while next < extent.paths.len() {
        let batch = extent.paths[next..].iter().take(limits.reads_in_flight);
        for listed in join_all(batch.map(|path| client.children(path))).await {
            let parent = extent.paths[next].clone();
            next += 1;
            check_listing(client, &parent, listed.as_ref().err())?;
            let children = match listed {
                Err(ReadError::NoNode) if next > roots.len() => continue,
                Err(ReadError::NoAuth) => {
                    extent.unreadable += 1;
                    continue;
                }
                listed => listed.for_path(&parent)?,
            };

            let names = children.names.iter();
            let parent = parent.trim_end_matches('/');
            extent.data_bytes += usize::try_from(children.stat.data_length).unwrap_or(0);
            extent.ephemerals += usize::from(children.stat.ephemeral_owner != 0);
            extent.path_bytes += names.clone().map(|it| parent.len() + 1 + it.len()).sum::<usize>();
            check_size(root, extent.paths.len() + names.len(), extent.path_bytes, limits)?;
            extent.paths.extend(names.map(|name| format!("{parent}/{name}")));
        }
    }
    Ok(extent)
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
    let Extent { paths, data_bytes, path_bytes, .. } = measure_all(client, roots, limits).await?;
    let root = subject(roots);
    if data_bytes > limits.subtree_data_bytes {
        let limit = format!("{} MiB of data", limits.subtree_data_bytes >> 20);
        return Err(ApiError::too_large(root, &limit));
    }

    let size = |it: &Acl<'_>| size_of_val(it) + it.id.scheme().len() + it.id.name().len();
    let mut acls = stream::iter(&paths).map(|it| client.acl(it)).buffered(limits.reads_in_flight);
    let mut name_bytes = path_bytes;
    while let Some(read) = acls.next().await {
        match read {
            Err(ReadError::NoNode | ReadError::NoAuth) => {}
            read => name_bytes += read?.0.iter().map(size).sum::<usize>(),
        }
        check_size(root, paths.len(), name_bytes, limits)?;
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
