//! The sorted item names that a consumer keeps between takes, so that it need not list a long
//! queue for each item.
//!
//! Invariant: an item leaves the listing only when its znode is gone. An item that a consumer
//! returns is therefore still found in its place.

use std::collections::{HashSet, VecDeque};

use rookeeper_client::{Stat, Zxid};

use super::order::Order;

/// A shorter queue is listed for each take, which needs fewer requests.
const ITEMS_MIN: usize = 32;

/// Listing this many names costs about as much as reading one item that is gone.
const NAMES_PER_READ: usize = 256;

/// Items that may be gone before even a short listing is replaced.
const GONE_MIN: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Rank and name of each item, in the order of taking.
    items: VecDeque<(i64, String)>,
    /// The transaction that created the queue's znode, and its time. Zxids repeat after the servers
    /// have lost their data.
    creation: (Zxid, i64),
    /// The result of [`creation_counter`] at the time of listing.
    creations: i32,
    /// The number of children at that time, minus the items that were removed since.
    children: i32,
}

impl Listing {
    pub(super) fn new(items: &[(i64, &str)], dir: &Stat) -> Listing {
        if items.len() < ITEMS_MIN {
            return Listing::default();
        }
        Listing {
            items: items.iter().map(|(rank, name)| (*rank, (*name).to_owned())).collect(),
            creation: (dir.czxid, dir.ctime),
            creations: creation_counter(dir),
            children: dir.num_children,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// True if no unlisted item can precede the listed ones, and few of those are gone.
    pub(super) fn is_usable<O: Order>(&self, dir: &Stat) -> bool {
        let created = i64::from(creation_counter(dir).wrapping_sub(self.creations) / 2);
        let gone = i64::from(self.children) + created - i64::from(dir.num_children);
        let gone_max = GONE_MIN + self.items.len() / NAMES_PER_READ;
        (dir.czxid, dir.ctime) == self.creation
            && (O::IS_FIFO || created == 0)
            && usize::try_from(gone).is_ok_and(|gone| gone <= gone_max)
    }

    /// The first item that is due and not in `skipped`.
    pub(super) fn first<O: Order>(&self, now_ms: i64, skipped: &HashSet<String>) -> Option<String> {
        let due = self.items.iter().take_while(|(rank, _)| O::due_ms(*rank) <= now_ms);
        due.map(|(_, name)| name).find(|name| !skipped.contains(*name)).cloned()
    }

    /// Forgets an item whose znode is gone.
    pub(super) fn remove(&mut self, name: &str) {
        if let Some(index) = self.items.iter().position(|(_, listed)| listed == name) {
            self.items.remove(index);
            self.children -= 1;
        }
    }
}

/// Grows by 2 with each created child. A deletion raises `cversion` and lowers `num_children`, so
/// it leaves the sum unchanged.
fn creation_counter(dir: &Stat) -> i32 {
    dir.cversion.wrapping_add(dir.num_children)
}
