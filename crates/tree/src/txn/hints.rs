//! What prepare has found out and apply would otherwise compute again: the slot of an operation's
//! znode, and the CRC of its path and data. Hints never leave the server that prepared them.
//!
//! # Invariants
//! - Each create, delete and setData of a pending transaction has one hint, in the order of the log.
//!   Reconfigs and the deletes of a closeSession have none.
//! - A hint's znode keeps its slot until the operation is applied. Only a delete frees a slot, and
//!   after a pending delete the overlay no longer knows it.
//! - A hint changes no result. Apply still derives the digest from the stats in the tree.

use alloc::collections::VecDeque;

use base::Zxid;

use crate::store::{NodeId, PREFETCH_MAX, Store};

/// The hint for one operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hint {
    pub(crate) zxid: Zxid,
    /// The znode, or the parent of a new one. `None` if a pending transaction has created it.
    pub(crate) node: Option<NodeId>,
    /// The CRC-32 of the path and the written data.
    pub(crate) digest_prefix: u32,
}

/// The hints of the pending transactions, oldest first.
#[derive(Default)]
pub(crate) struct Hints {
    pub(super) queue: VecDeque<Hint>,
    /// The number of hints at the front whose znodes are prefetched.
    prefetched: usize,
}

impl Hints {
    /// True if the next hint belongs to this transaction.
    pub(super) fn covers(&self, zxid: Zxid) -> bool {
        self.queue.front().is_some_and(|hint| hint.zxid == zxid)
    }

    /// Takes the hint for the next operation of a transaction.
    pub(super) fn take(&mut self, zxid: Zxid, store: &Store) -> Option<Hint> {
        if !self.covers(zxid) {
            return None;
        }

        if self.prefetched == 0 {
            self.prefetched = self.queue.len().min(PREFETCH_MAX);
            store.prefetch_nodes(self.queue.range(..self.prefetched).filter_map(|hint| hint.node));
        }

        self.prefetched -= 1;
        self.queue.pop_front()
    }

    /// Drops the remaining hints of the transactions up to `zxid`.
    pub(super) fn discard_upto(&mut self, zxid: Zxid) {
        while self.queue.pop_front_if(|hint| hint.zxid <= zxid).is_some() {}
    }
}
