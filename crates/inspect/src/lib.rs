//! Works on stored data, in a directory, an archive or a server, without printing.
//!
//! - `backup/`: the format of an archive, and how one is written and restored.
//! - `history/`: the past changes and states of a subtree.
//! - `usage/`: the size of each subtree.
//! - `applications/`: which application a znode belongs to.
//! - `admin_port/`: fetches snapshots and history from a server.
//! - `retention_file`: how much history a purge must keep.
//! - `acl`: ACLs as text.

pub mod acl;
pub mod admin_port;
pub mod applications;
pub mod backup;
pub mod history;
pub mod retention_file;
pub mod usage;

/// A result whose error is a message for the operator.
pub type Result<T> = std::result::Result<T, String>;

/// Receives the number of bytes that were processed since its last call.
pub type OnBytes = Box<dyn FnMut(u64) + Send>;

/// Receives the notices and the progress of long work.
pub trait Observer: Sync {
    /// Receives a line for the operator.
    fn notice(&self, line: &str);

    /// Begins a step of `bytes`, if its length is known. Dropping the result ends the step.
    fn begin(&self, label: &'static str, bytes: Option<u64>) -> OnBytes;
}

/// An observer that discards everything.
pub struct Silent;

impl Observer for Silent {
    fn notice(&self, _: &str) {}

    fn begin(&self, _: &'static str, _: Option<u64>) -> OnBytes {
        Box::new(drop)
    }
}
