//! One node's children in wire format, kept current as children are created and deleted.
//!
//! A reader builds the [`Names`] once, and they never change. The writer records [`Changes`] beside
//! them: new names go into a buffer that fills from its end, and deleted names become holes. No
//! change moves a name. A list that has used up its allowance is dropped, and a reader rebuilds it.
//!
//! # Invariants
//! - A node's children are the added names and then the original ones, without the holes.
//! - An id among the added names refers to no original child, which was deleted to free that id.
//! - A list is dropped before or with its last original name, so a deleted node has none.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use foldhash::fast::FixedState;
use hashbrown::HashMap;

use crate::store::NodeId;

/// The size of the length before each name.
const LENGTH_BYTES: u32 = 4;

/// A list may grow by half, up to these limits. They bound the allocation and the rehash that one
/// change can cause under the write lock.
const ADDED_BYTES_MAX: usize = 256 << 10;
const ADDED_NAMES_MAX: usize = 14_000;

/// With fewer names per hole, the pieces are too short to copy quickly.
const NAMES_PER_HOLE_MIN: usize = 16;

/// The most memory that an entry takes in a table of offsets or of holes.
const ENTRY_BYTES: usize = 24;

/// The limits on the changes to one list.
struct Allowance {
    added_bytes: usize,
    added_names: usize,
    holes: usize,
}

impl Allowance {
    fn of(bytes: usize, names: usize) -> Allowance {
        Allowance {
            added_bytes: ADDED_BYTES_MAX.min(bytes / 2),
            added_names: ADDED_NAMES_MAX.min(names / 2),
            holes: names / NAMES_PER_HOLE_MIN,
        }
    }
}

/// The most memory that a list of this size takes, with all the changes that it allows.
pub(super) fn footprint(bytes: usize, names: usize) -> usize {
    let Allowance { added_bytes, added_names, holes } = Allowance::of(bytes, names);
    bytes + added_bytes + ENTRY_BYTES * (names + added_names + holes)
}

fn to_offset(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("names and cached lists are shorter than 2 GiB")
}

/// Names, each after its length, and the offset of each child among them.
#[derive(Default)]
pub(super) struct Names {
    bytes: Vec<u8>,
    offsets: HashMap<NodeId, u32, FixedState>,
}

impl Names {
    /// Copies the encoded names of `count` children, whose `ids` are in the same order.
    pub(super) fn new(bytes: &[u8], count: usize, ids: impl Iterator<Item = NodeId>) -> Names {
        let mut offsets = HashMap::with_capacity_and_hasher(count, FixedState::default());
        let mut offset = 0;
        for id in ids {
            offsets.insert(id, offset);
            let length = bytes[offset as usize..].first_chunk().expect("each child has a name");
            offset += LENGTH_BYTES + u32::from_be_bytes(*length);
        }

        Names { bytes: bytes.to_vec(), offsets }
    }

    pub(super) fn len(&self) -> usize {
        self.offsets.len()
    }

    pub(super) fn footprint(&self) -> usize {
        footprint(self.bytes.len(), self.len())
    }

    fn allowance(&self) -> Allowance {
        Allowance::of(self.bytes.len(), self.len())
    }

    /// The current list, in pieces.
    pub(super) fn pieces<'a>(
        &'a self,
        changes: Option<&'a Changes>,
    ) -> impl Iterator<Item = &'a [u8]> + Clone {
        static NO_HOLES: Holes = Holes(BTreeMap::new());

        let added = changes
            .into_iter()
            .flat_map(|changes| changes.added_holes.pieces(&changes.added.bytes));
        let holes = changes.map_or(&NO_HOLES, |changes| &changes.holes);
        added.chain(holes.pieces(&self.bytes))
    }
}

/// The start and the end of each unused range of a buffer. Adjacent ranges are merged, so a queue
/// has one hole, however many of its items were consumed.
#[derive(Default)]
struct Holes(BTreeMap<u32, u32>);

impl Holes {
    fn insert(&mut self, start: u32, end: u32) {
        let end = self.0.remove(&end).unwrap_or(end);
        match self.0.range_mut(..=start).next_back() {
            Some((_, previous_end)) if *previous_end == start => *previous_end = end,
            Some(_) | None => _ = self.0.insert(start, end),
        }
    }

    /// Takes the last `bytes` of the hole at offset 0, and returns their offset.
    fn take_from_first(&mut self, bytes: u32) -> Option<u32> {
        let end = self.0.get_mut(&0)?;
        *end = end.checked_sub(bytes)?;
        Some(*end)
    }

    /// The parts of `bytes` between the holes.
    fn pieces<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = &'a [u8]> + Clone {
        let holes = self.0.iter().map(|(start, end)| (*start as usize, *end as usize));
        holes
            .chain([(bytes.len(), bytes.len())])
            .scan(0, |from, (start, end)| Some(&bytes[core::mem::replace(from, end)..start]))
    }
}

/// What has changed since the original names were cached.
#[derive(Default)]
pub(super) struct Changes {
    added: Names,
    /// The first hole is the free space.
    added_holes: Holes,
    /// The holes in the original names.
    holes: Holes,
    /// The number of original names that are deleted.
    removed: usize,
}

impl Changes {
    /// Adds the newest child. Returns false if the list must be dropped.
    pub(super) fn insert(&mut self, original: &Names, child: NodeId, name: &[u8]) -> bool {
        let allowance = original.allowance();
        if self.added.len() >= allowance.added_names {
            return false;
        }

        if self.added.bytes.is_empty() {
            self.added.bytes = vec![0; allowance.added_bytes];
            self.added_holes.insert(0, to_offset(allowance.added_bytes));
        }
        let length = to_offset(name.len());
        let Some(start) = self.added_holes.take_from_first(LENGTH_BYTES + length) else {
            return false;
        };

        let (prefix, rest) = self.added.bytes[start as usize..].split_at_mut(LENGTH_BYTES as usize);
        prefix.copy_from_slice(&length.to_be_bytes());
        rest[..name.len()].copy_from_slice(name);
        self.added.offsets.insert(child, start);
        true
    }

    /// Removes a child. Returns false if the list must be dropped.
    pub(super) fn remove(&mut self, original: &Names, child: NodeId, name: &[u8]) -> bool {
        // The added names come first, because one may have the id of a deleted original child.
        let (holes, start) = if let Some(start) = self.added.offsets.get(&child) {
            (&mut self.added_holes, *start)
        } else {
            self.removed += 1;
            (&mut self.holes, original.offsets[&child])
        };
        holes.insert(start, start + LENGTH_BYTES + to_offset(name.len()));

        let hole_count = self.holes.0.len() + self.added_holes.0.len();
        self.removed <= original.len() / 2 && hole_count <= original.allowance().holes
    }
}
