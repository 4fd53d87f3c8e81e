//! Reads nodes ahead of their use, many at a time, so that their cache misses overlap.

use core::hint::black_box;
use core::ops::RangeInclusive;

use super::chunk::{CACHE_LINE, CHUNK};
use super::record::Record;
use super::{NodeId, Store};

/// See [`Tree::PREFETCH_MAX`](crate::Tree::PREFETCH_MAX).
pub(crate) const PREFETCH_MAX: usize = 32;

/// The cache lines that are prefetched of a record that will be read whole.
const RECORD_LINES: usize = 4;

/// The directories whose chunks are prefetched at once. Those of a larger one would leave the CPU's
/// caches before they are read.
const PREFETCHED_CHILDREN: RangeInclusive<u32> = 64..=8192;

impl Store {
    /// Prefetches the memory that lookups of these paths will read. A lookup has about five
    /// dependent cache misses, which dominate a read in a large tree; batching overlaps the misses
    /// of all paths. Only the first [`PREFETCH_MAX`] paths count.
    ///
    /// Each step is a short loop that does not branch on the fetched data, because the CPU runs
    /// ahead by only a few hundred instructions, and not past a mispredicted branch.
    pub(crate) fn prefetch(&self, paths: &[&[u8]]) {
        let mut hashes = [0; PREFETCH_MAX];
        let hashes = fill_from(&mut hashes, paths.iter().map(|path| self.hash_bytes(path)));
        black_box(hashes.iter().fold(0, |all, hash| all ^ self.index.prefetch(*hash)));

        let mut ids = [NodeId::ROOT; PREFETCH_MAX];
        let found = hashes.iter().filter_map(|hash| self.index.find(*hash, |_| true));
        let mut level = fill_from(&mut ids, found);

        // A lookup compares names up to the root. For ancestors the first two cache lines suffice,
        // and the topmost ones are already cached.
        let mut records = [&[][..]; PREFETCH_MAX];
        for lines in [RECORD_LINES, 2, 2] {
            let records = fill_from(&mut records, level.iter().map(|id| self.heap_from(*id)));
            touch(records, lines);

            let parents = records.iter().map(|bytes| Record(bytes).links().parent);
            level = fill_from(&mut ids, parents.filter(|id| *id != NodeId::ROOT));
            if level.iter().all(|id| *id == level[0]) {
                return;
            }
        }
    }

    /// Prefetches the records of the first [`PREFETCH_MAX`] of these nodes.
    pub(crate) fn prefetch_nodes(&self, ids: impl Iterator<Item = NodeId>) {
        let mut records = [&[][..]; PREFETCH_MAX];
        touch(fill_from(&mut records, ids.map(|id| self.heap_from(id))), RECORD_LINES);
    }

    /// Prefetches the start of each chunk of a directory with this many children. Its list of
    /// children reveals only one at a time.
    pub(crate) fn prefetch_chunks(&self, parent: NodeId, children: u32) {
        if !PREFETCHED_CHILDREN.contains(&children) {
            return;
        }

        let mut owned = self.chunks.owned_by(parent);
        let mut chunks = [&self.chunks[0]; PREFETCH_MAX];
        let mut heaps = [&[][..]; PREFETCH_MAX];
        while let batch @ [_, ..] = fill_from(&mut chunks, &mut owned) {
            let heaps = fill_from(&mut heaps, batch.iter().map(|chunk| chunk.heap()));

            // A heap may end in another page.
            let ends = heaps.iter().map(|it| it.first().unwrap_or(&0) ^ it.last().unwrap_or(&0));
            black_box(ends.fold(0, |all, byte| all ^ byte));
        }
    }

    /// Prefetches for a preorder walk that enters the chunk of this slot, which may be free: the
    /// siblings there, and their first descendants, which may be scattered over shared chunks.
    pub(crate) fn prefetch_subtrees(&self, id: NodeId) {
        if !self.chunks.is_owned(id) {
            return;
        }

        let chunk = &self.chunks[id.chunk()];
        chunk.prefetch_nodes();

        let is_node = |id: &NodeId| *id != NodeId::NONE;
        let mut ids = [NodeId::ROOT; PREFETCH_MAX];
        let children =
            chunk.used_slots().map(|slot| Record(chunk.heap_from(slot)).links().first_child);
        let mut level = fill_from(&mut ids, children.filter(is_node));

        let mut records = [&[][..]; PREFETCH_MAX];
        for _ in 0..2 * CHUNK {
            if level.len() < 2 {
                return;
            }

            let records = fill_from(&mut records, level.iter().map(|id| self.heap_from(*id)));
            touch(records, RECORD_LINES);

            let links = records.iter().map(|bytes| Record(bytes).links());
            let linked = links.flat_map(|links| [links.first_child, links.next]);
            level = fill_from(&mut ids, linked.filter(is_node));
        }
    }
}

/// Reads a byte from each of the first cache lines of these records.
#[inline(always)]
fn touch(records: &[&[u8]], lines: usize) {
    for at in (0..lines).map(|line| line * CACHE_LINE) {
        black_box(records.iter().fold(0, |all, bytes| all ^ bytes.get(at).unwrap_or(&0)));
    }
}

/// Fills `buffer` with as many items as fit, and returns the filled part.
pub(crate) fn fill_from<T>(buffer: &mut [T], items: impl Iterator<Item = T>) -> &[T] {
    let len = buffer.iter_mut().zip(items).map(|(place, item)| *place = item).count();
    &buffer[..len]
}
