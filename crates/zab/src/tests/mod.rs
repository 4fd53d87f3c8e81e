//! Tests that simulate whole ensembles in one thread.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "a test looks at some packets, whatever else there is"
)]

mod catch_up;
mod cluster;
mod exhaustive;
mod fingerprint;
mod known_faults;
mod learner;
mod random;
mod restores;
