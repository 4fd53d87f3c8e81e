//! Watch registration and triggering (Java: `WatchManager`).
//!
//! A watch on a node refers to the node's id, which is much smaller than its path. A watch on a
//! path without a node refers to an interned path. Watches that remain when a node is created or
//! deleted move between the two forms.
//!
//! # Invariants
//! - No watch of an open connection refers to a deleted node, or to a missing path that has a node.
//!   The empty path counts as missing.
//! - A connection's sets hold exactly the targets for which the tables list that connection.

mod table;

mod missing_paths;

mod listing;
mod reclaim;

use alloc::vec::Vec;

use base::mutant;
use roaring::RoaringBitmap;
use wire::{AddWatchMode, EventType, WatchedKind};

use crate::acl::table::AclList;
use crate::paged::PagedVec;
use crate::sharded::ShardedMap;
use crate::state::node_ref::NodeRef;
use crate::state::tree::Tree;
use crate::store::{NodeId, Store};
use crate::txn::apply::{Change, ChangeKind};
pub use listing::WatchCursor;
use missing_paths::MissingPaths;
use table::{Table, WatchKinds, WatchTarget, Watcher};

/// Identifies a client connection on this server. Never reused while the server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub u64);

/// The counts that `wchs` reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchSummary {
    /// Connections with at least one watch.
    pub connections: usize,
    /// Paths that are watched, including those with [unreclaimed](Watches::unreclaimed) watches.
    pub paths: usize,
    /// Pairs of connection and path.
    pub watches: usize,
}

/// What some connections have in the tables.
#[derive(Clone, Copy, Default)]
struct Share {
    data: usize,
    child: usize,
    /// The memory of the missing paths among the data watches.
    missing_bytes: usize,
}

impl Share {
    fn of_watch(table_kind: TableKind, missing_bytes: usize) -> Share {
        match table_kind {
            TableKind::Data => Share { data: 1, child: 0, missing_bytes },
            TableKind::Child => Share { data: 0, child: 1, missing_bytes: 0 },
        }
    }

    fn count(self) -> usize {
        self.data + self.child
    }

    fn add(&mut self, other: Share) {
        self.data += other.data;
        self.child += other.child;
        self.missing_bytes += other.missing_bytes;
    }

    fn subtract(&mut self, other: Share) {
        self.data -= other.data;
        self.child -= other.child;
        self.missing_bytes -= other.missing_bytes;
    }
}

/// The targets that one connection watches.
struct ConnWatches {
    conn: ConnId,
    data: RoaringBitmap,
    child: RoaringBitmap,
    share: Share,
    /// True if the watches only wait to be reclaimed.
    is_closed: bool,
    /// Insertions left until the sets are compacted.
    until_compaction: usize,
}

/// The fewest insertions between two compactions.
const COMPACTION_INTERVAL_MIN: usize = 32;

impl ConnWatches {
    fn new(conn: ConnId) -> ConnWatches {
        ConnWatches {
            conn,
            data: RoaringBitmap::new(),
            child: RoaringBitmap::new(),
            share: Share::default(),
            is_closed: false,
            until_compaction: COMPACTION_INTERVAL_MIN,
        }
    }

    /// Znodes that were created in a row have consecutive ids, which compact into runs. Compacting
    /// visits every run, so it happens only after as many insertions.
    fn insert(&mut self, table_kind: TableKind, target: WatchTarget) {
        self.set(table_kind).insert(target.0);

        self.until_compaction -= 1;
        if self.until_compaction == 0 {
            self.data.optimize();
            self.child.optimize();
            self.until_compaction = self.share.count().max(COMPACTION_INTERVAL_MIN);
        }
    }

    fn set(&mut self, table_kind: TableKind) -> &mut RoaringBitmap {
        match table_kind {
            TableKind::Data => &mut self.data,
            TableKind::Child => &mut self.child,
        }
    }
}

/// Selects the data table or the child table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TableKind {
    Data,
    Child,
}

