//! A compact table from watch targets to their watchers, at a few bytes per pair.
//!
//! # Invariants
//! - A target with one watcher stores it in its entry. A target with more has its own group.
//! - Every target has a watcher, and every watcher has at least one watch kind.
//! - `count` is the number of pairs, and `recursive` the number of pairs with a recursive watch.

use alloc::boxed::Box;
use alloc::vec::Vec;

use core::hash::BuildHasher;

use foldhash::fast::FixedState;
use roaring::RoaringBitmap;

use crate::paged::PagedVec;
use crate::sharded::Shards;
use crate::store::NodeId;

/// What a watch is set on: a node, or a path without a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WatchTarget(pub(crate) u32);

impl NodeId {
    pub(super) fn watch_target(self) -> WatchTarget {
        debug_assert!(self.0 <= Self::MAX, "fewer than 2^31 nodes");
        WatchTarget(self.0)
    }

    /// The watched node, or `None` if the target is a missing path.
    pub(super) fn from_watch_target(watch_target: WatchTarget) -> Option<NodeId> {
        (watch_target.0 <= Self::MAX).then_some(NodeId(watch_target.0))
    }
}

/// A small number for a connection with watches. It is reused once the connection has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Watcher(pub(crate) u32);

/// The set of watch kinds that one connection has on one target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WatchKinds(u8);

impl WatchKinds {
    pub(crate) const NONE: WatchKinds = WatchKinds(0);
    pub(crate) const STANDARD: WatchKinds = WatchKinds(1);
    pub(crate) const PERSISTENT: WatchKinds = WatchKinds(2);
    pub(crate) const RECURSIVE: WatchKinds = WatchKinds(4);
    pub(crate) const ALL: WatchKinds = WatchKinds(7);

    pub(crate) fn has_any(self, other: WatchKinds) -> bool {
        self.0 & other.0 != 0
    }

    fn with(self, other: WatchKinds) -> WatchKinds {
        WatchKinds(self.0 | other.0)
    }

    fn without(self, other: WatchKinds) -> WatchKinds {
        WatchKinds(self.0 & !other.0)
    }
}

/// A watcher with its kinds, in 32 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Pair(u32);

const KIND_BITS: u32 = 3;
/// Marks an entry that holds a group number instead of a pair.
const IS_GROUP: u32 = 1 << 31;

impl Pair {
    fn new(watcher: Watcher, kinds: WatchKinds) -> Pair {
        debug_assert!(watcher.0 < IS_GROUP >> KIND_BITS, "fewer than 2^28 connections");
        Pair(watcher.0 << KIND_BITS | u32::from(kinds.0))
    }

    fn watcher(self) -> Watcher {
        Watcher(self.0 >> KIND_BITS)
    }

    fn kinds(self) -> WatchKinds {
        let [.., lowest] = self.0.to_be_bytes();
        WatchKinds(lowest & WatchKinds::ALL.0)
    }
}

/// The watchers of a target that has several.
enum Group {
    /// Sorted by watcher.
    Few(Vec<Pair>),
    /// One set for each kind.
    Many(Box<[RoaringBitmap; KIND_BITS as usize]>),
}

/// A longer list is converted to bitmaps.
const FEW_MAX: usize = 32;

impl Group {
    fn kinds(&self, watcher: Watcher) -> WatchKinds {
        match self {
            Group::Few(pairs) => match Group::position(pairs, watcher) {
                Ok(at) => pairs[at].kinds(),
                Err(_) => WatchKinds::NONE,
            },
            Group::Many(sets) => {
                let held = (0..).zip(sets.iter()).filter(|(_, set)| set.contains(watcher.0));
                WatchKinds(held.fold(0, |kinds, (bit, _)| kinds | 1 << bit))
            }
        }
    }

    fn set(&mut self, watcher: Watcher, kinds: WatchKinds) {
        match self {
            Group::Few(pairs) => {
                match (Group::position(pairs, watcher), kinds) {
                    (Ok(at), WatchKinds::NONE) => drop(pairs.remove(at)),
                    (Ok(at), kinds) => pairs[at] = Pair::new(watcher, kinds),
                    (Err(_), WatchKinds::NONE) => {}
                    (Err(at), kinds) => pairs.insert(at, Pair::new(watcher, kinds)),
                }

                if pairs.len() > FEW_MAX {
                    *self = Group::many(pairs);
                }
            }
            Group::Many(sets) => Group::set_many(&mut **sets, watcher, kinds),
        }
    }

    fn many(pairs: &[Pair]) -> Group {
        let mut sets = Box::<[RoaringBitmap; KIND_BITS as usize]>::default();
        for pair in pairs {
            Group::set_many(&mut *sets, pair.watcher(), pair.kinds());
        }
        Group::Many(sets)
    }

