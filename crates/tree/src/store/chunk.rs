//! A chunk: the packed records of a few nodes in one allocation.
//!
//! # Invariants
//! - The heap holds the records of the occupied slots contiguously, without gaps.
//! - Each entry of `large` belongs to exactly one record.

use alloc::borrow::ToOwned;
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hint::black_box;

use bstr::ByteSlice;
use wire::StatPersisted;

use crate::acl::table::AclId;
use crate::store::record::{self, Header, Links, OverflowRef, Record};

/// Nodes per chunk. This bounds the bytes moved when a record grows, and lets all offsets fit in
/// one cache line.
pub(crate) const CHUNK: usize = 16;

/// The fields of a node other than its links.
#[derive(Clone, Copy)]
pub(crate) struct Content<'a> {
    pub(crate) name: &'a str,
    pub(crate) data: Option<&'a [u8]>,
    pub(crate) stat: StatPersisted,
    pub(crate) acl: AclId,
    pub(crate) crc: u32,
}

/// The minimum spare capacity of a full chunk: enough for the first update of four nodes. Without
/// it, scattered writes would reallocate every heap and fragment memory.
pub(super) const SPARE_BYTES: usize = 4 * 28;

/// An allocation of at least this size has its own pages, so moving it frees nothing.
const OWN_PAGES_BYTES: usize = 16 << 10;

/// Allocations that a step of compaction has replaced.
#[derive(Default)]
pub(crate) struct Retired {
    heaps: Vec<Vec<u8>>,
    values: Vec<Arc<[u8]>>,
    /// Their size, plus a cache line for each chunk visited.
    pub(crate) bytes: usize,
}

/// The offset of a free slot.
const FREE: u16 = u16::MAX;

#[repr(C, align(64))]
pub(crate) struct Chunk {
    /// The records, in no order.
    heap: Vec<u8>,
    /// The offset of each slot's record in the heap.
    offsets: [u16; CHUNK],
    /// `None` until the chunk holds a large node.
    large: Option<Box<Large>>,
}

/// The size of a cache line, in bytes.
pub(crate) const CACHE_LINE: usize = 64;

const _: () = assert!(size_of::<Chunk>() == CACHE_LINE);

/// The data of each large node, after its name if that is long. Views and replies share it.
#[derive(Default)]
struct Large(Vec<Option<Arc<[u8]>>>);

/// A borrowed node in its packed form.
#[derive(Clone, Copy)]
pub(crate) struct Node<'a> {
    record: Record<'a>,
    /// The part that is stored outside the record.
    large: Option<&'a [u8]>,
}

impl<'a> Node<'a> {
    pub(crate) fn new(record: Record<'a>, large: Option<&'a [u8]>) -> Node<'a> {
        Node { record, large }
    }

    pub(crate) fn links(self) -> Links {
        self.record.links()
    }

    pub(crate) fn acl(self) -> AclId {
        self.record.acl()
    }

    pub(crate) fn crc(self) -> u32 {
        self.record.crc()
    }

    pub(crate) fn stat(self) -> StatPersisted {
        self.record.stat()
    }

    pub(crate) fn name(self) -> &'a str {
        // The name came from a `str`, so the default is never used.
        self.name_bytes().to_str().unwrap_or_default()
    }

    #[inline(always)]
    pub(crate) fn name_bytes(self) -> &'a [u8] {
        match self.large().filter(|(_, overflow)| overflow.name_len > 0) {
            None => self.record.name(),
            Some((bytes, overflow)) => &bytes[..overflow.name_len as usize],
        }
    }

    #[inline]
    pub(crate) fn data(self) -> Option<&'a [u8]> {
        match self.large() {
            None => self.record.data(),
            Some((bytes, overflow)) => {
                overflow.has_data.then(|| &bytes[overflow.name_len as usize..])
            }
        }
    }

    fn large(self) -> Option<(&'a [u8], OverflowRef)> {
        Some((self.large?, self.record.overflow()?))
    }

    pub(crate) fn data_len(self) -> usize {
        self.data().map_or(0, <[u8]>::len)
    }
}

impl Chunk {
    pub(crate) fn new() -> Chunk {
        Chunk { heap: Vec::new(), offsets: [FREE; CHUNK], large: None }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.heap.is_empty()
    }

    pub(crate) fn free_slots(&self) -> impl Iterator<Item = usize> {
        (0..CHUNK).filter(|slot| self.offsets[*slot] == FREE)
    }

