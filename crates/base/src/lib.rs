//! Basic types that every crate shares: zxids, session ids, server ids, timestamps and a seeded
//! random number generator.
//!
//! This crate reads no clock and no source of entropy: callers pass both in as values.
//!
//! # Modules
//! - `ids`: epochs, zxids, session ids and server ids.
//! - `now`, `prng`: time and randomness as values.
//! - `capabilities`: the requests beyond Apache ZooKeeper's that a leader can prepare.
//! - `host`: host names as Java prints them.
//! - `sample`: how much of a long test a plain `cargo test` runs.
//! - `mutant`: bugs that a test can switch on, to prove that the checkers find them.
#![no_std]

#[cfg(rookeeper_mutants)]
extern crate std;

mod capabilities;
mod host;
mod ids;
mod mutant;
mod now;
mod prng;
mod sample;

pub use capabilities::Capabilities;
pub use host::resolvable_host;
pub use ids::{Epoch, ServerId, SessionId, Zxid};
pub use mutant::{HAS_MUTANTS, Mutant, is_planted, plant};
pub use now::Now;
pub use prng::Prng;
pub use sample::sample_or;
