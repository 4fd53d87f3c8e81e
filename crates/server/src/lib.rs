//! The shell around the `engine`: configuration, sockets, the disk thread, four-letter words
//! and metrics.
//!
//! One or more I/O threads, each a single-threaded runtime, serve the sockets, and one disk thread
//! writes the log. They share the `Driver`, in which any thread that submits a message may run the
//! core (flat combining).

mod acceptor;
mod auth_gaps;
mod buffer_pool;
pub mod capture;
mod clock;
mod commit_delay;
pub mod config;
mod connection;
mod connection_handle;
mod connection_host;
mod disk_thread;
mod doctor;
mod driver;
mod driver_shell;
mod ensemble;
mod flush_queue;
pub mod four_letter;
mod listening;
mod log_queue;
mod memory;
pub mod metrics;
mod outbox;
mod recovery;
mod send_buffer;
mod server;
mod signals;
mod startup_port;
mod status_collector;
mod throttle;
mod traffic;
pub mod version;

pub use doctor::DoctorReport;
pub use ensemble::has_quorum_without_me;
pub use server::{ExitReason, Server, ServerError};
pub use signals::{Signals, is_not_ignored};
pub use storage::{DataDirectory, Origin, Progress};
