//! A cache of recently requested child lists, in wire format.
//!
//! Many clients typically list a large parent after each change. The first request walks the
//! children, with a cache miss for each, and the others copy its result. A change does not drop the
//! list, but is recorded beside it: readers walk the new children and skip the deleted ones.
//!
//! # Invariants
//! - A node's children, newest first, are the added ones and then the cached ones outside the holes.
//! - Readers insert concurrently, but only the writer changes children, with exclusive access to
//!   the tree. An empty slot has no changes.
//! - A list is dropped before or with its last name, so a deleted node has none.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use core::ops::RangeInclusive;
use core::sync::atomic::{AtomicUsize, Ordering};

use once_cell::race::OnceBox;

use crate::store::NodeId;

/// The maximum number of cached lists.
const ENTRIES_MAX: usize = 8;

/// The sizes that are cached, in bytes. Shorter lists are cheap to encode, and few clients accept
/// longer ones.
const CACHED_BYTES: RangeInclusive<usize> = 16 << 10..=4 << 20;

/// A list is dropped once more than this fraction of it has changed.
const CHANGES_DIVISOR: usize = 16;

/// After so many lists have found no free slot, the next change empties the cache.
const REFUSALS_MAX: usize = 4 * ENTRIES_MAX;

struct ChildList {
    parent: NodeId,
    /// The names, each after its length.
    names: Vec<u8>,
    /// Each child with its offset in `names`, sorted by id.
    offsets: Vec<(NodeId, u32)>,
}

/// The end of the name whose length is at `offset`.
fn end_of_name(names: &[u8], offset: u32) -> u32 {
    let length = names[offset as usize..].first_chunk().expect("each child has a name");
    offset + 4 + u32::from_be_bytes(*length)
}

/// What has changed since a list was cached.
#[derive(Default)]
struct Changes {
    /// The number of children that are newer than the list.
    added: usize,
    /// The start and the end of each deleted name.
    holes: BTreeMap<u32, u32>,
}

#[derive(Default)]
pub(crate) struct ChildListCache {
    slots: [OnceBox<ChildList>; ENTRIES_MAX],
    changes: [Changes; ENTRIES_MAX],
    /// Insertions that failed because all slots were occupied.
    refusals: AtomicUsize,
}

impl ChildListCache {
    /// The number of a node's newest children that are not cached, and the encoded names of the
    /// others, in pieces.
    pub(crate) fn find(&self, parent: NodeId) -> Option<(usize, impl Iterator<Item = &[u8]>)> {
        let (list, changes) =
            self.slots.iter().zip(&self.changes).find_map(|(slot, changes)| {
                slot.get().filter(|list| list.parent == parent).map(|list| (list, changes))
            })?;
        let starts = [0].into_iter().chain(changes.holes.values().map(|end| *end as usize));
        let ends = changes.holes.keys().map(|start| *start as usize).chain([list.names.len()]);
        Some((changes.added, starts.zip(ends).map(|(start, end)| &list.names[start..end])))
    }

    /// Caches the encoded names of these children, if their size qualifies and a slot is free.
    pub(crate) fn insert(&self, parent: NodeId, names: &[u8], ids: impl Iterator<Item = NodeId>) {
        if !CACHED_BYTES.contains(&names.len()) {
            return;
        }
        let Some(slot) = self.slots.iter().find(|slot| slot.get().is_none()) else {
            self.refusals.fetch_add(1, Ordering::Relaxed);
            return;
        };
        let (mut offsets, mut offset) = (Vec::new(), 0);
        for id in ids {
            offsets.push((id, offset));
            offset = end_of_name(names, offset);
        }
        offsets.sort_unstable_by_key(|(id, _)| *id);
        offsets.shrink_to_fit();
        // Another reader may have taken the slot, most likely for the same list.
        let _ = slot.set(Box::new(ChildList { parent, names: names.to_vec(), offsets }));
    }

    /// Records that a node has a new child.
    pub(crate) fn record_insertion(&mut self, parent: NodeId) {
        self.update(parent, |_, changes| changes.added += 1);
    }

    /// Records that a node has lost a child.
    pub(crate) fn record_removal(&mut self, parent: NodeId, child: NodeId) {
        self.update(parent, |list, changes| {
            let place = list.offsets.binary_search_by_key(&child, |(id, _)| *id).ok();
            // If the id has a hole already, a newer child has reused it.
            match place.map(|at| list.offsets[at].1).filter(|it| !changes.holes.contains_key(it)) {
                Some(start) => _ = changes.holes.insert(start, end_of_name(&list.names, start)),
                None => changes.added -= 1,
            }
        });
    }

    fn update(&mut self, parent: NodeId, record: impl Fn(&ChildList, &mut Changes)) {
        if *self.refusals.get_mut() >= REFUSALS_MAX {
            // Evict everything. The lists still in demand will be cached again soon.
            *self = ChildListCache::default();
        }
        for (slot, changes) in self.slots.iter_mut().zip(&mut self.changes) {
            let Some(list) = slot.get().filter(|list| list.parent == parent) else { continue };
            record(list, changes);
            if changes.added + changes.holes.len() > list.offsets.len() / CHANGES_DIVISOR {
                (*slot, *changes) = Default::default();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn insert(cache: &ChildListCache, parent: u32, children: u32) {
        let names = b"\0\0\0\x04name".repeat(children as usize);
        cache.insert(NodeId(parent), &names, (0..children).map(NodeId));
    }

    /// The children to walk, and the bytes to copy.
    fn work(cache: &ChildListCache, parent: u32) -> Option<(usize, usize)> {
        cache.find(NodeId(parent)).map(|(added, rest)| (added, rest.map(<[u8]>::len).sum()))
    }

    #[test]
    fn long_list_is_cached_until_much_of_it_has_changed() {
        let mut cache = ChildListCache::default();
        insert(&cache, 1, 3200);
        insert(&cache, 2, 100);
        for child in 0..100 {
            cache.record_insertion(NodeId(1));
            cache.record_removal(NodeId(1), NodeId(child));
        }
        assert_eq!((work(&cache, 1), work(&cache, 2)), (Some((100, 3100 * 8)), None));
        cache.record_insertion(NodeId(1));
        assert_eq!(work(&cache, 1), None);
    }

    #[test]
    fn full_cache_makes_room_for_a_list_in_demand() {
        let mut cache = ChildListCache::default();
        let count = u32::try_from(ENTRIES_MAX).unwrap();
        (0..count).for_each(|parent| insert(&cache, parent, 3200));
        (0..REFUSALS_MAX).for_each(|_| insert(&cache, count, 3200));
        assert_eq!(work(&cache, count), None);
        cache.record_insertion(NodeId(count));
        insert(&cache, count, 3200);
        assert!(work(&cache, count).is_some() && work(&cache, 0).is_none());
    }
}
