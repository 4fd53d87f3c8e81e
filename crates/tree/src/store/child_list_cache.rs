//! Decides which child lists are cached: a set-associative cache with CLOCK eviction.
//!
//! Walking a large parent costs a CPU cache miss for each child, so a parent that is listed
//! repeatedly keeps its [encoded list](super::child_list). The cache changes only the order of
//! names.
//!
//! # Invariants
//! - Readers insert concurrently, but only the writer changes and drops lists, with exclusive
//!   access to the tree.
//! - A parent has at most one slot. A reader claims the slot first, and then fills it.
//! - `bytes` is the sum of the lists' footprints.

use alloc::boxed::Box;

use core::iter::repeat_with;
use core::ops::{Range, RangeInclusive};
use core::sync::atomic::Ordering::Relaxed;
use core::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};

use once_cell::race::OnceBox;

use super::NodeId;
use super::child_list::{Changes, Names, footprint};

/// The maximum number of cached lists.
const SLOTS: usize = 512;

/// The number of slots that can hold the list of a given parent.
const WAYS: usize = 8;

/// The sizes that are cached, in bytes. Shorter lists are cheap to encode, and few clients accept
/// longer ones.
const CACHED_BYTES: RangeInclusive<usize> = 16 << 10..=4 << 20;

/// The most lists that one change evicts.
const EVICTIONS_MAX: usize = 8;

/// The parent of a free slot.
const FREE: u32 = NodeId::NONE.0;

#[derive(Default)]
struct Slot {
    names: OnceBox<Names>,
    changes: Option<Box<Changes>>,
    /// The number of changes since the list was last read.
    unread_changes: AtomicUsize,
    /// True if the list was not read since the clock hand passed it.
    is_idle: AtomicBool,
}

pub(crate) struct ChildListCache {
    /// The parent of each slot, stored apart so that a search reads little memory.
    parents: Box<[AtomicU32]>,
    slots: Box<[Slot]>,
    /// A filter of the parents that were listed before. It keeps one pass over the tree, such as an
    /// export, from filling the cache.
    listed: Box<[AtomicU32]>,
    bytes: AtomicUsize,
    /// Insertions that have found no room since the last change.
    refusals: AtomicUsize,
    /// The slot that eviction examined last.
    hand: usize,
}

impl Default for ChildListCache {
    fn default() -> ChildListCache {
        ChildListCache {
            parents: repeat_with(|| AtomicU32::new(FREE)).take(SLOTS).collect(),
            slots: repeat_with(Slot::default).take(SLOTS).collect(),
            listed: repeat_with(AtomicU32::default).take(SLOTS).collect(),
            bytes: AtomicUsize::new(0),
            refusals: AtomicUsize::new(0),
            hand: 0,
        }
    }
}

/// Maps a parent to a number below `count`, a power of two (Fibonacci hashing).
fn hash(parent: NodeId, count: usize) -> usize {
    (parent.0.wrapping_mul(0x9e37_79b9) >> (u32::BITS - count.ilog2())) as usize
}

/// The slots that can hold a parent's list.
fn ways(parent: NodeId) -> Range<usize> {
    let first = hash(parent, SLOTS / WAYS) * WAYS;
    first..first + WAYS
}

impl ChildListCache {
    /// The encoded names of a node's children, in pieces.
    pub(crate) fn find(&self, parent: NodeId) -> Option<impl Iterator<Item = &[u8]> + Clone> {
        let slot = &self.slots[self.position(parent)?];
        slot.unread_changes.store(0, Relaxed);
        slot.is_idle.store(false, Relaxed);

        // Another reader may have claimed the slot, and not filled it yet.
        Some(slot.names.get()?.pieces(slot.changes.as_deref()))
    }

    fn position(&self, parent: NodeId) -> Option<usize> {
        let way = self.parents[ways(parent)].iter().position(|it| it.load(Relaxed) == parent.0)?;
        Some(ways(parent).start + way)
    }

