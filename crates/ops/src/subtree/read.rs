//! Reads the znodes of a subtree for a copy.

use std::time::Duration;

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, ErrorCode, Node, ReadError};

use super::counters::Counters;
use super::stream::SubtreeStream;
use super::znode::{NodeCopy, counter_of};
use super::znodes::{Znodes, ZnodesBuilder};
use crate::error::{PathContext, check_path};

/// What [`read_subtree`] left out.
#[derive(Clone, Default)]
pub struct Skipped {
    /// The number of znodes.
    pub count: usize,
    /// How many of them this session may not read. The others are ephemeral or were deleted.
    pub unreadable: usize,
    /// The first znode whose children were all deleted and whose counter is not kept, and the
    /// number of such znodes.
    emptied: Option<(String, usize)>,
}

impl Skipped {
    /// An emptied queue looks like any other emptied parent, so only the user can tell whether its
    /// counter matters.
    #[must_use]
    pub fn counter_notice(&self) -> Option<String> {
        let (first, count) = self.emptied.as_ref()?;
        let others = match count - 1 {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some(format!(
            "sequence numbers restart at 0 in the copy of an emptied parent: {first}{others}; \
             --counters keeps all counters"
        ))
    }
}

/// Reads one znode, and whether it has children. Returns `None` if it is ephemeral or was deleted.
pub(super) async fn read_znode(
    client: &Client,
    path: &str,
) -> CommandResult<Option<(NodeCopy, bool)>> {
    let (node, (acl, _)) = match tokio::try_join!(client.get(path), client.acl(path)) {
        Err(ReadError::NoNode) => return Ok(None),
        read => read.for_path(path)?,
    };

    let Node { data, is_null, stat } = node;
    let copy = NodeCopy {
        data: (!is_null).then(|| data.into()),
        acl: Some(acl.into()),
        version: stat.version,
        counter: Some(counter_of(&stat)),
    };
    Ok((stat.ephemeral_owner == 0).then_some((copy, stat.num_children > 0)))
}

/// Reads a znode without its children. Also returns the size of its data.
pub async fn read_parent(
    client: &Client,
    path: &str,
    counters: Counters,
) -> CommandResult<(NodeCopy, usize)> {
    let (mut copy, _) = read_znode(client, path).await?.ok_or(ReadError::NoNode).for_path(path)?;
    let children = client.children(path).await.for_path(path)?;
    copy.counter = counters.select(copy.counter.unwrap_or(0), &children.names);
    let data_bytes = copy.data.as_ref().map_or(0, |data| data.len());
    Ok((copy, data_bytes))
}

/// What a copy finds at a path.
enum Found {
    Znode {
        copy: NodeCopy,
        is_emptied: bool,
    },
    /// An ephemeral znode, or none anymore.
    Nothing,
    Unreadable,
}

async fn find(
    client: &Client,
    path: &str,
    counters: Counters,
) -> CommandResult<(Found, Vec<String>)> {
    let Some((mut copy, has_children)) = read_znode(client, path).await? else {
        return Ok((Found::Nothing, Vec::new()));
    };

    let mut counter = copy.counter.unwrap_or(0);
    let mut names = Vec::new();
    if has_children {
        let children = match client.children(path).await {
            Err(ReadError::NoNode) => return Ok((Found::Nothing, names)),
            children => children.for_path(path)?,
        };
        // The counter must cover the children that were created since the first read.
        counter = counter_of(&children.stat);
        names = children.names;
    }

    copy.counter = counters.select(counter, &names);
    let is_emptied = counters == Counters::Sequential && counter > 0 && names.is_empty();

    // `/zookeeper` belongs to the ensemble and is not copied.
    names.retain(|name| path != "/" || name != "zookeeper");
    Ok((Found::Znode { copy, is_emptied }, names))
}

/// Reads a subtree one znode at a time, except those that are ephemeral, unreadable or deleted
/// meanwhile.
pub struct SubtreeReader {
    stream: SubtreeStream<Found>,
    root_len: usize,
    skipped: Skipped,
}

impl SubtreeReader {
    /// Fails if the root does not exist.
    pub async fn open(
        client: &Client,
        root: &str,
        counters: Counters,
    ) -> CommandResult<SubtreeReader> {
        let read = move |client: Client, path: String| async move {
            match find(&client, &path, counters).await {
                Err(CommandError { code: Some(ErrorCode::NoAuth), .. }) => {
                    Ok((Found::Unreadable, Vec::new()))
                }
                found => found,
            }
        };
        let bytes_of = |found: &Found| match found {
            Found::Znode { copy, .. } => copy.data.as_ref().map_or(0, |data| data.len()),
            Found::Nothing | Found::Unreadable => 0,
        };

        let stream = SubtreeStream::open(client, check_path(root)?, bytes_of, read).await?;
        Ok(SubtreeReader {
            stream,
            root_len: root.trim_end_matches('/').len(),
            skipped: Skipped::default(),
        })
    }

    /// Returns the znode with the next relative path, or `None` at the end.
    pub async fn next(&mut self) -> CommandResult<Option<(String, NodeCopy)>> {
        while let Some((path, found)) = self.stream.next().await? {
            if let Found::Znode { copy, is_emptied } = found {
                let below = path[self.root_len..].trim_end_matches('/').to_owned();
                if is_emptied {
                    self.skipped.emptied.get_or_insert((path, 0)).1 += 1;
                }
                return Ok(Some((below, copy)));
            }

            self.skipped.count += 1;
            self.skipped.unreadable += usize::from(matches!(found, Found::Unreadable));
        }
        Ok(None)
    }

    /// Returns what was left out.
    #[must_use]
    pub fn finish(self) -> Skipped {
        self.skipped
    }
}

/// Reads all that a [`SubtreeReader`] returns into memory.
pub async fn read_subtree(
    client: &Client,
    root: &str,
    counters: Counters,
) -> CommandResult<(Znodes, Skipped)> {
    let mut reader = SubtreeReader::open(client, root, counters).await?;
    let mut copies = ZnodesBuilder::default();
    while let Some((below, copy)) = reader.next().await? {
        copies.push(&below, copy);
    }

    let znodes = copies.finish().map_err(|duplicate| {
        CommandError::new(format!("the server has listed {} twice in {root}", duplicate.path))
    })?;
    Ok((znodes, reader.finish()))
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
