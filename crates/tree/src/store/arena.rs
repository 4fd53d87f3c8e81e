//! The chunks of all nodes, and the choice of a slot for a new node.
//!
//! A directory's first children share chunks with any other nodes. Further ones go to chunks that
//! the directory owns, so that a listing or a snapshot finds them together, in whatever order the
//! tree has grown.
//!
//! # Invariants
//! - An owned chunk holds only children of its owner, and is given up with the last of them.
//! - Each free slot is in `shared_slots`, or in a chunk of `open` or of `unused`.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

use super::NodeId;
use super::chunk::{CHUNK, Chunk};
use super::record::Links;
use crate::paged::PagedVec;

/// The children that a directory has before it gets chunks. With fewer, its partly filled chunk
/// would add over 4 bytes to each.
const SHARED_CHILDREN: usize = CHUNK;

/// A directory reserves memory for one future child per this many that it has.
const CHILDREN_PER_RESERVED: usize = 64;

/// The place of a new node.
pub(super) struct Placement {
    pub(super) id: NodeId,
    /// The sibling before which it is linked, so that those of an owned chunk stay adjacent.
    pub(super) next: NodeId,
    /// How many more nodes its chunk should expect.
    pub(super) ahead: usize,
}

pub(super) struct Arena {
    chunks: PagedVec<Chunk>,
    /// The owner of each chunk; [`NodeId::NONE`] if it is shared.
    owners: PagedVec<NodeId>,
    /// The free slots of the shared chunks. The last one is used next.
    shared_slots: Vec<NodeId>,
    /// The owned chunks, by owner and first slot.
    owned: BTreeSet<(NodeId, NodeId)>,
    /// Those of them with a free slot.
    open: BTreeSet<(NodeId, NodeId)>,
    /// The first slots of the chunks that their owners have given up.
    unused: Vec<NodeId>,
}

impl Arena {
    pub(super) fn new() -> Arena {
        Arena {
            chunks: PagedVec::new(),
            owners: PagedVec::new(),
            shared_slots: Vec::new(),
            owned: BTreeSet::new(),
            open: BTreeSet::new(),
            unused: Vec::new(),
        }
    }

    /// The number of chunks.
    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    /// True if the node's chunk holds only siblings.
    pub(super) fn is_owned(&self, id: NodeId) -> bool {
        self.owners[id.chunk()] != NodeId::NONE
    }

    /// The chunks of a directory, in no order.
    pub(super) fn owned_by(&self, owner: NodeId) -> impl Iterator<Item = &Chunk> {
        self.owned.range((owner, NodeId(0))..(owner, NodeId::NONE)).map(|(_, id)| &self[id.chunk()])
    }

    /// Takes a slot for a child of the node `parent` with these links. The caller must fill it.
    pub(super) fn place(&mut self, parent: NodeId, links: Links) -> Placement {
        let children = links.children as usize;
        let first = links.first_child;
        if children < SHARED_CHILDREN {
            return Placement { id: self.take_shared_slot(), next: first, ahead: CHUNK };
        }

        let ahead = children / CHILDREN_PER_RESERVED;
        let has_room = self.is_owned(first) && self[first.chunk()].free_slots().next().is_some();
        let neighbor = if has_room { Some(first) } else { self.child_beside_gap(parent) };
        let Some(next) = neighbor else {
            let id = self.take_chunk(parent);
            self.owned.insert((parent, id));
            self.open.insert((parent, id));
            return Placement { id, next: first, ahead };
        };

        let mut free = self.chunks[next.chunk()].free_slots();
        let id = next.with_slot(free.next().expect("an open chunk has a free slot"));
        if free.next().is_none() {
            self.open.remove(&(parent, id.with_slot(0)));
        }
        Placement { id, next, ahead }
    }

    /// A child in one of the directory's chunks that has a free slot.
    fn child_beside_gap(&self, parent: NodeId) -> Option<NodeId> {
        let (_, start) = self.open.range((parent, NodeId(0))..(parent, NodeId::NONE)).next()?;
        Some(start.with_slot(self[start.chunk()].used_slots().next_back()?))
    }

    /// Takes back the slot of a node that has been removed from its chunk.
    pub(super) fn release(&mut self, id: NodeId) {
        let owner = self.owners[id.chunk()];
        let chunk = &mut self.chunks[id.chunk()];

        if owner == NodeId::NONE {
            self.shared_slots.push(id);
        } else if chunk.is_empty() {
            self.open.remove(&(owner, id.with_slot(0)));
            self.owned.remove(&(owner, id.with_slot(0)));
            self.unused.push(id.with_slot(0));
        } else if chunk.free_slots().count() == 1 {
            self.open.insert((owner, id.with_slot(0)));
        } else {
            // No other directory can use this room.
            chunk.shrink();
        }
    }

    fn take_shared_slot(&mut self) -> NodeId {
        if let Some(id) = self.shared_slots.pop() {
            return id;
        }

        let start = self.take_chunk(NodeId::NONE);
        self.shared_slots.extend((1..CHUNK).rev().map(|slot| start.with_slot(slot)));
        start
    }

    /// Returns the first slot of an empty chunk.
    fn take_chunk(&mut self, owner: NodeId) -> NodeId {
        let start = self.unused.pop().unwrap_or_else(|| {
            self.chunks.push(Chunk::new());
            self.owners.push(owner);
            NodeId::at(self.chunks.len() - 1, 0)
        });

        debug_assert!(self[start.chunk()].is_empty(), "only an empty chunk changes its owner");
        self.owners[start.chunk()] = owner;
        start
    }
}

impl Index<usize> for Arena {
    type Output = Chunk;

    #[inline(always)]
    fn index(&self, number: usize) -> &Chunk {
        &self.chunks[number]
    }
}

impl IndexMut<usize> for Arena {
    #[inline(always)]
    fn index_mut(&mut self, number: usize) -> &mut Chunk {
        &mut self.chunks[number]
    }
}