    pub(crate) fn used_slots(&self) -> impl DoubleEndedIterator<Item = usize> {
        (0..CHUNK).filter(|slot| self.offsets[*slot] != FREE)
    }

    /// All records, for a prefetch.
    pub(crate) fn heap(&self) -> &[u8] {
        &self.heap
    }

    /// Prefetches the links and the start of the name of every record.
    pub(crate) fn prefetch_names(&self) {
        let byte = |at: usize| self.heap.get(at).copied().unwrap_or(0);
        let starts = self.offsets.iter().map(|offset| usize::from(*offset));
        black_box(starts.fold(0, |all, at| all ^ byte(at) ^ byte(at + CACHE_LINE * 3 / 4)));
    }

    /// Prefetches the whole records, and the start of each large value.
    pub(crate) fn prefetch_nodes(&self) {
        let values = self.large.iter().flat_map(|large| &large.0).flatten();
        let bytes = self.heap.iter().step_by(CACHE_LINE).chain(values.filter_map(|it| it.first()));
        black_box(bytes.fold(0, |all, byte| all ^ byte));
    }

    /// # Panics
    /// Panics if the slot is free.
    #[inline(always)]
    pub(crate) fn node(&self, slot: usize) -> Node<'_> {
        let record = Record(self.record(slot).expect("links refer to live nodes"));
        Node { record, large: record.overflow().map(|overflow| &self.large(overflow)[..]) }
    }

    /// The record in a slot, or `None` if the slot is free.
    pub(crate) fn record(&self, slot: usize) -> Option<&[u8]> {
        let offset = Some(self.offsets[slot]).filter(|offset| *offset != FREE)?;
        Some(record::record_at(&self.heap[usize::from(offset)..]))
    }

    /// The part of a large node that is stored outside the heap.
    pub(crate) fn large_of(&self, slot: usize) -> Option<&Arc<[u8]>> {
        Record(self.record(slot)?).overflow().map(|overflow| self.large(overflow))
    }

    /// The heap from a slot's record onward, found without reading the heap. Empty if the slot is
    /// free.
    pub(crate) fn heap_from(&self, slot: usize) -> &[u8] {
        self.heap.get(usize::from(self.offsets[slot])..).unwrap_or_default()
    }

    pub(crate) fn relink(&mut self, slot: usize, f: impl FnOnce(&mut Links)) {
        let mut links = self.node(slot).links();
        f(&mut links);
        record::overwrite_links(self.record_mut(slot), &links);
    }

    /// Replaces the node's ACL and returns the old one.
    pub(crate) fn set_acl(&mut self, slot: usize, acl: AclId) -> AclId {
        let old = self.node(slot).acl();
        record::overwrite_acl(self.record_mut(slot), acl);
        old
    }

    /// Stores a node in a free slot. A heap that must grow gets room for up to `ahead` more nodes
    /// of that size.
    pub(crate) fn insert(
        &mut self,
        slot: usize,
        content: &Content<'_>,
        links: Links,
        ahead: usize,
    ) {
        debug_assert_eq!(self.offsets[slot], FREE, "the slot is free");
        self.offsets[slot] = to_offset(self.heap.len());

        let bytes = record::len(content.name.as_bytes(), content.data, &content.stat);
        let free = self.free_slots().count();
        let spare = if ahead >= free { SPARE_BYTES } else { 0 };
        if self.heap.len() + bytes + spare > self.heap.capacity() {
            self.reserve(bytes * (1 + ahead.min(free)) + spare);
        }

        pack(content, links, &mut self.large, &mut self.heap);
        if free == 0 {
            self.heap.shrink_to(size_class(self.heap.len() + SPARE_BYTES));
        }
    }

    /// Frees the room of removed nodes, once that is about a third of the heap.
    pub(crate) fn shrink(&mut self) {
        let tight = size_class(self.heap.len() + SPARE_BYTES);
        if tight <= self.heap.capacity() / 4 * 3 {
            self.heap.shrink_to(tight);
        }
    }

    /// Frees a slot.
    pub(crate) fn remove(&mut self, slot: usize) {
        // Only the record knows its large entry, so that is freed first.
        self.free_large(slot);
        self.put(slot, &[]);
        self.offsets[slot] = FREE;

        if self.heap.is_empty() {
            *self = Chunk::new();
        }
    }

    /// Moves the records and large values to new, tight allocations. The old ones go to `retired`,
    /// so that the allocator cannot reuse them for the next chunk.
    pub(crate) fn relocate(&mut self, retired: &mut Retired) {
        retired.bytes += CACHE_LINE + self.heap.capacity();
        if !self.heap.is_empty() {
            let tight = size_class(self.heap.len() + SPARE_BYTES).min(self.heap.capacity());
            let mut heap = Vec::with_capacity(tight);
            heap.extend_from_slice(&self.heap);
            retired.heaps.push(core::mem::replace(&mut self.heap, heap));
        }

        let values = self.large.iter_mut().flat_map(|large| &mut large.0).flatten();
        for value in values.filter(|value| value.len() < OWN_PAGES_BYTES) {
            retired.bytes += value.len();
            let copy = Arc::from(&value[..]);
            retired.values.push(core::mem::replace(value, copy));
        }
    }

    pub(crate) fn set_stat(&mut self, slot: usize, stat: &StatPersisted, crc: u32) {
        let record = self.record_mut(slot);
        record::overwrite_crc(record, crc);
        if record::overwrite_stat(record, stat) {
            return;
        }

        // The stat has another layout now, so the record is packed again.
        let old = self.node(slot).record;
        let mut packed = Vec::with_capacity(old.0.len() + 60);
        match old.overflow() {
            None => record::put_small(&old.header(), old.name(), old.data(), stat, &mut packed),
            Some(overflow) => {
                record::put_large(&old.header(), old.name(), overflow, stat, &mut packed)
            }
        }
        self.put(slot, &packed);
    }

    /// Replaces data and stat.
    pub(crate) fn set(&mut self, slot: usize, data: Option<&[u8]>, stat: &StatPersisted, crc: u32) {
        let record = self.record_mut(slot);
        record::overwrite_crc(record, crc);
        if record::overwrite(record, data, stat) {
            return;
        }

        if let Some((old, new)) = self.large_data_mut(slot).zip(data)
            && old.len() == new.len()
        {
            old.copy_from_slice(new);
            self.set_stat(slot, stat, crc);
            return;
        }

        self.repack(slot, data, stat, crc);
    }

    /// Replaces data and stat with a new record, which may have another size.
    fn repack(&mut self, slot: usize, data: Option<&[u8]>, stat: &StatPersisted, crc: u32) {
        let node = self.node(slot);
        let links = node.links();
        let acl = node.acl();
        let name = node.name().to_owned();

        // A long name is part of the large entry, so that is freed only after the name is copied.
        self.free_large(slot);
        let content = Content { name: &name, data, stat: *stat, acl, crc };
        let mut packed = Vec::with_capacity(record::RECORD_MAX);
        pack(&content, links, &mut self.large, &mut packed);
        self.put(slot, &packed);
    }

    fn large(&self, overflow: OverflowRef) -> &Arc<[u8]> {
        let stored = self.large.as_ref().and_then(|it| it.0[usize::from(overflow.index)].as_ref());
        stored.expect("records refer to existing entries")
    }

    /// The data of a large node, unless it is null or shared.
    fn large_data_mut(&mut self, slot: usize) -> Option<&mut [u8]> {
        let overflow = Record(self.record(slot)?).overflow().filter(|it| it.has_data)?;
        let bytes = self.large.as_mut()?.0[usize::from(overflow.index)].as_mut()?;
        Some(&mut Arc::get_mut(bytes)?[overflow.name_len as usize..])
    }

    /// Frees the part of the slot's node that is stored outside the heap.
    fn free_large(&mut self, slot: usize) {
        if let (Some(overflow), Some(large)) = (self.node(slot).record.overflow(), &mut self.large)
        {
            large.0[usize::from(overflow.index)] = None;
        }
    }

    fn record_mut(&mut self, slot: usize) -> &mut [u8] {
        let len = self.record(slot).map_or(0, <[u8]>::len);
        let offset = usize::from(self.offsets[slot]);
        &mut self.heap[offset..offset + len]
    }

    /// Replaces the slot's record, and shifts the records after it.
    fn put(&mut self, slot: usize, record: &[u8]) {
        let old = self.record(slot).map_or(0, <[u8]>::len);
        let offset = usize::from(self.offsets[slot]);
        let end = self.heap.len();
        let tail = offset + old;

        if record.len() > old {
            self.reserve(record.len() - old);
            self.heap.resize(end + record.len() - old, 0);
        }
        self.heap.copy_within(tail..end, offset + record.len());
        self.heap.truncate(end - old + record.len());
        self.heap[offset..offset + record.len()].copy_from_slice(record);

        if record.len() != old {
            for other in &mut self.offsets {
                if *other != FREE && usize::from(*other) > offset {
                    *other = to_offset(usize::from(*other) - old + record.len());
                }
            }
        }
    }

    /// Reserves capacity for `bytes` more bytes, rounded up to a size class.
    fn reserve(&mut self, bytes: usize) {
        let len = self.heap.len();
        if len + bytes > self.heap.capacity() {
            self.heap.reserve_exact(size_class(len + bytes) - len);
        }
    }
}

