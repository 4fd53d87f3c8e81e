//! The tree digest: a sum over all nodes, with which servers detect divergence.
//!
//! Each node adds the CRC-32 of its path, data and stat. The CRC of path and data is cached in the
//! node: most changes touch only the stat, and a parent's data need not be rehashed for each child.
//! (Java: `DigestCalculator`, version 2.)

use wire::StatPersisted;

/// Version of the digest, in transactions and snapshots.
pub(crate) const VERSION: i32 = 2;

/// The length of the digest after a transaction in the log, in bytes.
pub(crate) const LOGGED_LEN: usize = 12;

/// Nodes below `/zookeeper` differ between servers and are excluded.
pub(crate) fn is_included(path: &str) -> bool {
    !path.starts_with("/zookeeper/")
}

/// A node's contribution to the digest. It depends only on the node, so another thread can compute
/// it in advance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeDigest {
    /// The CRC-32 of path and data.
    pub(crate) prefix: u32,
    pub(crate) contribution: u64,
}

impl NodeDigest {
    /// Computes the contribution of the node at `path`.
    #[must_use]
    pub fn of(path: &str, data: Option<&[u8]>, stat: &StatPersisted) -> NodeDigest {
        if !is_included(path) {
            return NodeDigest::default();
        }
        let prefix = prefix(path, data);
        NodeDigest { prefix, contribution: contribution(prefix, stat) }
    }
}

/// CRC-32 of path and data.
pub(crate) fn prefix(path: &str, data: Option<&[u8]>) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    crc.update(if path == "/" { b"" } else { path.as_bytes() });
    crc.update(data.unwrap_or_default());
    crc.finalize()
}

/// The node's term of the sum.
pub(crate) fn contribution(prefix: u32, stat: &StatPersisted) -> u64 {
    let mut bytes = [0; 60];
    let longs = [stat.czxid.0, stat.mzxid.0, stat.pzxid.0, stat.ctime, stat.mtime];
    for (slot, value) in bytes.chunks_exact_mut(8).zip(longs) {
        slot.copy_from_slice(&value.to_be_bytes());
    }
    let ints = [stat.version, stat.cversion, stat.aversion];
    for (slot, value) in bytes[40..52].chunks_exact_mut(4).zip(ints) {
        slot.copy_from_slice(&value.to_be_bytes());
    }
    bytes[52..].copy_from_slice(&stat.ephemeral_owner.to_be_bytes());
    let mut crc = crc32fast::Hasher::new_with_initial(prefix);
    crc.update(&bytes);
    u64::from(crc.finalize())
}
