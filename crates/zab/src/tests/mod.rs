//! Tests that simulate whole ensembles in one thread.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "a test matches only the packets that it checks"
)]

mod batches;
mod catch_up;
mod cluster;
mod exhaustive;
mod failover;
mod fingerprint;
mod gray_faults;
mod identity;
mod invalid_input;
mod known_faults;
mod learner;
mod notices;
mod observer_masters;
mod online_restore;
mod oracle;
mod random;
mod reconfig;
mod restores;

pub(crate) use self::failover::FAST;
