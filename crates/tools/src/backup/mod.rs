//! `rookeeper backup` and `rookeeper restore`. `docs/reference/backup-format.md` defines the
//! archive.
//!
//! # Invariants
//! - An archive file gets its name only when it is complete, durable and read back.
//! - A restore writes data only after it has verified the whole archive, and no server starts on
//!   an unfinished one.

mod create;
mod restore;
mod source;
mod target;
#[cfg(test)]
mod tests;
mod write_back;

pub use create::{Backup, Output, backup};
pub(crate) use restore::reading_bar;
pub use restore::{Restore, fuzz, restore};
pub use source::{Directory, Source};
