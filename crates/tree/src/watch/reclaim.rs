//! Removal of the watches of closed connections, in slices.
//!
//! Such watches stop firing and counting at once, but stay in the tables until they are reclaimed.
//! The tree may be replaced meanwhile, so their targets are never looked up in it.

use alloc::vec::Vec;

use super::table::{WatchKinds, WatchTarget, Watcher};
use super::{BOTH_TABLES, ConnId, Watches};

/// The watches that are removed together with their connection. It is a small number, because all
/// connections may close at once.
const IMMEDIATE_WORK: usize = 8;

/// The watches that one slice removes.
pub(super) const RECLAIM_WORK: usize = 2048;

/// So many bytes of a missing path take as long to free as one watch.
const WORK_BYTES: usize = 1 << 10;

impl Watches {
    /// Ends all watches of a closed connection. Call [`Watches::reclaim`] to free their memory.
    pub fn remove_conn(&mut self, conn: ConnId) {
        let Some(watcher) = self.numbers.remove(&conn).map(Watcher) else { return };
        let holder = self.holders[watcher.0 as usize].as_mut().expect("a number has a holder");
        holder.is_closed = true;

        self.data_holders -= usize::from(holder.share.data > 0);
        self.closed_share.add(holder.share);
        self.closed.push(watcher);

        self.reclaim_up_to(IMMEDIATE_WORK);
    }

    /// The number of watches of closed connections that are still in the tables.
    #[must_use]
    pub fn unreclaimed(&self) -> usize {
        self.closed_share.count()
    }

    /// Frees one slice of the watches of closed connections. Returns true if more remain.
    pub fn reclaim(&mut self) -> bool {
        self.reclaim_up_to(RECLAIM_WORK);
        !self.closed.is_empty()
    }

    /// Frees more than a new watch on `path` takes, so that clients which keep reconnecting cannot
    /// outrun the slices.
    #[cold]
    pub(super) fn reclaim_for(&mut self, path: &str) {
        self.reclaim_up_to((4 + path.len() / 64).min(RECLAIM_WORK));
    }

    fn reclaim_up_to(&mut self, mut work: usize) {
        while work > 0
            && let Some(&watcher) = self.closed.last()
        {
            work = self.remove_watches(watcher, work);

            let holder = &mut self.holders[watcher.0 as usize];
            if holder.take_if(|holder| holder.share.count() == 0).is_some() {
                self.closed.pop();
                self.free_holders.push(watcher.0);
                work = work.saturating_sub(1);
            }
        }
    }

    /// Returns the part of `work` that is left.
    fn remove_watches(&mut self, watcher: Watcher, mut work: usize) -> usize {
        for table_kind in BOTH_TABLES {
            let holder = self.holders[watcher.0 as usize].as_mut().expect("it is not reclaimed");

            // From the end: missing paths take the most memory, and no entry of the set moves.
            let targets: Vec<u32> = holder.set(table_kind).iter().rev().take(work).collect();
            for target in targets.into_iter().map(WatchTarget) {
                work = work.saturating_sub(1 + self.missing.bytes_of(target) / WORK_BYTES);
                self.remove_kinds(table_kind, target, watcher, WatchKinds::ALL);
                self.release_if_unwatched(target);
                if work == 0 {
                    return 0;
                }
            }
        }

        work
    }
}
