//! The client port: accepts connections, and runs a task for each around the `ClientConnection` of
//! `node`, which has the protocol.
//!
//! # Modules
//! - `acceptor`: enforces the connection limits, and deals connections out to the I/O threads.
//! - `secure`, `operators`, `startup_port`: TLS handshakes, the local socket, and early clients.
//! - `port_state`: ends the connections of a port that a reconfiguration drops.
//! - `connection`: the task that moves bytes between a socket and the protocol.
//! - `host`, `limits`, `large_lists`: the server's services for the protocol.
//! - `trace`: shows the running traces what the core does not see.
//! - `scheduler`, `timer`: decide when a connection's task runs.

pub(crate) mod acceptor;
pub(crate) mod connection;
mod host;
mod large_lists;
mod limits;
pub(crate) mod operators;
pub(crate) mod port_state;
mod scheduler;
pub(crate) mod secure;
pub(crate) mod startup_port;
mod timer;
mod trace;
