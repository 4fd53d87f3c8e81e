//! The I/O that only an ensemble member needs: the election, quorum and observer master ports,
//! admission, rehearsals, learner synchronization, and the oracle file.

mod auth;
mod directory;
mod election_link;
mod election_port;
mod gate;
mod inquiry;
mod invalid_membership;
mod joining;
mod keepalive;
mod loading;
mod master_port;
mod oracle;
mod quorum_port;
mod rehearsal;
mod rival;
mod setup;
mod shared_port;
mod snapshot;
mod sync;
mod tickets;
mod visitor;

pub use joining::check_joining;
pub(crate) use loading::announce_loading;
pub use setup::has_quorum_without_me;
pub(crate) use setup::{
    PEER_BACKLOG, PeerAcceptors, Ports, QuorumTasks, open_ports, peer_addresses, quorum_settings,
};
pub(crate) use shared_port::find_shared_addresses;
