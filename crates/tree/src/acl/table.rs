//! Interns ACLs: each distinct list is stored once, with a reference count, and nodes refer to it
//! by id.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::{Acl, Record};

use crate::acl::permission::is_open;
use crate::sharded::ShardedMap;

/// The ids that [`AclTable::slice`] reads at once.
const SLICE_LEN: usize = 1024;

/// A node's access control list, shared by all nodes that have the same one.
pub type AclList = Arc<[Acl<'static>]>;

/// Identifies a list in an [`AclTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AclId(pub(crate) u32);

impl AclId {
    /// No stored list (-1 in snapshots): the node is open to all.
    pub(crate) const OPEN: AclId = AclId(u32::MAX);

    /// The id as a snapshot stores it.
    pub(crate) fn number(self) -> i64 {
        if self == AclId::OPEN { -1 } else { i64::from(self.0) }
    }
}

struct Entry {
    list: AclList,
    encoded: Box<[u8]>,
    ref_count: u32,
}

/// The distinct lists in use. Ids start at 1, as in Java.
pub(crate) struct AclTable {
    entries: Vec<Option<Entry>>,
    free: Vec<u32>,
    by_bytes: ShardedMap<Box<[u8]>, u32>,
    open: AclList,
    /// The id of the stored list that equals `open`, if there is one.
    stored_open: Option<AclId>,
    scratch: Vec<u8>,
}

impl AclTable {
    pub(crate) fn new(hash_seed: u64) -> AclTable {
        AclTable {
            entries: alloc::vec![None],
            free: Vec::new(),
            by_bytes: ShardedMap::new(hash_seed),
            open: Arc::from([Acl::world(wire::Perms::ALL)]),
            stored_open: None,
            scratch: Vec::new(),
        }
    }

    /// Adds a reference to the list, and stores the list if it is new.
    pub(crate) fn acquire(&mut self, list: Option<&[Acl<'_>]>) -> AclId {
        let Some(list) = list else { return AclId::OPEN };

        if let Some(id) = self.stored_open.filter(|_| is_open(list)) {
            return self.add_ref(id);
        }

        self.scratch.clear();
        for acl in list {
            acl.write(&mut self.scratch);
        }
        let id = match self.by_bytes.get(self.scratch.as_slice()) {
            Some(id) => *id,
            None => self.insert(list),
        };
        self.add_ref(AclId(id))
    }

    /// Adds a reference to a list that is already in use.
    pub(crate) fn add_ref(&mut self, id: AclId) -> AclId {
        if let Some(Some(entry)) = self.entries.get_mut(id.0 as usize) {
            entry.ref_count += 1;
        }
        id
    }

    /// Stores a new list without references. `scratch` must hold its encoding.
    fn insert(&mut self, list: &[Acl<'_>]) -> u32 {
        let encoded: Box<[u8]> = self.scratch.as_slice().into();
        let entry = Entry {
            list: list.iter().map(|acl| acl.clone().into_owned()).collect(),
            encoded: encoded.clone(),
            ref_count: 0,
        };

        let id = self.free.pop().unwrap_or_else(|| {
            self.entries.push(None);
            u32::try_from(self.entries.len() - 1).expect("fewer than 2^32 distinct ACLs")
        });
        self.entries[id as usize] = Some(entry);
        self.by_bytes.insert(encoded, id);
        if is_open(list) {
            self.stored_open = Some(AclId(id));
        }
        id
    }

    /// Drops a reference, and removes the list with the last one.
    pub(crate) fn release(&mut self, id: AclId) {
        if id == AclId::OPEN {
            return;
        }

        let slot = &mut self.entries[id.0 as usize];
        let Some(entry) = slot else { return };
        entry.ref_count -= 1;

        if entry.ref_count == 0 {
            self.by_bytes.remove(&entry.encoded);
            *slot = None;
            self.free.push(id.0);
            self.stored_open.take_if(|open| *open == id);
        }
    }

    pub(crate) fn list(&self, id: AclId) -> &AclList {
        match self.entries.get(id.0 as usize) {
            Some(Some(entry)) => &entry.list,
            Some(None) | None => &self.open,
        }
    }

    /// The lists in the slice of ids with this number; `None` after the last slice.
    pub(crate) fn slice(&self, number: usize) -> Option<Vec<AclList>> {
        let entries = self.entries.chunks(SLICE_LEN).nth(number)?;
        Some(entries.iter().flatten().map(|entry| entry.list.clone()).collect())
    }

    /// All lists with their snapshot ids.
    pub(crate) fn all(&self) -> impl Iterator<Item = (i64, AclList)> + '_ {
        let numbered = (0i64..).zip(&self.entries);
        numbered.filter_map(|(id, entry)| Some((id, entry.as_ref()?.list.clone())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_lists_are_shared_and_freed_with_the_last_reference() {
        let mut table = AclTable::new(1);
        let list = [Acl::world(1)];
        let (a, b) = (table.acquire(Some(&list)), table.acquire(Some(&list)));
        assert_eq!((a, a.number()), (b, 1));
        table.release(a);
        assert_eq!(table.list(b)[..], list);
        table.release(b);
        assert_eq!(table.all().count(), 0);
        assert_eq!(table.acquire(Some(&[Acl::world(2)])).number(), 1);
        assert_eq!(table.acquire(None).number(), -1);
    }

    #[test]
    fn freed_id_of_the_open_list_can_name_another_list() {
        let mut table = AclTable::new(1);
        let open = [Acl::world(wire::Perms::ALL)];
        let freed = table.acquire(Some(&open));
        table.release(freed);
        assert_eq!(table.acquire(Some(&[Acl::world(1)])), freed);

        let id = table.acquire(Some(&open));
        assert_eq!(table.list(id)[..], open);
        assert_eq!(table.acquire(Some(&open)), id);
    }
}
