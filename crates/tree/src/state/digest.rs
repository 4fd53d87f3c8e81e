//! The tree digest: a sum over all nodes, with which servers detect divergence.
//!
//! Each node adds the CRC-32 of its path, data and stat. The CRC of path and data is cached in the
//! node: most changes touch only the stat, and a parent's data need not be rehashed for each child.
//! (Java: `DigestCalculator`, version 2.)

use alloc::boxed::Box;

use crc32fast::Hasher;
use once_cell::race::OnceBox;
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

/// Hashers to copy. A new one detects the CPU's features, which costs a third of a short CRC.
struct Hashers {
    standard: Hasher,
    /// Its register is zero, so leading zero bytes have no effect on it.
    zeroed: Hasher,
}

fn hashers() -> &'static Hashers {
    static HASHERS: OnceBox<Hashers> = OnceBox::new();
    let new = || Hashers { standard: Hasher::new(), zeroed: Hasher::new_with_initial(u32::MAX) };
    HASHERS.get_or_init(|| Box::new(new()))
}

/// CRC-32 of path and data.
pub(crate) fn prefix(path: &str, data: Option<&[u8]>) -> u32 {
    let mut crc = hashers().standard.clone();
    // Java hashes the root under the empty path.
    crc.update(if path == "/" { b"" } else { path.as_bytes() });
    crc.update(data.unwrap_or_default());
    crc.finalize()
}

/// The node's term of the sum: the CRC-32 that continues `prefix` with the 60 bytes of the stat.
///
/// Starting from a register is the same as starting from zero with that register XORed into the
/// first four bytes. Four leading zeros then make the input four whole vectors, the fastest case.
pub(crate) fn contribution(prefix: u32, stat: &StatPersisted) -> u64 {
    let mut bytes = [0; 64];
    let czxid = stat.czxid.0 ^ i64::from((!prefix).swap_bytes().cast_signed()) << 32;
    let longs = [czxid, stat.mzxid.0, stat.pzxid.0, stat.ctime, stat.mtime];
    for (slot, value) in bytes[4..].chunks_exact_mut(8).zip(longs) {
        slot.copy_from_slice(&value.to_be_bytes());
    }

    let ints = [stat.version, stat.cversion, stat.aversion];
    for (slot, value) in bytes[44..56].chunks_exact_mut(4).zip(ints) {
        slot.copy_from_slice(&value.to_be_bytes());
    }
    bytes[56..].copy_from_slice(&stat.ephemeral_owner.to_be_bytes());

    let mut crc = hashers().zeroed.clone();
    crc.update(&bytes);
    u64::from(crc.finalize())
}

#[cfg(test)]
mod tests {
    use base::{Prng, Zxid};

    use super::*;

    #[test]
    fn contribution_is_the_crc_of_path_data_and_stat() {
        let mut prng = Prng::new(1);
        for _ in 0..100 {
            let [czxid, mzxid, pzxid, ctime, mtime, owner] =
                [(); 6].map(|()| prng.bits().cast_signed());
            let (version, cversion, aversion) = (1, -2, 3);
            let stat = StatPersisted {
                czxid: Zxid(czxid),
                mzxid: Zxid(mzxid),
                pzxid: Zxid(pzxid),
                ephemeral_owner: owner,
                ctime,
                mtime,
                version,
                cversion,
                aversion,
            };
            let data = prng.bits().to_be_bytes();
            let longs = [czxid, mzxid, pzxid, ctime, mtime].map(i64::to_be_bytes).concat();
            let ints = [version, cversion, aversion].map(i32::to_be_bytes).concat();
            let all = [&b"/a"[..], &data, &longs, &ints, &owner.to_be_bytes()].concat();
            let expected = u64::from(crc32fast::hash(&all));
            assert_eq!(contribution(prefix("/a", Some(&data)), &stat), expected);
        }
    }
}
