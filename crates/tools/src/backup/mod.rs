//! `rookeeper backup` and `rookeeper restore`. `docs/reference/backup-format.md` defines the
//! archive.
//!
//! # Invariants
//! - An archive file gets its name only when it is complete, durable and read back.
//! - A restore writes data only after it has verified the whole archive, and no server starts on
//!   an unfinished one.

pub(crate) mod archive;
mod create;
pub(crate) mod download;
mod installation;
pub(crate) mod manifest;
pub(crate) mod restore;
mod source;
mod target;
#[cfg(test)]
mod tests;
mod transport;
mod write_back;

pub use create::{Backup, Output, backup};
pub use download::{AdminUrl, Download};
pub use installation::Members;
pub use manifest::{parse_time, parse_zxid};
pub use restore::{Restore, fuzz, read_ensemble_file, restore};
pub use source::{Directory, Source, Synced};
pub use storage::{BackupStart, DirectoryOptions, RestorePoint, SnapshotOptions};
pub use transport::Stream;

/// A result whose error is a message for the operator.
pub type Result<T> = std::result::Result<T, String>;
