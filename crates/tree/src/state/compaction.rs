//! Defragmentation of the tree's memory.
//!
//! Znodes that were created together share chunks and pages. After some of them are deleted, the
//! others keep those pages resident. Compaction copies them to fresh allocations, which the
//! allocator packs densely. It changes no znode, so it needs no transaction and disturbs no view.

use crate::state::tree::Tree;
use crate::store::chunk::Retired;

/// The progress of one pass over a tree.
#[derive(Debug, Default)]
pub struct Compaction {
    next_chunk: usize,
}

impl Compaction {
    /// Moves about `bytes` of the tree. Returns false once the pass is complete.
    pub fn step(&mut self, tree: &mut Tree, bytes: usize) -> bool {
        let mut retired = Retired::default();
        while retired.bytes < bytes {
            let Some(chunk) = tree.store.chunk_to_relocate(self.next_chunk) else { return false };
            chunk.relocate(&mut retired);
            self.next_chunk += 1;
        }
        true
    }
}
