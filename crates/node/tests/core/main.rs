//! Deterministic tests of the server core, without sockets, files, threads or a real clock.
//!
//! `random` compares long random runs with a simple reference model. The `scripts` test target
//! shares `command`, `reply` and `world`.
#![allow(clippy::unwrap_used, reason = "tests")]

mod closing;
mod command;
mod model;
mod random;
#[expect(dead_code, reason = "only the scripts print handshakes")]
mod reply;
mod request;
mod world;
