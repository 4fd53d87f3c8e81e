//! ClickHouse Keeper's extensions on a client connection (C-215).
//!
//! A connection gives each extended request one of Keeper's opcodes, also a multi or multiRead that
//! has ZooKeeper's on the wire. The rest of the server needs no other sign of the extensions.

mod offer;

mod connection;
mod cost;
mod read;
mod reply;
mod xids;

pub(crate) use cost::cost_of;
pub use offer::KeeperOffer;
pub(crate) use offer::KeeperState;
pub(super) use read::{read, read_flags};
pub use xids::WideReplies;
pub(super) use xids::WideRequests;
