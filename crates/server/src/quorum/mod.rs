//! The I/O that only an ensemble member needs: the election and quorum ports, and learner
//! synchronization.

mod auth;
mod election_port;
mod quorum_port;
mod setup;
mod snapshot;
mod sync;
mod tickets;

pub use setup::has_quorum_without_me;
pub(crate) use setup::{Ports, QuorumTasks, open_ports, quorum_settings};
