//! Turns a past state into a copy, as [`read_subtree`](super::read_subtree) would have read it then.

use std::collections::BTreeMap;

use inspect::history::Znode;
use tree::Owner;

use super::counters::{Counters, lowest_number};
use super::{NodeCopy, Znodes};

/// Copies the znodes at and below `root`, except ephemerals and, below `/`, the ensemble's own.
#[must_use]
pub fn copy_recorded(root: &str, znodes: BTreeMap<String, Znode>, counters: Counters) -> Znodes {
    let below =
        |path: &str| path[root.trim_end_matches('/').len()..].trim_end_matches('/').to_owned();
    let mut children: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for path in znodes.keys() {
        if let Some((parent, name)) = below(path).rsplit_once('/') {
            children.entry(parent.to_owned()).or_default().push(name.to_owned());
        }
    }

    let is_copied = |(path, znode): &(String, Znode)| {
        let is_own = root == "/" && path.split('/').nth(1) == Some("zookeeper");
        !is_own && !matches!(znode.owner(), Owner::Session(_))
    };
    let copy = |(path, Znode { data, acl, stat }): (String, Znode)| {
        let path = below(&path);
        let children = children.remove(&path).unwrap_or_default();
        let counter = counters.select(stat.cversion.cast_unsigned(), lowest_number(&children));
        let data = data.map(Vec::into_boxed_slice);
        (path, NodeCopy { data, acl: Some(acl.to_vec().into()), counter, ..NodeCopy::default() })
    };
    znodes.into_iter().filter(is_copied).map(copy).collect::<BTreeMap<_, _>>().into()
}
