//! The data of a backup: one snapshot and the log after it, without gaps.
//!
//! [`BackupFiles`] selects and verifies that data in a data directory, and [`Rebuild`] turns it
//! into a tree again. Both check the order of the log with one `Sequence`. The container is not
//! this crate's concern.

mod rebuild;
mod select;
mod sequence;
mod stream;

pub use rebuild::{Rebuild, RestorePoint};
pub(crate) use select::refusal;
pub use select::{BackupFile, BackupFiles, BackupQuery, BackupRange, BackupStart, LogLocation};
pub(crate) use sequence::Sequence;
pub use stream::LogStream;
