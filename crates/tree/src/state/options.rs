//! The options of a tree.

use wire::Limits;

use crate::state::owner::ExtendedTypes;

/// Options that are fixed when a tree is created.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// The seed of the path hash. A server picks it at random, so that clients cannot choose
    /// colliding names.
    pub hash_seed: u64,
    /// Whether the tree digest is disabled (`zookeeper.digest.enabled=false`).
    pub digest_disabled: bool,
    /// Which `ephemeralOwner` values denote TTL nodes.
    pub types: ExtendedTypes,
    /// The length limits for fields of replayed transactions.
    pub limits: Limits,
}
