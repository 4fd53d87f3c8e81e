//! The znode tree with its sessions, ephemerals, ACLs, quotas, watches and digest.
//!
//! A write has two steps. [`Overlay::prepare`] turns a request into a transaction, based on the
//! state that the pending transactions will leave, and changes only the overlay. [`Tree::apply`]
//! applies a transaction to the nodes. Live requests, log replay and a leader's proposals all
//! change the tree through that code.
//!
//! The crate is pure: it uses no clock, socket, file or ambient randomness.
//!
//! # Modules
//! - `cursor`, `paged`, `sharded`: collections that grow and are read in small steps.
//! - `acl/`: the [`Authenticator`], permission checks, and the table of distinct ACLs.
//! - `store/`: each znode as a packed record, stored by its siblings and indexed by path.
//! - `state/`: the [`Tree`], with sessions, ephemerals, quotas and the digest; its [`Compaction`].
//! - `txn/`: prepares and applies transactions. The [`Overlay`] has the effects of pending ones.
//! - `watch/`: the [`Watches`] of this server's connections.
//! - `snapshot/`: the [`Loader`], and the [`View`], for which `store/` keeps old records.
//! - `expiry`: the [`SessionTracker`], which decides when a session expires.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

// In reading order. A module imports only from those above it.
mod cursor;
mod paged;
mod sharded;

mod acl;
mod store;

mod state;
mod txn;
mod watch;

mod snapshot;

mod expiry;

pub use acl::auth::{
    AuthError, Authenticator, DigestAlgorithm, DigestScheme, IpRange, SaslScheme, X509Scheme,
    is_bare_secret,
};
pub use acl::permission::{ACL_ENTRIES_MAX, AclCache, mask_digests, permits};
pub use acl::table::AclList;
pub use cursor::PathCursor;
pub use expiry::{SessionTracker, TrackedSession};
pub use snapshot::loader::{LoadError, Loader, deny_all_acl};
pub use snapshot::view::{NodeView, ReleasedView, View};
pub use state::compaction::Compaction;
pub use state::digest::NodeDigest;
pub use state::ephemerals::EphemeralCursor;
pub use state::node_ref::NodeRef;
pub use state::options::Options;
pub use state::owner::{ExtendedTypes, Owner, TTL_MS_MAX, is_ttl_owner};
pub use state::quota::Limits as QuotaLimits;
pub use state::tree::{Tree, TtlChanges};
pub use store::footprint::Footprint;
pub use txn::apply::{Change, ChangeKind, Outcome, Replayed};
pub use txn::forecast::DigestForecast;
pub use txn::keeper::REMOVED_DESCENDANTS_MAX;
pub use txn::overlay::Overlay;
pub use txn::prepare::{Rules, TxnContext};
pub use watch::{ConnId, WatchCursor, WatchSummary, Watches};
