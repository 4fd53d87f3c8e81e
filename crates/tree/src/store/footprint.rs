//! Estimates the memory of a node from what a client or a file tells about it.

use alloc::sync::Arc;

use super::chunk::{CHUNK, SPARE_BYTES, size_class};
use super::record::{self, DATA_MAX, NAME_MAX};

/// A node's entry in the index. Free entries are left out, because deletes do not shrink a shard.
const INDEX_BYTES: usize = 8;

/// The entry in the set of a session's ephemerals, or in that of the container and TTL nodes.
const OWNER_BYTES: usize = 8;

/// The reference counts before a large value.
const COUNTS_BYTES: usize = 16;

/// What determines the memory of a node, besides its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// The length of its data.
    pub data_bytes: u32,
    /// True if its data was set after its creation.
    pub was_set: bool,
    /// True if it has ever had a child.
    pub had_children: bool,
    /// True for an ephemeral, container or TTL node.
    pub has_owner: bool,
}

impl Footprint {
    /// The bytes that a tree frees when it deletes this node, among siblings of the same size.
    /// ACLs are not counted, because nodes share them.
    #[must_use]
    pub fn memory_bytes(self, name_bytes: usize) -> usize {
        let data_bytes = self.data_bytes as usize;
        let inline_name = if name_bytes <= NAME_MAX { name_bytes } else { 0 };
        let (tail, outside) = if name_bytes <= NAME_MAX && data_bytes <= DATA_MAX {
            (data_bytes, 0)
        } else {
            let value = size_class(COUNTS_BYTES + name_bytes - inline_name + data_bytes);
            (record::OVERFLOW_LEN, value + size_of::<Arc<[u8]>>())
        };

        let fixed = record::fixed_len(self.was_set, self.had_children, self.has_owner);
        let heap = size_class(CHUNK * (fixed + inline_name + tail) + SPARE_BYTES);
        heap / CHUNK + outside + INDEX_BYTES + usize::from(self.has_owner) * OWNER_BYTES
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use base::Zxid;
    use wire::StatPersisted;

    use super::*;
    use crate::acl::table::AclId;
    use crate::store::chunk::{Chunk, Content, Retired};
    use crate::store::record::Links;

    #[test]
    fn the_estimate_follows_the_layout_of_a_chunk() {
        for (name_bytes, data_bytes) in [(1, 0), (40, 0), (10, 100), (10, 2000), (600, 10)] {
            let name = "n".repeat(name_bytes);
            let data = vec![0; data_bytes as usize];
            let stat = StatPersisted { pzxid: Zxid(1), cversion: 1, ..StatPersisted::default() };
            let content =
                Content { name: &name, data: Some(&data), stat, acl: AclId::OPEN, crc: 0 };

            let mut chunk = Chunk::new();
            for slot in 0..CHUNK {
                chunk.insert(slot, &content, Links::NONE, CHUNK);
            }
            let mut retired = Retired::default();
            chunk.relocate(&mut retired);

            let actual = retired.bytes / CHUNK;
            let footprint = Footprint { data_bytes, had_children: true, ..Footprint::default() };
            let estimate = footprint.memory_bytes(name_bytes);
            assert!(estimate.abs_diff(actual) < actual / 10, "{estimate} for {actual}");
        }
    }
}
