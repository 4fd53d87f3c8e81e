//! Dynamic reconfiguration of ensembles of real processes.
//!
//! A scenario takes its servers from `Kind::under_test`, so `ROOKEEPER_UNDER_TEST=java` checks its
//! expectations against Apache ZooKeeper.

mod admission;
mod changes;
mod client;
mod files;
mod gate;
mod growth;
mod hand_over;
mod known_faults;
mod kubernetes;
mod libraries;
mod mixed;
mod multi_address;
mod observer_master;
mod oracle;
mod recovery;
mod requests;
mod rolling;
mod shared_port;
pub mod support;
