//! The znode tree and what belongs to it: sessions and ephemerals, ACLs, quotas, watches, digest.
//!
//! Two verbs carry everything. [`Overlay::prepare`] turns a request into a transaction against the
//! state that pending transactions will leave, and writes to nothing but that overlay.
//! [`Tree::apply`] turns a transaction into changed nodes; it is the only way to change the tree,
//! the same for live requests, replay and (later) a leader's proposals.
//!
//! Pure: no clock, no socket, no file, no ambient randomness.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod acl_table;
mod apply;
mod auth;
mod child_list_cache;
mod chunk;
mod compaction;
mod digest;
mod ephemerals;
mod expiry;
mod index;
mod loader;
mod missing_paths;
mod options;
mod overlay;
mod owner;
mod paged;
mod permission;
mod pre_images;
mod prepare;
mod quota;
mod record;
mod store;
mod tree;
mod view;
mod watch_table;
mod watches;

pub use acl_table::AclList;
pub use apply::{Change, ChangeKind, Outcome, Replayed};
pub use auth::{AuthError, Authenticator, DigestAlgorithm, DigestScheme};
pub use compaction::Compaction;
pub use digest::NodeDigest;
pub use ephemerals::EphemeralCursor;
pub use expiry::{ExpiryQueue, SessionTracker, TrackedSession};
pub use loader::{LoadError, Loader, deny_all_acl};
pub use options::Options;
pub use overlay::Overlay;
pub use owner::{ExtendedTypes, Owner, TTL_MS_MAX, is_ttl_owner};
pub use permission::{AclCache, mask_digests, permits};
pub use prepare::{Rules, TxnContext};
pub use quota::Limits as QuotaLimits;
pub use tree::{NodeRef, Tree};
pub use view::{NodeView, ReleasedView, View};
pub use watches::{ConnId, WatchSummary, Watches};
