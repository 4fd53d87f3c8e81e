//! The shell around `node::ServerCore`: configuration, sockets, the disk thread, four-letter words
//! and metrics.
//!
//! One or more I/O threads, each a single-threaded runtime, serve the sockets, and one disk thread
//! writes the log. They share the `Driver`, in which any thread that submits a message may run the
//! core (flat combining).

mod acceptor;
mod admission;
mod auth_gaps;
mod buffer_pool;
pub mod capture;
mod client_sink;
mod clock;
mod commit_delay;
pub mod config;
mod connection;
mod connection_handle;
mod disk_thread;
mod doctor;
mod driver;
mod ensemble;
mod flush_queue;
pub mod four_letter;
mod handshake;
mod idle_detector;
mod inbox;
mod large_requests;
mod listening;
mod log_queue;
mod memory;
pub mod metrics;
mod outbox;
mod recovery;
mod requests;
mod send_buffer;
mod server;
mod signals;
mod startup_port;
mod status_collector;
mod throttle;
mod traffic;
pub mod version;
mod wrong_protocol;

pub use doctor::DoctorReport;
pub use ensemble::has_quorum_without_me;
pub use server::{ExitReason, Server, ServerError};
pub use signals::{Signals, is_not_ignored};
pub use storage::{DataDirectory, Origin, Progress};
