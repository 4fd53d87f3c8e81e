//! Tests of watch registration and triggering.

use super::*;
use std::collections::{BTreeMap, BTreeSet};
use std::string::String;
use std::vec;

use wire::{CreateTxn, Txn};

const A: ConnId = ConnId(1);
const B: ConnId = ConnId(2);

/// A tree with `/a` and `/a/b`, and its watches. Each change returns the events that it triggers.
struct Fixture {
    tree: Tree,
    watches: Watches,
    zxid: i64,
}

impl Fixture {
    fn new() -> Fixture {
        let tree = Tree::new(crate::Options::default());
        let mut fixture = Fixture { tree, watches: Watches::new(0), zxid: 0 };
        fixture.create("/a");
        fixture.create("/a/b");
        fixture
    }

    fn apply(&mut self, txn: &Txn<'_>) -> Vec<(u64, EventType, String)> {
        self.zxid += 1;
        let header = wire::TxnHeader {
            session: base::SessionId(1),
            cxid: 1,
            zxid: base::Zxid(self.zxid),
            time_ms: 1,
            op: txn.op().code(),
        };
        let (watches, mut notified) = (&mut self.watches, vec![]);
        self.tree.apply(&header, txn, &mut |change| {
            watches.fire(&change, |conns, event, path, _| {
                notified.extend(conns.iter().map(|conn| (conn.0, event, String::from(path))));
            });
        });
        self.check();
        notified
    }

    fn create(&mut self, path: &str) -> Vec<(u64, EventType, String)> {
        let (ephemeral, parent_cversion) = (false, -1);
        let (path, data, acl) = (path.into(), None, None);
        self.apply(&Txn::Create(CreateTxn { path, data, acl, ephemeral, parent_cversion }))
    }

    fn delete(&mut self, path: &str) -> Vec<(u64, EventType, String)> {
        self.apply(&Txn::Delete(wire::DeleteTxn { path: path.into() }))
    }

    fn set(&mut self, path: &str) -> Vec<(u64, EventType, String)> {
        self.apply(&Txn::SetData(wire::SetDataTxn { path: path.into(), data: None, version: 1 }))
    }

    fn data(&mut self, conn: ConnId, path: &str) {
        self.watches.watch_data(self.tree.node(path), conn, path);
    }

    fn children(&mut self, conn: ConnId, path: &str) {
        self.watches.watch_children(self.tree.node(path), conn, path);
    }

    fn persistent(&mut self, conn: ConnId, path: &str, mode: AddWatchMode) {
        self.watches.watch_persistent(&self.tree, conn, path, mode);
    }

    fn contains(&self, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        self.watches.contains(&self.tree, conn, path, kind)
    }

    fn remove(&mut self, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let removed = self.watches.remove(&self.tree, conn, path, kind);
        self.check();
        removed
    }

    /// The pairs of path and connection in the list by path, sorted.
    fn by_path(&self) -> Vec<(String, ConnId)> {
        let (mut cursor, mut pairs) = (WatchCursor::default(), Vec::new());
        while !cursor.is_done() {
            for (path, conns) in self.watches.next_by_path(&self.tree, &mut cursor) {
                pairs.extend(conns.into_iter().map(|conn| (path.clone(), conn)));
            }
        }
        pairs.sort();
        pairs
    }

    fn watch_many(&mut self, conn: ConnId, numbers: core::ops::Range<usize>) {
        numbers.for_each(|number| self.data(conn, &std::format!("/{number}")));
    }

    /// Asserts the invariants of the module.
    fn check(&self) {
        let Watches { data, child, missing, holders, .. } = &self.watches;
        self.check_table(data, |holder| &holder.data);
        self.check_table(child, |holder| &holder.child);
        let held = holders.iter().flatten().map(|holder| holder.data.len() + holder.child.len());
        assert_eq!(held.sum::<u64>(), (self.watches.count() + self.watches.unreclaimed()) as u64);
        for path in missing.paths() {
            let target = missing.find(path).expect("the missing path is interned");
            assert!(data.is_watched(target) || child.is_watched(target), "{path}");
            assert!(path.is_empty() || self.tree.node(path).is_none(), "{path} has a node");
        }
    }

