//! Consistent reads of subtrees.
//!
//! One multi reads all known znodes. Their metadata shows which have children that were not listed,
//! or not in this state. Those are listed, and the multi is repeated until there are none.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use rookeeper_client::{AccessError, Children, ErrorCode, Node, ReadError, RequestError};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, join};

/// Multis before falling back to reading znodes one by one. Each level of the tree needs one, and
/// so does each concurrent change to a list of children.
const ROUNDS_MAX: usize = 32;

/// Reads `roots` and their descendants. The result is a consistent snapshot if the server is 3.6 or
/// later, it fits in one reply, and concurrent writes allow.
pub(crate) async fn read(
    session: &SessionHandle,
    roots: &[String],
) -> Result<BTreeMap<String, Node>, Error> {
    let nodes = match read_atomically(session, roots).await? {
        Some(nodes) => nodes,
        None => read_one_by_one(session, roots).await?,
    };

    if nodes.is_empty() {
        session.confirm_absence(&roots.join(" ")).await?;
    }
    Ok(nodes)
}

/// Returns `None` if no consistent snapshot is to be had.
async fn read_atomically(
    session: &SessionHandle,
    roots: &[String],
) -> Result<Option<BTreeMap<String, Node>>, Error> {
    let mut listings: BTreeMap<String, Children> = BTreeMap::new();
    for _ in 0..ROUNDS_MAX {
        let Some(nodes) = get_all(session, known_paths(roots, &listings)).await? else { break };

        let is_listed = |path: &String, node: &Node| match listings.get(path) {
            Some(children) => children.stat.pzxid == node.stat.pzxid,
            None => node.stat.num_children == 0,
        };
        let unlisted = nodes.iter().filter(|(path, node)| !is_listed(path, node));
        let unlisted: Vec<String> = unlisted.map(|(path, _)| path.clone()).collect();
        if unlisted.is_empty() {
            return Ok(Some(nodes));
        }

        let lists = try_join_all(unlisted.iter().map(|path| list(session, path))).await?;
        listings.extend(unlisted.into_iter().zip(lists));
    }
    Ok(None)
}

/// Returns the roots, and their descendants according to `listings`.
fn known_paths(roots: &[String], listings: &BTreeMap<String, Children>) -> Vec<String> {
    let mut paths = Vec::new();
    let mut pending = roots.to_vec();
    while let Some(path) = pending.pop() {
        if let Some(children) = listings.get(&path) {
            pending.extend(children.names.iter().map(|name| join(&path, name)));
        }
        paths.push(path);
    }
    paths
}

/// Reads the existing ones of `paths` in one multi. Returns `None` if the server cannot.
async fn get_all(
    session: &SessionHandle,
    paths: Vec<String>,
) -> Result<Option<BTreeMap<String, Node>>, Error> {
    let borrowed: Vec<&str> = paths.iter().map(String::as_str).collect();
    let results = match session.with_retry(|| session.client.get_many(&borrowed)).await {
        Err(AccessError::Failed(
            RequestError::TooLong | RequestError::Refused(ErrorCode::Unimplemented),
        )) => return Ok(None),
        results => results.at(borrowed.last().unwrap_or(&"/"))?,
    };

    let mut nodes = BTreeMap::new();
    for (path, result) in paths.into_iter().zip(results) {
        if result != Err(ReadError::NoNode) {
            let node = result.at(&path)?;
            nodes.insert(path, node);
        }
    }
    Ok(Some(nodes))
}

async fn list(session: &SessionHandle, path: &str) -> Result<Children, Error> {
    match session.with_retry(|| session.client.children(path)).await {
        Err(ReadError::NoNode) => Ok(Children::default()),
        children => children.at(path),
    }
}

async fn read_one_by_one(
    session: &SessionHandle,
    roots: &[String],
) -> Result<BTreeMap<String, Node>, Error> {
    let mut nodes = BTreeMap::new();
    let mut pending = roots.to_vec();
    while let Some(path) = pending.pop() {
        let Some(node) = session.get(&path).await? else { continue };
        if node.stat.num_children > 0 {
            pending.extend(session.children(&path).await?.iter().map(|name| join(&path, name)));
        }
        nodes.insert(path, node);
    }
    Ok(nodes)
}
