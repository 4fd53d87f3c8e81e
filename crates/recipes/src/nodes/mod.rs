//! Znodes that a background task keeps alive.

pub(crate) mod persistent;
pub(crate) mod ttl;