    fn check_table(&self, table: &Table, held: fn(&ConnWatches) -> &RoaringBitmap) {
        let watchers = |target| table.watchers(target).into_iter().map(move |w| (target, w));
        let targets = (0..crate::sharded::SHARDS).flat_map(|shard| table.targets_in(shard));
        let pairs: Vec<_> = targets.flat_map(watchers).collect();
        for (target, (watcher, kinds)) in &pairs {
            let holder = self.watches.holders[watcher.0 as usize]
                .as_ref()
                .expect("the watcher has a connection");
            assert!(held(holder).contains(target.0) && *kinds != WatchKinds::NONE);
        }
        assert_eq!(pairs.len(), table.count());
    }
}

fn notified<const N: usize>(
    expected: [(u64, EventType, &str); N],
) -> Vec<(u64, EventType, String)> {
    expected.map(|(conn, event, path)| (conn, event, path.into())).into()
}

use EventType::{NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted};

#[test]
fn one_shot_watches_fire_once() {
    let mut fixture = Fixture::new();
    fixture.data(A, "/new");
    fixture.children(A, "/");
    let created = fixture.create("/new");
    assert_eq!(created, notified([(1, NodeCreated, "/new"), (1, NodeChildrenChanged, "/")]));
    assert!(fixture.watches.is_empty());
    assert_eq!(fixture.delete("/new"), []);
}

#[test]
fn deletion_notifies_a_data_and_child_watcher_once() {
    let mut fixture = Fixture::new();
    fixture.data(A, "/a/b");
    fixture.children(A, "/a/b");
    fixture.children(B, "/a/b");
    let deleted = fixture.delete("/a/b");
    assert_eq!(deleted, notified([(1, NodeDeleted, "/a/b"), (2, NodeDeleted, "/a/b")]));
    assert!(fixture.watches.is_empty());
}

#[test]
fn recursive_watches_see_descendants_but_no_child_events() {
    let mut fixture = Fixture::new();
    fixture.persistent(A, "/", AddWatchMode::PersistentRecursive);
    fixture.persistent(B, "/a", AddWatchMode::Persistent);
    let expected = notified([(1, NodeCreated, "/a/c"), (2, NodeChildrenChanged, "/a")]);
    assert_eq!(fixture.create("/a/c"), expected);
    assert_eq!(fixture.set("/a/c"), notified([(1, NodeDataChanged, "/a/c")]));
    assert_eq!(fixture.set("/"), notified([(1, NodeDataChanged, "/")]));
    assert!(fixture.remove(A, "/", WatchedKind::PersistentRecursive));
    assert!(!fixture.contains(A, "/", WatchedKind::Any));
    assert_eq!(fixture.set("/a/c"), []);
}

#[test]
fn watch_on_the_empty_path_never_fires() {
    let mut fixture = Fixture::new();
    fixture.data(A, "");
    fixture.children(A, "");
    fixture.persistent(A, "", AddWatchMode::PersistentRecursive);
    assert_eq!(fixture.create("/c"), []);
    assert_eq!(fixture.set("/"), []);
    assert!(fixture.contains(A, "", WatchedKind::Children));
    assert!(!fixture.contains(A, "/", WatchedKind::Any));
    assert_eq!(fixture.by_path()[0].0, "");
}

#[test]
fn watch_kinds_on_one_path_are_independent() {
    let mut fixture = Fixture::new();
    fixture.data(A, "/a");
    fixture.persistent(A, "/a", AddWatchMode::PersistentRecursive);
    assert_eq!(fixture.set("/a").len(), 1);
    assert!(!fixture.contains(A, "/a", WatchedKind::Data));
    assert!(fixture.contains(A, "/a", WatchedKind::PersistentRecursive));
    assert!(!fixture.remove(A, "/a", WatchedKind::Persistent));
    fixture.watches.remove_conn(A);
    fixture.check();
    assert!(fixture.watches.is_empty() && !fixture.watches.data.has_recursive());
}

#[test]
fn persistent_watch_survives_deletion_and_creation() {
    for mode in [AddWatchMode::Persistent, AddWatchMode::PersistentRecursive] {
        let mut fixture = Fixture::new();
        fixture.persistent(A, "/a/b", mode);
        fixture.persistent(B, "/x", mode);
        assert_eq!(fixture.delete("/a/b"), notified([(1, NodeDeleted, "/a/b")]));
        // `/x` reuses the slot of the deleted node.
        assert_eq!(fixture.create("/x"), notified([(2, NodeCreated, "/x")]));
        assert_eq!(fixture.set("/x"), notified([(2, NodeDataChanged, "/x")]));
        assert_eq!(fixture.create("/a/b"), notified([(1, NodeCreated, "/a/b")]));
        assert_eq!(fixture.set("/a/b"), notified([(1, NodeDataChanged, "/a/b")]));
        assert!(fixture.remove(A, "/a/b", WatchedKind::Any));
        assert_eq!(fixture.by_path().len(), 1);
    }
}

