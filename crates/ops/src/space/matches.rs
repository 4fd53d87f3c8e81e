//! The matches of a search, as a tree of names. A million whole paths would take too much memory.

use command::{CommandError, CommandResult};
use rookeeper_client::Zxid;

/// A match, or the ancestor of one.
#[derive(Clone, Copy, Default)]
pub(super) struct Node {
    /// The index of its parent. The root has its own.
    pub(super) parent: u32,
    /// Its name ends here in [`Matches::names`], and starts where the previous one ends.
    name_end: u32,
    /// `None` if it is no match.
    pub(super) facts: Option<Facts>,
}

/// What is kept of a match's stat, or of all stats in its subtree.
#[derive(Clone, Copy, Default)]
pub(super) struct Facts {
    pub(super) last_change: Zxid,
    pub(super) memory_bytes: u32,
    pub(super) znodes: u32,
    /// True if its own time has failed the test for being young, so that its zxid decides.
    pub(super) looks_too_old: bool,
    pub(super) is_ephemeral: bool,
    pub(super) has_children: bool,
    pub(super) has_data: bool,
    /// True if the match is taken with its descendants.
    pub(super) is_subtree: bool,
    /// True if one multi cannot delete the subtree.
    pub(super) is_too_large: bool,
}

impl Facts {
    /// The facts of a subtree with one more znode.
    pub(super) fn with_descendant(self, znode: &Facts) -> Facts {
        Facts {
            last_change: self.last_change.max(znode.last_change),
            memory_bytes: self.memory_bytes.saturating_add(znode.memory_bytes),
            znodes: self.znodes.saturating_add(znode.znodes),
            looks_too_old: self.looks_too_old && znode.looks_too_old,
            is_ephemeral: self.is_ephemeral || znode.is_ephemeral,
            has_data: self.has_data || znode.has_data,
            ..self
        }
    }

    /// True for a subtree that has an ephemeral znode or data, and so is no match.
    pub(super) fn is_used_subtree(&self) -> bool {
        self.is_subtree && (self.is_ephemeral || self.has_data)
    }
}

/// The memory of a match in a plan, without its name.
const PLANNED_MATCH_BYTES: usize = size_of::<Node>() + 48;

pub(super) struct Matches {
    /// The root of the search comes first.
    pub(super) nodes: Vec<Node>,
    /// Each name has a slash before it. That of the root is its whole path, or empty for `/`.
    names: String,
    name_bytes_max: usize,
    /// The last path that was added.
    path: String,
    /// The nodes whose paths are prefixes of `path`, each after the length of its path.
    open: Vec<(usize, u32)>,
}

impl Matches {
    pub(super) fn new(root: &str, name_bytes_max: usize) -> CommandResult<Matches> {
        let root = root.trim_end_matches('/');
        Ok(Matches {
            nodes: vec![Node { name_end: to_index(root.len())?, ..Node::default() }],
            names: root.to_owned(),
            name_bytes_max,
            path: root.to_owned(),
            open: vec![(root.len(), 0)],
        })
    }

    /// Adds a match, and the ancestors that are missing. Paths must come in the order of a walk.
    pub(super) fn push(&mut self, path: &str, facts: Facts) -> CommandResult {
        let path = path.trim_end_matches('/');
        while self.open.last().is_some_and(|(end, _)| !path.starts_with(&self.path[..*end])) {
            self.open.pop();
        }
        path.clone_into(&mut self.path);

        // `/a` is a prefix of `/a-b`, but no ancestor.
        let is_ancestor = |end: usize| path.as_bytes().get(end).is_none_or(|it| *it == b'/');
        let nearest = self.open.iter().rfind(|(end, _)| is_ancestor(*end));
        let (mut end, mut index) = *nearest.expect("the root is an ancestor of every match");

        for name in path[end..].split('/').skip(1) {
            self.names.extend(["/", name]);
            let name_end = to_index(self.names.len())?;
            self.nodes.push(Node { parent: index, name_end, ..Node::default() });
            index = to_index(self.nodes.len() - 1)?;
            end += 1 + name.len();
            self.open.push((end, index));
        }

        if self.names.len() > self.name_bytes_max {
            return Err(too_many_names());
        }

        self.nodes[index as usize].facts = Some(facts);
        Ok(())
    }

    pub(super) fn facts(&self, index: u32) -> Facts {
        self.node(index).facts.expect("the index is that of a match")
    }

