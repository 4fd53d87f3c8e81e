//! Groups of live processes, and the distribution of work among them.

pub(crate) mod members;
pub(crate) mod monitor;
pub(crate) mod shards;
