//! The tree digest: a sum over all nodes, with which servers detect divergence.
//!
//! Each node adds the CRC-32 of its path, data and stat. That CRC is stored in the node, so a
//! change need not hash the old state, nor a parent's data for each child.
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
pub struct NodeDigest(pub(crate) u32);

impl NodeDigest {
    /// Computes the contribution of the node at `path`.
    #[must_use]
    pub fn of(path: &str, data: Option<&[u8]>, stat: &StatPersisted) -> NodeDigest {
        if !is_included(path) {
            return NodeDigest::default();
        }
        NodeDigest(contribution(prefix(path, data), stat))
    }
}

/// The sum after one node's contribution has changed.
pub(crate) fn replace(sum: u64, old: u32, new: u32) -> u64 {
    sum.wrapping_sub(old.into()).wrapping_add(new.into())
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
pub(crate) fn contribution(prefix: u32, stat: &StatPersisted) -> u32 {
    let mut crc = hashers().zeroed.clone();
    crc.update(&encode(!prefix, stat));
    crc.finalize()
}

/// The contribution of a node after a change of its stat alone.
///
/// A CRC is linear: it changes by the CRC of the bits that have changed, without the inversions at
/// its start and end.
pub(crate) fn with_new_stat(old: u32, before: &StatPersisted, after: &StatPersisted) -> u32 {
    let mut changed = encode(0, before);
    changed.iter_mut().zip(encode(0, after)).for_each(|(byte, other)| *byte ^= other);

    let mut crc = hashers().zeroed.clone();
    crc.update(&changed);
    old ^ !crc.finalize()
}

/// Four zeros, and then the stat with the CRC's register XORed into its start.
#[inline]
fn encode(register: u32, stat: &StatPersisted) -> [u8; 64] {
    let mut bytes = [0; 64];
    let czxid = stat.czxid.0 ^ i64::from(register.swap_bytes().cast_signed()) << 32;
    let longs = [czxid, stat.mzxid.0, stat.pzxid.0, stat.ctime, stat.mtime];
    for (slot, value) in bytes[4..].chunks_exact_mut(8).zip(longs) {
        slot.copy_from_slice(&value.to_be_bytes());
    }

    let ints = [stat.version, stat.cversion, stat.aversion];
    for (slot, value) in bytes[44..56].chunks_exact_mut(4).zip(ints) {
        slot.copy_from_slice(&value.to_be_bytes());
    }
    bytes[56..].copy_from_slice(&stat.ephemeral_owner.to_be_bytes());
    bytes
}

#[cfg(test)]
mod tests {
    use base::{Prng, Zxid};

    use super::*;

    #[test]
    fn contribution_is_the_crc_of_path_data_and_stat() {
        let mut prng = Prng::new(1);
        let mut previous = StatPersisted::default();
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
            let expected = crc32fast::hash(&all);
            let prefix = prefix("/a", Some(&data));
            assert_eq!(contribution(prefix, &stat), expected);

            assert_eq!(with_new_stat(contribution(prefix, &previous), &previous, &stat), expected);
            previous = stat;
        }
    }
}
