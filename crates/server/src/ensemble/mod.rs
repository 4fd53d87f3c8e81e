//! What a member of an ensemble has besides a server that stands alone: connections to the others, and a disk that does more than
//! append.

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
mod sync;

pub(crate) use disk_ops::MemberDisk;
pub(crate) use link::Link;
pub(crate) use links::PeerLinks;
pub(crate) use quorum_metrics::QuorumMetrics;
pub use setup::has_quorum_without_me;
pub(crate) use setup::{Ports, QuorumTasks, ReceiverOptions, open_ports, quorum_settings};
pub(crate) use snapshot::LiveSnapshot;
