//! Copy-on-write pre-images: the old records of nodes that changed after a view was taken.
//!
//! # Invariants
//! - A node that existed when the view was taken is in one of three states: unchanged in the tree,
//!   saved here, or visited by the view.
//! - A node leaves the first state before anything changes its record.
//! - A slot that was free counts as visited from its first change on, because no link of the view
//!   leads to it.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::sync::atomic::AtomicU64;
use core::sync::atomic::Ordering::Relaxed;

use crate::sharded::ShardedMap;
use crate::store::NodeId;
use crate::store::chunk::{Chunk, Node, size_class};
use crate::store::record::Record;

/// The memory of an entry in the table, at its average load.
const ENTRY_BYTES: usize = 64;

/// The size of the reference counts before a large value.
const COUNTS_BYTES: usize = 2 * size_of::<usize>();

/// Identifies a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ViewId(pub(crate) u64);

/// A node as it was when the view was taken.
pub(crate) struct PreImage {
    record: Box<[u8]>,
    large: Option<Arc<[u8]>>,
}

impl PreImage {
    pub(crate) fn node(&self) -> Node<'_> {
        Node::new(Record(&self.record), self.large.as_deref())
    }

    /// The memory that it takes, with a large value that the tree may still share.
    pub(crate) fn bytes(&self) -> usize {
        let large = self.large.as_ref().map_or(0, |it| size_class(COUNTS_BYTES + it.len()));
        ENTRY_BYTES + size_class(self.record.len()) + large
    }
}

/// The old records that one view still needs.
pub(crate) struct PreImages {
    pub(crate) view: ViewId,
    /// One bit per slot that existed when the view was taken, set once its node is saved or
    /// visited. Only the view's thread sets bits under the tree's read lock, and the writer under
    /// the write lock.
    settled: Vec<AtomicU64>,
    saved: ShardedMap<NodeId, PreImage>,
    bytes: usize,
}

impl PreImages {
    pub(crate) fn new(view: ViewId, slots: usize, hash_seed: u64) -> PreImages {
        let settled = (0..slots.div_ceil(64)).map(|_| AtomicU64::new(0)).collect();
        PreImages { view, settled, saved: ShardedMap::new(hash_seed), bytes: 0 }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Sets the slot's bit. Returns false if the view needed nothing from the slot anymore.
    fn settle(&self, id: NodeId) -> bool {
        let Some(word) = self.settled.get(id.0 as usize / 64) else { return false };

        // A load and a store suffice, because the tree's lock lets only one thread set bits at a
        // time.
        let bits = word.load(Relaxed);
        let mask = 1 << (id.0 % 64);
        word.store(bits | mask, Relaxed);
        bits & mask == 0
    }

    /// Saves the node's current record, unless the view has visited it or it is saved already.
    pub(crate) fn save(&mut self, id: NodeId, chunk: &Chunk, slot: usize) {
        if self.settle(id)
            && let Some(record) = chunk.record(slot)
        {
            let pre_image =
                PreImage { record: record.into(), large: chunk.large_of(slot).cloned() };
            self.bytes += pre_image.bytes();
            self.saved.insert(id, pre_image);
        }
    }

    /// Records the view's only visit of a node. Returns its pre-image, if it has changed.
    pub(crate) fn visit(&self, id: NodeId) -> Option<&PreImage> {
        let is_unchanged = self.settle(id);
        if is_unchanged {
            return None;
        }
        Some(self.saved.get(&id).expect("a node is saved before it changes"))
    }

    /// Takes out the pre-image of a visited node.
    pub(crate) fn release(&mut self, id: NodeId) -> Option<PreImage> {
        let pre_image = self.saved.remove(&id)?;
        self.bytes -= pre_image.bytes();
        Some(pre_image)
    }
}
