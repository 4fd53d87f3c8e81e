//! What the families of commands share.
//!
//! - `connection/`, `admin_port`: resolve `--server`, `--config`, TLS and SASL into a target.
//! - `local`, `server_config`, `owner`: find the server on this machine, and act as its user.
//! - `runtime`, `session`, `sync`: the event loop, and the session of a command.
//! - `output`, `dump`: results as text or JSON, and progress.

pub mod admin_port;
pub mod connection;
pub(crate) mod dump;
pub mod local;
pub(crate) mod output;
pub mod owner;
pub mod runtime;
pub mod server_config;
pub(crate) mod session;
pub(crate) mod sync;
