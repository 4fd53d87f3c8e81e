//! A cache of recently requested child lists, in wire format.
//!
//! Many clients typically list a large parent after each change. The first request walks the
//! children, with a cache miss for each, and the others copy its result.
//!
//! # Invariants
//! - A cached list is never stale. Readers insert concurrently, but only the writer changes
//!   children, with exclusive access to the tree, and it invalidates the parent's list.

use alloc::boxed::Box;
use alloc::vec::Vec;

use core::ops::RangeInclusive;
use core::sync::atomic::{AtomicBool, Ordering};

use once_cell::race::OnceBox;

use crate::store::NodeId;

/// The maximum number of cached lists.
const ENTRIES_MAX: usize = 8;

/// The sizes that are cached, in bytes. Shorter lists are cheap to encode, and few clients accept
/// longer ones.
const CACHED_BYTES: RangeInclusive<usize> = 16 << 10..=4 << 20;

struct ChildList {
    parent: NodeId,
    encoded: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct ChildListCache {
    slots: [OnceBox<ChildList>; ENTRIES_MAX],
    /// True if an insertion failed because all slots were occupied.
    is_full: AtomicBool,
}

impl ChildListCache {
    /// The cached list of a node's children, if there is one.
    pub(crate) fn find(&self, parent: NodeId) -> Option<&[u8]> {
        let mut cached = self.slots.iter().filter_map(OnceBox::get);
        cached.find(|list| list.parent == parent).map(|list| &list.encoded[..])
    }

    /// Caches a list if its size qualifies and a slot is free.
    pub(crate) fn insert(&self, parent: NodeId, encoded: &[u8]) {
        if !CACHED_BYTES.contains(&encoded.len()) || self.is_full.load(Ordering::Relaxed) {
            return;
        }
        let mut list = Box::new(ChildList { parent, encoded: encoded.to_vec() });
        for slot in &self.slots {
            match slot.set(list) {
                Ok(()) => return,
                Err(refused) => list = refused,
            }
        }
        self.is_full.store(true, Ordering::Relaxed);
    }

    /// Drops the cached list of a node whose children change.
    pub(crate) fn invalidate(&mut self, parent: NodeId) {
        if core::mem::take(self.is_full.get_mut()) {
            // Evict everything. The lists still in demand will be cached again soon.
            *self = ChildListCache::default();
        }
        for slot in &mut self.slots {
            if slot.get().is_some_and(|list| list.parent == parent) {
                *slot = OnceBox::new();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: &[u8] = &[7; *CACHED_BYTES.start()];

    #[test]
    fn list_is_cached_until_the_children_change() {
        let mut cache = ChildListCache::default();
        (0..2).for_each(|id| cache.insert(NodeId(id), LONG));
        cache.insert(NodeId(2), &LONG[1..]);
        assert!(cache.find(NodeId(1)) == Some(LONG) && cache.find(NodeId(2)).is_none());
        cache.invalidate(NodeId(1));
        assert!(cache.find(NodeId(0)) == Some(LONG) && cache.find(NodeId(1)).is_none());
    }

    #[test]
    fn full_cache_is_cleared_at_the_next_change() {
        let mut cache = ChildListCache::default();
        let count = u32::try_from(ENTRIES_MAX).unwrap();
        (0..=count).for_each(|id| cache.insert(NodeId(id), LONG));
        assert!(cache.find(NodeId(count)).is_none());
        cache.invalidate(NodeId(count));
        cache.insert(NodeId(count), LONG);
        assert!(cache.find(NodeId(count)).is_some() && cache.find(NodeId(0)).is_none());
    }
}
