//! The core of one server: the client protocol, sessions, request ordering and replication.
//!
//! The [`Replica`] holds what readers share: the tree and the watches. A [`ClientConnection`] turns
//! a client's bytes into replies and [`Input`]s. The [`ServerCore`] turns inputs into transactions,
//! withholds each result until its transaction is committed, and then releases the results in
//! order. None of them blocks, reads a clock, or touches a socket or a file (sans-I/O), so the
//! simulator drives them just as the server does.
//!
//! # Modules
//! - `client/`: the protocol of a connection (framing, handshake, authentication, pauses, the fast
//!   read), and the core's table of connections.
//! - `limits/`: the rules of the limits file, which delay requests on their connection's thread.
//! - `intake/`: the inputs that wait in the core for the throttle, for memory or for their share.
//! - `server_core/`: takes [`Input`]s and emits [`Effect`]s. Output for clients goes to a [`Sink`],
//!   and reports go to a [`Monitor`].
//! - `primary/`: the `Preparer`, which turns requests into transactions.
//! - `replication/`: commits transactions, through the local log or through ZAB. Its `Role` lasts
//!   for one epoch.
//! - `sessions/`: ids and timeouts, and the leader's record of owners, leases and moves.
//! - `failover/`: a member's own lease, and the time between two leaders.
//! - `replica`, `settings`, `fair_queue`: the [`Replica`], the [`Settings`] and the [`FairQueue`].
//! - `visibility`: how much of a path a report may show.
//!
//! # Locking protocol
//! The shell owns one read-write lock around the replica. Under the read lock, [`read()`] answers
//! requests and registers their watches. Under the write lock, [`ServerCore::apply`] changes the
//! tree and triggers watches. A reply or event is appended to its connection's outbox before the
//! lock is released. This alone guarantees that:
//!
//! - no event is lost between a read and the registration of its watch;
//! - an event precedes any reply that shows the newer state;
//! - a multi is visible atomically.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod fair_queue;
mod replica;
mod settings;
mod visibility;

mod client;
mod failover;
mod intake;
mod limits;
mod primary;
mod replication;
mod server_core;
mod sessions;

pub use client::{
    Admission, Backpressure, ClientConnection, ClientError, ClientInput, ClientWrite, Completion,
    ConnectionEvent, ConnectionHost, ConnectionState, DirectReads, ForcedClose, Handshake,
    KeeperOffer, LARGE_REQUEST_BYTES, LimitEvent, LimitHost, LimitRefusal, ListMonitor, Load,
    LoadLimits, Monitor, OUTPUT_SHARE_BYTES_MAX, Pause, Polled, Query, ReadContext, ReadGate,
    RejectedReconfig, ReplyTail, RestoredWatch, SaslExchange, SaslStep, Sink, SlowRequest, Step,
    WatchType, WideReplies, WithheldEvent, WordMatch, WrongProtocol, read, restored_watches,
};
pub use fair_queue::{FairQueue, Ticket};
pub use limits::{ActiveRule, LimitKind, LimitRule, LimitScope, LimitTable};
pub use primary::AppendBatch;
pub use replica::{Replica, SharedWatches, WatchLock};
pub use replication::{
    DigestReport, DigestStatus, DiskEvent, DiskOp, DurableState, Effect, Entry, ForwardedRequest,
    LeaderStats, LocalSessions, PeerInput, PeerMessage, QuorumSettings, Reload, RestoreOutcome,
    ServerMode, decode_notification, encode_notification, lists_secure_port,
};
pub use server_core::{Context, Input, ServerCore};
pub use settings::{
    AuthPolicy, LOCAL_SCHEME, RequestThrottle, SessionAccess, SessionLimits, Settings, WindowLimits,
};
pub use visibility::Visibility;
pub use zab::{self, LogPosition};
