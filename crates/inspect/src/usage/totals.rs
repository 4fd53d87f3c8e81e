//! Adds up each subtree of a walk, in memory that grows only with the depth of the tree.

use base::SessionId;
use serde::Serialize;
use tree::{ExtendedTypes, Footprint, Owner};
use wire::{Stat, StatPersisted};

/// The length before each name in a child list.
const NAME_LENGTH_BYTES: u64 = 4;

/// What one znode adds to a subtree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ZnodeSize {
    pub(super) footprint: Footprint,
    /// The owner of an ephemeral znode, or else 0.
    pub(super) session: i64,
    pub(super) mtime: i64,
}

impl ZnodeSize {
    /// A znode as a client sees it.
    #[must_use]
    pub fn from_stat(stat: &Stat) -> ZnodeSize {
        let footprint = Footprint {
            data_bytes: u32::try_from(stat.data_length).unwrap_or(0),
            was_set: stat.mzxid != stat.czxid,
            had_children: stat.cversion != 0,
            has_owner: stat.ephemeral_owner != 0,
        };
        ZnodeSize { footprint, session: stat.ephemeral_owner, mtime: stat.mtime }
    }

    /// A znode as a snapshot stores it.
    pub fn from_stored(stat: &StatPersisted, data: Option<&[u8]>) -> ZnodeSize {
        let footprint = Footprint {
            data_bytes: data_bytes(data),
            was_set: stat.mzxid != stat.czxid,
            had_children: stat.cversion != 0,
            has_owner: stat.ephemeral_owner != 0,
        };

        // A snapshot does not record whether its server had TTLs enabled.
        let enabled = tree::is_ttl_owner(SessionId(stat.ephemeral_owner));
        let types = ExtendedTypes { enabled, emulate_353: false };
        let session = Owner::read(stat.ephemeral_owner, types).client_visible();
        ZnodeSize { footprint, session, mtime: stat.mtime }
    }

    /// The estimated memory of this znode at `path`, in a Rookeeper server.
    #[must_use]
    pub fn memory_bytes(&self, path: &str) -> u64 {
        let name = wire::path::split(path).map_or("", |(_, name)| name);
        self.footprint.memory_bytes(name.len()) as u64
    }
}

pub(super) fn data_bytes(data: Option<&[u8]>) -> u32 {
    u32::try_from(data.unwrap_or_default().len()).unwrap_or(u32::MAX)
}

/// The sums of a subtree, with its root. The JSON keys are those of `rookeeper du --json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Usage {
    /// The path of its root.
    pub path: String,
    /// The number of levels between the start of the walk and its root.
    pub depth: usize,
    /// The number of znodes.
    pub znodes: u64,
    /// The number of ephemeral znodes.
    pub ephemerals: u64,
    /// The number of its root's children.
    pub children: u64,
    /// The size of their names in a reply.
    pub list_bytes: u64,
    /// The length of all data.
    pub bytes: u64,
    /// The estimated memory in a Rookeeper server, with names and overhead.
    pub memory_bytes: u64,
    /// The time of the last create or set. A delete leaves no time behind.
    pub newest_ms: i64,
    /// The znodes that an ACL hides. Their data and descendants are not counted.
    pub unreadable: u64,
    /// The znode with the most children, unless none has any.
    pub widest: Option<Box<Widest>>,
}

/// The widest directory of a subtree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Widest {
    /// Its path.
    pub path: String,
    /// The number of its children.
    pub children: u64,
    /// The size of their names in a reply.
    pub list_bytes: u64,
}

impl Usage {
    fn add_child(&mut self, child: &Usage) {
        self.children += 1;
        self.znodes += child.znodes;
        self.ephemerals += child.ephemerals;
        self.bytes += child.bytes;
        self.memory_bytes += child.memory_bytes;
        self.newest_ms = self.newest_ms.max(child.newest_ms);
        self.unreadable += child.unreadable;

        // The path breaks a tie, so that the order of the walk does not show in the result.
        let is_wider = match (&child.widest, &self.widest) {
            (Some(new), Some(old)) => (new.children, &old.path) > (old.children, &new.path),
            (new, _) => new.is_some(),
        };
        if is_wider {
            self.widest.clone_from(&child.widest);
        }
    }
}

