//! The I/O that only an ensemble member needs: the election and quorum ports, and learner
//! synchronization.

mod dialer;
mod election_port;
mod link;
mod links;
mod pending_handshakes;
mod quorum_metrics;
mod quorum_port;
mod setup;
mod snapshot;
mod state_log;
mod sync;

pub(crate) use self::state_log::StateLog;
pub(crate) use link::Link;
pub(crate) use links::PeerLinks;
pub(crate) use quorum_metrics::QuorumMetrics;
pub use setup::has_quorum_without_me;
pub(crate) use setup::{Ports, QuorumTasks, open_ports, quorum_settings};
