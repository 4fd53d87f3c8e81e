//! The znode tree with its sessions, ephemerals, ACLs, quotas, watches and digest.
//!
//! A write has two steps. [`Overlay::prepare`] turns a request into a transaction, based on the
//! state that the pending transactions will leave, and changes only the overlay. [`Tree::apply`]
//! applies a transaction to the nodes. Live requests, log replay and a leader's proposals all
//! change the tree through that code.
//!
//! The crate is pure: it uses no clock, socket, file or ambient randomness.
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
