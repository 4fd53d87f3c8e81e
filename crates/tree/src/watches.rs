//! Who is told of what.
//!
//! A node is watched by its place in the store, which costs a few bytes where a path would cost
//! its length; a path without a node by its place among the paths that are watched so. A watch
//! that stays goes from the one to the other when its node is created or deleted.
//!
//! # Invariants
//! - No watch is on a node that is gone, and none on a missing path that has a node (the empty path
//!   counts as missing).
//! - A connection's sets hold the subjects that the tables name it for.

use alloc::string::String;
use alloc::vec::Vec;

use base::{Mutant, is_planted};
use foldhash::quality::FixedState;
use hashbrown::HashMap;
use roaring::RoaringBitmap;
use wire::{Acl, AddWatchMode, EventType, WatchedKind};

use crate::apply::{Change, ChangeKind};
use crate::missing_paths::MissingPaths;
use crate::store::{NodeId, Store};
use crate::tree::Tree;
use crate::watch_table::{Subject, Table, WatchKinds, Watcher};

/// Names a client's connection on this server. Never used twice while the server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub u64);

/// Numbers of `wchs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchSummary {
    /// Connections that watch anything.
    pub connections: usize,
    /// Paths that are watched.
    pub paths: usize,
    /// Pairs of the two.
    pub watches: usize,
}

/// A connection that watches, and what.
struct Holder {
    conn: ConnId,
    data: RoaringBitmap,
    child: RoaringBitmap,
    /// Insertions left until the sets are compacted.
    until_compaction: u64,
}

/// The fewest insertions between two compactions.
const COMPACTION_INTERVAL_MIN: u64 = 32;

impl Holder {
    fn new(conn: ConnId) -> Holder {
        let (data, child) = (RoaringBitmap::new(), RoaringBitmap::new());
        Holder { conn, data, child, until_compaction: COMPACTION_INTERVAL_MIN }
    }

    /// Znodes that were created in a row have consecutive ids, which compact into runs. Compacting
    /// and counting both visit every run, so they happen only after as many insertions.
    fn insert(&mut self, which: Which, subject: Subject) {
        self.set(which).insert(subject.0);
        self.until_compaction -= 1;
        if self.until_compaction == 0 {
            self.data.optimize();
            self.child.optimize();
            self.until_compaction =
                (self.data.len() + self.child.len()).max(COMPACTION_INTERVAL_MIN);
        }
    }

    fn set(&mut self, which: Which) -> &mut RoaringBitmap {
        match which {
            Which::Data => &mut self.data,
            Which::Child => &mut self.child,
        }
    }
}

/// One of the two tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Which {
    Data,
    Child,
}

const BOTH: [Which; 2] = [Which::Data, Which::Child];

/// Who is told of what: two tables, for data and for children.
pub struct Watches {
    data: Table,
    child: Table,
    missing: MissingPaths,
    numbers: HashMap<ConnId, u32, FixedState>,
    holders: Vec<Option<Holder>>,
    free_holders: Vec<u32>,
}

impl Watches {
    /// Without watches.
    #[must_use]
    pub fn new(hash_seed: u64) -> Watches {
        Watches {
            data: Table::new(hash_seed),
            child: Table::new(hash_seed),
            missing: MissingPaths::new(hash_seed),
            numbers: HashMap::with_hasher(FixedState::with_seed(hash_seed)),
            holders: Vec::new(),
            free_holders: Vec::new(),
        }
    }

    /// A one-shot watch of data, or of a missing node's creation.
    pub fn watch_data(&mut self, tree: &Tree, conn: ConnId, path: &str) {
        self.add(tree, conn, path, &[(Which::Data, WatchKinds::STANDARD)]);
    }

    /// A one-shot watch of children.
    pub fn watch_children(&mut self, tree: &Tree, conn: ConnId, path: &str) {
        self.add(tree, conn, path, &[(Which::Child, WatchKinds::STANDARD)]);
    }

