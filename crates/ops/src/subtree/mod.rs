//! Walks, compares, copies and deletes subtrees.

mod compare;
pub(crate) mod counters;
mod delete;
pub mod export;
mod export_parser;
mod foreign_files;
mod moving;
mod pattern;
mod plan;
mod read;
mod recorded;
mod stream;
mod walk;
mod write;
mod znode;
mod znodes;

pub use compare::{Difference, differences, stream_differences};
pub use counters::{Counters, lacks_counters};
pub use delete::{delete_all, delete_subtree};
pub use moving::{
    check_movable, check_removable, check_source_deletable, check_target_outside, delete_copied,
    source_versions,
};
pub use pattern::matches_pattern;
pub use plan::WriteOptions;
pub use read::{Skipped, SubtreeReader, read_parent, read_subtree, ttl_notice};
pub use recorded::copy_recorded;
pub use stream::{SubtreeStream, stream_data};
pub use walk::{DELETE_BATCH, Subtree, error_of, for_each};
pub(crate) use walk::{MULTI_BYTES_MAX, WRITE_OVERHEAD_BYTES};
pub use write::{WriteSummary, write_subtree};
pub use znode::NodeCopy;
pub use znodes::Znodes;

pub(crate) use pattern::matches_glob;
pub(crate) use walk::{batch_length, check_exists, child_names};
pub(crate) use write::try_writes;
pub(crate) use znode::counter_of;