    fn set_many(sets: &mut [RoaringBitmap], watcher: Watcher, kinds: WatchKinds) {
        for (bit, set) in sets.iter_mut().enumerate() {
            match kinds.0 & 1 << bit {
                0 => set.remove(watcher.0),
                _ => set.insert(watcher.0),
            };
        }
    }

    fn position(pairs: &[Pair], watcher: Watcher) -> Result<usize, usize> {
        pairs.binary_search_by_key(&watcher, |pair| pair.watcher())
    }

    /// Returns the pair if the group has exactly one.
    fn single_pair(&self) -> Option<Pair> {
        let is_long = match self {
            Group::Few(pairs) => pairs.len() > 1,
            // A single watcher appears at most once in each set.
            Group::Many(sets) => sets.iter().map(|set| set.len()).sum::<u64>() > KIND_BITS.into(),
        };
        if is_long {
            return None;
        }

        let pairs = self.pairs();
        (pairs.len() == 1).then(|| pairs[0])
    }

    /// All pairs, sorted by watcher.
    fn pairs(&self) -> Vec<Pair> {
        match self {
            Group::Few(pairs) => pairs.clone(),
            Group::Many(sets) => {
                let all = sets.iter().fold(RoaringBitmap::new(), |all, set| all | set);
                let watchers = all.iter().map(Watcher);
                watchers.map(|watcher| Pair::new(watcher, self.kinds(watcher))).collect()
            }
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    target: WatchTarget,
    /// A pair, or the number of a group.
    watchers: u32,
}

/// The data watches or the child watches, by target.
pub(crate) struct Table {
    shards: Shards<Entry>,
    targets: usize,
    groups: PagedVec<Option<Group>>,
    free_groups: Vec<u32>,
    hasher: FixedState,
    count: usize,
    recursive: usize,
}

impl Table {
    pub(crate) fn new(hash_seed: u64) -> Table {
        Table {
            shards: Shards::new(),
            targets: 0,
            groups: PagedVec::new(),
            free_groups: Vec::new(),
            hasher: FixedState::with_seed(hash_seed),
            count: 0,
            recursive: 0,
        }
    }

    /// The number of watched targets.
    pub(crate) fn len(&self) -> usize {
        self.targets
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.targets == 0
    }

    /// The number of pairs of target and watcher.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Whether there is any recursive watch.
    pub(crate) fn has_recursive(&self) -> bool {
        self.recursive > 0
    }

    pub(crate) fn targets_in(&self, shard: usize) -> impl Iterator<Item = WatchTarget> + '_ {
        self.shards.shard(shard).map(|entry| entry.target)
    }

    pub(crate) fn is_watched(&self, target: WatchTarget) -> bool {
        self.entry(target).is_some()
    }

    fn hash(&self, target: WatchTarget) -> u64 {
        self.hasher.hash_one(target)
    }

    fn entry(&self, target: WatchTarget) -> Option<&Entry> {
        let hash = self.hash(target);
        self.shards.of(hash).find(hash, |entry| entry.target == target)
    }

    fn group(&self, watchers: u32) -> &Group {
        let group = self.groups[(watchers & !IS_GROUP) as usize].as_ref();
        group.expect("entries refer to existing groups")
    }

    /// The kinds of watches that the watcher has on the target.
    pub(crate) fn kinds(&self, target: WatchTarget, watcher: Watcher) -> WatchKinds {
        match self.entry(target).map(|entry| entry.watchers) {
            None => WatchKinds::NONE,
            Some(group) if group & IS_GROUP != 0 => self.group(group).kinds(watcher),
            Some(pair) if Pair(pair).watcher() == watcher => Pair(pair).kinds(),
            Some(_) => WatchKinds::NONE,
        }
    }

    /// The watchers of the target with their kinds, sorted.
    pub(crate) fn watchers(&self, target: WatchTarget) -> Vec<(Watcher, WatchKinds)> {
        let pairs = match self.entry(target).map(|entry| entry.watchers) {
            None => return Vec::new(),
            Some(group) if group & IS_GROUP != 0 => self.group(group).pairs(),
            Some(pair) => alloc::vec![Pair(pair)],
        };
        pairs.iter().map(|pair| (pair.watcher(), pair.kinds())).collect()
    }

    /// Appends the recursive watchers of the target, in time that does not grow with its others.
    pub(crate) fn add_recursive_watchers(
        &self,
        target: WatchTarget,
        out: &mut Vec<(Watcher, WatchKinds)>,
    ) {
        let Some(&Entry { watchers, .. }) = self.entry(target) else { return };

        let kind = WatchKinds::RECURSIVE;
        let single = [Pair(watchers)];
        let pairs = match (watchers & IS_GROUP != 0).then(|| self.group(watchers)) {
            None => &single[..],
            Some(Group::Few(pairs)) => pairs,
            Some(Group::Many(sets)) => {
                let set = &sets[kind.0.trailing_zeros() as usize];
                out.extend(set.iter().map(|number| (Watcher(number), kind)));
                return;
            }
        };

        let recursive = pairs.iter().filter(|pair| pair.kinds().has_any(kind));
        out.extend(recursive.map(|pair| (pair.watcher(), kind)));
    }

    /// Adds watch kinds. Returns true if the watcher had no watch on the target before.
    pub(crate) fn add(&mut self, target: WatchTarget, watcher: Watcher, kinds: WatchKinds) -> bool {
        debug_assert_ne!(kinds, WatchKinds::NONE, "every watcher has a watch kind");

        let held = self.kinds(target, watcher);
        self.set(target, watcher, held, held.with(kinds));
        held == WatchKinds::NONE
    }

    /// Removes watch kinds. Returns whether any of them was set, and whether this removed the
    /// watcher's last watch on the target.
    pub(crate) fn remove(
        &mut self,
        target: WatchTarget,
        watcher: Watcher,
        kinds: WatchKinds,
    ) -> (bool, bool) {
        let held = self.kinds(target, watcher);
        if !held.has_any(kinds) {
            return (false, false);
        }

        let rest = held.without(kinds);
        self.set(target, watcher, held, rest);
        (true, rest == WatchKinds::NONE)
    }

    fn set(&mut self, target: WatchTarget, watcher: Watcher, old: WatchKinds, new: WatchKinds) {
        let pairs = |kinds: WatchKinds| usize::from(kinds != WatchKinds::NONE);
        let recursive = |kinds: WatchKinds| usize::from(kinds.has_any(WatchKinds::RECURSIVE));
        self.count = self.count + pairs(new) - pairs(old);
        self.recursive = self.recursive + recursive(new) - recursive(old);

        let watchers = match self.entry(target).map(|entry| entry.watchers) {
            None => Pair::new(watcher, new).0,
            Some(group) if group & IS_GROUP != 0 => {
                self.set_in_group(target, group & !IS_GROUP, watcher, new);
                return;
            }
            Some(pair) if Pair(pair).watcher() != watcher => {
                let mut group = Group::Few(alloc::vec![Pair(pair)]);
                group.set(watcher, new);
                self.store_group(group)
            }
            Some(_) => Pair::new(watcher, new).0,
        };
        self.put(target, watchers);
    }

    fn set_in_group(
        &mut self,
        target: WatchTarget,
        number: u32,
        watcher: Watcher,
        kinds: WatchKinds,
    ) {
        let group = self.groups[number as usize].as_mut();
        let group = group.expect("entries refer to existing groups");
        group.set(watcher, kinds);

        // The last watcher moves back into the entry. An empty group would keep its target watched.
        if let Some(pair) = group.single_pair() {
            self.groups[number as usize] = None;
            self.free_groups.push(number);
            self.put(target, pair.0);
        }
    }

    /// Stores a group, and returns its number in the form that entries hold.
    fn store_group(&mut self, group: Group) -> u32 {
        let number = self.free_groups.pop().unwrap_or_else(|| {
            self.groups.push(None);
            u32::try_from(self.groups.len() - 1).expect("fewer than 2^31 watch targets")
        });
        self.groups[number as usize] = Some(group);
        number | IS_GROUP
    }

    /// Sets the target's entry to a group or a pair. A pair without kinds removes the entry.
    fn put(&mut self, target: WatchTarget, watchers: u32) {
        let hash = self.hash(target);
        let entries = self.shards.of_mut(hash);
        let found = entries.find_entry(hash, |entry| entry.target == target);

        let is_gone = watchers & IS_GROUP == 0 && Pair(watchers).kinds() == WatchKinds::NONE;
        match found {
            Ok(entry) if is_gone => {
                entry.remove();
                self.targets -= 1;
            }
            Ok(mut entry) => entry.get_mut().watchers = watchers,
            Err(_) if is_gone => {}
            Err(_) => {
                let hasher = &self.hasher;
                let rehash = |entry: &Entry| hasher.hash_one(entry.target);
                entries.insert_unique(hash, Entry { target, watchers }, rehash);
                self.targets += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_empty_after_removing_all_watchers() {
        let many = u32::try_from(2 * FEW_MAX).unwrap();
        let mut table = Table::new(1);
        let both = WatchKinds::STANDARD.with(WatchKinds::PERSISTENT);
        (0..many).for_each(|watcher| assert!(table.add(WatchTarget(1), Watcher(watcher), both)));
        for watcher in 0..many {
            assert_eq!(
                table.remove(WatchTarget(1), Watcher(watcher), WatchKinds::ALL),
                (true, true)
            );
        }
        assert!(table.is_empty() && table.count() == 0 && !table.is_watched(WatchTarget(1)));
    }
}
