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
        let data = Some(&[0; 400][..bytes]);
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

#[test]
fn cached_child_list_follows_creations_and_deletions() {
    let (mut random, mut fixture, mut hits) = (Prng::new(5), Fixture::new(6), 0);
    for _ in 0..4000 {
        let path = format!("/{:0100}", random.below(500));
        if random.one_in(3) {
            fixture.delete(&path)
        } else {
            fixture.put(&path, 0, false)
        }
        hits +=
            usize::from(fixture.tree.store.child_lists.find(crate::store::NodeId::ROOT).is_some());
        let (root, mut walked, mut written) =
            (fixture.tree.node("/").unwrap(), Vec::new(), Vec::new());
        root.child_count().write(&mut walked);
        root.children().for_each(|name| Some(name.as_bytes()).write(&mut walked));
        assert_eq!(root.children_bytes(), walked.len());
        assert_eq!(root.write_children(&mut Vec::new(), walked.len() - 1, true), None);
        assert!(
            root.write_children(&mut written, walked.len(), true).is_some() && written == walked
        );
    }
    assert!(hits > 3000, "only {hits} lists came from the cache");
}