/// A subtree that may get more znodes. Its `usage` has no path yet.
struct Open {
    usage: Usage,
    path_bytes: usize,
    /// The index of its parent in [`Totals::open`].
    parent: Option<usize>,
}

/// Takes the znodes of one subtree, in preorder, sorted by path, or in a mix of both. Passes the
/// sums of each znode below the root to a function, once they are complete.
pub struct Totals<F> {
    /// The last path that was added.
    path: String,
    /// The znodes whose paths are prefixes of `path`, shortest first. They are not all ancestors,
    /// because `/a-b` sorts between `/a` and `/a/b`.
    open: Vec<Open>,
    on_complete: F,
}

impl<F: FnMut(Usage)> Totals<F> {
    /// Starts without any znode. The first one that is added is the root.
    pub fn new(on_complete: F) -> Totals<F> {
        Totals { path: String::new(), open: Vec::new(), on_complete }
    }

    /// Adds a znode. Without a size, it is one that an ACL hides.
    pub fn add(&mut self, path: &str, size: Option<ZnodeSize>) {
        while let [_, .., last] = &self.open[..]
            && !path.starts_with(&self.path[..last.path_bytes])
        {
            self.complete_last();
        }

        let (parent_path, name) = wire::path::split(path).unwrap_or_default();
        let parent = self.open.binary_search_by_key(&parent_path.len(), |it| it.path_bytes).ok();
        let depth = match parent {
            Some(parent) => {
                self.open[parent].usage.list_bytes += NAME_LENGTH_BYTES + name.len() as u64;
                self.open[parent].usage.depth + 1
            }
            None if self.open.is_empty() => 0,
            // Only a fuzzy snapshot has a znode without its parent.
            None => return,
        };

        let known = size.unwrap_or_default();
        let usage = Usage {
            depth,
            znodes: 1,
            ephemerals: u64::from(known.session != 0),
            bytes: known.footprint.data_bytes.into(),
            memory_bytes: known.memory_bytes(path),
            newest_ms: known.mtime,
            unreadable: u64::from(size.is_none()),
            ..Usage::default()
        };
        path.clone_into(&mut self.path);
        self.open.push(Open { usage, path_bytes: path.len(), parent });
    }

    /// Returns the sums of the root, or `None` if no znode was added.
    pub fn finish(mut self) -> Option<Usage> {
        while self.open.len() > 1 {
            self.complete_last();
        }
        self.pop()
    }

    fn complete_last(&mut self) {
        if let Some(usage) = self.pop() {
            (self.on_complete)(usage);
        }
    }

    /// Removes the last open subtree, and adds it to its parent.
    fn pop(&mut self) -> Option<Usage> {
        let Open { mut usage, path_bytes, parent } = self.open.pop()?;
        usage.path = self.path[..path_bytes].to_owned();

        let Usage { children, list_bytes, .. } = usage;
        if children >= usage.widest.as_ref().map_or(1, |it| it.children) {
            let path = usage.path.clone();
            usage.widest = Some(Box::new(Widest { path, children, list_bytes }));
        }

        if let Some(parent) = parent {
            self.open[parent].usage.add_child(&usage);
        }
        Some(usage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sums(paths: &str) -> Vec<Usage> {
        let mut all = Vec::new();
        let mut totals = Totals::new(|usage| all.push(usage));
        for path in paths.split(' ') {
            totals.add(path, Some(ZnodeSize::default()));
        }

        let root = totals.finish();
        all.extend(root);
        all.sort_by(|one, other| one.path.cmp(&other.path));
        all
    }

    #[test]
    fn preorder_and_the_order_of_paths_give_the_same_sums() {
        let sorted = sums("/ /a /a-b /a-b/x /a/b /a/c /a/d /a/é /ab");
        assert_eq!(sorted, sums("/ /a /a/é /a/d /a/c /a/b /ab /a-b /a-b/x"));

        let znodes: Vec<u64> = sorted.iter().map(|it| it.znodes).collect();
        assert_eq!(znodes, [9, 5, 2, 1, 1, 1, 1, 1, 1]);
        let widest = Widest { path: "/a".into(), children: 4, list_bytes: 21 };
        assert_eq!(sorted[0].widest.as_deref(), Some(&widest));
    }
}
