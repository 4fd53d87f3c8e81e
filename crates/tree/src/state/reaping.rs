//! Finds the container and TTL nodes that are due for deletion.

use alloc::string::String;
use alloc::vec::Vec;

use crate::cursor::PathCursor;
use crate::state::owner::Owner;
use crate::state::tree::Tree;
use crate::store::NodeId;

impl Tree {
    /// The container and TTL nodes that are due for deletion: childless, and unused for long
    /// enough.
    ///
    /// `never_used_ms` is the lifetime of a container that never had a child; 0 means forever.
    pub fn reap_candidates(
        &self,
        wall_ms: i64,
        never_used_ms: i64,
    ) -> impl Iterator<Item = String> {
        let due = move |id: &&NodeId| self.is_due(**id, wall_ms, never_used_ms);
        self.reapable.iter().filter(due).map(|id| self.store.path(*id))
    }

    /// The [`Tree::reap_candidates`] in the next slice of the container and TTL nodes.
    pub fn next_reap_candidates(
        &self,
        cursor: &mut PathCursor,
        wall_ms: i64,
        never_used_ms: i64,
    ) -> Vec<String> {
        let ids = self.reapable.range(NodeId(cursor.next)..).map(|id| id.0);
        cursor.read(ids, |id| {
            self.is_due(NodeId(id), wall_ms, never_used_ms).then(|| self.store.path(NodeId(id)))
        })
    }

    /// True if `reap_candidates` would return `path`.
    #[must_use]
    pub fn is_reap_candidate(&self, path: &str, wall_ms: i64, never_used_ms: i64) -> bool {
        self.store.find(path).is_some_and(|id| self.is_due(id, wall_ms, never_used_ms))
    }

    fn is_due(&self, id: NodeId, wall_ms: i64, never_used_ms: i64) -> bool {
        let node = self.store.node(id);
        if node.links().children > 0 {
            return false;
        }

        let stat = node.stat();
        let idle_ms = wall_ms.saturating_sub(stat.mtime);
        match Owner::read(stat.ephemeral_owner, self.options.types) {
            // A container that has had no child yet may be about to get its first one.
            Owner::Container if stat.cversion <= 0 => never_used_ms > 0 && idle_ms > never_used_ms,
            Owner::Container => true,
            Owner::Ttl(ttl_ms) => idle_ms > ttl_ms,
            Owner::Persistent | Owner::Session(_) => false,
        }
    }
}
