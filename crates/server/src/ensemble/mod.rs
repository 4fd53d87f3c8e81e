//! What a member of an ensemble has besides a server that stands alone: connections to the others, and a disk that does more than
//! append.

mod chores;
mod dialer;
mod election_port;
mod link;
mod links;
mod measures;
mod quorum_port;
mod setup;
mod state;
mod strangers;
mod supply;

pub(crate) use chores::MemberDisk;
pub(crate) use link::Link;
pub(crate) use links::Links;
pub(crate) use measures::Measures;
pub use setup::is_spare;
pub(crate) use setup::{Ports, TakingOptions, Tasks, membership, open_ports};
pub(crate) use state::Live;
