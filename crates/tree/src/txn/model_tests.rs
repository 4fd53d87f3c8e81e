//! Compares the tree's counts, cached lists and searches with a map of paths, under random writes.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base::{Prng, SessionId};
use wire::{CreateTxn, DeleteTxn, Record, SetDataTxn, Txn, TxnHeader};

use crate::{Options, Outcome, PathCursor, Tree};

const OWNER: SessionId = SessionId(1);

struct Fixture {
    tree: Tree,
    /// Each path with the length of its data, and whether it is ephemeral.
    model: BTreeMap<String, (usize, bool)>,
}

impl Fixture {
    fn new(hash_seed: u64) -> Fixture {
        Fixture {
            tree: Tree::new(Options { hash_seed, ..Options::default() }),
            model: BTreeMap::new(),
        }
    }

    fn apply(&mut self, txn: &Txn<'_>) -> bool {
        let (zxid, op) = (self.tree.last_zxid().next(), txn.op().code());
        let header = TxnHeader { session: OWNER, cxid: 1, zxid, time_ms: 1, op };
        !matches!(self.tree.apply(&header, txn, &mut |_| {}), Outcome::Failed(_))
    }

    /// Creates the znode, or else sets its data.
    fn put(&mut self, path: &str, bytes: usize, ephemeral: bool) {
        let data = Some(&[0; 600][..bytes]);
        let create =
            CreateTxn { path: path.into(), data, acl: None, ephemeral, parent_cversion: -1 };
        if self.apply(&Txn::Create(create))
            || self.apply(&Txn::SetData(SetDataTxn { path: path.into(), data, version: 1 }))
        {
            self.model.entry(path.into()).or_insert((0, ephemeral)).0 = bytes;
        }
    }

    /// Deletes the subtree, as the replay after a fuzzy snapshot can.
    fn delete(&mut self, path: &str) {
        self.apply(&Txn::Delete(DeleteTxn { path: path.into() }));
        self.model.extract_if(format!("{path}/")..format!("{path}0"), |_, _| true).count();
        self.model.remove(path);
    }

    fn write_randomly(&mut self, random: &mut Prng) -> String {
        let depth = [1, 2, 2, 3, 3, 3, 3, 3][usize::try_from(random.below(8)).unwrap()];
        let path: String =
            [3, 3, 150][..depth].iter().map(|it| format!("/{}", random.below(*it))).collect();
        match random.one_in(if depth == 3 { 5 } else { 400 }) {
            true => self.delete(&path),
            false => self.put(
                &path,
                usize::try_from(random.below(400)).unwrap(),
                depth == 3 && !random.one_in(4),
            ),
        }
        path
    }
}

#[test]
fn descendant_counts_and_new_quotas_are_exact() {
    let (mut random, mut fixture) = (Prng::new(1), Fixture::new(2));
    for _ in 0..10_000 {
        fixture.write_randomly(&mut random);
        let mut top = format!("/{}/{}", random.below(3), random.below(3));
        top.truncate(if random.one_in(2) { 2 } else { 4 });
        let Some(node) = fixture.tree.node(&top) else { continue };
        let subtree = fixture.model.range(top.clone()..format!("{top}0"));
        let (count, bytes) = subtree.fold((0, 0), |sum, (_, it)| (sum.0 + 1, sum.1 + it.0));
        assert_eq!(node.descendant_count(), count - 1);
        if random.one_in(10) {
            let paths = [&top[..2], &top, &format!("{top}/zookeeper_stats")]
                .map(|it| format!("/zookeeper/quota{it}"));
            paths.iter().for_each(|path| fixture.put(path, 0, false));
            let stats = fixture.tree.node(&paths[2]).unwrap().data().unwrap();
            assert_eq!(stats, format!("count={count},bytes={bytes}").as_bytes());
            fixture.delete(&paths[0]);
        }
    }
}

#[test]
fn ephemerals_are_found_by_any_prefix_and_in_slices() {
    let (mut random, mut fixture) = (Prng::new(3), Fixture::new(4));
    for _ in 0..30 {
        let path = (0..200).fold(String::new(), |_, _| fixture.write_randomly(&mut random));
        let owned = || fixture.model.iter().filter(|(_, it)| it.1).map(|(path, _)| path);
        for prefix in
            (0..=path.len()).map(|end| &path[..end]).chain(["//", "//1", "1", "/1//", "/9/"])
        {
            let mut found: Vec<_> = fixture.tree.ephemerals_with_prefix(OWNER, prefix).collect();
            found.sort();
            assert!(found.iter().eq(owned().filter(|it| it.starts_with(prefix))), "{prefix}");
        }
        let (mut cursor, mut listed) = (PathCursor::default(), Vec::new());
        while !cursor.is_done() {
            listed.extend(fixture.tree.next_ephemerals(OWNER, &mut cursor));
        }
        listed.sort();
        assert!(listed.iter().eq(owned()) && listed.len() == fixture.tree.ephemeral_count());
    }
}

