//! The client half of a session: requests and their outcomes, pings, reconnects, watches.
//!
//! [`Session`] owns no socket and reads no clock. Whoever does tells it what has happened
//! ([`Session::handle`]), sends what [`Session::take_output`] gives, and does what
//! [`Session::poll_effect`] asks for; a simulator does so as a client library does.
//!
//! # What may be concluded from an outcome
//! - [`Outcome::Answered`]: the server has carried the request out, or refused it with an error code.
//! - [`Outcome::ConnectionLost`]: it was sent, and nobody knows whether it was carried out.
//! - [`Outcome::Unreachable`], [`Outcome::SessionOver`]: it was never sent.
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
pub use effect::{Effect, State, WatchEvent};
pub use request::{Outcome, OversizedReply, Reply, Request, RequestId, Watching};
pub use session::{Full, Input, Session, Settings};
pub use watches::{Watch, WatchKind};
