//! The paths that a walk has found and not yet returned, lowest first.
//!
//! `/a-b` sorts between `/a` and `/a/b`, so the children of several directories are merged.

use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

use rookeeper_client::Zxid;

use super::walk::{Descent, Found, Znode};

/// How far the walk has come with a path.
pub(super) enum State {
    /// A name from a member's files has the zxid of its creation there.
    Unread(Option<Zxid>),
    /// A directory whose children are still to be listed.
    Unlisted(Znode, Descent),
    /// A directory whose children must come from the files.
    Stored(Znode),
    Done(Found),
    Gone,
}

pub(super) struct Item {
    pub(super) path: String,
    pub(super) state: State,
}

/// The children of a directory that the walk has yet to take.
struct Cursor {
    /// The path of the lowest one.
    next: String,
    /// The length of the directory's path, with a slash at its end.
    prefix_bytes: usize,
    /// The names of the others, in ascending order.
    rest: std::vec::IntoIter<String>,
    descent: Descent,
}

/// The greatest cursor has the lowest path, so that it is at the top of a heap.
impl Ord for Cursor {
    fn cmp(&self, other: &Cursor) -> Ordering {
        other.next.cmp(&self.next)
    }
}

impl PartialOrd for Cursor {
    fn partial_cmp(&self, other: &Cursor) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Cursor {
    fn eq(&self, other: &Cursor) -> bool {
        self.next == other.next
    }
}

impl Eq for Cursor {}

pub(super) struct Frontier {
    /// In descending order.
    items: Vec<Item>,
    cursors: BinaryHeap<Cursor>,
}

impl Frontier {
    pub(super) fn new(mut items: Vec<Item>) -> Frontier {
        items.sort_unstable_by(|one, other| other.path.cmp(&one.path));
        Frontier { items, cursors: BinaryHeap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty() && self.cursors.is_empty()
    }

    pub(super) fn add_children(&mut self, parent: &str, mut names: Vec<String>, descent: Descent) {
        names.sort_unstable();
        let mut rest = names.into_iter();
        let Some(first) = rest.next() else { return };

        let next = [parent.trim_end_matches('/'), "/", &first].concat();
        let prefix_bytes = next.len() - first.len();
        self.cursors.push(Cursor { next, prefix_bytes, rest, descent });
    }

    /// True if `path` is lower than every child that was not taken yet.
    pub(super) fn precedes_children(&self, path: &str) -> bool {
        self.cursors.peek().is_none_or(|cursor| *path < *cursor.next)
    }

    /// Takes the lowest path.
    pub(super) fn pop(&mut self) -> Option<Item> {
        if self.items.last().is_some_and(|item| self.precedes_children(&item.path)) {
            return self.items.pop();
        }

        let mut cursor = self.cursors.peek_mut()?;
        let state = match cursor.descent {
            Descent::Read => State::Unread(None),
            Descent::List | Descent::Skip => State::Done(Found::Name),
        };
        let path = match cursor.rest.next() {
            Some(name) => {
                let following = [&cursor.next[..cursor.prefix_bytes], &name].concat();
                std::mem::replace(&mut cursor.next, following)
            }
            None => PeekMut::pop(cursor).next,
        };
        Some(Item { path, state })
    }

    /// Takes back the last items that [`pop`](Self::pop) has returned, in that order.
    pub(super) fn put_back(&mut self, items: impl DoubleEndedIterator<Item = Item>) {
        self.items.extend(items.rev());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn children_follow_the_siblings_that_extend_their_parents_name() {
        let mut frontier = Frontier::new(Vec::new());
        let names = |text: &str| text.split(' ').map(str::to_owned).collect();
        frontier.add_children("/", names("b a-b a a-b-c"), Descent::Read);

        let taken = [frontier.pop().unwrap(), frontier.pop().unwrap()];
        for item in &taken {
            frontier.add_children(&item.path, names("y x"), Descent::Read);
        }
        frontier.put_back(taken.into_iter());

        let paths = Vec::from_iter(std::iter::from_fn(|| frontier.pop()).map(|item| item.path));
        assert_eq!(paths, ["/a", "/a-b", "/a-b-c", "/a-b/x", "/a-b/y", "/a/x", "/a/y", "/b"]);
    }
}