fn sorted_names(list: &[u8]) -> Vec<Option<&[u8]>> {
    let mut list = wire::Reader::new(list, wire::Limits::default());
    let count: i32 = list.read().unwrap();
    let mut names: Vec<_> = (0..count).map(|_| list.read().unwrap()).collect();
    names.sort();
    names
}

/// Compares a listing with a walk of the children. Returns true if it came from the cache.
fn check_listing(tree: &Tree, path: &str) -> bool {
    let is_cached = tree.store.child_lists.find(tree.store.find(path).unwrap()).is_some();
    let (node, mut walked, mut written) = (tree.node(path).unwrap(), Vec::new(), Vec::new());
    node.child_count().write(&mut walked);
    let names = node.children().inspect(|name| Some(name.as_bytes()).write(&mut walked));
    let name_bytes = names.map(str::len).sum();
    assert_eq!(node.children_bytes(), walked.len());
    if name_bytes > 0 {
        assert_eq!(node.write_children(&mut Vec::new(), walked.len() - 1, usize::MAX), None);
    }
    assert_eq!(node.write_children(&mut written, walked.len(), usize::MAX), Some(name_bytes));
    assert!(
        sorted_names(&written) == sorted_names(&walked),
        "wrong list of {path} at {}",
        tree.last_zxid()
    );
    is_cached
}

#[test]
fn cached_child_lists_follow_creations_and_deletions() {
    for seed in 0..4 {
        let (mut random, mut fixture, mut hits) = (Prng::new(seed), Fixture::new(seed), 0);
        let mut directories = ["/a", "/b", "/c"].map(|path| (path, Vec::<String>::new()));
        let mut below = |end: usize| usize::try_from(random.below(end as u64)).unwrap();
        for step in 0..4000 {
            let (parent, children) = &mut directories[below(3)];
            if below(1500) == 0 {
                fixture.delete(parent);
                children.clear();
            }
            fixture.put(parent, 0, false);
            if children.len() < 80 + below(80) {
                // Equal lengths fill the buffer of added names exactly.
                let width = if seed == 0 { 252 } else { below(600) };
                let path = format!("{parent}/{step:0width$}");
                fixture.put(&path, 0, false);
                children.push(path);
            } else {
                // Delete as from a queue, a stack or a set.
                let places = [0, children.len() - 1, below(children.len())];
                fixture.delete(&children.remove(places[below(1 + step / 500 % 3)]));
            }
            hits += usize::from(below(4) == 0 && check_listing(&fixture.tree, parent));
        }
        assert!(hits > 500, "seed {seed}: only {hits} lists came from the cache");
    }
}

#[test]
fn a_view_is_exact_and_frees_each_old_value_that_it_has_visited() {
    let (mut random, mut fixture) = (Prng::new(1), Fixture::new(1));
    let mut churn = |fixture: &mut Fixture, steps| {
        for _ in 0..steps {
            let parent = format!("/d{}", random.below(3));
            let path = format!("{parent}/{}", random.below(200));
            fixture.put(&parent, 0, false);
            fixture.put(&path, usize::try_from(random.below(600)).unwrap(), false);
            if random.one_in(3) {
                fixture.delete(if random.one_in(200) { &parent } else { &path });
            }
        }
    };
    churn(&mut fixture, 1000);
    let owned = |it: crate::NodeView<'_>| (String::from(it.path), it.data.map(Vec::from), it.stat);
    let (mut expected, mut seen) = (Vec::new(), Vec::new());
    fixture.tree.view().visit(&fixture.tree, |node| {
        expected.push(owned(node));
        true
    });
    let (mut view, mut peak_bytes, mut has_more) = (fixture.tree.view(), 0, true);
    while has_more {
        churn(&mut fixture, 5);
        peak_bytes = peak_bytes.max(fixture.tree.pre_image_bytes());
        has_more = view.visit(&fixture.tree, |node| {
            seen.push(owned(node));
            false
        });
        drop(fixture.tree.release_visited(&mut view));
    }
    assert!(seen == expected && peak_bytes > 0);
    assert_eq!(fixture.tree.pre_image_bytes(), 0);
}
