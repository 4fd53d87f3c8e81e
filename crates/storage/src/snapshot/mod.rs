//! Snapshots: the whole tree as of one transaction, `snapshot.<zxid>[.gz|.snappy]`.
//!
//! ```text
//! content = "ZKSN", int 2, long -1
//!         | int count, count x (long session, int timeout ms)
//!         | int count, count x (long id, vector<ACL>)
//!         | nodes: string path, buffer data, long ACL id, 60 bytes stat; root "" first
//!         | string "/", which no node is called
//!         | seal
//!         | optional: long zxid, int 2, long digest, seal
//!         | optional: long last zxid, seal
//! seal    = long Adler32 of everything before, string "/"
//! ```
//! Ours is written from an immutable view, so it holds exactly the transactions up to its zxid.
//! One of Java's may hold later ones in part; replaying them again does no harm.

mod compression;
mod field_reader;
mod files;
mod parts;
mod reader;
mod snappy;
mod throttle;
mod tree_source;
mod writer;

pub(crate) use files::{Candidate, candidates};
pub use files::{SnapshotFile, valid_snapshots};
pub(crate) use reader::verify_snapshot;
pub use reader::{SnapshotContent, load_snapshot, receive_snapshot};
pub use throttle::{ChunkSynced, SharedDiskThrottle, Throttle, ThrottleStep, Unthrottled};
pub use tree_source::{FrozenTree, SnapshotSource};
pub(crate) use writer::write_snapshot_with_prefix;
pub use writer::{SnapshotOptions, send_snapshot, write_snapshot};

/// `ZKSN`
pub(crate) const MAGIC: [u8; 4] = *b"ZKSN";
/// The only version there ever was.
pub(crate) const VERSION: i32 = 2;
/// Ends the nodes, and every seal.
pub(crate) const END: &str = "/";
/// Ends a state that a leader sends.
pub(crate) const SIGNATURE: &str = "BenWasHere";
/// How the digest is computed (`DigestCalculator`).
pub(crate) const DIGEST_VERSION: i32 = 2;
