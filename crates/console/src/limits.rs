//! The limits of the console's requests, as shares of the memory that it may use. Each divisor
//! allows for the copies that an operation makes, and for the size of parsed values.

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
const ZNODES_MAX: usize = 200_000;
const CLEANUP_ZNODES_MAX: usize = 4_000_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Further connections wait in the listen queue. A browser opens up to six.
    pub(crate) connections: usize,
    /// A request with a file or with the data of a znode.
    pub(crate) upload_bytes: usize,
    /// The large responses that wait for their browsers, together.
    pub(crate) unsent_bytes: usize,
    /// A YAML text to check. The parser can hold 200 bytes of tokens for each byte.
    pub(crate) yaml_bytes: usize,
    /// A server's reply, unless `jute.maxbuffer` is set.
    pub(crate) reply_bytes: usize,
    /// The children of one znode. Each takes about 100 bytes besides its name.
    pub(crate) children: usize,
    /// The paths in a sample of writes.
    pub(crate) sample_bytes: usize,
    /// The requests in flight of an operation whose replies can be that large.
    pub(crate) reads_in_flight: usize,
    /// One member's response to a four-letter word.
    pub(crate) word_bytes: usize,
    /// The words and samples that run at a time. The sessions page sends four at once.
    pub(crate) reports: usize,
    pub(crate) subtree_znodes: usize,
    pub(crate) subtree_data_bytes: usize,
    /// The paths and ACLs of a subtree, of which a server stores the common parts only once.
    pub(crate) subtree_name_bytes: usize,
    /// The subtree of a cleanup. Its plan takes about 40 bytes for a znode besides the name.
    pub(crate) cleanup_znodes: usize,
}

impl Limits {
    pub(crate) fn new(memory_bytes: usize) -> Limits {
        let share = |divisor: usize, min, max| (memory_bytes / divisor).clamp(min, max);
        let reply_bytes = share(8, 2 * MIB, 32 * MIB);
        Limits {
            connections: share(2 * MIB, 32, 256),
            upload_bytes: share(16, 2 * MIB, 48 * MIB),
            unsent_bytes: share(4, 4 * MIB, 64 * MIB),
            yaml_bytes: share(512, 0, 2 * MIB),
            reply_bytes,
            children: memory_bytes / 256,
            sample_bytes: share(64, 2 * MIB, 32 * MIB),
            reads_in_flight: share(4 * reply_bytes, 1, 32),
            word_bytes: share(64, 256 * KIB, 8 * MIB),
            reports: share(128 * MIB, 4, 64),
            subtree_znodes: share(4 * KIB, 0, ZNODES_MAX),
            subtree_data_bytes: share(16, MIB, 16 * MIB),
            subtree_name_bytes: share(16, MIB, 256 * MIB),
            cleanup_znodes: share(256, 0, CLEANUP_ZNODES_MAX),
        }
    }

    /// The limits of an operation that holds only the paths of a subtree.
    pub(crate) fn for_paths(&self) -> Limits {
        Limits {
            subtree_znodes: self.children.min(ZNODES_MAX),
            subtree_name_bytes: 4 * self.subtree_name_bytes,
            ..*self
        }
    }
}
