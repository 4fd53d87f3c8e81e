//! The paths and expected values of a run's znodes.

use std::fmt;

use crate::error::BenchError;
use crate::workloads::tree_shape::{Directory, Layout, TreeShape, append_key_name, value_bytes};
use crate::workloads::value;

/// Prefix of the tree description that is stored in a subtree's root.
const DESCRIPTION_PREFIX: &str = "rookeeper-bench";

/// Describes the znodes that a load reads and writes, independent of their root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Keys {
    /// Number of keys.
    pub count: u32,
    /// How the keys are distributed over directories.
    pub shape: TreeShape,
    /// Length of every value, in bytes. With `None`, the shape decides.
    pub value_bytes: Option<usize>,
}

impl Default for Keys {
    fn default() -> Self {
        Self { count: 10_000, shape: TreeShape::Flat, value_bytes: None }
    }
}

impl Keys {
    /// Parses the output of [`Display`](fmt::Display).
    pub(crate) fn read(text: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(text).ok()?;
        let mut words = text.strip_prefix(DESCRIPTION_PREFIX)?.split_whitespace();
        let shape = words.next()?;
        let count = words.next()?;
        let value_bytes = words.next()?;
        let value_bytes = if value_bytes == "-" { None } else { Some(value_bytes.parse().ok()?) };
        Some(Self { count: count.parse().ok()?, shape: shape.parse().ok()?, value_bytes })
    }

    /// Length of a key's value, in bytes.
    #[inline]
    pub(crate) fn value_bytes(&self, key: u32) -> usize {
        self.value_bytes.unwrap_or_else(|| value_bytes(self.shape, key))
    }
}

impl fmt::Display for Keys {
    /// Writes the description stored in the root, from which a later run learns the tree's shape.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{DESCRIPTION_PREFIX} {} {} ", self.shape, self.count)?;
        match self.value_bytes {
            Some(bytes) => write!(f, "{bytes}"),
            None => f.write_str("-"),
        }
    }
}

/// The paths and values of one run's znodes.
pub(crate) struct Tree {
    pub(crate) root: String,
    pub(crate) keys: Keys,
    layout: Layout,
    /// Number of this run's latest write to any key. The fill is write 0.
    writes: u64,
    /// True if earlier runs may have written values, with write numbers unknown to this run.
    inherited: bool,
}

impl Tree {
    /// A tree below `root` that this run creates.
    pub(crate) fn new(root: String, keys: Keys) -> Self {
        let layout = Layout::new(keys.shape, keys.count, &root);
        Self { root, keys, layout, writes: 0, inherited: false }
    }

    /// A tree below `root` that an earlier run created.
    pub(crate) fn inherit(root: String, keys: Keys) -> Self {
        Self { inherited: true, ..Self::new(root, keys) }
    }

    /// All directories, parents first, starting with the root.
    pub(crate) fn directories(&self) -> &[Directory] {
        &self.layout.directories
    }

    #[inline]
    pub(crate) fn append_path(&self, out: &mut Vec<u8>, key: u32) {
        out.extend_from_slice(self.layout.directory_path(key));
        append_key_name(out, self.keys.shape, key);
    }

    /// Appends the value that the fill writes.
    pub(crate) fn append_first_value(&self, out: &mut Vec<u8>, key: u32) {
        value::append(out, key.into(), 0, self.keys.value_bytes(key));
    }

    pub(crate) fn next_write_number(&mut self) -> u64 {
        self.writes += 1;
        self.writes
    }

    pub(crate) fn append_value(&self, out: &mut Vec<u8>, key: u32, write: u64) {
        value::append(out, key.into(), write, self.keys.value_bytes(key));
    }

    #[inline]
    pub(crate) fn check_value(&self, found: &[u8], key: u32) -> Result<(), BenchError> {
        let last_write = if self.inherited { u64::MAX } else { self.writes };
        value::check(found, key.into(), self.keys.value_bytes(key), last_write)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_round_trips() {
        for (value_bytes, text) in
            [(None, "rookeeper-bench deep 12 -"), (Some(46), "rookeeper-bench deep 12 46")]
        {
            let keys = Keys { count: 12, shape: TreeShape::Deep, value_bytes };
            assert_eq!(keys.to_string(), text);
            assert_eq!(Keys::read(text.as_bytes()), Some(keys));
        }
        for text in ["", "rookeeper-bench", "rookeeper-bench deep x -", "other deep 12 -"] {
            assert_eq!(Keys::read(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn a_value_that_this_run_did_not_write_passes_only_in_an_inherited_tree() {
        let keys = Keys { count: 5, ..Keys::default() };
        let mut own = Tree::new("/bench/r1".to_owned(), keys);
        let mut value = Vec::new();
        own.append_value(&mut value, 3, 1);
        assert!(own.check_value(&value, 3).is_err());
        assert_eq!(own.next_write_number(), 1);
        own.check_value(&value, 3).unwrap();
        Tree::inherit("/bench/r1".to_owned(), keys).check_value(&value, 3).unwrap();
    }
}
