//! Hash tables that grow one shard at a time.
//!
//! A plain table moves all its entries when it grows, while clients wait, and leaves one large freed
//! block. An entry never changes its shard, so a table can also be read shard by shard while it
//! changes.

use alloc::boxed::Box;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};

use foldhash::quality::FixedState;
use hashbrown::HashTable;

/// The number of shards of a table.
pub(crate) const SHARDS: usize = 64;

/// The shards of a table whose user computes the hashes.
#[derive(Clone, Debug)]
pub(crate) struct Shards<T>(Box<[HashTable<T>; SHARDS]>);

fn shard_number(hash: u64) -> usize {
    // Avoid the low bits, which select the bucket, and the high bits, which `HashTable` uses as
    // tags.
    (hash >> 32) as usize % SHARDS
}

impl<T> Shards<T> {
    pub(crate) fn new() -> Shards<T> {
        Shards(Box::new([const { HashTable::new() }; SHARDS]))
    }

    pub(crate) fn of(&self, hash: u64) -> &HashTable<T> {
        &self.0[shard_number(hash)]
    }

    pub(crate) fn of_mut(&mut self, hash: u64) -> &mut HashTable<T> {
        &mut self.0[shard_number(hash)]
    }

    /// The entries of the shard with this number, which is below [`SHARDS`].
    pub(crate) fn shard(&self, number: usize) -> impl Iterator<Item = &T> {
        self.0[number].iter()
    }
}

/// A map on top of [`Shards`].
#[derive(Clone, Debug)]
pub(crate) struct ShardedMap<K, V> {
    shards: Shards<(K, V)>,
    hasher: FixedState,
    len: usize,
}

impl<K: Hash + Eq, V> ShardedMap<K, V> {
    pub(crate) fn new(hash_seed: u64) -> ShardedMap<K, V> {
        ShardedMap { shards: Shards::new(), hasher: FixedState::with_seed(hash_seed), len: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let hash = self.hasher.hash_one(key);
        let (_, value) = self.shards.of(hash).find(hash, |entry| entry.0.borrow() == key)?;
        Some(value)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let hash = self.hasher.hash_one(key);
        let (_, value) = self.shards.of_mut(hash).find_mut(hash, |entry| entry.0 == *key)?;
        Some(value)
    }

    /// Returns the value that the key had before.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        if let Some(known) = self.get_mut(&key) {
            return Some(core::mem::replace(known, value));
        }

        let hash = self.hasher.hash_one(&key);
        let rehash = |entry: &(K, V)| self.hasher.hash_one(&entry.0);
        self.shards.of_mut(hash).insert_unique(hash, (key, value), rehash);
        self.len += 1;
        None
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let hash = self.hasher.hash_one(key);
        let entry = self.shards.of_mut(hash).find_entry(hash, |entry| entry.0 == *key).ok()?;

        self.len -= 1;
        let ((_, value), _) = entry.remove();
        Some(value)
    }

    /// Removes all entries, and frees their memory.
    pub(crate) fn clear(&mut self) {
        self.shards = Shards::new();
        self.len = 0;
    }

    /// The entries of the shard with this number, which is below [`SHARDS`].
    pub(crate) fn shard(&self, number: usize) -> impl Iterator<Item = &(K, V)> {
        self.shards.shard(number)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;

    #[test]
    fn behaves_as_a_map_with_even_shards() {
        let (mut random, mut map, mut model) =
            (base::Prng::new(1), ShardedMap::new(2), BTreeMap::new());
        for value in 0..20_000 {
            let key = random.below(10_000);
            assert_eq!((map.get(&key), map.len()), (model.get(&key), model.len()));
            match random.one_in(4) {
                true => assert_eq!(map.remove(&key), model.remove(&key)),
                false => assert_eq!(map.insert(key, value), model.insert(key, value)),
            }
        }
        assert_eq!(model, (0..SHARDS).flat_map(|it| map.shard(it).copied()).collect());
        assert!((0..SHARDS).all(|it| map.shard(it).count() < 2 * model.len() / SHARDS));
    }
}
