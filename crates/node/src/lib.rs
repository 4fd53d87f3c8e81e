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

mod brain;
mod digests;
mod flight;
mod gate;
mod lane;
mod member;
mod read;
mod reaper;
mod relay;
mod replica;
mod reply;
mod said;
mod session;
mod sink;
mod wards;

pub use brain::{Brain, Input, Settings};
pub use digests::{DigestReport, DigestStatus};
pub use flight::Append;
pub use gate::ReadGate;
pub use member::{Chore, Leadership, LocalSessions, Membership, News, Order, Reread, Standing};
pub use read::{Answer, Asker, is_read, read};
pub use replica::{Replica, WatchLock};
pub use said::{Entry, Errand, Introduction, Said, notification};
pub use session::{Handshake, SessionLimits};
pub use sink::{Answered, Sink};
pub use zab::{self, Ticket};
