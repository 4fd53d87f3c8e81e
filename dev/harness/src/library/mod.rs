//! Cases and helpers for our client libraries, shared with the root package's `library` test.

pub mod client;
pub mod recipes;