    /// The memory that a plan of these matches takes at its peak.
    pub(super) fn memory_bytes(&self) -> usize {
        self.names.len() + self.nodes.len() * PLANNED_MATCH_BYTES
    }

    pub(super) fn node(&self, index: u32) -> &Node {
        &self.nodes[index as usize]
    }

    /// The nodes that are in `leaves` or above one, level by level. The root is left out.
    pub(super) fn levels_above(&self, leaves: &[u32]) -> Vec<Vec<u32>> {
        let mut is_needed = vec![false; self.nodes.len()];
        for mut index in leaves.iter().copied() {
            while !std::mem::replace(&mut is_needed[index as usize], true) {
                index = self.node(index).parent;
            }
        }

        // A parent has a lower index than its children.
        let mut depths = vec![0_u32; self.nodes.len()];
        let mut levels: Vec<Vec<u32>> = Vec::new();
        for (index, node) in (0_u32..).zip(&self.nodes).skip(1) {
            let level = depths[node.parent as usize];
            depths[index as usize] = level + 1;
            if is_needed[index as usize] {
                levels.resize(levels.len().max(level as usize + 1), Vec::new());
                levels[level as usize].push(index);
            }
        }
        levels
    }

    /// The name of a node, after a slash.
    pub(super) fn name(&self, index: u32) -> &str {
        let start = index.checked_sub(1).map_or(0, |it| self.node(it).name_end);
        &self.names[start as usize..self.node(index).name_end as usize]
    }

    pub(super) fn path(&self, index: u32) -> String {
        let mut path = String::new();
        self.write_path(index, &mut Vec::new(), &mut path);
        path
    }

    /// Replaces `path`. `upward` is a buffer that a caller of many keeps for its memory.
    pub(super) fn write_path(&self, index: u32, upward: &mut Vec<u32>, path: &mut String) {
        let parent = |index: &u32| (*index > 0).then(|| self.node(*index).parent);
        upward.extend(std::iter::successors(Some(index), parent));

        path.clear();
        path.extend(upward.drain(..).rev().map(|it| self.name(it)));
        if path.is_empty() {
            path.push('/');
        }
    }

    /// The matches in the order of `ls -R`, in which siblings come before their descendants.
    pub(super) fn in_listing_order(&self) -> Vec<u32> {
        // Siblings are sorted already, unless their names have come from a member's files.
        let mut by_parent: Vec<u32> = (1..).take(self.nodes.len() - 1).collect();
        by_parent.sort_by_key(|it| self.node(*it).parent);
        for siblings in
            by_parent.chunk_by_mut(|one, next| self.node(*one).parent == self.node(*next).parent)
        {
            siblings.sort_unstable_by_key(|it| self.name(*it));
        }

        let mut starts = vec![0_u32; self.nodes.len() + 1];
        self.nodes[1..].iter().for_each(|node| starts[node.parent as usize + 1] += 1);
        (1..starts.len()).for_each(|it| starts[it] += starts[it - 1]);
        let children_of = |parent: u32| {
            &by_parent[starts[parent as usize] as usize..starts[parent as usize + 1] as usize]
        };

        let mut listed = vec![0];
        let mut unlisted = vec![0];
        while let Some(parent) = unlisted.pop() {
            let children = children_of(parent);
            listed.extend(children);
            unlisted.extend(children.iter().rev());
        }

        listed.retain(|it| self.node(*it).facts.is_some_and(|it| !it.is_used_subtree()));
        listed
    }
}

fn to_index(length: usize) -> CommandResult<u32> {
    u32::try_from(length).map_err(|_| too_many_names())
}

fn too_many_names() -> CommandError {
    CommandError::new("the matching names take too much memory; select fewer znodes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_selection_of_paths_comes_back_in_listing_order() {
        let listing =
            ["/", "/a", "/a-b", "/ab", "/a/b", "/a/b.c", "/a/b/c", "/a/b.c/d", "/a-b/x", "/ab/é"];
        for selection in 0..1 << listing.len() {
            let selected = listing.iter().enumerate().filter(|(bit, _)| selection >> bit & 1 == 1);
            let expected: Vec<&str> = selected.map(|(_, path)| *path).collect();
            let mut sorted = expected.clone();
            sorted.sort_unstable();

            let mut matches = Matches::new("/", usize::MAX).unwrap();
            for path in sorted {
                matches.push(path, Facts::default()).unwrap();
            }

            let listed = matches.in_listing_order().into_iter().map(|it| matches.path(it));
            assert_eq!(listed.collect::<Vec<_>>(), expected);
        }
    }
}
