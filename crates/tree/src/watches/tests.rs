use super::*;
use std::collections::{BTreeMap, BTreeSet};
use std::string::String;
use std::vec;

use wire::{CreateTxn, Txn};

const A: ConnId = ConnId(1);
const B: ConnId = ConnId(2);

const OPEN: &[wire::Acl<'static>] = &[];

/// A tree with `/a` and `/a/b`, and what is told when something happens to it.
struct World {
    tree: Tree,
    watches: Watches,
    zxid: i64,
}

impl World {
    fn new() -> World {
        let tree = Tree::new(crate::Options::default());
        let mut world = World { tree, watches: Watches::new(0), zxid: 0 };
        world.create("/a");
        world.create("/a/b");
        world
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
        let (watches, mut told) = (&mut self.watches, vec![]);
        self.tree.apply(&header, txn, &mut |change| {
            let change = Change { acl: OPEN, parent_acl: OPEN, ..change };
            watches.fire(&change, |conns, event, path, _| {
                told.extend(conns.iter().map(|conn| (conn.0, event, String::from(path))));
            });
        });
        self.check();
        told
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
        self.watches.watch_data(&self.tree, conn, path);
    }

    fn children(&mut self, conn: ConnId, path: &str) {
        self.watches.watch_children(&self.tree, conn, path);
    }

    fn always(&mut self, conn: ConnId, path: &str, mode: AddWatchMode) {
        self.watches.watch_always(&self.tree, conn, path, mode);
    }

    fn contains(&self, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        self.watches.contains(&self.tree, conn, path, kind)
    }

    fn remove(&mut self, conn: ConnId, path: &str, kind: WatchedKind) -> bool {
        let removed = self.watches.remove(&self.tree, conn, path, kind);
        self.check();
        removed
    }

    /// The invariants of the module.
    fn check(&self) {
        let Watches { data, child, missing, holders, .. } = &self.watches;
        self.check_table(data, |holder| &holder.data);
        self.check_table(child, |holder| &holder.child);
        let held = holders.iter().flatten().map(|holder| holder.data.len() + holder.child.len());
        assert_eq!(held.sum::<u64>(), self.watches.count() as u64);
        for path in missing.paths() {
            let subject = missing.find(path).expect("it has a number");
            assert!(data.watches(subject) || child.watches(subject), "{path}");
            assert!(path.is_empty() || self.tree.node(path).is_none(), "{path} has a node");
        }
    }

    fn check_table(&self, table: &Table, held: fn(&Holder) -> &RoaringBitmap) {
        let watchers = |subject| table.watchers(subject).into_iter().map(move |w| (subject, w));
        let pairs: Vec<_> = table.subjects().flat_map(watchers).collect();
        for (subject, (watcher, kinds)) in &pairs {
            let holder = self.watches.holders[watcher.0 as usize].as_ref().expect("it lives");
            assert!(held(holder).contains(subject.0) && *kinds != WatchKinds::NONE);
        }
        assert_eq!(pairs.len(), table.count());
    }
}

fn told<const N: usize>(expected: [(u64, EventType, &str); N]) -> Vec<(u64, EventType, String)> {
    expected.map(|(conn, event, path)| (conn, event, path.into())).into()
}

use EventType::{NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted};

#[test]
fn one_shot_watches_fire_once() {
    let mut world = World::new();
    world.data(A, "/new");
    world.children(A, "/");
    let created = world.create("/new");
    assert_eq!(created, told([(1, NodeCreated, "/new"), (1, NodeChildrenChanged, "/")]));
    assert!(world.watches.is_empty());
    assert_eq!(world.delete("/new"), []);
}

#[test]
fn a_deletion_is_told_once_to_whoever_watches_both() {
    let mut world = World::new();
    world.data(A, "/a/b");
    world.children(A, "/a/b");
    world.children(B, "/a/b");
    let deleted = world.delete("/a/b");
    assert_eq!(deleted, told([(1, NodeDeleted, "/a/b"), (2, NodeDeleted, "/a/b")]));
    assert!(world.watches.is_empty());
}

#[test]
fn recursive_watches_see_what_is_below_but_no_child_events() {
    let mut world = World::new();
    world.always(A, "/", AddWatchMode::PersistentRecursive);
    world.always(B, "/a", AddWatchMode::Persistent);
    let expected = told([(1, NodeCreated, "/a/c"), (2, NodeChildrenChanged, "/a")]);
    assert_eq!(world.create("/a/c"), expected);
    assert_eq!(world.set("/a/c"), told([(1, NodeDataChanged, "/a/c")]));
    assert_eq!(world.set("/"), told([(1, NodeDataChanged, "/")]));
    assert!(world.remove(A, "/", WatchedKind::PersistentRecursive));
    assert!(!world.contains(A, "/", WatchedKind::Any));
    assert_eq!(world.set("/a/c"), []);
}

#[test]
fn a_watch_on_the_empty_path_is_told_nothing() {
    let mut world = World::new();
    world.data(A, "");
    world.children(A, "");
    world.always(A, "", AddWatchMode::PersistentRecursive);
    assert_eq!(world.create("/c"), []);
    assert_eq!(world.set("/"), []);
    assert!(world.contains(A, "", WatchedKind::Children));
    assert!(!world.contains(A, "/", WatchedKind::Any));
    assert_eq!(world.watches.by_path(&world.tree).next().unwrap().0, "");
}

#[test]
fn kinds_on_one_path_are_told_apart() {
    let mut world = World::new();
    world.data(A, "/a");
    world.always(A, "/a", AddWatchMode::PersistentRecursive);
    assert_eq!(world.set("/a").len(), 1);
    assert!(!world.contains(A, "/a", WatchedKind::Data));
    assert!(world.contains(A, "/a", WatchedKind::PersistentRecursive));
    assert!(!world.remove(A, "/a", WatchedKind::Persistent));
    world.watches.remove_conn(A);
    world.check();
    assert!(world.watches.is_empty() && !world.watches.data.has_recursive());
}

#[test]
fn what_stays_follows_its_path_through_deletion_and_creation() {
    for mode in [AddWatchMode::Persistent, AddWatchMode::PersistentRecursive] {
        let mut world = World::new();
        world.always(A, "/a/b", mode);
        world.always(B, "/x", mode);
        assert_eq!(world.delete("/a/b"), told([(1, NodeDeleted, "/a/b")]));
        // Takes the place that the other had.
        assert_eq!(world.create("/x"), told([(2, NodeCreated, "/x")]));
        assert_eq!(world.set("/x"), told([(2, NodeDataChanged, "/x")]));
        assert_eq!(world.create("/a/b"), told([(1, NodeCreated, "/a/b")]));
        assert_eq!(world.set("/a/b"), told([(1, NodeDataChanged, "/a/b")]));
        assert!(world.remove(A, "/a/b", WatchedKind::Any));
        assert_eq!(world.watches.by_path(&world.tree).count(), 1);
    }
}

/// Random requests and changes against a list of who watches which path how.
#[test]
fn behaves_as_a_list_of_paths() {
    let paths = ["/", "/a", "/a/b", "/a/b/c", "/d"];
    let mut random = base::Prng::new(21);
    let mut draw = |below: usize| usize::try_from(random.below(below as u64)).unwrap();
    let mut world = World::new();
    let mut model: BTreeMap<(&str, u64), u8> = BTreeMap::new();
    for _ in 0..30_000 {
        let (path, conn) = (paths[draw(paths.len())], u64::try_from(draw(70)).unwrap());
        match draw(8) {
            0 => {
                world.data(ConnId(conn), path);
                *model.entry((path, conn)).or_default() |= 1;
            }
            1 if draw(4) == 0 => {
                world.always(ConnId(conn), path, AddWatchMode::Persistent);
                *model.entry((path, conn)).or_default() |= 2;
            }
            2 if draw(4) == 0 => {
                world.always(ConnId(conn), path, AddWatchMode::PersistentRecursive);
                *model.entry((path, conn)).or_default() |= 4;
            }
            3 if draw(8) == 0 => {
                world.watches.remove_conn(ConnId(conn));
                model.retain(|(_, other), _| *other != conn);
            }
            4 => {
                let found = model.remove(&(path, conn)).is_some();
                assert_eq!(world.remove(ConnId(conn), path, WatchedKind::Any), found);
            }
            _ => {
                let exists = world.tree.node(path).is_some();
                let leaf = exists && world.tree.node(path).unwrap().child_count() == 0;
                let parent = wire::path::split(path).map(|(parent, _)| parent);
                let events = match draw(3) {
                    0 if leaf && path != "/" => world.delete(path),
                    1 if !exists && world.tree.node(parent.unwrap()).is_some() => {
                        world.create(path)
                    }
                    _ if exists => world.set(path),
                    _ => continue,
                };
                let about = |told: &&(u64, EventType, String)| told.1 != NodeChildrenChanged;
                let told: BTreeSet<u64> = events.iter().filter(about).map(|e| e.0).collect();
                assert_eq!(told, expected(&mut model, path));
            }
        }
    }
}

/// Whom the list names for a change of a node's own, in the data table alone; one-shot watches
/// go from it.
fn expected(model: &mut BTreeMap<(&'static str, u64), u8>, path: &str) -> BTreeSet<u64> {
    let is_above = |above: &str| above == "/" || path.starts_with(&std::format!("{above}/"));
    let sees =
        |(on, kinds): (&str, u8)| (on == path && kinds != 0) || (is_above(on) && kinds & 4 != 0);
    let told = model.iter().filter(|((on, _), kinds)| sees((on, **kinds)));
    let told = told.map(|((_, conn), _)| *conn).collect();
    model.retain(|(on, _), kinds| {
        *kinds = if *on == path { *kinds & !1 } else { *kinds };
        *kinds != 0
    });
    told
}

#[test]
fn whoever_watches_most_of_what_is_not_there_has_to_go() {
    let World { tree, mut watches, .. } = World::new();
    watches.watch_data(&tree, A, "/awaited");
    watches.watch_data(&tree, A, "/a");
    (0..100).for_each(|number| watches.watch_data(&tree, B, &std::format!("/{number:0100}")));
    assert_eq!(watches.hoarders(20_000), []);
    assert_eq!(watches.hoarders(10_000), [B]);
    watches.remove_conn(B);
    assert_eq!(watches.hoarders(100), []);
}
