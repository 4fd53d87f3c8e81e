//! ClickHouse Keeper's extensions of the client protocol (C-215).

mod connect;
mod read;
mod write;

pub use connect::{KeeperConnect, WIDE_XIDS_VERSION};
pub use read::{KeeperRead, ListFilter, ListRequest};
pub use write::{ANY_STAT, KeeperWrite, is_extended_multi};

use crate::jute::Text;

/// The path from which a client reads the [`Features`].
pub const FEATURE_FLAGS: &str = "/keeper/feature_flags";

/// The path that clients before the feature flags read.
pub const API_VERSION: &str = "/keeper/api_version";

/// The parent of those two paths.
pub const ROOT: &str = "/keeper";

/// A set of Keeper's feature flags. Flag 0 is the highest bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Features(pub u16);

impl Features {
    /// FILTERED_LIST, LIST_WITH_STAT_AND_DATA and GET_CHILDREN_RECURSIVE.
    pub const LISTS: Features = Features(flag(0) | flag(10) | flag(11));
    /// MULTI_READ and MULTI_WATCHES.
    pub const MULTI_READ: Features = Features(flag(1) | flag(5));
    /// CHECK_NOT_EXISTS, CREATE_IF_NOT_EXISTS, REMOVE_RECURSIVE, CHECK_STAT and TRY_REMOVE.
    pub const WRITES: Features = Features(flag(2) | flag(3) | flag(4) | flag(6) | flag(9));

    /// This set, with `more` if `is_added`.
    #[must_use]
    pub const fn with(self, more: Features, is_added: bool) -> Features {
        if is_added { Features(self.0 | more.0) } else { self }
    }
}

const fn flag(number: u32) -> u16 {
    0x8000 >> number
}

records! {
    /// removeRecursive and listRecursive.
    pub struct SubtreeRequest<'a> {
        /// The top of the subtree.
        pub path: Text<'a>,
        /// The most znodes to remove or list.
        pub limit: u32,
    }
}