    /// Caches the encoded names of `count` children, if their size qualifies, their parent was
    /// listed before, and all lists then fit in `bytes_max`.
    pub(crate) fn insert(
        &self,
        parent: NodeId,
        names: &[u8],
        count: usize,
        ids: impl Iterator<Item = NodeId>,
        bytes_max: usize,
    ) {
        if !CACHED_BYTES.contains(&names.len())
            || !self.mark_listed(parent)
            || self.position(parent).is_some()
        {
            return;
        }

        // The memory is reserved before the slot, because a slot that is claimed must be filled.
        let bytes = footprint(names.len(), count);
        let reserve = |used| Some(used + bytes).filter(|sum| *sum <= bytes_max);
        if self.bytes.fetch_update(Relaxed, Relaxed, reserve).is_err() {
            self.refusals.fetch_add(1, Relaxed);
            return;
        }

        if let Some(slot) = self.claim_slot(parent) {
            slot.names.get_or_init(|| Box::new(Names::new(names, count, ids)));
        } else {
            self.bytes.fetch_sub(bytes, Relaxed);
        }
    }

    /// Returns true if this parent, or one with the same hash, was marked already.
    fn mark_listed(&self, parent: NodeId) -> bool {
        const BITS: usize = u32::BITS as usize;
        let bit = hash(parent, SLOTS * BITS);
        let mask = 1 << (bit % BITS);
        self.listed[bit / BITS].fetch_or(mask, Relaxed) & mask != 0
    }

    /// All readers try the slots in the same order, so only one gets a slot for a parent.
    fn claim_slot(&self, parent: NodeId) -> Option<&Slot> {
        for at in ways(parent) {
            match self.parents[at].compare_exchange(FREE, parent.0, Relaxed, Relaxed) {
                Ok(_) => return Some(&self.slots[at]),
                Err(owner) if owner == parent.0 => return None,
                Err(_) => {}
            }
        }

        self.refusals.fetch_add(1, Relaxed);
        None
    }

    /// Records that a node has a new child.
    pub(crate) fn record_insertion(&mut self, parent: NodeId, child: NodeId, name: &[u8]) {
        self.update(parent, |names, changes| changes.insert(names, child, name));
    }

    /// Records that a node has lost a child.
    pub(crate) fn record_removal(&mut self, parent: NodeId, child: NodeId, name: &[u8]) {
        self.update(parent, |names, changes| changes.remove(names, child, name));
    }

    fn update(&mut self, parent: NodeId, record: impl FnOnce(&Names, &mut Changes) -> bool) {
        if *self.bytes.get_mut() == 0 {
            return;
        }
        if *self.refusals.get_mut() > 0 {
            self.evict_idle();
        }

        let Some(at) = self.position(parent) else { return };
        let Slot { names, changes, unread_changes, .. } = &mut self.slots[at];
        let names = names.get().expect("a reader fills the slot that it claims");

        // After so many unread changes, the updates cost more than the one walk that they save.
        *unread_changes.get_mut() += 1;
        let is_abandoned = *unread_changes.get_mut() > names.len() / 4;
        if is_abandoned || !record(names, changes.get_or_insert_default()) {
            self.drop_list(at);
        }
    }

    /// Advances the clock hand in proportion to the refusals, by at most one round.
    #[cold]
    fn evict_idle(&mut self) {
        let steps = core::mem::take(self.refusals.get_mut()).saturating_mul(WAYS).min(SLOTS);
        let mut evictions = 0;
        for _ in 0..steps {
            self.hand = (self.hand + 1) % SLOTS;
            let slot = &mut self.slots[self.hand];
            if slot.names.get().is_none() {
                continue;
            }

            let was_idle = core::mem::replace(slot.is_idle.get_mut(), true);
            if was_idle {
                self.drop_list(self.hand);
                evictions += 1;
            }

            if evictions == EVICTIONS_MAX {
                return;
            }
        }
    }

