//! One server's whole brain: sessions, request order, the read gate, replies.
//!
//! The [`Replica`] is what readers share: the tree and the watches. The [`Brain`] is the single
//! owner of all that decides: it turns requests into transactions, holds every effect back until
//! its transaction is committed, and then lets it out in order. Neither blocks, reads a clock, or
//! knows a socket or a file; a simulator drives them as a server does.
//!
//! # The section protocol
//! The shell owns one lock around the replica. Under its shared side [`read()`] answers requests and
//! registers their watches; under its exclusive side [`Brain::apply_committed`] changes the tree
//! and looks the watches up. A reply or event is appended to its connection's outbox before the
//! section ends. From this follow, without further checks: no event is lost between a read and its
//! watch, an event precedes any reply that shows the newer state, and a multi is seen whole.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod digests;
mod gate;
mod leader_state;
mod learner_state;
mod member;
mod message;
mod pending;
mod read;
mod reaper;
mod replica;
mod reply;
mod request_queue;
mod server_core;
mod session;
mod sink;

pub use digests::{DigestReport, DigestStatus};
pub use gate::ReadGate;
pub use member::{
    DiskOp, LeaderStats, LocalSessions, MemberEffect, PeerInput, QuorumSettings, Reload, ServerMode,
};
pub use message::{Entry, ForwardedRequest, PeerIdentity, PeerMessage, decode_notification};
pub use pending::AppendBatch;
pub use read::{ReadContext, ReadResult, is_read, read};
pub use replica::{Replica, WatchLock};
pub use server_core::{Input, ServerCore, Settings};
pub use session::{Handshake, SessionLimits};
pub use sink::{Completion, Sink};
pub use zab::{self, LogPosition};
