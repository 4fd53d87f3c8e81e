//! ZAB, ZooKeeper's atomic broadcast: the servers of an ensemble agree on one order of
//! transactions, which are opaque to this crate. (Junqueira, Reed, Serafini: "Zab: High-performance
//! broadcast for primary-backup systems", 2011.)
//!
//! [`Peer`] is a sans-I/O state machine, without sockets, files or clocks. The caller passes events
//! to [`Peer::handle`], executes the effects from [`Peer::poll_effect`], and sends a tick at the
//! time given by [`Peer::poll_timeout`].
//!
//! # Safety does not depend on the election
//! The election result is only a hint. The elected server leads once a quorum has accepted its
//! epoch and has its history. A wrong choice costs time, but never loses a committed write.
//!
//! # Modules
//! A peer runs an election, and then is a leader, or a learner that becomes a follower or an
//! observer. No row imports a row above it.
//!
//! | modules | job |
//! |---|---|
//! | `peer/` | dispatch, and changes of the role |
//! | `learner/` | ZAB's phases on a `Learner`, `Follower` or `Observer`; the `ObserverMaster` |
//! | `leader/` | ZAB's phases on a `Leader`; the `LearnerSet`, which tracks and feeds learners |
//! | `context/` | the `Context`: what the peer lends to its role |
//! | `election/` | who should lead |
//! | `detector/` | when to give up on a leader; its verdicts only end a role |
//! | `ahead`, `overlap` | learners with history that the leader lacks |
//! | `contract`, `packet`, `vote`, `timing` | inputs, effects, reasons, messages and timeouts |
//! | `identity/`, `evidence` | the ensemble that data belongs to; what damaged files still show |
//! | `config/`, `quorum` | the membership; [`ConfigState`] has all quorum rules |
//! | `epochs` | the `EpochState`, which gives each epoch at most one leader |
//! | `history` | [`History`], the tail of the log |
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod ahead;
mod config;
mod context;
mod contract;
mod detector;
mod election;
mod epochs;
mod evidence;
mod history;
mod identity;
mod leader;
mod learner;
mod overlap;
mod packet;
mod peer;
mod quorum;
#[cfg(test)]
mod tests;
mod timing;
mod vote;

pub use config::{
    ClientAddress, ConfigChange, ConfigError, ConfigState, MemberAddress, Membership, PeerAddress,
    QuorumConfig, ReconfigError, ReconfigRules,
};
pub use contract::{
    Effect, ElectionCause, InitialState, Input, LeaderLostReason, PeerFault, StepDownReason,
};
pub use epochs::Epochs;
pub use evidence::Evidence;
pub use history::{History, LogPosition, Retention};
pub use identity::{
    EnsembleId, ForeignServer, Fork, Identity, IdentityError, IdentityReport, SecretUse,
    StoredIdentity,
};
pub use leader::{LearnerStatus, TransferError};
pub use overlap::{Comparison, Overlap};
pub use packet::{FailoverStatus, KEEPALIVE, LearnerInfo, Packet, PingSeq, TreeCheck, TreeDigest};
pub use peer::{Obstacle, Peer, Repair};
pub use quorum::{Quorum, WeightedVoter};
pub use timing::{ElectionTimeouts, LeaseSettings, Timing};
pub use vote::{Notification, State, Vote};