/// Compares random requests and changes against a model of watches by path.
#[test]
fn behaves_as_a_list_of_paths() {
    let paths = ["/", "/a", "/a/b", "/a/b/c", "/d"];
    let mut random = base::Prng::new(21);
    let mut draw = |below: usize| usize::try_from(random.below(below as u64)).unwrap();
    let mut fixture = Fixture::new();
    let mut model: BTreeMap<(&str, u64), u8> = BTreeMap::new();
    for _ in 0..30_000 {
        let (path, conn) = (paths[draw(paths.len())], u64::try_from(draw(70)).unwrap());
        match draw(8) {
            0 => {
                fixture.data(ConnId(conn), path);
                *model.entry((path, conn)).or_default() |= 1;
            }
            1 if draw(4) == 0 => {
                fixture.persistent(ConnId(conn), path, AddWatchMode::Persistent);
                *model.entry((path, conn)).or_default() |= 2;
            }
            2 if draw(4) == 0 => {
                fixture.persistent(ConnId(conn), path, AddWatchMode::PersistentRecursive);
                *model.entry((path, conn)).or_default() |= 4;
            }
            3 if draw(8) == 0 => {
                fixture.watches.remove_conn(ConnId(conn));
                model.retain(|(_, other), _| *other != conn);
            }
            4 => {
                let found = model.remove(&(path, conn)).is_some();
                assert_eq!(fixture.remove(ConnId(conn), path, WatchedKind::Any), found);
            }
            _ => {
                let exists = fixture.tree.node(path).is_some();
                let leaf = exists && fixture.tree.node(path).unwrap().child_count() == 0;
                let parent = wire::path::split(path).map(|(parent, _)| parent);
                let events = match draw(3) {
                    0 if leaf && path != "/" => fixture.delete(path),
                    1 if !exists && fixture.tree.node(parent.unwrap()).is_some() => {
                        fixture.create(path)
                    }
                    _ if exists => fixture.set(path),
                    _ => continue,
                };
                let about =
                    |notified: &&(u64, EventType, String)| notified.1 != NodeChildrenChanged;
                let notified: BTreeSet<u64> = events.iter().filter(about).map(|e| e.0).collect();
                assert_eq!(notified, expected(&mut model, path));
            }
        }
    }
}

