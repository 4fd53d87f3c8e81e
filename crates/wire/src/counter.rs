//! The request that raises a sequence counter in one step (C-209).
//!
//! It is a create of [`INTERIM_CHILD`] with an empty ACL and the data `counter=N`. Every member can
//! forward it, and a leader that does not know it answers INVALIDACL. Its transaction is an
//! ordinary create, which carries the parent's counter.

use alloc::format;
use alloc::string::String;

use crate::error_code::ErrorCode;
use crate::request::{CreateMode, CreateRequest};

/// The child whose creation raises its parent's counter. Clients delete it in the same multi.
pub const INTERIM_CHILD: &str = "/rookeeper-interim";

const PREFIX: &str = "counter=";

/// Returns the data of the request for `counter`.
#[must_use]
pub fn request_data(counter: u32) -> String {
    format!("{PREFIX}{counter}")
}

/// Returns the counter that `create` asks for, or `None` for any other create.
///
/// # Errors
/// Returns BADARGUMENTS unless the counter is a number from 0 to 2^31 - 1.
#[inline]
pub fn requested(create: &CreateRequest<'_>) -> Result<Option<i32>, ErrorCode> {
    let is_marked = create.acl.as_deref().is_some_and(<[_]>::is_empty)
        && create.flags == CreateMode::Persistent as i32
        && create.path.ends_with(INTERIM_CHILD);
    let data = create.data.filter(|_| is_marked);
    data.and_then(|data| data.strip_prefix(PREFIX.as_bytes())).map(parse).transpose()
}

fn parse(digits: &[u8]) -> Result<i32, ErrorCode> {
    let counter = core::str::from_utf8(digits).ok().and_then(|text| text.parse().ok());
    counter.filter(|counter| *counter >= 0).ok_or(ErrorCode::BadArguments)
}