impl Large {
    fn insert(&mut self, bytes: Arc<[u8]>) -> u8 {
        let index = self.0.iter().position(Option::is_none).unwrap_or_else(|| {
            self.0.push(None);
            self.0.len() - 1
        });
        self.0[index] = Some(bytes);
        u8::try_from(index).expect("at most one entry per slot")
    }
}

/// Appends a node's record to `out`. A name or data too long for a record goes to `large`.
fn pack(content: &Content<'_>, links: Links, large: &mut Option<Box<Large>>, out: &mut Vec<u8>) {
    let Content { name, data, stat, acl, crc } = content;
    let name = name.as_bytes();
    let head = Header { links, acl: *acl, crc: *crc };
    if record::is_small(name, *data) {
        record::put_small(&head, name, *data, stat, out);
        return;
    }

    let (inline_name, long_name) = record::split_name(name);
    let value = data.unwrap_or_default();
    let bytes =
        if long_name.is_empty() { value.into() } else { [long_name, value].concat().into() };

    let overflow = OverflowRef {
        index: large.get_or_insert_default().insert(bytes),
        name_len: u32::try_from(long_name.len()).expect("names are shorter than a frame"),
        has_data: data.is_some(),
    };
    record::put_large(&head, inline_name, overflow, stat, out);
}

