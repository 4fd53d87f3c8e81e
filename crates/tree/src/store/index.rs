//! The index from path hashes to nodes: a sharded hash table with ordered linear probing.
//!
//! A lookup in a large tree is bound by memory latency. An entry is therefore eight bytes including
//! its hash, and a lookup usually reads one cache line. Entries are sorted by hash, so a miss ends
//! early and a shard grows with sequential reads and writes.
//!
//! # Invariants, for each shard
//! - Entries are sorted by hash.
//! - An entry is in the [home slot](Shard::home) of its hash or after it, with no free slot
//!   between.

use alloc::vec::Vec;

use crate::store::NodeId;

/// The number of shards. Growing one shard moves only a fraction of the entries.
const SHARDS: usize = 256;

/// Most probes end within this many entries.
const USUAL_RUN: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    hash: u32,
    /// [`NodeId::NONE`] if the slot is free.
    id: NodeId,
}

impl Entry {
    const FREE: Entry = Entry { hash: 0, id: NodeId::NONE };

    fn is_free(&self) -> bool {
        self.id == NodeId::NONE
    }
}

/// Maps hashes to nodes. Hashes may collide, and the caller tells such nodes apart.
pub(crate) struct Index(Vec<Shard>);

/// Collects nodes to build an index in bulk. Sorting each shard within the CPU cache is faster than
/// inserting one by one.
pub(crate) struct IndexBuilder(Vec<Vec<Entry>>);

impl IndexBuilder {
    pub(crate) fn new() -> IndexBuilder {
        IndexBuilder((0..SHARDS).map(|_| Vec::new()).collect())
    }

    pub(crate) fn add(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].push(Entry { hash, id });
    }

    /// Builds the index. Fails with a node for which `is_duplicate` holds with another node of the
    /// same hash.
    pub(crate) fn build(
        self,
        is_duplicate: impl Fn(NodeId, NodeId) -> bool,
    ) -> Result<Index, NodeId> {
        let duplicate = |same_hash: &[Entry]| {
            let ids = || same_hash.iter().map(|entry| entry.id);
            ids().find(|id| ids().any(|other| other < *id && is_duplicate(other, *id)))
        };

        let build_shard = |mut entries: Vec<Entry>| {
            entries.sort_unstable_by_key(|entry| entry.hash);
            let mut same_hash = entries.chunk_by(|one, other| one.hash == other.hash);
            match same_hash.find_map(duplicate) {
                Some(duplicate) => Err(duplicate),
                None => Ok(Shard::from_sorted(entries.len() + entries.len() / 2, entries.iter())),
            }
        };

        self.0.into_iter().map(build_shard).collect::<Result<_, _>>().map(Index)
    }
}

impl Index {
    pub(crate) fn new() -> Index {
        Index((0..SHARDS).map(|_| Shard::default()).collect())
    }

    /// Returns the first node with this hash for which `is_match` holds.
    pub(crate) fn find(&self, hash: u32, is_match: impl FnMut(NodeId) -> bool) -> Option<NodeId> {
        let shard = &self.0[shard(hash)];
        let found = shard.position(hash, is_match)?;
        Some(shard.entries[found].id)
    }

    /// Reads from the two cache lines where a probe for this hash starts, without branching on
    /// their content.
    pub(crate) fn prefetch(&self, hash: u32) -> u32 {
        let shard = &self.0[shard(hash)];
        let home = shard.home(hash);
        let at = |slot| shard.entries.get(slot).map_or(0, |entry: &Entry| entry.hash);
        at(home) ^ at(home + USUAL_RUN)
    }

    pub(crate) fn insert(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].insert(Entry { hash, id });
    }

    /// Removes a node that was inserted with this hash.
    pub(crate) fn remove(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].remove(hash, id);
    }
}

fn shard(hash: u32) -> usize {
    (hash >> 24) as usize
}

#[derive(Default)]
struct Shard {
    /// One slot per bucket, plus overflow slots at the end.
    entries: Vec<Entry>,
    /// The number of home slots.
    buckets: usize,
    len: usize,
}

impl Shard {
    /// The home slot of a hash: its low 24 bits, scaled to the number of buckets so that order is
    /// preserved.
    fn home(&self, hash: u32) -> usize {
        ((hash & 0x00ff_ffff) as usize * self.buckets) >> 24
    }

    fn position(&self, hash: u32, mut is_match: impl FnMut(NodeId) -> bool) -> Option<usize> {
        let home = self.home(hash);
        let run =
            self.entries.get(home..)?.iter().take_while(|at| !at.is_free() && at.hash <= hash);
        let found = run.enumerate().find(|(_, at)| at.hash == hash && is_match(at.id));
        found.map(|(steps, _)| home + steps)
    }

