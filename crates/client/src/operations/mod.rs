//! What can be asked for: a method of `Client` each, with what can be said about it.

mod create;
mod delete;
mod ensemble;
mod multi;
mod read;
mod set;
mod watched;

pub use create::{Create, Created};
pub use delete::Delete;
pub use ensemble::Reconfigure;
pub use multi::{Multi, OpResult};
pub use read::{Children, Node};
pub use set::{Set, SetAcl};

use wire::{Limits, Reader, Record};

use crate::error::RequestError;

/// What an answer holds, record by record.
fn body_reader(body: &[u8]) -> Reader<'_> {
    // The frame was not longer than allowed, and fields are not longer than the frame.
    Reader::new(body, Limits::new(u32::MAX, 0))
}

/// Reads a record from the front of an answer.
fn read<'a, T: Record<'a>>(body: &'a [u8]) -> Result<T, RequestError> {
    body_reader(body).read().map_err(RequestError::Unreadable)
}
