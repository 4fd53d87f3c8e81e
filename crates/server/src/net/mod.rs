//! Sockets and their output, for clients and peers alike.
//!
//! Every established connection is a `Transport`, and every write goes through a `SendBuffer`. A
//! client's `Outbox` and a peer's `Link` add their own limits to it. Nothing here calls the core.

pub(crate) mod buffer_pool;
pub(crate) mod client_limits;
pub(crate) mod connection_handle;
pub(crate) mod dialer;
pub(crate) mod identities;
pub(crate) mod link;
pub(crate) mod link_stats;
pub(crate) mod listen_address;
pub(crate) mod listener;
pub(crate) mod log_limits;
pub(crate) mod outbox;
mod output_queue;
pub(crate) mod send_buffer;
pub(crate) mod services;
pub(crate) mod slow_log;
pub(crate) mod socket;
pub(crate) mod tap;
pub(crate) mod throttle;
pub(crate) mod tls;
pub(crate) mod traffic;
pub(crate) mod transport;

#[cfg(test)]
mod interleavings;
