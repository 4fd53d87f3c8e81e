//! Adds up the subtrees that a search takes as a whole.

use rookeeper_client::Stat;

use super::matches::Facts;
use crate::subtree::batch::{DELETE_OVERHEAD_BYTES, MULTI_BYTES_MAX};

/// A subtree of which the walk may find more znodes.
struct Open {
    root: String,
    /// `None` once a znode is too young or unreadable.
    facts: Option<Facts>,
    /// The size of the multi that would delete it.
    request_bytes: usize,
}

/// Takes znodes in the order of a walk, and returns the facts of each whole subtree.
#[derive(Default)]
pub(super) struct Subtrees {
    /// Those whose roots are prefixes of the last path, shortest first.
    open: Vec<Open>,
}

impl Subtrees {
    /// Adds the znode at `path` to the subtree at `root`. It has no facts if it is ruled out.
    pub(super) fn add(&mut self, root: &str, path: &str, facts: Option<Facts>) {
        if root == path {
            self.open.push(Open { root: root.to_owned(), facts, request_bytes: 0 });
        }

        // `/a-b` sorts between `/a` and `/a/b`, so the subtree need not be the last.
        let Some(open) = self.open.iter_mut().rfind(|open| open.root == root) else { return };
        open.request_bytes += path.len() + DELETE_OVERHEAD_BYTES;
        if root != path {
            open.facts = open.facts.zip(facts).map(|(sum, znode)| sum.with_descendant(&znode));
        }
    }

    /// Takes a subtree that has no znodes at or after `next`, which is `None` at the end of the walk.
    pub(super) fn take_complete(&mut self, next: Option<&str>) -> Option<(String, Facts)> {
        let is_complete = |open: &mut Open| next.is_none_or(|path| !path.starts_with(&open.root));
        while let Some(Open { root, facts, request_bytes }) = self.open.pop_if(is_complete) {
            if let Some(facts) = facts {
                let is_too_large = request_bytes > MULTI_BYTES_MAX;
                return Some((root, Facts { is_too_large, has_children: false, ..facts }));
            }
        }
        None
    }
}

/// True if the znode may be deleted as a part of a subtree.
pub(super) fn is_disposable(stat: &Stat) -> bool {
    stat.data_length == 0 && stat.ephemeral_owner == 0
}