    /// A persistent watch.
    pub fn watch_always(&mut self, tree: &Tree, conn: ConnId, path: &str, mode: AddWatchMode) {
        let persistent = WatchKinds::PERSISTENT;
        match mode {
            AddWatchMode::Persistent => {
                let both = [(Which::Data, persistent), (Which::Child, persistent)];
                self.add(tree, conn, path, &both);
            }
            AddWatchMode::PersistentRecursive => {
                self.add(tree, conn, path, &[(Which::Data, WatchKinds::RECURSIVE)]);
            }
        }
    }

    /// Whether the connection has such a watch on `path`.
    #[must_use]
    pub fn contains(&self, tree: &Tree, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let watched = self.subject(tree, path).zip(self.number(conn));
        watched.is_some_and(|(subject, watcher)| {
            let (in_data, in_child) = meant(kind);
            self.data.kinds(subject, watcher).has_any(in_data)
                || self.child.kinds(subject, watcher).has_any(in_child)
        })
    }

    /// Removes such watches; whether there were any.
    pub fn remove(&mut self, tree: &Tree, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let Some((subject, watcher)) = self.subject(tree, path).zip(self.number(conn)) else {
            return false;
        };
        let (in_data, in_child) = meant(kind);
        let child = self.take(Which::Child, subject, watcher, in_child);
        let data = self.take(Which::Data, subject, watcher, in_data);
        self.forget_if_unwatched(subject);
        self.forget_if_idle(watcher);
        data || child
    }

    /// Removes all watches of a connection that has ended.
    pub fn remove_conn(&mut self, conn: ConnId) {
        let Some(watcher) = self.number(conn) else { return };
        let Some(holder) = self.holders[watcher.0 as usize].take() else { return };
        for (which, subjects) in [(Which::Data, holder.data), (Which::Child, holder.child)] {
            for subject in subjects.iter().map(Subject) {
                self.table(which).remove(subject, watcher, WatchKinds::ALL);
                self.forget_if_unwatched(subject);
            }
        }
        self.numbers.remove(&conn);
        self.free_holders.push(watcher.0);
    }

