use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

/// Items in a page.
const PAGE: usize = 4096;

/// A list that grows without moving more than a page of what it holds: clients wait meanwhile, and the chunks of twenty million nodes
/// are 80 MB.
pub(crate) struct Paged<T>(Vec<Vec<T>>);

impl<T> Paged<T> {
    pub(crate) fn new() -> Paged<T> {
        Paged(Vec::new())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.split_last().map_or(0, |(last, full)| full.len() * PAGE + last.len())
    }

    pub(crate) fn push(&mut self, item: T) {
        match self.0.last_mut() {
            Some(last) if last.len() < PAGE => last.push(item),
            Some(_) | None => self.0.push(Vec::from([item])),
        }
    }
}

impl<T> Index<usize> for Paged<T> {
    type Output = T;

    fn index(&self, place: usize) -> &T {
        &self.0[place / PAGE][place % PAGE]
    }
}

impl<T> IndexMut<usize> for Paged<T> {
    fn index_mut(&mut self, place: usize) -> &mut T {
        &mut self.0[place / PAGE][place % PAGE]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_one_list_across_its_pages() {
        let mut list = Paged::new();
        for place in 0..=2 * PAGE {
            assert_eq!(list.len(), place);
            list.push(0);
            list[place] = place;
        }
        assert!((0..=2 * PAGE).all(|place| list[place] == place));
    }
}
