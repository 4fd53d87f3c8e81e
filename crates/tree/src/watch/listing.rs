//! The lists of watches, in slices. The tree and the watches may change between two slices.

use alloc::string::String;
use alloc::vec::Vec;

use super::table::WatchTarget;
use super::{ConnId, Watches};
use crate::cursor::{PathCursor, SLICE_WORK, path_work};
use crate::sharded::SHARDS;
use crate::state::tree::Tree;
use crate::store::NodeId;

/// A position in the list of all watched paths. A path is returned exactly once if it stays watched,
/// and its znode is neither created nor deleted meanwhile.
#[derive(Debug, Default)]
pub struct WatchCursor {
    next_shard: usize,
    /// What remains of the shard before it.
    targets: Vec<WatchTarget>,
}

impl WatchCursor {
    /// True once the last slice has been read.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.next_shard == SHARDS && self.targets.is_empty()
    }
}

impl Watches {
    /// The path of each of a connection's watches, in both tables. The caller bounds the work.
    pub fn paths_of<'w>(&'w self, tree: &'w Tree, conn: ConnId) -> impl Iterator<Item = String> {
        let holder = self.holder(conn);
        let targets = holder.into_iter().flat_map(|holder| holder.data.iter().chain(&holder.child));
        targets.map(|target| self.path(tree, WatchTarget(target)))
    }

    /// The next slice of the paths that a connection watches.
    pub fn next_paths_of(&self, tree: &Tree, conn: ConnId, cursor: &mut PathCursor) -> Vec<String> {
        let start = cursor.next;
        let targets = self.holder(conn).into_iter().flat_map(|it| it.data.range(start..));
        cursor.read(targets, |target| Some(self.path(tree, WatchTarget(target))))
    }

    /// The next slice of the paths whose children a connection watches.
    pub fn next_parents_of(
        &self,
        tree: &Tree,
        conn: ConnId,
        cursor: &mut PathCursor,
    ) -> Vec<String> {
        let start = cursor.next;
        let targets = self.holder(conn).into_iter().flat_map(|it| it.child.range(start..));
        cursor.read(targets, |target| Some(self.path(tree, WatchTarget(target))))
    }

    /// The next slice of the watched paths, each with its connections. It may be empty.
    pub fn next_by_path(
        &self,
        tree: &Tree,
        cursor: &mut WatchCursor,
    ) -> Vec<(String, Vec<ConnId>)> {
        while cursor.targets.is_empty() && !cursor.is_done() {
            cursor.targets.extend(self.data.targets_in(cursor.next_shard));
            cursor.next_shard += 1;
        }

        let mut slice = Vec::new();
        let mut work = 0;
        while let Some(target) = cursor.targets.pop_if(|_| work < SLICE_WORK) {
            let watchers = self.data.watchers(target);
            let conns: Vec<ConnId> =
                watchers.iter().filter_map(|(watcher, _)| self.conn(*watcher)).collect();
            work += 1 + watchers.len();

            // A target without an open connection may have no node or path anymore.
            if !conns.is_empty() {
                let path = self.path(tree, target);
                work += path_work(&path);
                slice.push((path, conns));
            }
        }
        slice
    }

    fn path(&self, tree: &Tree, target: WatchTarget) -> String {
        match NodeId::from_watch_target(target) {
            Some(node) => tree.store.path(node),
            None => self.missing.path(target),
        }
    }
}
