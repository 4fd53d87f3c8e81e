//! The core of one server: sessions, request ordering, the read gate and replies.
//!
//! The [`Replica`] holds what readers share: the tree and the watches. The [`ServerCore`] turns
//! requests into transactions, withholds each result until its transaction is committed, and then
//! releases the results in order. Neither blocks, reads a clock, or touches a socket or a file
//! (sans-I/O), so the simulator drives them just as the server does.
//!
//! # Locking protocol
//! The shell owns one read-write lock around the replica. Under the read lock, [`read()`] answers
//! requests and registers their watches. Under the write lock, [`ServerCore::apply_committed`]
//! changes the tree and triggers watches. A reply or event is appended to its connection's outbox
//! before the lock is released. This alone guarantees that:
//!
//! - no event is lost between a read and the registration of its watch;
//! - an event precedes any reply that shows the newer state;
//! - a multi is visible atomically.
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
pub use message::{
    Entry, ForwardedRequest, PeerIdentity, PeerMessage, decode_notification, encode_notification,
};
pub use pending::AppendBatch;
pub use read::{ReadContext, ReadResult, is_read, read};
pub use replica::{Replica, WatchLock};
pub use server_core::{Input, ServerCore, Settings};
pub use session::{Handshake, SessionLimits};
pub use sink::{Completion, Sink};
pub use zab::{self, LogPosition};