    /// Tells everybody who watches what `change` changes. `tell` is given the connections, the event
    /// with its path, and the ACL that must permit a connection to read.
    pub fn fire<'c>(
        &mut self,
        change: &Change<'c>,
        mut tell: impl FnMut(&[ConnId], EventType, &'c str, &'c [Acl<'static>]),
    ) {
        let path = change.path;
        let (event, subject) = match change.kind {
            ChangeKind::Created => (EventType::NodeCreated, self.missing.find(path)),
            ChangeKind::Deleted => (EventType::NodeDeleted, Some(change.node.subject())),
            ChangeKind::DataChanged => (EventType::NodeDataChanged, Some(change.node.subject())),
        };
        let mut told = self.trigger(Which::Data, subject, Some(change));
        if change.kind == ChangeKind::Deleted {
            // Whoever watches both data and children is told of the deletion once.
            let mut rest = self.trigger(Which::Child, subject, None);
            rest.retain(|conn| told.binary_search(conn).is_err());
            told.append(&mut rest);
        }
        tell(&told, event, path, change.acl);
        self.follow(change, subject);
        if change.kind != ChangeKind::DataChanged {
            let changed = EventType::NodeChildrenChanged;
            let parent = wire::path::split(path).map_or("/", |(parent, _)| parent);
            let mut watchers = self.trigger(Which::Child, Some(change.parent.subject()), None);
            if is_planted(Mutant::DeepWatchToldOfChildren) {
                let all = self.table(Which::Data).watchers(change.parent.subject());
                let deep = all.iter().filter(|(_, kinds)| kinds.has_any(WatchKinds::RECURSIVE));
                watchers.extend(deep.filter_map(|(watcher, _)| self.conn(*watcher)));
            }
            tell(&watchers, changed, parent, change.parent_acl);
        }
    }

    /// What is left on a node that is gone is on its path, and the other way round.
    fn follow(&mut self, change: &Change<'_>, subject: Option<Subject>) {
        let Some(old) = subject.filter(|_| change.kind != ChangeKind::DataChanged) else { return };
        if self.data.watches(old) || self.child.watches(old) {
            let new = match change.kind {
                ChangeKind::Deleted => self.missing.find_or_add(change.path),
                ChangeKind::Created | ChangeKind::DataChanged => change.node.subject(),
            };
            BOTH.iter().for_each(|which| self.shift(*which, old, new));
        }
        self.forget_if_unwatched(old);
    }

    fn shift(&mut self, which: Which, old: Subject, new: Subject) {
        for (watcher, kinds) in self.table(which).watchers(old) {
            self.take(which, old, watcher, WatchKinds::ALL);
            self.give(which, new, watcher, kinds);
        }
    }

    /// Those to be told of a change of `subject`, each once, sorted. One-shot watches are used up.
    /// For a change that recursive watches see, also those above.
    fn trigger(
        &mut self,
        which: Which,
        subject: Option<Subject>,
        seen_above: Option<&Change<'_>>,
    ) -> Vec<ConnId> {
        let mut told = subject.map_or(Vec::new(), |subject| self.table(which).watchers(subject));
        for (subject, (watcher, kinds)) in subject.iter().cycle().zip(&told) {
            if kinds.has_any(WatchKinds::STANDARD) {
                self.take(which, *subject, *watcher, WatchKinds::STANDARD);
            }
        }
        if let Some(change) = seen_above.filter(|_| self.table(which).has_recursive()) {
            for above in from_here_up(change.store, change.parent) {
                let watchers = self.table(which).watchers(above.subject());
                let recursive = |(_, kinds): &(_, WatchKinds)| kinds.has_any(WatchKinds::RECURSIVE);
                told.extend(watchers.into_iter().filter(recursive));
            }
        }
        let mut conns: Vec<ConnId> =
            told.iter().filter_map(|(watcher, _)| self.conn(*watcher)).collect();
        told.iter().for_each(|(watcher, _)| self.forget_if_idle(*watcher));
        conns.sort_unstable();
        conns.dedup();
        conns
    }

    /// Whether nobody watches anything: then nothing need be looked up.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.data.is_empty() && self.child.is_empty()
    }

    /// Number of watches in both tables.
    #[must_use]
    pub fn count(&self) -> usize {
        self.data.count() + self.child.count()
    }

    /// Who has to go, if watched paths without a node take more than `bytes_max`: those who watch most of them, until a quarter of that
    /// is free. Such paths need no permission, and nothing else bounds them.
    #[must_use]
    pub fn hoarders(&self, bytes_max: usize) -> Vec<ConnId> {
        let mut left = self.missing.bytes();
        if left <= bytes_max {
            return Vec::new();
        }
        let holders = self.holders.iter().flatten();
        let mut shares: Vec<_> =
            holders.map(|it| (self.missing.bytes_of(&it.data), it.conn)).collect();
        shares.sort_unstable();
        let mut hoarders = Vec::new();
        while let Some((bytes, conn)) = shares.pop_if(|_| left > bytes_max / 4 * 3) {
            left = left.saturating_sub(bytes);
            hoarders.push(conn);
        }
        hoarders
    }

    /// Numbers of the data table, which is all that ZooKeeper's words show.
    #[must_use]
    pub fn summary(&self) -> WatchSummary {
        let holders = self.holders.iter().flatten();
        WatchSummary {
            connections: holders.filter(|holder| !holder.data.is_empty()).count(),
            paths: self.data.len(),
            watches: self.data.count(),
        }
    }

