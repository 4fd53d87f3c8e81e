//! Finds nodes by the hashes of their paths.
//!
//! Whoever looks up a node in a large tree waits for memory, so an entry is eight bytes with its hash among them: what a
//! lookup reads lies in one cache line, mostly. Entries are sorted by their hashes, so that the search for one that is
//! not there ends early, and a table grows by reading and writing in order.
//!
//! # Invariants, for each shard
//! - No hash is greater than one behind it.
//! - An entry stands at the [place](Shard::home) that its hash names or behind it, with no free place between.

use alloc::vec::Vec;

use crate::store::NodeId;

/// Parts of the index, so that growing one never moves all entries at once.
const SHARDS: usize = 256;

/// Most searches end within so many entries.
const USUAL_RUN: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    hash: u32,
    /// [`NodeId::NONE`] if the place is free.
    id: NodeId,
}

impl Entry {
    const FREE: Entry = Entry { hash: 0, id: NodeId::NONE };

    fn is_free(&self) -> bool {
        self.id == NodeId::NONE
    }
}

/// Where nodes are. Hashes may be equal, and nodes with equal ones are told apart by the caller.
pub(crate) struct Index(Vec<Shard>);

/// Nodes that an index is to be made of. Many are sorted faster shard by shard, each in the processor's cache, than put in one by one.
pub(crate) struct IndexBuilder(Vec<Vec<Entry>>);

impl IndexBuilder {
    pub(crate) fn new() -> IndexBuilder {
        IndexBuilder((0..SHARDS).map(|_| Vec::new()).collect())
    }

    pub(crate) fn add(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].push(Entry { hash, id });
    }

    /// The index of all of them, or a node that `is_twin` of another with the same hash.
    pub(crate) fn build(
        self,
        is_duplicate: impl Fn(NodeId, NodeId) -> bool,
    ) -> Result<Index, NodeId> {
        let duplicate = |same_hash: &[Entry]| {
            let ids = || same_hash.iter().map(|entry| entry.id);
            ids().find(|id| ids().any(|other| other < *id && is_duplicate(other, *id)))
        };
        let shard = |mut entries: Vec<Entry>| {
            entries.sort_unstable_by_key(|entry| entry.hash);
            let mut same_hash = entries.chunk_by(|one, other| one.hash == other.hash);
            match same_hash.find_map(duplicate) {
                Some(duplicate) => Err(duplicate),
                None => Ok(Shard::from_sorted(entries.len() + entries.len() / 2, entries.iter())),
            }
        };
        self.0.into_iter().map(shard).collect::<Result<_, _>>().map(Index)
    }
}

impl Index {
    pub(crate) fn new() -> Index {
        Index((0..SHARDS).map(|_| Shard::default()).collect())
    }

    /// The first node with this hash that `is` the right one.
    pub(crate) fn find(&self, hash: u32, is_match: impl FnMut(NodeId) -> bool) -> Option<NodeId> {
        let shard = &self.0[shard(hash)];
        let found = shard.position(hash, is_match)?;
        Some(shard.entries[found].id)
    }

    /// Something of the two cache lines in which a search for this hash begins, without a decision that depends on it.
    pub(crate) fn prefetch(&self, hash: u32) -> u32 {
        let shard = &self.0[shard(hash)];
        let home = shard.home(hash);
        let at = |slot| shard.entries.get(slot).map_or(0, |entry: &Entry| entry.hash);
        at(home) ^ at(home + USUAL_RUN)
    }

    pub(crate) fn insert(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].insert(Entry { hash, id });
    }

    /// Takes a node out that was inserted with this hash.
    pub(crate) fn remove(&mut self, hash: u32, id: NodeId) {
        self.0[shard(hash)].remove(hash, id);
    }
}

fn shard(hash: u32) -> usize {
    (hash >> 24) as usize
}

#[derive(Default)]
struct Shard {
    /// One for each place that hashes name, and some for entries that found none before the end.
    entries: Vec<Entry>,
    /// How many places hashes name.
    buckets: usize,
    len: usize,
}

impl Shard {
    /// The place that a hash names: what follows the shard's number in it, spread over all places in order.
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
        // At most four fifths are taken: beyond that, searches become long.
        if (self.len + 1) * 5 > self.buckets * 4 {
            let taken = self.entries.iter().filter(|entry| !entry.is_free());
            *self = Shard::from_sorted((self.buckets + self.buckets / 2).max(4), taken);
        }
        self.len += 1;
        let home = self.home(entry.hash);
        let is_after = |at: &Entry| at.is_free() || at.hash > entry.hash;
        let slot = home + steps(&self.entries[home..], is_after);
        let free = slot + steps(&self.entries[slot..], Entry::is_free);
        if free == self.entries.len() {
            self.entries.reserve_exact(1);
            self.entries.push(Entry::FREE);
        }
        self.entries.copy_within(slot..free, slot + 1);
        self.entries[slot] = entry;
    }

    fn from_sorted<'e>(places: usize, entries: impl Iterator<Item = &'e Entry>) -> Shard {
        let mut shard = Shard { entries: Vec::new(), buckets: places, len: 0 };
        // Some that hashes do not name: a run of entries rarely ends later.
        shard.entries.reserve_exact(places + places / 32 + places.min(4));
        shard.entries.resize(places, Entry::FREE);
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
        // Those behind it move up to it, as far as they are not where they belong.
        let rest = self.entries[slot + 1..].iter().zip(slot + 1..);
        let moved = rest.take_while(|(at, slot)| !at.is_free() && self.home(at.hash) < *slot);
        let end = slot + 1 + moved.count();
        self.entries.copy_within(slot + 1..end, slot);
        self.entries[end - 1] = Entry::FREE;
        self.len -= 1;
    }
}

/// How many entries there are before the first that `is` the one.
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
                let run =
                    shard.entries.get(shard.home(entry.hash)..slot).expect("not before its home");
                assert!(run.iter().all(|before| !before.is_free()));
            }
        }
    }

    /// Random changes against a list; few enough hashes that many are equal, and all in two shards.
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
