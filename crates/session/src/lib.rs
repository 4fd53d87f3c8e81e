//! The client side of a ZooKeeper session, without I/O: requests, pings, reconnects and watches.
//!
//! [`Session`] owns no socket and reads no clock. Its shell, a client library or the simulator,
//! reports inputs ([`Session::handle`]), sends the bytes from [`Session::take_output`], and
//! performs the effects from [`Session::poll_effect`].
//!
//! # What may be concluded from an outcome
//! - [`Outcome::Answered`]: the server applied the request, or rejected it with an error code.
//! - [`Outcome::ConnectionLost`]: the request was sent, and may or may not have been applied.
//! - [`Outcome::Unreachable`], [`Outcome::SessionOver`]: the request was never sent.
//!
//! # Modules
//! - `session/`: the state machine. The shell supplies its SASL tokens.
//! - `request`, `effect`: requests with their outcomes, and the session's other outputs.
//! - `servers`: server selection, rebalancing and reconnect backoff.
//! - `watches`: the watches to restore after a reconnect.
//! - `chroot`: translates between client paths and server paths.
#![no_std]
#![deny(clippy::wildcard_enum_match_arm)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod chroot;
mod effect;
mod request;
mod servers;
mod session;
#[cfg(test)]
mod tests;
mod watches;

pub use chroot::Chroot;
pub use effect::{Effect, SaslEvent, State, WatchEvent};
pub use request::{Outcome, OversizedReply, Reply, Request, RequestId, Watching};
pub use session::{Full, Input, Session, Settings};
pub use watches::{Watch, WatchKind};
