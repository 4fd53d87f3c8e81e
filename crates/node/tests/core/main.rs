//! Deterministic tests of the server core, without sockets, files, threads or a real clock.
//!
//! `random` compares long random runs with a simple reference model. The `scripts` test target
//! shares `world`.
#![allow(clippy::unwrap_used, reason = "tests")]

mod closing;
mod deferred_reads;
mod fairness;
mod model;
mod random;
mod request;
mod slices;
mod world;
