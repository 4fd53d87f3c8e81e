//! The brain, driven step by step: no socket, no file, no thread, and a clock that is told the time.
//!
//! `random` compares long mixed runs with a model that is too simple to be wrong. The `scripts`
//! test target shares `command`, `reply` and `world`.
#![allow(clippy::unwrap_used, reason = "tests")]

mod closing;
mod command;
mod ensemble;
mod model;
mod random;
#[expect(dead_code, reason = "only the scripts print handshakes")]
mod reply;
mod request;
mod world;
