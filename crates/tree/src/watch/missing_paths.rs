//! Interns the watched paths that have no node, so that the watch tables can refer to them by
//! number.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::BuildHasher;

use foldhash::quality::FixedState;

use crate::paged::PagedVec;
use crate::sharded::Shards;
use crate::watch::table::WatchTarget;

/// Watched paths that have no node.
pub(crate) struct MissingPaths {
    paths: PagedVec<Option<Box<str>>>,
    free: Vec<u32>,
    /// Indexes into `paths`.
    by_path: Shards<u32>,
    hasher: FixedState,
    bytes: usize,
}

/// The bit that marks a watch target as a missing path.
const MISSING: u32 = 1 << 31;

/// The overhead of a watched path in addition to its text, here and in the watch tables.
const ENTRY_BYTES: usize = 64;

impl MissingPaths {
    pub(crate) fn new(hash_seed: u64) -> MissingPaths {
        MissingPaths {
            paths: PagedVec::new(),
            free: Vec::new(),
            by_path: Shards::new(),
            hasher: FixedState::with_seed(hash_seed),
            bytes: 0,
        }
    }

    /// The memory used by all paths, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The memory used by a target's path, in bytes; 0 if the target is a node.
    pub(crate) fn bytes_of(&self, target: WatchTarget) -> usize {
        let Some(number) = target.0.checked_sub(MISSING) else { return 0 };
        self.paths[number as usize].as_deref().map_or(0, |path| ENTRY_BYTES + path.len())
    }

    pub(crate) fn find(&self, path: &str) -> Option<WatchTarget> {
        let is_match = |number: &u32| self.paths[*number as usize].as_deref() == Some(path);
        let hash = self.hasher.hash_one(path);
        let found = self.by_path.of(hash).find(hash, is_match);
        found.map(|number| WatchTarget(number | MISSING))
    }

    pub(crate) fn find_or_add(&mut self, path: &str) -> WatchTarget {
        if let Some(known) = self.find(path) {
            return known;
        }

        let number = self.free.pop().unwrap_or_else(|| {
            self.paths.push(None);
            u32::try_from(self.paths.len() - 1).expect("fewer than 2^31 watched paths")
        });
        self.paths[number as usize] = Some(path.into());
        self.bytes += ENTRY_BYTES + path.len();

        let MissingPaths { paths, by_path, hasher, .. } = self;
        let rehash =
            |number: &u32| hasher.hash_one(paths[*number as usize].as_deref().unwrap_or(""));
        let hash = hasher.hash_one(path);
        by_path.of_mut(hash).insert_unique(hash, number, rehash);
        WatchTarget(number | MISSING)
    }

    pub(crate) fn remove(&mut self, target: WatchTarget) {
        debug_assert!(target.0 & MISSING != 0, "a node's id would free an unrelated path");
        let number = target.0 & !MISSING;
        let Some(path) = self.paths[number as usize].take() else { return };

        let hash = self.hasher.hash_one(&*path);
        if let Ok(entry) = self.by_path.of_mut(hash).find_entry(hash, |other| *other == number) {
            entry.remove();
        }

        self.free.push(number);
        self.bytes -= ENTRY_BYTES + path.len();
    }

    pub(crate) fn path(&self, target: WatchTarget) -> String {
        let path = self.paths[(target.0 & !MISSING) as usize].as_deref();
        path.unwrap_or_default().into()
    }

    #[cfg(test)]
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.paths.iter().flatten().map(|path| &**path)
    }
}
