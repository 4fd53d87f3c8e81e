//! The ZooKeeper operations: methods of `Client` and their request builders.

mod admin;
mod batch;
mod create;
mod delete;
mod delete_subtree;
mod ensemble;
mod multi;
mod read;
mod set;
mod watched;

pub use admin::AdminReply;
pub use batch::Metadata;
pub use create::{Create, Created, Lifetime};
pub use delete::Delete;
pub use ensemble::Reconfigure;
pub use multi::{Multi, OpResult};
pub use read::{Children, Node};
pub use set::{Set, SetAcl};

use wire::{Limits, Reader, Record};

use crate::error::RequestError;

/// Returns a reader over the records of a response body.
fn body_reader(body: &[u8]) -> Reader<'_> {
    // The frame has passed the size limit, and no field is longer than its frame.
    Reader::new(body, Limits::new(u32::MAX, 0))
}

/// Decodes the first record of a response body.
fn read<'a, T: Record<'a>>(body: &'a [u8]) -> Result<T, RequestError> {
    body_reader(body).read().map_err(RequestError::Unreadable)
}
