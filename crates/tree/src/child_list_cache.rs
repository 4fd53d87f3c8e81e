//! The lists of children that were asked for lately, as they go over the wire.
//!
//! A large directory is mostly read by many after each change. The first of them walks from child to
//! child, and waits for memory at each; the others copy what it has found.
//!
//! # Invariants
//! - What is kept is true: readers add lists beside each other, and only the writer, who has the tree
//!   to itself, changes children; it takes the list of the directory away with it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use core::ops::RangeInclusive;
use core::sync::atomic::{AtomicBool, Ordering};

use once_cell::race::OnceBox;

use crate::store::NodeId;

/// How many lists are kept at most.
const ENTRIES_MAX: usize = 8;

/// How long they are, in bytes: shorter ones are soon written, and longer ones few clients take.
const CACHED_BYTES: RangeInclusive<usize> = 16 << 10..=4 << 20;

struct ChildList {
    parent: NodeId,
    encoded: Vec<u8>,
}

/// The lists that are kept.
#[derive(Default)]
pub(crate) struct ChildListCache {
    slots: [OnceBox<ChildList>; ENTRIES_MAX],
    /// Whether one was left out because all places are taken.
    is_full: AtomicBool,
}

impl ChildListCache {
    /// The list of a directory's children, if it is kept.
    pub(crate) fn find(&self, parent: NodeId) -> Option<&[u8]> {
        let mut cached = self.slots.iter().filter_map(OnceBox::get);
        cached.find(|list| list.parent == parent).map(|list| &list.encoded[..])
    }

    /// Keeps a list, if it is worth it and there is room.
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

    /// The directory gets or loses a child, or is gone.
    pub(crate) fn invalidate(&mut self, parent: NodeId) {
        if core::mem::take(self.is_full.get_mut()) {
            // Which of them are still asked for shows soon.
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
