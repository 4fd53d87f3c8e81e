//! Iteration over a session's ephemeral znodes while the tree changes.

use alloc::string::String;
use alloc::vec::Vec;

use base::SessionId;

use crate::state::tree::Tree;
use crate::store::NodeId;

/// The ephemeral znodes that a session had at one moment, at four bytes each.
#[derive(Debug)]
pub struct EphemeralCursor {
    session: SessionId,
    remaining: Vec<NodeId>,
}

impl EphemeralCursor {
    /// Starts at the ephemerals that the session has now.
    #[must_use]
    pub fn new(tree: &Tree, session: SessionId) -> EphemeralCursor {
        let mut remaining: Vec<NodeId> =
            tree.ephemerals.get(&session).into_iter().flatten().copied().collect();
        // Neighbors in memory are deleted together.
        remaining.sort_unstable_by_key(|id| id.0);
        EphemeralCursor { session, remaining }
    }

    /// The path of the next znode that the session still owns.
    pub fn next_path(&mut self, tree: &Tree) -> Option<String> {
        let owned = tree.ephemerals.get(&self.session)?;
        let id = core::iter::from_fn(|| self.remaining.pop()).find(|id| owned.contains(id))?;
        Some(tree.store.path(id))
    }
}

impl Tree {
    /// The number of ephemeral znodes that the session owns.
    #[must_use]
    pub fn ephemeral_count_of(&self, session: SessionId) -> usize {
        self.ephemerals.get(&session).map_or(0, |owned| owned.len())
    }
}