    fn drop_list(&mut self, at: usize) {
        let slot = core::mem::take(&mut self.slots[at]);
        *self.bytes.get_mut() -= slot.names.get().map_or(0, Names::footprint);
        *self.parents[at].get_mut() = FREE;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES_MAX: usize = 48 << 20;
    const PARENT: NodeId = NodeId(1);
    const NAME: &[u8] = &[b'n'; 1020];

    /// Lists children that take 1 KiB each. The oldest has the id 0.
    fn list(cache: &ChildListCache, parent: NodeId, children: u32) {
        if cache.find(parent).is_none() {
            let names = [&1020u32.to_be_bytes(), NAME].concat().repeat(children as usize);
            cache.insert(
                parent,
                &names,
                children as usize,
                (0..children).rev().map(NodeId),
                BYTES_MAX,
            );
        }
    }

    fn cache_with(parents: Range<u32>, children: u32) -> ChildListCache {
        let cache = ChildListCache::default();
        parents.flat_map(|id| [id, id]).for_each(|id| list(&cache, NodeId(id), children));
        cache
    }

    fn count_lists(cache: &ChildListCache) -> usize {
        let lists = cache.slots.iter().filter_map(|slot| slot.names.get());
        assert_eq!(cache.bytes.load(Relaxed), lists.clone().map(Names::footprint).sum());
        assert!(cache.bytes.load(Relaxed) <= BYTES_MAX);
        lists.count()
    }

    #[test]
    fn only_long_lists_that_are_read_again_are_cached() {
        let cache = cache_with(2..3, 15);
        list(&cache, PARENT, 16);
        assert_eq!(count_lists(&cache), 0);
        list(&cache, PARENT, 16);
        assert_eq!(count_lists(&cache), 1);
    }

    #[test]
    fn queue_stays_in_two_pieces_until_half_of_it_is_replaced() {
        let mut cache = cache_with(1..2, 100);
        for child in 0..50 {
            cache.record_insertion(PARENT, NodeId(100 + child), NAME);
            cache.record_removal(PARENT, NodeId(child), NAME);
            let pieces = cache.find(PARENT).unwrap().map(|it| it.len() >> 10).filter(|it| *it > 0);
            assert!(pieces.eq([child as usize + 1, 99 - child as usize]));
        }
        cache.record_insertion(PARENT, NodeId(150), NAME);
        assert_eq!(count_lists(&cache), 0);
    }

    #[test]
    fn list_is_updated_only_while_it_is_read() {
        for is_read in [false, true] {
            let mut cache = cache_with(1..2, 100);
            for _ in 0..200 {
                cache.record_insertion(PARENT, NodeId(100), NAME);
                cache.record_removal(PARENT, NodeId(100), NAME);
                assert!(!is_read || cache.find(PARENT).is_some());
            }
            assert_eq!(count_lists(&cache), usize::from(is_read));
        }
    }

    #[test]
    fn full_cache_replaces_idle_lists_with_one_in_demand() {
        // The first case runs out of slots, and the second one out of memory.
        for (parents, children) in [(700, 16), (200, 200)] {
            let (mut cache, wanted) = (cache_with(0..parents, children), NodeId(parents - 1));
            assert!(cache.find(wanted).is_none());
            for _ in 0..2 * SLOTS / WAYS {
                let before = count_lists(&cache);
                cache.record_insertion(NodeId(parents), NodeId(0), NAME);
                assert!(before - count_lists(&cache) <= EVICTIONS_MAX);
                assert!(cache.find(PARENT).is_some());
                list(&cache, wanted, children);
            }
            assert!(cache.find(wanted).is_some());
        }
    }

    #[test]
    fn second_reader_gets_no_slot_and_sees_no_unfinished_list() {
        let cache = ChildListCache::default();
        assert!(cache.claim_slot(PARENT).is_some());
        assert!(cache.claim_slot(PARENT).is_none() && cache.find(PARENT).is_none());
    }
}
