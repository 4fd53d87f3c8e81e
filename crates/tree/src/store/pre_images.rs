//! Copy-on-write pre-images: the old records of nodes that changed after a view was taken.
//!
//! # Invariants
//! - A node that existed when the view was taken is in one of three states: unchanged in the tree,
//!   saved here, or visited by the view.
//! - A node leaves the first state before anything changes its record.
//! - A slot that was free counts as visited from its first change on, because no link of the view
//!   leads to it.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicU64, Ordering};

use foldhash::fast::FixedState;
use hashbrown::HashMap;

use crate::store::NodeId;
use crate::store::chunk::{Chunk, Node};
use crate::store::record::{self, Record};

/// The size of a slab of saved records, in bytes.
const SLAB: usize = 256 << 10;
/// The alignment of records, which lets a slab number and an offset fit in 32 bits.
const ALIGN: usize = 4;

/// Identifies a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ViewId(pub(crate) u64);

/// The old records that one view still needs.
pub(crate) struct PreImages {
    pub(crate) view: ViewId,
    /// One bit per slot that existed when the view was taken. The view's thread sets bits under the
    /// tree's read lock, and the writer reads them under the write lock, which orders the two.
    visited: Vec<AtomicU64>,
    /// The location of each slot's saved record, or 0 if there is none.
    offsets: Vec<u32>,
    slabs: Vec<Vec<u8>>,
    /// Names and data of large nodes.
    large: HashMap<NodeId, Arc<[u8]>, FixedState>,
}

impl PreImages {
    pub(crate) fn new(view: ViewId, slots: usize, hash_seed: u64) -> PreImages {
        PreImages {
            view,
            visited: (0..slots.div_ceil(64)).map(|_| AtomicU64::new(0)).collect(),
            offsets: vec![0; slots],
            slabs: Vec::new(),
            large: HashMap::with_hasher(FixedState::with_seed(hash_seed)),
        }
    }

    /// Records that the view has visited the node.
    pub(crate) fn mark_visited(&self, id: NodeId) {
        if let Some(word) = self.visited.get(id.0 as usize / 64) {
            word.fetch_or(1 << (id.0 % 64), Ordering::Relaxed);
        }
    }

    fn is_visited(&self, id: NodeId) -> bool {
        let word = self.visited.get(id.0 as usize / 64);
        word.is_none_or(|word| word.load(Ordering::Relaxed) & 1 << (id.0 % 64) != 0)
    }

    /// Saves the node's current record, unless the view has visited it or it is saved already.
    pub(crate) fn save(&mut self, id: NodeId, chunk: &Chunk, slot: usize) {
        let is_needed = self.offsets.get(id.0 as usize) == Some(&0) && !self.is_visited(id);
        if !is_needed {
            return;
        }
        let Some(record) = chunk.record(slot) else { return self.mark_visited(id) };
        let location = self.put(record);
        self.offsets[id.0 as usize] = location;
        if let Some(large) = chunk.large_of(slot) {
            self.large.insert(id, large.clone());
        }
    }

    /// The node's pre-image, if it has changed.
    pub(crate) fn node(&self, id: NodeId) -> Option<Node<'_>> {
        let location = *self.offsets.get(id.0 as usize)?;
        let location = location.checked_sub(1)? as usize;
        let (slab, offset) = (location / (SLAB / ALIGN), location % (SLAB / ALIGN) * ALIGN);
        let record = Record(record::record_at(&self.slabs[slab][offset..]));
        Some(Node::new(record, self.large.get(&id).map(|large| &large[..])))
    }

    /// Copies a record into a slab and returns its location, counted from 1.
    fn put(&mut self, record: &[u8]) -> u32 {
        if self.slabs.last().is_none_or(|slab| slab.len() + record.len() > SLAB) {
            self.slabs.push(Vec::with_capacity(SLAB));
        }
        let number = self.slabs.len() - 1;
        let slab = &mut self.slabs[number];
        let location = number * (SLAB / ALIGN) + slab.len() / ALIGN;
        slab.extend_from_slice(record);
        slab.resize(slab.len().next_multiple_of(ALIGN).min(SLAB), 0);
        u32::try_from(location + 1).expect("pre-images take at most 16 GiB")
    }
}