const BOTH_TABLES: [TableKind; 2] = [TableKind::Data, TableKind::Child];

/// All watches of a server, in two tables: data watches and child watches.
pub struct Watches {
    data: Table,
    child: Table,
    missing: MissingPaths,
    /// The open connections.
    numbers: ShardedMap<ConnId, u32>,
    holders: PagedVec<Option<ConnWatches>>,
    free_holders: Vec<u32>,
    /// The number of open connections with a data watch.
    data_holders: usize,
    /// The closed connections that are not reclaimed yet, and the sum of their shares.
    closed: Vec<Watcher>,
    closed_share: Share,
}

impl Watches {
    /// Creates an empty set of watches.
    #[must_use]
    pub fn new(hash_seed: u64) -> Watches {
        Watches {
            data: Table::new(hash_seed),
            child: Table::new(hash_seed),
            missing: MissingPaths::new(hash_seed),
            numbers: ShardedMap::new(hash_seed),
            holders: PagedVec::new(),
            free_holders: Vec::new(),
            data_holders: 0,
            closed: Vec::new(),
            closed_share: Share::default(),
        }
    }

    /// Adds a one-shot watch on a node's data, or on the creation of a missing node. `node` is the
    /// result of looking up `path`.
    pub fn watch_data(&mut self, node: Option<NodeRef<'_>>, conn: ConnId, path: &str) {
        self.add(node, conn, path, &[(TableKind::Data, WatchKinds::STANDARD)]);
    }

    /// Adds a one-shot watch on a node's children. `node` is the result of looking up `path`.
    pub fn watch_children(&mut self, node: Option<NodeRef<'_>>, conn: ConnId, path: &str) {
        self.add(node, conn, path, &[(TableKind::Child, WatchKinds::STANDARD)]);
    }

    /// Adds a persistent watch, recursive or not.
    pub fn watch_persistent(&mut self, tree: &Tree, conn: ConnId, path: &str, mode: AddWatchMode) {
        let node = tree.node(path);
        let persistent = WatchKinds::PERSISTENT;
        match mode {
            AddWatchMode::Persistent => {
                let both = [(TableKind::Data, persistent), (TableKind::Child, persistent)];
                self.add(node, conn, path, &both);
            }
            AddWatchMode::PersistentRecursive => {
                self.add(node, conn, path, &[(TableKind::Data, WatchKinds::RECURSIVE)]);
            }
        }
    }

    /// True if the connection has a watch of this kind on `path`.
    #[must_use]
    pub fn contains(&self, tree: &Tree, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let Some(target) = self.target(tree.node(path), path) else { return false };
        let Some(watcher) = self.number(conn) else { return false };

        let (in_data, in_child) = kinds_by_table(kind);
        self.data.kinds(target, watcher).has_any(in_data)
            || self.child.kinds(target, watcher).has_any(in_child)
    }

    /// Removes the connection's watches of this kind on `path`. Returns whether there were any.
    pub fn remove(&mut self, tree: &Tree, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let Some(target) = self.target(tree.node(path), path) else { return false };
        let Some(watcher) = self.number(conn) else { return false };

        let (in_data, in_child) = kinds_by_table(kind);
        let child = self.remove_kinds(TableKind::Child, target, watcher, in_child);
        let data = self.remove_kinds(TableKind::Data, target, watcher, in_data);

        self.release_if_unwatched(target);
        self.release_if_idle(watcher);
        data || child
    }

