//! Walks, compares, copies and deletes subtrees.
//!
//! - `walk`, with `frontier`, `walker` and `member`: reads a subtree. `listing` and `read` keep it.
//! - `batch`: sends writes in multis, for copies, deletions, cleanups and undos.
//! - `plan`, `target`, `write`, `counters`: make a copy. `delete` and `moving` remove a subtree.

pub(crate) mod array_file;
pub(crate) mod batch;
mod compare;
pub(crate) mod counters;
mod delete;
pub mod export;
mod export_parser;
mod foreign_files;
mod frontier;
mod listing;
mod member;
mod moving;
mod pattern;
mod plan;
mod read;
mod recorded;
mod sample;
mod target;
mod walk;
mod walker;
mod write;
mod znode;
mod znodes;

pub use compare::{Difference, differences, stream_differences};
pub use counters::{Counters, lacks_counters};
pub use delete::{DELETE_BATCH, Deletion, delete_all, delete_subtree, suggest_undo};
pub use listing::{Listing, Position};
pub use member::Member;
pub use moving::{
    check_movable, check_removable, check_source_deletable, check_target_outside, delete_copied,
};
pub use pattern::matches_pattern;
pub use plan::{Overwrite, WriteOptions};
pub use read::{Skipped, SubtreeReader, read_parent, read_subtree};
pub use recorded::copy_recorded;
pub use sample::PathSample;
pub use target::check_parent;
pub use walk::{Descent, Detail, Entry, Found, Rules, Walk, WalkError, Znode};
pub use write::{WriteSummary, write_subtree};
pub use znode::{NodeCopy, Revision};
pub use znodes::Znodes;

pub(crate) use pattern::matches_glob;
pub(crate) use sample::SAMPLES_MAX;
pub(crate) use write::try_writes;
pub(crate) use znode::{counter_of, is_restricted};
