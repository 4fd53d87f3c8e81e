//! Reads the znodes of a subtree for a copy.

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, Lifetime, ReadError};

use super::counters::Counters;
use super::sample::PathSample;
use super::walk::{Descent, Detail, Entry, Found, Rules, Walk, Znode};
use super::znode::{NodeCopy, Revision, counter_of};
use super::znodes::{Znodes, ZnodesBuilder};
use crate::error::PathContext;

/// What a copy leaves out.
#[derive(Clone, Default)]
pub struct Skipped {
    /// The number of znodes.
    pub count: usize,
    /// How many of them this session may not read. The others are ephemeral.
    pub unreadable: usize,
    /// The znodes whose children were all deleted, and whose counter is not kept.
    emptied: PathSample,
    /// The container and TTL znodes.
    temporary: PathSample,
    /// True if the server has not told the type of a znode.
    lacks_types: bool,
}

impl Skipped {
    /// Says what the copy loses besides whole znodes. Only a move keeps the types (C-146).
    #[must_use]
    pub fn notices(&self, is_move: bool) -> Vec<String> {
        let Skipped { emptied, temporary, .. } = self;
        let mut notices = Vec::new();

        // An emptied queue looks like any other emptied parent, so only the user can tell whether
        // its counter matters.
        if !emptied.is_empty() {
            notices.push(format!(
                "sequence numbers restart at 0 in the copy of an emptied parent: {emptied}; \
                 --counters keeps all counters"
            ));
        }
        if !temporary.is_empty() && !is_move {
            notices.push(format!("these container or TTL znodes become persistent: {temporary}"));
        }
        if self.lacks_types {
            notices.push(
                "this server does not reveal container and TTL znodes, so any that there are \
                 become persistent"
                    .to_owned(),
            );
        }
        notices
    }
}

/// Reads a subtree one znode at a time, except those that are ephemeral, unreadable or deleted
/// meanwhile.
pub struct SubtreeReader {
    walk: Walk,
    root_len: usize,
    counters: Counters,
    skipped: Skipped,
}

impl SubtreeReader {
    /// Fails if the root does not exist.
    pub async fn open(
        client: &Client,
        root: &str,
        counters: Counters,
    ) -> CommandResult<SubtreeReader> {
        SubtreeReader::open_with(client, root, counters, Rules::new(Detail::PersistentData)).await
    }

    async fn open_with(
        client: &Client,
        root: &str,
        counters: Counters,
        rules: Rules,
    ) -> CommandResult<SubtreeReader> {
        // `/zookeeper` belongs to the ensemble and is not copied.
        let walk = Walk::open(client, root, Rules { skips_reserved: true, ..rules }).await?;
        let root_len = root.trim_end_matches('/').len();
        Ok(SubtreeReader { walk, root_len, counters, skipped: Skipped::default() })
    }

    /// Returns the znode with the next relative path, or `None` at the end.
    pub async fn next(&mut self) -> CommandResult<Option<(String, NodeCopy)>> {
        while let Some((below, copy)) = self.next_or_unreadable().await? {
            if let Some(copy) = copy {
                return Ok(Some((below, copy)));
            }
        }
        Ok(None)
    }

    /// Like [`next`](Self::next), but also returns the path of each unreadable znode.
    pub(super) async fn next_or_unreadable(
        &mut self,
    ) -> CommandResult<Option<(String, Option<NodeCopy>)>> {
        while let Some(Entry { mut path, found }) = self.walk.next().await? {
            let copy = match found {
                Found::Name => continue,
                Found::Znode(znode) if znode.stat.ephemeral_owner != 0 => {
                    self.skipped.count += 1;
                    continue;
                }
                Found::Znode(znode) => Some(self.copy(&path, znode)),
                Found::Unreadable => {
                    self.skipped.count += 1;
                    self.skipped.unreadable += 1;
                    None
                }
            };

            // The root `/` has the empty relative path too.
            let above = if path == "/" { 1 } else { self.root_len };
            path.drain(..above);
            return Ok(Some((path, copy)));
        }
        Ok(None)
    }

    fn copy(&mut self, path: &str, znode: Znode) -> NodeCopy {
        let Znode { stat, acl, lifetime, data, children, lowest_number } = znode;
        let counter = counter_of(&stat);
        if self.counters == Counters::Sequential && counter > 0 && children == 0 && path != "/" {
            self.skipped.emptied.record(path);
        }

        self.skipped.lacks_types |= lifetime.is_none();
        let lifetime = lifetime.filter(|it| *it != Lifetime::Persistent);
        if lifetime.is_some() {
            self.skipped.temporary.record(path);
        }

        NodeCopy {
            data: data.map(Vec::into_boxed_slice),
            acl,
            lifetime: lifetime.map(Box::new),
            revision: Revision::of(&stat),
            counter: self.counters.select(counter, lowest_number),
        }
    }

    /// Returns what was left out.
    #[must_use]
    pub fn finish(self) -> Skipped {
        self.skipped
    }
}

/// Reads a persistent znode without its children. Also returns the size of its data.
pub async fn read_parent(
    client: &Client,
    path: &str,
    counters: Counters,
) -> CommandResult<(NodeCopy, usize)> {
    let descent = if counters == Counters::Sequential { Descent::List } else { Descent::Skip };
    let rules = Rules {
        descend: Box::new(move |_, _| descent),
        shows_progress: false,
        ..Rules::new(Detail::PersistentData)
    };

    let mut reader = SubtreeReader::open_with(client, path, counters, rules).await?;
    let (_, copy) = reader.next_or_unreadable().await?.ok_or(ReadError::NoNode).for_path(path)?;
    let copy = copy.ok_or(ReadError::NoAuth).for_path(path)?;
    let data_bytes = copy.data.as_ref().map_or(0, |data| data.len());
    Ok((copy, data_bytes))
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
