use std::collections::BTreeMap;

use rookeeper_client::{AccessError, ErrorCode, Node, ReadError, RequestError};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, join};

/// So often it is begun anew when others change it meanwhile; then it is read as it comes.
const ATTEMPTS: usize = 10;

/// All that is at these paths and below them, as of one moment if the servers can tell (since ZooKeeper 3.6, and if it fits into one answer).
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

/// The paths, and in which transaction the children of each changed last.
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

/// What was read, if nothing has come or gone since it was listed.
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