    /// Triggers the watches that `change` affects. `notify` receives the connections, the event,
    /// its path, and the ACL that must grant a connection READ.
    pub fn fire<'c>(
        &mut self,
        change: &Change<'c>,
        mut notify: impl FnMut(&[ConnId], EventType, &'c str, &'c AclList),
    ) {
        let path = change.path;
        let (event, target) = match change.kind {
            ChangeKind::Created => (EventType::NodeCreated, self.missing.find(path)),
            ChangeKind::Deleted => (EventType::NodeDeleted, Some(change.node.watch_target())),
            ChangeKind::DataChanged => {
                (EventType::NodeDataChanged, Some(change.node.watch_target()))
            }
        };

        let mut notified = self.trigger(TableKind::Data, target, Some(change));
        if change.kind == ChangeKind::Deleted {
            // A connection with both a data and a child watch gets one deletion event.
            let mut rest = self.trigger(TableKind::Child, target, None);
            rest.retain(|conn| notified.binary_search(conn).is_err());
            notified.append(&mut rest);
        }
        notify(&notified, event, path, change.acl);

        // A deleted node's id is reused, so a watch that stayed on it would fire for another path.
        self.retarget(change, target);

        if change.kind != ChangeKind::DataChanged {
            // Recursive watches get no child events (ZOOKEEPER-4475).
            let watchers = self.trigger(TableKind::Child, Some(change.parent.watch_target()), None);
            mutant!(RecursiveWatchGetsChildEvents, let watchers = {
                let all = self.table(TableKind::Data).watchers(change.parent.watch_target());
                let deep = all.iter().filter(|(_, kinds)| kinds.has_any(WatchKinds::RECURSIVE));
                [watchers, deep.filter_map(|(watcher, _)| self.conn(*watcher)).collect()].concat()
            });

            let parent = wire::path::split(path).map_or("/", |(parent, _)| parent);
            notify(&watchers, EventType::NodeChildrenChanged, parent, change.parent_acl);
        }
    }

    /// Moves the remaining watches from a deleted node to its path, or from a path to its new node.
    fn retarget(&mut self, change: &Change<'_>, target: Option<WatchTarget>) {
        let Some(old) = target.filter(|_| change.kind != ChangeKind::DataChanged) else { return };

        if self.data.is_watched(old) || self.child.is_watched(old) {
            let new = match change.kind {
                ChangeKind::Deleted => self.missing.find_or_add(change.path),
                ChangeKind::Created | ChangeKind::DataChanged => change.node.watch_target(),
            };
            for table_kind in BOTH_TABLES {
                self.move_watches(table_kind, old, new);
            }
        }

        self.release_if_unwatched(old);
    }

    fn move_watches(&mut self, table_kind: TableKind, old: WatchTarget, new: WatchTarget) {
        for (watcher, kinds) in self.table(table_kind).watchers(old) {
            self.remove_kinds(table_kind, old, watcher, WatchKinds::ALL);
            self.add_kinds(table_kind, new, watcher, kinds);
        }
    }

    /// Returns the connections to notify of a change to `target`, sorted and deduplicated, and
    /// removes their one-shot watches. With `recursive_change`, includes the recursive watchers of
    /// the ancestors.
    fn trigger(
        &mut self,
        table_kind: TableKind,
        target: Option<WatchTarget>,
        recursive_change: Option<&Change<'_>>,
    ) -> Vec<ConnId> {
        let mut notified = match target {
            Some(target) => self.consume_watches(table_kind, target),
            None => Vec::new(),
        };
        if let Some(change) = recursive_change
            && self.table(table_kind).has_recursive()
        {
            for above in self_and_ancestors(change.store, change.parent) {
                self.table(table_kind).add_recursive_watchers(above.watch_target(), &mut notified);
            }
        }

        // The connections are looked up first, because a released watcher has none.
        let mut conns: Vec<ConnId> =
            notified.iter().filter_map(|(watcher, _)| self.conn(*watcher)).collect();
        for (watcher, _) in &notified {
            self.release_if_idle(*watcher);
        }

        conns.sort_unstable();
        conns.dedup();
        conns
    }

    /// Returns all watchers of `target`, and removes their one-shot watches on it.
    fn consume_watches(
        &mut self,
        table_kind: TableKind,
        target: WatchTarget,
    ) -> Vec<(Watcher, WatchKinds)> {
        let watchers = self.table(table_kind).watchers(target);
        for (watcher, kinds) in &watchers {
            if kinds.has_any(WatchKinds::STANDARD) {
                self.remove_kinds(table_kind, target, *watcher, WatchKinds::STANDARD);
            }
        }
        watchers
    }

    /// True if there are no watches, so that callers can skip triggering.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.data.is_empty() && self.child.is_empty()
    }

    /// Number of watches in both tables.
    #[must_use]
    pub fn count(&self) -> usize {
        self.data.count() + self.child.count() - self.unreclaimed()
    }

    /// Number of watches that the connection has in both tables.
    #[must_use]
    pub fn count_of(&self, conn: ConnId) -> usize {
        self.holder(conn).map_or(0, |holder| holder.share.count())
    }

    /// If the watched missing paths use more than `bytes_max`, returns the connections to close:
    /// the largest users, until a quarter of the limit is free. Watching a missing path needs no
    /// permission, and nothing else bounds this memory.
    #[must_use]
    pub fn largest_watchers(&self, bytes_max: usize) -> Vec<ConnId> {
        let bytes = self.missing.bytes().saturating_sub(self.closed_share.missing_bytes);
        self.largest_holders(bytes, bytes_max, |holder| holder.share.missing_bytes)
    }

    /// If there are more than `count_max` watches, returns the connections to close: those with the
    /// most, until a quarter of the limit is free.
    #[must_use]
    pub fn most_watching(&self, count_max: usize) -> Vec<ConnId> {
        self.largest_holders(self.count(), count_max, |holder| holder.share.count())
    }

    fn largest_holders(
        &self,
        mut total: usize,
        total_max: usize,
        share_of: impl Fn(&ConnWatches) -> usize,
    ) -> Vec<ConnId> {
        if total <= total_max {
            return Vec::new();
        }

        let holders = self.holders.iter().flatten().filter(|holder| !holder.is_closed);
        let mut shares: Vec<_> = holders.map(|holder| (share_of(holder), holder.conn)).collect();
        shares.sort_unstable();

        let mut largest = Vec::new();
        while let Some((share, conn)) = shares.pop_if(|_| total > total_max / 4 * 3) {
            total = total.saturating_sub(share);
            largest.push(conn);
        }
        largest
    }

    /// The counts of the data table, the only one that ZooKeeper's `wchs` reports.
    #[must_use]
    pub fn summary(&self) -> WatchSummary {
        WatchSummary {
            connections: self.data_holders,
            paths: self.data.len(),
            watches: self.data.count() - self.closed_share.data,
        }
    }

    fn add(
        &mut self,
        node: Option<NodeRef<'_>>,
        conn: ConnId,
        path: &str,
        kinds: &[(TableKind, WatchKinds)],
    ) {
        // Reclaiming may free this very path, so it comes before the lookup of the target.
        if !self.closed.is_empty() {
            self.reclaim_for(path);
        }

        let target = match self.target(node, path) {
            Some(target) => target,
            None => self.missing.find_or_add(path),
        };
        let watcher = self.number_or_new(conn);
        for (table_kind, kinds) in kinds {
            self.add_kinds(*table_kind, target, watcher, *kinds);
        }
    }

    /// The target for `path`, or `None` if it has neither a node nor a watch.
    ///
    /// A lookup of the empty path finds the root, but no event has that path. As in Java, a watch
    /// on it never fires.
    fn target(&self, node: Option<NodeRef<'_>>, path: &str) -> Option<WatchTarget> {
        let node = node.filter(|_| !path.is_empty()).map(|it| it.id().watch_target());
        node.or_else(|| self.missing.find(path))
    }

    fn table(&mut self, table_kind: TableKind) -> &mut Table {
        match table_kind {
            TableKind::Data => &mut self.data,
            TableKind::Child => &mut self.child,
        }
    }

    fn add_kinds(
        &mut self,
        table_kind: TableKind,
        target: WatchTarget,
        watcher: Watcher,
        kinds: WatchKinds,
    ) {
        let is_new = self.table(table_kind).add(target, watcher, kinds);
        if is_new && let Some(holder) = &mut self.holders[watcher.0 as usize] {
            let share = Share::of_watch(table_kind, self.missing.bytes_of(target));
            if holder.is_closed {
                self.closed_share.add(share);
            } else if holder.share.data == 0 {
                self.data_holders += share.data;
            }

            holder.share.add(share);
            holder.insert(table_kind, target);
        }
    }

    /// Removes watch kinds. Returns whether any of them was set.
    fn remove_kinds(
        &mut self,
        table_kind: TableKind,
        target: WatchTarget,
        watcher: Watcher,
        kinds: WatchKinds,
    ) -> bool {
        let (was_set, is_gone) = self.table(table_kind).remove(target, watcher, kinds);
        if is_gone && let Some(holder) = &mut self.holders[watcher.0 as usize] {
            holder.set(table_kind).remove(target.0);
            let share = Share::of_watch(table_kind, self.missing.bytes_of(target));
            holder.share.subtract(share);

            if holder.is_closed {
                self.closed_share.subtract(share);
            } else if holder.share.data == 0 {
                self.data_holders -= share.data;
            }
        }

        was_set
    }

    fn number(&self, conn: ConnId) -> Option<Watcher> {
        self.numbers.get(&conn).copied().map(Watcher)
    }

    fn number_or_new(&mut self, conn: ConnId) -> Watcher {
        if let Some(known) = self.number(conn) {
            return known;
        }

        let number = self.free_holders.pop().unwrap_or_else(|| {
            self.holders.push(None);
            u32::try_from(self.holders.len() - 1).expect("fewer than 2^28 connections")
        });
        self.holders[number as usize] = Some(ConnWatches::new(conn));
        self.numbers.insert(conn, number);
        Watcher(number)
    }

    fn holder(&self, conn: ConnId) -> Option<&ConnWatches> {
        self.holders[self.number(conn)?.0 as usize].as_ref()
    }

    /// The watcher's connection, unless it has closed.
    fn conn(&self, watcher: Watcher) -> Option<ConnId> {
        let holder = self.holders[watcher.0 as usize].as_ref()?;
        (!holder.is_closed).then_some(holder.conn)
    }

    /// Frees the number of an open connection that has no watches left.
    fn release_if_idle(&mut self, watcher: Watcher) {
        // A closed connection's number is still in `closed`. If it were reused, reclaiming would
        // remove the watches of the new connection.
        let holder = &mut self.holders[watcher.0 as usize];
        let idle = holder.take_if(|holder| holder.share.count() == 0 && !holder.is_closed);
        if let Some(idle) = idle {
            self.numbers.remove(&idle.conn);
            self.free_holders.push(watcher.0);
        }
    }

    /// Frees a missing path that has no watches left.
    fn release_if_unwatched(&mut self, target: WatchTarget) {
        if NodeId::from_watch_target(target).is_none()
            && !self.data.is_watched(target)
            && !self.child.is_watched(target)
        {
            self.missing.remove(target);
        }
    }
}

/// A node and its ancestors, up to the root.
fn self_and_ancestors(store: &Store, node: NodeId) -> impl Iterator<Item = NodeId> + '_ {
    core::iter::successors(Some(node), |node| {
        Some(store.node(*node).links().parent).filter(|parent| *parent != NodeId::NONE)
    })
}

/// The watch kinds that `kind` selects in the data table and in the child table.
fn kinds_by_table(kind: WatchedKind) -> (WatchKinds, WatchKinds) {
    let none = WatchKinds::NONE;
    match kind {
        WatchedKind::Children => (none, WatchKinds::STANDARD),
        WatchedKind::Data => (WatchKinds::STANDARD, none),
        WatchedKind::Any => (WatchKinds::ALL, WatchKinds::ALL),
        WatchedKind::Persistent => (WatchKinds::PERSISTENT, WatchKinds::PERSISTENT),
        WatchedKind::PersistentRecursive => (WatchKinds::RECURSIVE, none),
    }
}

#[cfg(test)]
mod tests;
