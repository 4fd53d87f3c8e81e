//! The past changes and states of a subtree, from snapshots and logs.
//!
//! A [`Source`] answers a [`Query`] with [`Event`]s. The same scan runs on a directory, on an
//! archive and in a server, which sends the events as lines of JSON.
//!
//! # Invariants
//! - A state is exact, or an error (C-207). A listing names the ranges that it lacks.
//! - Only the selected znodes are kept in memory, and changes are streamed.

mod archive;
mod change;
mod clients;
mod diff;
mod directory;
mod event;
mod fuzz;
mod json;
mod moment;
mod query;
mod scan;
mod server;
mod source;
mod start;
mod subtree;

pub use change::{Cause, Change, Data, Operation, Value, Znode};
pub use clients::{Client, Clients};
pub use diff::write_hunks;
pub use directory::{Directory, ScanOptions, SyncServer, describe_error, scan_directory};
pub use event::{Event, Summary};
pub use fuzz::fuzz;
pub(crate) use moment::parse_fixed_time;
pub use moment::{Moment, Point, show_time, zone_name};
pub use query::{Depth, Listing, Query, Selection};
pub use server::{NEEDS_CREDENTIALS, Secure, Server};
pub use source::{Source, State};
pub(crate) use subtree::{Edit, Subtree};
