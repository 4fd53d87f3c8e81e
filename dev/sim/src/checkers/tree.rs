//! Checks that the server's final tree equals the model, and that its quota counts are correct.

use std::collections::BTreeMap;

use wire::Stat;

use super::Violation;
use super::model::Model;
use crate::history::History;

type Tree = BTreeMap<String, (Vec<u8>, Stat)>;

pub(super) fn check(history: &History, model: &Model) -> Result<(), Violation> {
    let own = |path: &&String| !path.starts_with("/zookeeper");
    let expected: BTreeMap<&String, _> = model.nodes.iter().filter(|(path, _)| own(path)).collect();
    let found: BTreeMap<&String, _> = history.tree.iter().filter(|(path, _)| own(path)).collect();
    if let Some(path) = expected.keys().chain(found.keys()).find(|path| {
        let expected = expected.get(*path).map(|node| (&node.data, node.stat));
        expected != found.get(*path).map(|(data, stat)| (data, *stat))
    }) {
        let (expected, found) = (expected.get(path), found.get(path));
        let what = format!("{path} is {found:?}; the log implies {expected:?}");
        return Err(Violation::new("tree", what));
    }
    check_quota(&history.tree, "/a")
}

/// Checks that the quota statistics of `top` match its subtree.
fn check_quota(tree: &Tree, top: &str) -> Result<(), Violation> {
    let part = |name| tree.get(&format!("/zookeeper/quota{top}/{name}"));
    let (Some((_, limits)), Some((counted, stats))) =
        (part("zookeeper_limits"), part("zookeeper_stats"))
    else {
        return Ok(());
    };
    if limits.czxid >= stats.czxid {
        // As in Java, changes made while there is no limits node are not counted, and there is no
        // recount. A single multi may create both nodes with a change in between.
        return Ok(());
    }
    let is_below = |path: &String| {
        path.strip_prefix(top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let below: Vec<usize> =
        tree.iter().filter(|(path, _)| is_below(path)).map(|(_, (data, _))| data.len()).collect();
    let there = format!("count={},bytes={}", below.len(), below.iter().sum::<usize>());
    if *counted == there.as_bytes() {
        return Ok(());
    }
    let what = format!(
        "the quota stats of {top} say {}, but the tree has {there}",
        String::from_utf8_lossy(counted)
    );
    Err(Violation::new("quota", what))
}
