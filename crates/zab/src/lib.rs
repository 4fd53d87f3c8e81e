//! ZooKeeper's atomic broadcast: how the servers of an ensemble agree on one order of transactions, of which nothing is known
//! here. (Junqueira, Reed, Serafini: "Zab: High-performance broadcast for primary-backup systems", 2011.)
//!
//! [`Peer`] owns no socket, no file and no clock. Whoever does tells it what has happened ([`Peer::handle`]), does what
//! [`Peer::poll_effect`] asks for, and looks again when [`Peer::poll_timeout`] says so.
//!
//! # What an election is worth
//! It is a hint, and no more: that a server was elected does not make it a leader. It leads once a quorum has promised to
//! follow no older epoch, and holds its history. A wrong choice costs time and never a write.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod ahead;
mod config;
mod election;
mod follower;
mod history;
mod leader;
mod learner;
mod link;
mod observer;
mod packet;
mod peer;
mod quorum;
mod role;
#[cfg(test)]
mod tests;
mod vote;

pub use config::QuorumConfig;
pub use election::ElectionTimeouts;
pub use history::{History, LogPosition, Retention};
pub use leader::StepDownReason;
pub use link::LeaderLostReason;
pub use packet::{Packet, PingSeq};
pub use peer::{Effect, ElectionCause, Epochs, Input, Peer, PeerFault, Timing};
pub use quorum::{Quorum, WeightedVoter};
pub use vote::{Notification, State, Vote};
