//! Lists of a session's ephemeral znodes: by prefix, and in steps while the tree changes.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use base::SessionId;

use crate::cursor::PathCursor;
use crate::state::tree::Tree;
use crate::store::{NodeId, Store};

/// Visits a session's ephemeral znodes in order to delete them. Neighbors in memory come together.
#[derive(Debug)]
pub struct EphemeralCursor {
    session: SessionId,
    /// The ids below this one remain.
    end: NodeId,
}

impl EphemeralCursor {
    /// Starts at the session's first ephemeral.
    #[must_use]
    pub fn new(session: SessionId) -> EphemeralCursor {
        EphemeralCursor { session, end: NodeId::NONE }
    }

    /// The path of the next znode that the session still owns.
    pub fn next_path(&mut self, tree: &Tree) -> Option<String> {
        self.end = *tree.ephemerals.get(&self.session)?.range(..self.end).next_back()?;
        Some(tree.store.path(self.end))
    }
}

impl Tree {
    /// The number of ephemeral znodes that the session owns.
    #[must_use]
    pub fn ephemeral_count_of(&self, session: SessionId) -> usize {
        self.ephemerals.get(&session).map_or(0, |owned| owned.len())
    }

    /// The sessions from `start` on that own ephemeral znodes, in the order of their ids.
    pub fn ephemeral_owners_from(
        &self,
        start: Bound<SessionId>,
    ) -> impl Iterator<Item = SessionId> {
        self.ephemerals.range((start, Bound::Unbounded)).map(|(session, _)| *session)
    }

    /// The next slice of the paths of the session's ephemeral znodes.
    pub fn next_ephemerals(&self, session: SessionId, cursor: &mut PathCursor) -> Vec<String> {
        let start = NodeId(cursor.next);
        let ids = self.ephemerals.get(&session).into_iter().flat_map(|ids| ids.range(start..));
        cursor.read(ids.map(|id| id.0), |id| Some(self.store.path(NodeId(id))))
    }

    /// The paths of the session's ephemeral znodes that start with the text `prefix`.
    ///
    /// It searches the znodes under the prefix or the session's ephemerals, whichever are fewer,
    /// and builds only the paths that match.
    pub fn ephemerals_with_prefix(
        &self,
        session: SessionId,
        prefix: &str,
    ) -> impl Iterator<Item = String> + use<'_> {
        let search = self.ephemerals.get(&session).zip(Prefix::resolve(&self.store, prefix));
        let ids = search
            .map(|(owned, prefix)| prefix.walk(owned).unwrap_or_else(|| prefix.filter(owned)));
        ids.into_iter().flatten().map(|id| self.store.path(id))
    }
}

/// A prefix of paths: a node, and the start of the names of its children.
struct Prefix<'a> {
    store: &'a Store,
    parent: NodeId,
    stem: &'a [u8],
}

impl<'a> Prefix<'a> {
    /// Returns `None` if no path can start with the text.
    fn resolve(store: &'a Store, text: &'a str) -> Option<Prefix<'a>> {
        let (parent, stem) = if text.is_empty() { ("", "") } else { text.rsplit_once('/')? };
        // The parent is `/` only for a text such as `//a`, which must not match below the root.
        let parent = store.find(parent).filter(|_| parent != "/")?;
        Some(Prefix { store, parent, stem: stem.as_bytes() })
    }

    fn has_stem(&self, id: NodeId) -> bool {
        self.store.node(id).name_bytes().starts_with(self.stem)
    }

    /// Finds the owned nodes among the matching ones. Gives up once filtering is cheaper.
    fn walk(&self, owned: &BTreeSet<NodeId>) -> Option<Vec<NodeId>> {
        let children = self.store.node(self.parent).links().children as usize;
        let steps = (owned.len() / 4).checked_sub(children)?;

        let tops = self.store.child_ids(self.parent).filter(|id| self.has_stem(*id));
        let mut matching = tops.flat_map(|top| self.store.subtree(top));
        let mut found: Vec<NodeId> = matching.by_ref().take(steps).collect();
        if matching.next().is_some() {
            return None;
        }

        found.retain(|id| owned.contains(id));
        Some(found)
    }

    /// Finds the matching nodes among the owned ones.
    fn filter(&self, owned: &BTreeSet<NodeId>) -> Vec<NodeId> {
        // Neighbors are often siblings, so the last parent's result is kept.
        let mut last_parent = NodeId::ROOT;
        let mut is_covered = false;
        let is_match = |id: &NodeId| {
            let parent = self.store.node(*id).links().parent;
            if parent == self.parent {
                return self.has_stem(*id);
            }

            if last_parent != parent {
                last_parent = parent;
                is_covered = self.covers(parent);
            }
            is_covered
        };

        owned.iter().copied().filter(is_match).collect()
    }

    /// True if the node's path starts with the prefix.
    fn covers(&self, mut id: NodeId) -> bool {
        while id != NodeId::ROOT {
            let parent = self.store.node(id).links().parent;
            if parent == self.parent {
                return self.has_stem(id);
            }
            id = parent;
        }
        false
    }
}
