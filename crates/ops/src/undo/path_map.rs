//! A map that is built once. A `BTreeMap` would need up to twice the memory.

use std::sync::Arc;

/// Values in the order of their paths. The rows and writes of a plan share those paths.
pub(super) struct PathMap<V>(Vec<(Arc<str>, V)>);

impl<V> Default for PathMap<V> {
    fn default() -> Self {
        PathMap(Vec::new())
    }
}

impl<V> PathMap<V> {
    /// Takes entries in any order, and keeps one for each path.
    pub(super) fn new(mut entries: Vec<(Arc<str>, V)>) -> Self {
        entries.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        entries.dedup_by(|one, other| one.0 == other.0);
        PathMap(entries)
    }

    /// Adds paths that the map lacks.
    pub(super) fn extend(&mut self, entries: Vec<(Arc<str>, V)>) {
        self.0.extend(entries);
        self.0.sort_unstable_by(|one, other| one.0.cmp(&other.0));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains_key(&self, path: &str) -> bool {
        self.position(path).is_some()
    }

    pub(super) fn get(&self, path: &str) -> Option<&V> {
        self.position(path).map(|index| &self.0[index].1)
    }

    pub(super) fn get_mut(&mut self, path: &str) -> Option<&mut V> {
        let index = self.position(path)?;
        Some(&mut self.0[index].1)
    }

    /// Returns the map's own copy of a path and its value, or else a new copy.
    pub(super) fn share(&self, path: &str) -> (Arc<str>, Option<&V>) {
        let Some(index) = self.position(path) else { return (path.into(), None) };
        let (shared, value) = &self.0[index];
        (Arc::clone(shared), Some(value))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(path, _)| &**path)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (&Arc<str>, &V)> {
        self.0.iter().map(|(path, value)| (path, value))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&Arc<str>, &mut V)> {
        self.0.iter_mut().map(|(path, value)| (&*path, value))
    }

    pub(super) fn retain(&mut self, stays: impl Fn(&str) -> bool) {
        self.0.retain(|(path, _)| stays(path));
    }

    fn position(&self, path: &str) -> Option<usize> {
        self.0.binary_search_by(|(other, _)| str::cmp(other, path)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_sorted_found_and_shared() {
        let entries = ["/a/b", "/a", "/a-b", "/a"].map(|path| (Arc::from(path), path.len()));
        let map = PathMap::new(entries.to_vec());

        assert!(map.keys().eq(["/a", "/a-b", "/a/b"]));
        assert_eq!(map.get("/a"), Some(&2));
        assert_eq!(map.get("/b"), None);
        assert!(Arc::ptr_eq(&map.share("/a/b").0, &entries[0].0));
    }
}
