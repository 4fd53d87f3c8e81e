//! The copy of a subtree in memory. A znode costs its path, its data and 56 bytes.

use std::collections::{BTreeMap, VecDeque};

use super::znode::{NodeCopy, SharedAcl};

/// How many different ACLs a new znode's is compared with, in order to share one.
const RECENT_ACLS_MAX: usize = 16;

#[derive(Debug, PartialEq)]
struct Entry {
    /// The path begins where that of the previous entry ends.
    path_end: usize,
    node: NodeCopy,
}

/// A subtree, in the order of the paths, which are relative to its root. The root has the empty path.
#[derive(Debug, Default, PartialEq)]
pub struct Znodes {
    /// All paths, without separators.
    paths: String,
    entries: Vec<Entry>,
}

impl Znodes {
    /// The number of znodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// True if there is no znode.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The paths, parents before their children.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).map(|index| self.path(index))
    }

    /// The znodes with their paths, parents before their children.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &NodeCopy)> {
        self.paths().zip(self.entries.iter().map(|entry| &entry.node))
    }

    /// The znode with this path.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<&NodeCopy> {
        self.position(path).map(|index| self.node(index))
    }

    /// Finds the index of a path, by a binary search.
    pub(super) fn position(&self, path: &str) -> Option<usize> {
        let mut range = 0..self.len();
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            match self.path(middle).cmp(path) {
                std::cmp::Ordering::Less => range.start = middle + 1,
                std::cmp::Ordering::Equal => return Some(middle),
                std::cmp::Ordering::Greater => range.end = middle,
            }
        }
        None
    }

    pub(super) fn path(&self, index: usize) -> &str {
        let start = index.checked_sub(1).map_or(0, |previous| self.entries[previous].path_end);
        &self.paths[start..self.entries[index].path_end]
    }

    pub(super) fn node(&self, index: usize) -> &NodeCopy {
        &self.entries[index].node
    }

    pub(super) fn node_mut(&mut self, index: usize) -> &mut NodeCopy {
        &mut self.entries[index].node
    }

    /// Moves the data and the ACL of a znode out. All else stays.
    pub(super) fn take(&mut self, index: usize) -> NodeCopy {
        let node = self.node_mut(index);
        NodeCopy { data: node.data.take(), acl: node.acl.take(), ..node.clone() }
    }

    /// Leaves each open ACL unspecified, as an export does. So no copy opens a protected znode.
    pub fn omit_open_acls(&mut self) {
        for Entry { node, .. } in &mut self.entries {
            if !node.has_restricted_acl() {
                node.acl = None;
            }
        }
    }

    fn push(&mut self, path: &str, node: NodeCopy) {
        self.paths.push_str(path);
        self.entries.push(Entry { path_end: self.paths.len(), node });
    }
}

impl From<BTreeMap<String, NodeCopy>> for Znodes {
    fn from(map: BTreeMap<String, NodeCopy>) -> Znodes {
        let mut builder = ZnodesBuilder::default();
        for (path, node) in map {
            builder.push(&path, node);
        }
        builder.znodes
    }
}

/// A path that was added twice.
#[derive(Debug, PartialEq)]
pub(super) struct Duplicate {
    /// The number of znodes that were added before the repetition.
    pub(super) index: usize,
    pub(super) path: String,
}

/// Collects znodes in any order.
#[derive(Default)]
pub(super) struct ZnodesBuilder {
    znodes: Znodes,
    /// The newest comes first.
    recent_acls: VecDeque<SharedAcl>,
}

impl ZnodesBuilder {
    pub(super) fn push(&mut self, path: &str, mut node: NodeCopy) {
        node.acl = node.acl.map(|acl| self.share(acl));
        self.znodes.push(path, node);
    }

    fn share(&mut self, acl: SharedAcl) -> SharedAcl {
        if let Some(known) = self.recent_acls.iter().find(|known| **known == acl) {
            return known.clone();
        }

        self.recent_acls.push_front(acl.clone());
        self.recent_acls.truncate(RECENT_ACLS_MAX);
        acl
    }

    /// Sorts the znodes, or returns the first repetition of a path.
    pub(super) fn finish(self) -> Result<Znodes, Duplicate> {
        let mut added = self.znodes;
        if added.paths().is_sorted_by(|one, next| one < next) {
            return Ok(added);
        }

        // The sort is stable, so a repetition comes after the first use of its path.
        let mut order: Vec<usize> = (0..added.len()).collect();
        order.sort_by_key(|index| added.path(*index));
        let repetitions = order.windows(2).filter(|it| added.path(it[0]) == added.path(it[1]));
        if let Some(index) = repetitions.map(|pair| pair[1]).min() {
            return Err(Duplicate { index, path: added.path(index).to_owned() });
        }

        let mut sorted = Znodes::default();
        for index in order {
            let node = added.take(index);
            sorted.push(added.path(index), node);
        }
        Ok(sorted)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rookeeper_client::Acl;

    use super::*;

    /// Each znode has its path as its data, and one of two ACLs.
    fn build(paths: &[&str]) -> Result<Znodes, Duplicate> {
        let mut builder = ZnodesBuilder::default();
        for (number, path) in (0..).zip(paths) {
            let data = Some(path.as_bytes().into());
            let acl = Some(Arc::new(vec![Acl::world(number % 2)]));
            builder.push(path, NodeCopy { data, acl, ..NodeCopy::default() });
        }
        builder.finish()
    }

    #[test]
    fn znodes_are_sorted_and_found() {
        let znodes = build(&["/é", "/a/b", "", "/a-b", "/a"]).unwrap();

        assert!(znodes.paths().eq(["", "/a", "/a-b", "/a/b", "/é"]));
        for path in znodes.paths() {
            assert_eq!(znodes.get(path).unwrap().data.as_deref(), Some(path.as_bytes()));
        }
        assert_eq!(["/", "/b", "/ü"].map(|path| znodes.get(path)), [None; 3]);
    }

    #[test]
    fn the_first_repetition_is_named() {
        let expected = Duplicate { index: 2, path: "/b".to_owned() };
        assert_eq!(build(&["/a", "/b", "/b", "/a"]), Err(expected));
    }

    #[test]
    fn equal_acls_are_stored_once() {
        let znodes = build(&["/a", "/b", "/c"]).unwrap();
        let acl = |index| znodes.node(index).acl.as_ref().unwrap();

        assert!(Arc::ptr_eq(acl(0), acl(2)));
        assert_ne!(acl(0), acl(1));
    }
}
