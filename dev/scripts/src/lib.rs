//! The language and the runner of the golden scripts of `node` and `sim`.
#![allow(clippy::unwrap_used, missing_docs, reason = "only tests use this crate")]

pub mod command;
pub mod golden;
mod keeper;
pub mod reply;
