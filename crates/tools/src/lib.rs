//! The commands that work on files, and open no session.
//!
//! - `txnlog`, `records`, `snapshot`, `purge`: Apache's toolkits, with the same arguments, output
//!   and exit codes.
//! - `backup/`: writes and restores archives.
//! - `du`: the size of subtrees in a snapshot, a data directory or an archive.
//! - `certs`: creates certificates.
//! - `owner`: lets root act as the owner of a data directory.

pub mod backup;
pub mod certs;
pub mod du;
mod owner;
mod purge;
mod records;
mod snapshot;
mod txnlog;

pub use owner::become_owner;
pub use purge::purge;
pub use snapshot::{COMPARE as COMPARE_OPTIONS, compare, show as show_snapshot, summarize};
pub use txnlog::{OPTIONS as TXNLOG_OPTIONS, run as txnlog};
