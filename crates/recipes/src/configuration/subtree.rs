//! Consistent reads of subtrees: list the paths, read them in one multi, and check that no list of
//! children changed in between.

use std::collections::BTreeMap;

use rookeeper_client::{AccessError, ErrorCode, Node, ReadError, RequestError};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, join};

/// Attempts at a consistent read before falling back to reading znodes one by one.
const ATTEMPTS: usize = 10;

/// Reads `roots` and their descendants. The result is a consistent snapshot if the server is 3.6 or
/// later, it fits in one reply, and concurrent writes allow.
pub(crate) async fn read(
    session: &SessionHandle,
    roots: &[String],
) -> Result<BTreeMap<String, Node>, Error> {
    for _ in 0..ATTEMPTS {
        let listed = list(session, roots).await?;
        let paths: Vec<&str> = listed.keys().map(String::as_str).collect();
        let nodes = match session.with_retry(|| session.client.get_many(&paths)).await {
            Ok(nodes) => nodes,
            Err(AccessError::Failed(
                RequestError::TooLong | RequestError::Refused(ErrorCode::Unimplemented),
            )) => break,
            Err(error) => return Err(error).at(&roots.join(" ")),
        };
        if let Some(all) = consistent_nodes(&listed, nodes) {
            return Ok(all);
        }
    }
    let mut all = BTreeMap::new();
    for path in list(session, roots).await?.into_keys() {
        if let Some(node) = session.get(&path).await? {
            all.insert(path, node);
        }
    }
    Ok(all)
}

/// Returns every path in the subtrees, with its `pzxid`.
async fn list(session: &SessionHandle, roots: &[String]) -> Result<BTreeMap<String, i64>, Error> {
    let mut listed = BTreeMap::new();
    let mut dirs = roots.to_vec();
    while let Some(dir) = dirs.pop() {
        match session.with_retry(|| session.client.children(&dir)).await {
            Err(ReadError::NoNode) => {}
            children => {
                let children = children.at(&dir)?;
                dirs.extend(children.names.iter().map(|name| join(&dir, name)));
                listed.insert(dir, children.stat.pzxid.0);
            }
        }
    }
    Ok(listed)
}

/// Returns the nodes if no znode was created or deleted since the listing.
fn consistent_nodes(
    listed: &BTreeMap<String, i64>,
    nodes: Vec<Result<Node, ReadError>>,
) -> Option<BTreeMap<String, Node>> {
    let mut all = BTreeMap::new();
    for ((path, changed), node) in listed.iter().zip(nodes) {
        let node = node.ok().filter(|node| node.stat.pzxid.0 == *changed)?;
        all.insert(path.clone(), node);
    }
    Some(all)
}
