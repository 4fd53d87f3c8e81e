//! The number of znodes and bytes in each subtree, for `getAllChildrenNumber` and new quotas.
//!
//! Only large subtrees have stored totals, so that they take almost no memory. A small one is
//! walked. Large subtrees are found by sampling, as the levels of a skip list are: about one
//! creation in 128 counts its ancestors that have no totals yet. Clients cannot tell which
//! creations those are. The sample decides only the speed, never a result.
//!
//! # Invariants
//! - If a node has totals, so do its ancestors. The root has none, because the tree counts itself.
//! - Stored totals, plus the pending change if it is in their subtree, are exact.

use core::iter::successors;
use core::ops::AddAssign;

use base::Prng;

use crate::sharded::ShardedMap;
use crate::store::{NodeId, Store};

/// The longest gap between two sampled creations.
const SAMPLE_GAP_MAX: u64 = 256;

/// A sampled subtree with fewer descendants gets no totals.
const STORED_NODES_MIN: i64 = 64;

/// A number of nodes with their bytes of data, or a change of both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) nodes: i64,
    pub(crate) bytes: i64,
}

impl Usage {
    /// One node with this much data.
    pub(crate) fn of_node(data_len: usize) -> Usage {
        Usage { nodes: 1, bytes: i64::try_from(data_len).unwrap_or(i64::MAX) }
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Usage) {
        self.nodes += other.nodes;
        self.bytes += other.bytes;
    }
}

/// The usage of the descendants of each node but the root.
pub(crate) struct SubtreeTotals {
    stored: ShardedMap<NodeId, Usage>,
    /// The sum of the latest changes, all to children of `pending_parent`. Consecutive writes often
    /// share a parent.
    pending: Usage,
    pending_parent: NodeId,
    /// Creations to skip before the next sample.
    until_sample: u64,
    random: Prng,
}

/// A node and its ancestors, without the root.
fn lineage(store: &Store, id: NodeId) -> impl Iterator<Item = NodeId> {
    let below_root = |id| Some(id).filter(|id| ![NodeId::ROOT, NodeId::NONE].contains(id));
    successors(below_root(id), move |id| below_root(store.parent(*id)))
}

impl SubtreeTotals {
    pub(crate) fn new(seed: u64) -> SubtreeTotals {
        SubtreeTotals {
            stored: ShardedMap::new(seed),
            pending: Usage::default(),
            pending_parent: NodeId::ROOT,
            until_sample: 0,
            random: Prng::new(seed),
        }
    }

    /// The usage of the descendants of a node other than the root.
    pub(crate) fn below(&self, store: &Store, top: NodeId) -> Usage {
        let Some(mut usage) = self.stored.get(&top).copied() else { return walk(store, top) };
        if lineage(store, self.pending_parent).any(|id| id == top) {
            usage += self.pending;
        }
        usage
    }

    /// Counts a child of `parent`, which the store holds already.
    pub(crate) fn record_insertion(&mut self, store: &Store, parent: NodeId, data_len: usize) {
        self.record_change(store, parent, Usage::of_node(data_len));
        match self.until_sample.checked_sub(1) {
            Some(left) => self.until_sample = left,
            None => self.sample(store, parent),
        }
    }

    /// Discounts a childless node, which the store still holds.
    pub(crate) fn record_removal(&mut self, store: &Store, id: NodeId) {
        let node = store.node(id);
        let change = Usage { nodes: -1, bytes: -Usage::of_node(node.data_len()).bytes };
        self.record_change(store, node.links().parent, change);

        // A later node in this slot must not inherit the totals.
        self.stored.remove(&id);
    }

    /// Counts a change to the children of `parent`.
    pub(crate) fn record_change(&mut self, store: &Store, parent: NodeId, change: Usage) {
        if self.pending_parent != parent {
            self.flush(store);
            self.pending_parent = parent;
        }
        self.pending += change;
    }

    fn flush(&mut self, store: &Store) {
        let change = core::mem::take(&mut self.pending);
        for id in lineage(store, self.pending_parent) {
            if let Some(usage) = self.stored.get_mut(&id) {
                *usage += change;
            }
        }
    }

    /// Stores the totals of the large subtrees that contain `parent`. It visits no node twice.
    #[cold]
    fn sample(&mut self, store: &Store, parent: NodeId) {
        self.until_sample = self.random.below(SAMPLE_GAP_MAX);

        // The walk sees the pending change in the store. A later flush would count it twice.
        self.flush(store);

        let mut counted = NodeId::NONE;
        let mut usage = Usage::default();
        for id in lineage(store, parent) {
            if self.stored.get(&id).is_some() {
                return;
            }

            for child in store.child_ids(id) {
                usage += Usage::of_node(store.node(child).data_len());
                if child != counted {
                    usage += walk(store, child);
                }
            }

            if usage.nodes >= STORED_NODES_MIN {
                self.stored.insert(id, usage);
            }
            counted = id;
        }
    }
}

/// Counts the descendants of a node one by one.
fn walk(store: &Store, top: NodeId) -> Usage {
    let mut usage = Usage::default();
    for id in store.subtree(top).skip(1) {
        usage += Usage::of_node(store.node(id).data_len());
    }
    usage
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::String;
    use alloc::vec::Vec;

    use super::*;
    use crate::{Loader, NodeDigest, Options, Tree};

    fn load(hash_seed: u64, paths: &[String]) -> Tree {
        let mut loader = Loader::new(Options { hash_seed, ..Options::default() });
        for path in paths {
            loader.node(path, Some(b"abc"), -1, Default::default(), NodeDigest::default()).unwrap();
        }
        loader.finish(base::Zxid::ZERO).unwrap()
    }

    #[test]
    fn only_small_subtrees_are_walked_and_only_large_ones_take_memory() {
        // A chain, a binary tree, a bushy tree and one directory.
        for (fan_out, count) in [(1, 1500), (2, 10_000), (10, 10_000), (10_000, 10_000)] {
            let mut paths = Vec::from([String::from("/top")]);
            for number in 0..count {
                paths.push(format!("{}/{}", paths[number / fan_out], number % fan_out));
            }
            let Tree { store, totals, .. } = &load(fan_out as u64, &paths);
            for id in store.subtree(NodeId::ROOT).skip(1) {
                let usage = walk(store, id);
                assert_eq!(totals.below(store, id), usage);
                match totals.stored.get(&id) {
                    Some(_) => assert!(usage.nodes >= STORED_NODES_MIN),
                    None => assert!(usage.nodes < 1000, "{} nodes are walked", usage.nodes),
                }
            }
        }
    }
}
