//! The client port: accepts connections, and runs a task for each around the `ClientConnection` of
//! `node`, which has the protocol.

pub(crate) mod acceptor;
pub(crate) mod connection;
mod host;
mod large_lists;
mod limits;
pub(crate) mod operators;
mod scheduler;
pub(crate) mod secure;
pub(crate) mod startup_port;
mod timer;
