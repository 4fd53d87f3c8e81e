//! The I/O that only an ensemble member needs: the election and quorum ports, learner
//! synchronization, and disk operations other than appends.

mod dialer;
mod disk_ops;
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
pub(crate) use disk_ops::MemberDisk;
pub(crate) use link::Link;
pub(crate) use links::PeerLinks;
pub(crate) use quorum_metrics::QuorumMetrics;
pub use setup::has_quorum_without_me;
pub(crate) use setup::{Ports, QuorumTasks, ReceiverOptions, open_ports, quorum_settings};
pub(crate) use snapshot::LiveSnapshot;
