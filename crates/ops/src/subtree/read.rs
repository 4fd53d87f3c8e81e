//! Reads a subtree into memory.

use std::time::Duration;

use rookeeper_client::{Client, ErrorCode, Node, ReadError};
use tools::{CommandError, CommandResult};

use super::counters::Counters;
use super::walk::{Subtree, error_of, for_each};
use super::znode::{NodeCopy, Znodes, counter_of, join};
use crate::Progress;
use crate::error::{PathContext, check_path};

/// What [`read_subtree`] left out.
#[derive(Clone)]
pub struct Skipped {
    /// The number of znodes.
    pub count: usize,
    /// How many of them this session may not read. The others are ephemeral or were deleted.
    pub unreadable: usize,
    /// The znodes whose children were all deleted, and whose counter is not kept.
    emptied: Vec<String>,
}

impl Skipped {
    /// An emptied queue looks like any other emptied parent, so only the user can tell whether its
    /// counter matters.
    #[must_use]
    pub fn counter_notice(&self) -> Option<String> {
        let (first, others) = self.emptied.split_first()?;
        let others = match others.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some(format!(
            "sequence numbers restart at 0 in the copy of an emptied parent: {first}{others}; \
             --counters keeps all counters"
        ))
    }
}

/// Reads one znode. Returns `None` if it is ephemeral or was deleted.
pub(super) async fn read_znode(client: &Client, path: &str) -> CommandResult<Option<NodeCopy>> {
    let (node, (acl, _)) = match tokio::try_join!(client.get(path), client.acl(path)) {
        Err(ReadError::NoNode) => return Ok(None),
        read => read.for_path(path)?,
    };
    let Node { data, is_null, stat } = node;
    let (data, counter) = ((!is_null).then_some(data), Some(counter_of(&stat)));
    let copy = NodeCopy { data, acl: Some(acl), version: stat.version, counter };
    Ok((stat.ephemeral_owner == 0).then_some(copy))
}

/// Reads a znode without its children. Also returns the size of its data.
pub async fn read_parent(
    client: &Client,
    path: &str,
    counters: Counters,
) -> CommandResult<(NodeCopy, usize)> {
    let mut copy = read_znode(client, path).await?.ok_or(ReadError::NoNode).for_path(path)?;
    let children = client.children(path).await.for_path(path)?;
    copy.counter = Some(counters.select(copy.counter.unwrap_or(0), &children.names));
    let data_bytes = copy.data.as_ref().map_or(0, Vec::len);
    Ok((copy, data_bytes))
}

/// Reads a subtree, except the znodes that are ephemeral, unreadable or deleted meanwhile.
pub async fn read_subtree(
    client: &Client,
    root: &str,
    counters: Counters,
) -> CommandResult<(Znodes, Skipped)> {
    let subtree = Subtree::load(client, check_path(root)?).await?;
    let mut paths = subtree.readable_paths()?;
    if root == "/" {
        // `/zookeeper` belongs to the ensemble and is not copied.
        paths.retain(|path| !path.starts_with("/zookeeper/") && path != "/zookeeper");
    }
    let count = paths.len();
    let below =
        |path: &str| path[root.trim_end_matches('/').len()..].trim_end_matches('/').to_owned();
    let mut progress = Progress::new("reading", count);
    let copy = for_each(&mut progress, paths, error_of, |path: String| {
        let (client, below) = (client.clone(), below(&path));
        async move { Ok((below, read_znode(&client, &path).await?)) }
    });
    let (mut copies, mut unreadable) = (Znodes::new(), 0);
    for read in copy.await {
        match read {
            Ok((below, copy)) => copies.extend(copy.map(|copy| (below, copy))),
            Err(CommandError { code: Some(ErrorCode::NoAuth), .. }) => unreadable += 1,
            Err(error) => return Err(error),
        }
    }
    let mut emptied = Vec::new();
    for (below, copy) in &mut copies {
        let path = join(root, below);
        let (counter, children) = (copy.counter.unwrap_or(0), subtree.children(&path)?);
        copy.counter = Some(counters.select(counter, children));
        if counters == Counters::Sequential && counter > 0 && children.is_empty() {
            emptied.push(path);
        }
    }
    let skipped = Skipped { count: count - copies.len(), unreadable, emptied };
    Ok((copies, skipped))
}

/// Returns a notice if the ensemble can have TTL znodes. No reply tells them from persistent ones,
/// so a copy can neither keep a TTL nor name the znodes that lose one (C-146).
pub async fn ttl_notice(client: &Client) -> Option<&'static str> {
    // An empty ACL is always rejected, but only after a TTL that the server does not support.
    let probe = client.create("/", b"").acl(&[]).ttl(Duration::from_secs(1)).await;
    let has_no_ttls = probe.is_err_and(|error| error.code() == Some(ErrorCode::Unimplemented));
    (!has_no_ttls).then_some(
        "a copy cannot keep a TTL, because servers do not reveal it; \
         TTL and container znodes, if there are any, become persistent",
    )
}
