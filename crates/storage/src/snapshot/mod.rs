//! Snapshots: the whole tree as of one transaction, in a file named `snapshot.<zxid>[.gz|.snappy]`.
//!
//! ```text
//! content = "ZKSN", int 2, long -1
//!         | int count, count x (long session, int timeout ms)
//!         | int count, count x (long id, vector<ACL>)
//!         | nodes: string path, buffer data, long ACL id, 60 bytes stat; root "" first
//!         | string "/", which ends the nodes
//!         | seal
//!         | optional: long zxid, int 2, long digest, seal
//!         | optional: long last zxid, seal
//! seal    = long Adler32 of everything before, string "/"
//! ```
//! Rookeeper writes from an immutable view, so its snapshots hold exactly the transactions up to
//! their zxid. Java's are fuzzy: they may hold parts of later transactions, which are harmless to
//! replay.

mod compression;
mod field_reader;
mod file_sink;
mod files;
mod parts;
mod reader;
mod snappy;
mod throttle;
mod tree_source;
mod writer;

pub(crate) use files::{Candidate, candidates};
pub use files::{SnapshotFile, valid_snapshots};
pub use parts::Seen;
pub use reader::{
    HasRoom, SnapshotContent, SnapshotEnd, load_snapshot, load_snapshot_within, read_snapshot_acls,
    receive_snapshot, verify_snapshot_stream,
};
pub(crate) use reader::{load_snapshot_stream, verify_snapshot};
pub use throttle::{ChunkSynced, SharedDiskThrottle, Throttle, ThrottleStep, Unthrottled};
pub use tree_source::{FrozenTree, SnapshotSource};
pub(crate) use writer::write_snapshot_with_prefix;
pub use writer::{SnapshotOptions, send_snapshot, write_snapshot};

/// `ZKSN`
pub(crate) const MAGIC: [u8; 4] = *b"ZKSN";
/// The only version of the format.
pub(crate) const VERSION: i32 = 2;
/// Terminates the list of nodes and every seal.
pub(crate) const END: &str = "/";
/// Terminates a snapshot that a leader sends.
pub(crate) const SIGNATURE: &str = "BenWasHere";
/// The version of the digest algorithm (`DigestCalculator`).
pub(crate) const DIGEST_VERSION: i32 = 2;