    fn insert(&mut self, entry: Entry) {
        // Keep the load factor at most 4/5. Beyond that, probes get long.
        if (self.len + 1) * 5 > self.buckets * 4 {
            let taken = self.entries.iter().filter(|entry| !entry.is_free());
            *self = Shard::from_sorted((self.buckets + self.buckets / 2).max(4), taken);
        }
        self.len += 1;

        let home = self.home(entry.hash);
        let is_after = |at: &Entry| at.is_free() || at.hash > entry.hash;
        let slot = home + steps(&self.entries[home..], is_after);
        let free = slot + steps(&self.entries[slot..], Entry::is_free);

        // A run never wraps around to the first slot, because that would break the order.
        if free == self.entries.len() {
            self.entries.reserve_exact(1);
            self.entries.push(Entry::FREE);
        }

        self.entries.copy_within(slot..free, slot + 1);
        self.entries[slot] = entry;
    }

    fn from_sorted<'e>(buckets: usize, entries: impl Iterator<Item = &'e Entry>) -> Shard {
        let mut shard = Shard { entries: Vec::new(), buckets, len: 0 };

        // Reserve overflow slots. A run of entries rarely extends past them.
        shard.entries.reserve_exact(buckets + buckets / 32 + buckets.min(4));
        shard.entries.resize(buckets, Entry::FREE);

        let mut next = 0;
        for entry in entries {
            let slot = shard.home(entry.hash).max(next);
            match shard.entries.get_mut(slot) {
                Some(free) => *free = *entry,
                None => shard.entries.push(*entry),
            }
            next = slot + 1;
            shard.len += 1;
        }
        shard
    }

    fn remove(&mut self, hash: u32, id: NodeId) {
        let slot = self.position(hash, |at| at == id).expect("every live node is in the index");

        // Backward-shift deletion: move up the following entries that are not in their home slot.
        // A probe ends at a free slot, so it would miss them after a gap.
        let rest = self.entries[slot + 1..].iter().zip(slot + 1..);
        let moved = rest.take_while(|(at, slot)| !at.is_free() && self.home(at.hash) < *slot);
        let end = slot + 1 + moved.count();

        self.entries.copy_within(slot + 1..end, slot);
        self.entries[end - 1] = Entry::FREE;
        self.len -= 1;
    }
}

/// The number of entries before the first match.
fn steps(entries: &[Entry], is_match: impl Fn(&Entry) -> bool) -> usize {
    entries.iter().position(is_match).unwrap_or(entries.len())
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use base::Prng;

    use super::*;

    fn check(index: &Index) {
        for shard in &index.0 {
            let taken = || shard.entries.iter().enumerate().filter(|(_, entry)| !entry.is_free());
            assert_eq!(taken().count(), shard.len);
            assert!(taken().is_sorted_by_key(|(_, entry)| entry.hash));
            for (slot, entry) in taken() {
                let run = shard
                    .entries
                    .get(shard.home(entry.hash)..slot)
                    .expect("an entry is at or after its home slot");
                assert!(run.iter().all(|before| !before.is_free()));
            }
        }
    }

    /// Compares random changes against a list model, with many colliding hashes in two shards.
    #[test]
    fn finds_what_was_inserted_and_nothing_else() {
        let mut random = Prng::new(7);
        let (mut index, mut model) = (Index::new(), Vec::<(u32, NodeId)>::new());
        for number in 0..20_000 {
            let most = if number % 10_000 < 6_000 { 3 } else { 1 };
            if random.below(4) < most || model.is_empty() {
                let hash = u32::try_from(random.below(500)).unwrap() * 0x0001_0001 % 0x0200_0000;
                index.insert(hash, NodeId(number));
                model.push((hash, NodeId(number)));
            } else {
                let drawn = usize::try_from(random.below(model.len() as u64)).unwrap();
                let (hash, id) = model.swap_remove(drawn);
                index.remove(hash, id);
                assert_eq!(index.find(hash, |at| at == id), None);
            }
            if number % 100 == 0 {
                check(&index);
                assert!(
                    model.iter().all(|(hash, id)| index.find(*hash, |at| at == *id) == Some(*id))
                );
            }
        }
        model.drain(..).for_each(|(hash, id)| index.remove(hash, id));
        assert!(index.0.iter().all(|shard| shard.entries.iter().all(Entry::is_free)));
    }
}