/// Rounds up to the allocator's size class, of which there are four per power of two (decision
/// 0005). A heap that requests the whole class absorbs the first updates of its nodes without
/// reallocation.
pub(super) fn size_class(bytes: usize) -> usize {
    bytes.next_multiple_of(bytes.next_power_of_two().div_ceil(8))
}

/// Converts a heap offset. All records of a chunk total less than 64 KiB.
fn to_offset(offset: usize) -> u16 {
    u16::try_from(offset).expect("a heap of at most 64 KiB")
}

const _: () = assert!(CHUNK * record::RECORD_MAX < FREE as usize);

#[cfg(test)]
mod tests {
    use std::string::String;
    use std::vec;

    use base::{Prng, Zxid};

    use super::*;

    type Observed = (String, Option<Vec<u8>>, StatPersisted);

    fn observed(chunk: &Chunk, index: usize) -> Observed {
        let node = chunk.node(index);
        (node.name().into(), node.data().map(<[u8]>::to_vec), node.stat())
    }

    /// Mostly short lengths, and some that are too long for a record.
    fn length(random: &mut Prng) -> usize {
        let max = if random.one_in(8) { 2000 } else { 200 };
        usize::try_from(random.below(max)).unwrap()
    }

    fn data(random: &mut Prng) -> Option<Vec<u8>> {
        (!random.one_in(9)).then(|| vec![b'd'; length(random)])
    }

    fn stat(random: &mut Prng) -> StatPersisted {
        let mut field = || i64::try_from(random.below(2)).unwrap();
        StatPersisted {
            mzxid: Zxid(field()),
            pzxid: Zxid(field()),
            ephemeral_owner: field(),
            ..StatPersisted::default()
        }
    }

    fn check(chunk: &Chunk, model: &[Option<Observed>]) {
        for (index, expected) in model.iter().enumerate() {
            let Some(expected) = expected else { continue };
            assert_eq!(&observed(chunk, index), expected, "slot {index}");
        }
        let records = (0..CHUNK).filter_map(|index| chunk.record(index));
        let named: usize = records.map(<[u8]>::len).sum();
        assert_eq!(chunk.heap.len(), named);
        let large = |observed: &&Observed| {
            let (name, data, _) = *observed;
            !record::is_small(name.as_bytes(), data.as_deref())
        };
        let stored = chunk.large.iter().flat_map(|large| &large.0).flatten().count();
        assert_eq!(stored, model.iter().flatten().filter(large).count());
    }

