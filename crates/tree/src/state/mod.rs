//! The data tree on top of the store, and the bookkeeping that changes with its nodes.

pub(crate) mod node_ref;
pub(crate) mod tree;

pub(crate) mod digest;
pub(crate) mod ephemerals;
pub(crate) mod options;
pub(crate) mod owner;
pub(crate) mod quota;
mod reaping;
mod usage;

pub(crate) mod compaction;
