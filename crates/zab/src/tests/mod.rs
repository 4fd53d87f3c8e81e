//! Whole ensembles in one thread.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "a test looks at some packets, whatever else there is"
)]

mod exhaustive;
mod known_faults;
mod learner;
mod marked;
mod random;
mod restores;
mod world;