    #[test]
    fn large_value_is_overwritten_unless_a_view_shares_it() {
        let (mut chunk, stat) = (Chunk::new(), StatPersisted::default());
        let data = Some(&[1; 300][..]);
        let content = Content { name: "n", data, stat, acl: AclId::OPEN, crc: 0 };
        chunk.insert(0, &content, Links::NONE, CHUNK);
        let shared = chunk.large_of(0).unwrap().clone();
        for (byte, version) in [(2, 0), (3, 1), (4, 2)] {
            let stat = StatPersisted { version, ..stat };
            chunk.set(0, Some(&[byte; 300]), &stat, byte.into());
            assert_eq!(observed(&chunk, 0), ("n".into(), Some(vec![byte; 300]), stat));
            assert_eq!(chunk.node(0).crc(), u32::from(byte));
        }
        assert_eq!(Some(&shared[..]), data);
    }

    /// Compares random changes against a list model.
    #[test]
    fn chunk_matches_a_list_model() {
        let mut random = Prng::new(3);
        let mut chunk = Chunk::new();
        let mut model: Vec<Option<Observed>> = vec![None; CHUNK];
        for _ in 0..20_000 {
            let index = usize::try_from(random.below(CHUNK as u64)).unwrap();
            let (new_data, new_stat) = (data(&mut random), stat(&mut random));
            match &mut model[index] {
                free @ None => {
                    let name = "n".repeat(length(&mut random));
                    let content = Content {
                        name: &name,
                        data: new_data.as_deref(),
                        stat: new_stat,
                        acl: AclId::OPEN,
                        crc: 0,
                    };
                    chunk.insert(index, &content, Links::NONE, CHUNK);
                    *free = Some((name, new_data, new_stat));
                }
                taken if random.one_in(4) => {
                    chunk.remove(index);
                    *taken = None;
                }
                Some((_, _, stat)) if random.one_in(3) => {
                    chunk.set_stat(index, &new_stat, 0);
                    *stat = new_stat;
                }
                Some((_, data, stat)) => {
                    chunk.set(index, new_data.as_deref(), &new_stat, 0);
                    (*data, *stat) = (new_data, new_stat);
                }
            }
            check(&chunk, &model);
        }
    }

    #[test]
    fn relocation_keeps_nodes_and_frees_deleted_space() {
        let mut chunk = Chunk::new();
        let mut model: Vec<Option<Observed>> = vec![None; CHUNK];
        for (slot, expected) in model.iter_mut().enumerate() {
            let (data, stat) = (vec![1; if slot == 5 { 2000 } else { 100 }], Default::default());
            let content = Content { name: "n", data: Some(&data), stat, acl: AclId::OPEN, crc: 0 };
            chunk.insert(slot, &content, Links::NONE, CHUNK);
            *expected = (slot % 5 == 0).then(|| ("n".into(), Some(data), stat));
        }
        (0..CHUNK).filter(|slot| slot % 5 != 0).for_each(|slot| chunk.remove(slot));
        let before = chunk.heap.capacity();
        chunk.relocate(&mut Retired::default());
        check(&chunk, &model);
        assert!(chunk.heap.capacity() < before / 3, "{} of {before}", chunk.heap.capacity());
    }

    /// A write of the same size is done in place.
    #[test]
    fn repeated_writes_do_not_grow_the_heap() {
        let mut chunk = Chunk::new();
        let stat = StatPersisted::default();
        for index in 0..CHUNK {
            let content = Content {
                name: "node-0000000001",
                data: Some(&[1; 100]),
                stat,
                acl: AclId::OPEN,
                crc: 0,
            };
            chunk.insert(index, &content, Links::NONE, CHUNK);
        }
        assert_eq!((chunk.heap.len(), chunk.heap.capacity()), (CHUNK * 163, 3072));
        for round in 1..1000 {
            let stat = StatPersisted { mzxid: Zxid(round), ..stat };
            chunk.set(7, Some(&[2; 100]), &stat, 0);
        }
        assert_eq!((chunk.heap.len(), chunk.heap.capacity()), (CHUNK * 163 + 16, 3072));
    }

    #[test]
    #[should_panic(expected = "live nodes")]
    fn reading_a_free_slot_panics() {
        let _ = Chunk::new().node(0);
    }
}
