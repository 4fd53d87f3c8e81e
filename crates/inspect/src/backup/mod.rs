//! Writes and restores archives. `docs/reference/backup-format.md` defines them.
//!
//! `storage` selects the files of a backup and replays them, because it knows their formats.
//!
//! # Invariants
//! - An archive file gets its name only when it is complete, durable and read back.
//! - A restore writes data only after it has verified the whole archive, and no server starts on
//!   an unfinished one.

pub mod archive;
mod create;
mod restore;
mod source;
mod target;
#[cfg(test)]
mod tests;
mod write_back;

pub use create::{Backup, Output, backup};
pub use restore::{Restore, fuzz, restore};
pub use source::{Directory, Source};
