//! Lists of paths that are read in slices, so that locks can be released in between.

use alloc::string::String;
use alloc::vec::Vec;

/// The work of one slice, in visited entries.
pub(crate) const SLICE_WORK: usize = 1024;

/// The work of building a path, in visited entries.
pub(crate) fn path_work(path: &str) -> usize {
    1 + path.len() / 64
}

/// A position in a list of paths. An entry that exists from the first slice to the last is returned
/// exactly once. One that is added or removed meanwhile may be returned or not.
#[derive(Clone, Copy, Debug, Default)]
pub struct PathCursor {
    /// The lowest id that has not been visited.
    pub(crate) next: u32,
    is_done: bool,
}

impl PathCursor {
    /// True once the last slice has been read.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.is_done
    }

    /// Reads a slice of `ids`, which ascend from `self.next`. Ids without a path are left out.
    pub(crate) fn read(
        &mut self,
        ids: impl Iterator<Item = u32>,
        path_of: impl Fn(u32) -> Option<String>,
    ) -> Vec<String> {
        let mut paths = Vec::new();
        let mut work = 0;
        for id in ids {
            if work >= SLICE_WORK {
                self.next = id;
                return paths;
            }

            let path = path_of(id);
            work += 1 + path.as_deref().map_or(0, path_work);
            paths.extend(path);
        }

        *self = PathCursor { next: u32::MAX, is_done: true };
        paths
    }
}