    /// Watched paths of the data table by connection.
    pub fn by_connection<'w>(
        &'w self,
        tree: &'w Tree,
    ) -> impl Iterator<Item = (ConnId, Vec<String>)> + 'w {
        let holders = self.holders.iter().flatten().filter(|holder| !holder.data.is_empty());
        holders.map(|holder| {
            let paths = holder.data.iter().map(|subject| self.path(tree, Subject(subject)));
            (holder.conn, paths.collect())
        })
    }

    /// Connections of the data table by watched path.
    pub fn by_path<'w>(
        &'w self,
        tree: &'w Tree,
    ) -> impl Iterator<Item = (String, Vec<ConnId>)> + 'w {
        self.data.subjects().map(|subject| {
            let watchers = self.data.watchers(subject);
            let conns = watchers.iter().filter_map(|(watcher, _)| self.conn(*watcher));
            (self.path(tree, subject), conns.collect())
        })
    }

    fn add(&mut self, tree: &Tree, conn: ConnId, path: &str, kinds: &[(Which, WatchKinds)]) {
        let subject = match self.subject(tree, path) {
            Some(subject) => subject,
            None => self.missing.find_or_add(path),
        };
        let watcher = self.number_or_new(conn);
        for (which, kinds) in kinds {
            self.give(*which, subject, watcher, *kinds);
        }
    }

    /// What `path` names; none if it has no node and nobody watches it.
    ///
    /// The empty path finds the root as a node, but no change is ever told of it: a watch there waits
    /// in vain, as in Java.
    fn subject(&self, tree: &Tree, path: &str) -> Option<Subject> {
        let node = tree.store.find(path).filter(|_| !path.is_empty()).map(NodeId::subject);
        node.or_else(|| self.missing.find(path))
    }

    fn path(&self, tree: &Tree, subject: Subject) -> String {
        match NodeId::of(subject) {
            Some(node) => tree.store.path(node),
            None => self.missing.path(subject),
        }
    }

    fn table(&mut self, which: Which) -> &mut Table {
        match which {
            Which::Data => &mut self.data,
            Which::Child => &mut self.child,
        }
    }

    fn give(&mut self, which: Which, subject: Subject, watcher: Watcher, kinds: WatchKinds) {
        let is_new = self.table(which).add(subject, watcher, kinds);
        if let Some(holder) = self.holders[watcher.0 as usize].as_mut().filter(|_| is_new) {
            holder.insert(which, subject);
        }
    }

    /// Removes kinds; whether any of them was there.
    fn take(
        &mut self,
        which: Which,
        subject: Subject,
        watcher: Watcher,
        kinds: WatchKinds,
    ) -> bool {
        let (any, is_gone) = self.table(which).remove(subject, watcher, kinds);
        if let Some(holder) = self.holders[watcher.0 as usize].as_mut().filter(|_| is_gone) {
            holder.set(which).remove(subject.0);
        }
        any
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
        self.holders[number as usize] = Some(Holder::new(conn));
        self.numbers.insert(conn, number);
        Watcher(number)
    }

    fn conn(&self, watcher: Watcher) -> Option<ConnId> {
        self.holders[watcher.0 as usize].as_ref().map(|holder| holder.conn)
    }

    /// A connection that watches nothing any more has no number.
    fn forget_if_idle(&mut self, watcher: Watcher) {
        let holder = &mut self.holders[watcher.0 as usize];
        let idle = holder.take_if(|holder| holder.data.is_empty() && holder.child.is_empty());
        if let Some(idle) = idle {
            self.numbers.remove(&idle.conn);
            self.free_holders.push(watcher.0);
        }
    }

    /// A missing path that nobody watches any more has no number.
    fn forget_if_unwatched(&mut self, subject: Subject) {
        if NodeId::of(subject).is_none()
            && !self.data.watches(subject)
            && !self.child.watches(subject)
        {
            self.missing.remove(subject);
        }
    }
}

/// A node and those above it, up to the root.
fn from_here_up(store: &Store, node: NodeId) -> impl Iterator<Item = NodeId> + '_ {
    core::iter::successors(Some(node), |node| {
        Some(store.node(*node).links().parent).filter(|parent| *parent != NodeId::NONE)
    })
}

/// What `kind` means in the data table and in the child table.
fn meant(kind: WatchedKind) -> (WatchKinds, WatchKinds) {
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
