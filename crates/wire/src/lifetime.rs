//! The question for a znode's type, which no stat shows (C-257).
//!
//! It is a getACL whose body ends in [`QUESTION`]. The reply then ends in a long: the TTL in
//! milliseconds, [`CONTAINER`], or 0. A server that does not know the question ignores those bytes,
//! so each reply shows whether it has the answer.

/// The bytes after the path. No valid path has a null character, so a plain getACL differs.
pub const QUESTION: &[u8] = b"\0lifetime";

/// The answer for a container.
pub const CONTAINER: i64 = -1;
