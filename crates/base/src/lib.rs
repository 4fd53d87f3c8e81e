//! Nouns that every crate shares, without logic of their own: transaction ids, session ids, server
//! ids, instants, seeded randomness.
//!
//! This crate reads no clock and has no ambient randomness: both come in as values.
#![no_std]

#[cfg(rookeeper_mutants)]
extern crate std;

mod ids;
mod mutant;
mod now;
mod prng;

pub use ids::{Epoch, ServerId, SessionId, Zxid};
pub use mutant::{HAS_MUTANTS, Mutant, is_planted, plant};
pub use now::Now;
pub use prng::Prng;
