//! A vector that is stored in fixed-size pages.

use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

/// Items in a page.
const PAGE: usize = 4096;

/// A vector that moves at most one page when it grows. Clients wait during a reallocation, and the
/// chunks of twenty million nodes take 80 MB.
pub(crate) struct PagedVec<T>(Vec<Vec<T>>);

impl<T> PagedVec<T> {
    pub(crate) fn new() -> PagedVec<T> {
        PagedVec(Vec::new())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.split_last().map_or(0, |(last, full)| full.len() * PAGE + last.len())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().flatten()
    }

    pub(crate) fn push(&mut self, item: T) {
        match self.0.last_mut() {
            Some(last) if last.len() < PAGE => last.push(item),
            Some(_) | None => self.0.push(Vec::from([item])),
        }
    }
}

impl<T> Index<usize> for PagedVec<T> {
    type Output = T;

    fn index(&self, position: usize) -> &T {
        &self.0[position / PAGE][position % PAGE]
    }
}

impl<T> IndexMut<usize> for PagedVec<T> {
    fn index_mut(&mut self, position: usize) -> &mut T {
        &mut self.0[position / PAGE][position % PAGE]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indexing_spans_pages() {
        let mut list = PagedVec::new();
        for position in 0..=2 * PAGE {
            assert_eq!(list.len(), position);
            list.push(0);
            list[position] = position;
        }
        assert!((0..=2 * PAGE).all(|position| list[position] == position));
    }
}