/// The connections that the model notifies of a change to the node itself, from the data table
/// only. Removes the one-shot watches from the model.
fn expected(model: &mut BTreeMap<(&'static str, u64), u8>, path: &str) -> BTreeSet<u64> {
    let is_above = |above: &str| above == "/" || path.starts_with(&std::format!("{above}/"));
    let sees =
        |(on, kinds): (&str, u8)| (on == path && kinds != 0) || (is_above(on) && kinds & 4 != 0);
    let notified = model.iter().filter(|((on, _), kinds)| sees((on, **kinds)));
    let notified = notified.map(|((_, conn), _)| *conn).collect();
    model.retain(|(on, _), kinds| {
        *kinds = if *on == path { *kinds & !1 } else { *kinds };
        *kinds != 0
    });
    notified
}

#[test]
fn largest_watcher_of_missing_paths_is_evicted() {
    let Fixture { tree, mut watches, .. } = Fixture::new();
    watches.watch_data(None, A, "/awaited");
    watches.watch_data(tree.node("/a"), A, "/a");
    (0..100).for_each(|number| watches.watch_data(None, B, &std::format!("/{number:0100}")));
    assert_eq!(watches.largest_watchers(20_000), []);
    assert_eq!(watches.largest_watchers(10_000), [B]);
    watches.remove_conn(B);
    assert_eq!(watches.largest_watchers(100), []);
}

#[test]
fn watches_of_a_closed_connection_end_at_once_and_are_freed_in_slices() {
    let mut fixture = Fixture::new();
    fixture.watch_many(A, 0..10_000);
    fixture.data(B, "/0");
    fixture.watches.remove_conn(A);
    assert!(fixture.watches.unreclaimed() > 9900);
    assert_eq!((fixture.watches.count(), fixture.watches.count_of(A)), (1, 0));
    assert_eq!(fixture.create("/0"), notified([(2, NodeCreated, "/0")]));
    while let before @ 1.. = fixture.watches.unreclaimed() {
        fixture.watches.reclaim();
        assert!((1..=reclaim::RECLAIM_WORK).contains(&(before - fixture.watches.unreclaimed())));
    }
    assert!(fixture.watches.is_empty() && fixture.watches.missing.bytes() == 0);
}

#[test]
fn reconnecting_clients_free_more_than_they_add() {
    let mut fixture = Fixture::new();
    for conn in (0..10).map(ConnId) {
        fixture.watch_many(conn, 0..500);
        assert_eq!(fixture.watches.unreclaimed(), 0);
        fixture.watches.remove_conn(conn);
    }
}

#[test]
fn unreclaimed_watches_outlive_their_tree_without_effect() {
    let mut fixture = Fixture::new();
    for path in (0..100).map(|number| std::format!("/{number}")) {
        fixture.create(&path);
        fixture.persistent(A, &path, AddWatchMode::PersistentRecursive);
    }
    fixture.watches.remove_conn(A);
    fixture.tree = Fixture::new().tree;
    assert_eq!(fixture.by_path(), []);
    fixture.data(B, "/x");
    assert_eq!(fixture.create("/x"), notified([(2, NodeCreated, "/x")]));
    assert_eq!(fixture.delete("/x"), []);
    assert!(!fixture.watches.reclaim() && fixture.watches.is_empty());
}

/// Compares events, counts and the list with a model, while closed connections wait for slices.
#[test]
fn unreclaimed_watches_are_invisible() {
    let (mut random, mut fixture) = (base::Prng::new(5), Fixture::new());
    // The value is true for a persistent watch, which is in both tables.
    let mut model: BTreeMap<(String, ConnId), bool> = BTreeMap::new();
    let mut steps_with_unreclaimed = 0;
    for _ in 0..4000 {
        let (path, conn) = (std::format!("/{}", random.below(60)), ConnId(random.below(3)));
        match random.below(100) {
            0 => {
                fixture.watches.remove_conn(conn);
                model.retain(|key, _| key.1 != conn);
            }
            1..30 => {
                fixture.persistent(conn, &path, AddWatchMode::Persistent);
                model.insert((path, conn), true);
            }
            30..60 => {
                fixture.data(conn, &path);
                model.entry((path, conn)).or_default();
            }
            _ => {
                let exists = fixture.tree.node(&path).is_some();
                let events = if exists { fixture.delete(&path) } else { fixture.create(&path) };
                let expected = model.keys().filter(|key| key.0 == path).map(|key| key.1.0);
                assert!(events.iter().map(|event| event.0).eq(expected));
                model.retain(|key, is_persistent| key.0 != path || *is_persistent);
            }
        }
        let (watches, summary) = (&fixture.watches, fixture.watches.summary());
        let mut counts = [0; 3];
        model.iter().for_each(|(key, both)| {
            counts[usize::try_from(key.1.0).unwrap()] += 1 + usize::from(*both)
        });
        assert_eq!([0, 1, 2].map(|conn| watches.count_of(ConnId(conn))), counts);
        assert_eq!((watches.count(), summary.watches), (counts.iter().sum(), model.len()));
        assert_eq!(summary.connections, counts.iter().filter(|count| **count > 0).count());
        if watches.unreclaimed() > 0 {
            steps_with_unreclaimed += 1;
            assert_eq!(watches.paths_of(&fixture.tree, conn).count(), watches.count_of(conn));
            assert!(fixture.by_path().iter().eq(model.keys()));
        }
    }
    assert!(steps_with_unreclaimed > 100);
}

#[test]
fn lists_have_each_lasting_watch_once_while_the_tables_grow() {
    let mut fixture = Fixture::new();
    fixture.watch_many(A, 0..3000);
    let (mut all, mut own) = (WatchCursor::default(), crate::PathCursor::default());
    let (mut by_path, mut by_conn, mut next) = (Vec::new(), Vec::new(), 3000);
    while !(all.is_done() && own.is_done()) {
        let paths = fixture.watches.next_paths_of(&fixture.tree, A, &mut own);
        let groups = fixture.watches.next_by_path(&fixture.tree, &mut all);
        assert!(paths.len().max(groups.len()) <= 512);
        by_conn.extend(paths);
        by_path.extend(groups.into_iter().filter(|it| it.1 == [A]).map(|it| it.0));
        fixture.watch_many(B, next..next + 200);
        next += 200;
    }
    for listed in [by_path, by_conn] {
        assert_eq!((listed.len(), BTreeSet::from_iter(listed).len()), (3000, 3000));
    }
}
