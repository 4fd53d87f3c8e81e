//! The shell around the brain: configuration, sockets, the disk thread, four-letter words, metrics.
//!
//! Threads: one or more for clients' sockets, each a single-threaded runtime; one for the log. They
//! meet in the hub, whose brain is driven by whoever brings it something.

mod acceptor;
mod admission;
mod auth_gaps;
mod buffers;
mod calendar;
pub mod capture;
mod client;
mod clock;
pub mod config;
mod connection;
mod disk_thread;
mod ensemble;
mod examination;
mod foreign;
mod gathering;
mod greeting;
mod hub;
mod inbox;
mod large_requests;
mod listening;
mod log_queue;
mod lull;
mod memory;
pub mod metrics;
mod outbox;
mod outboxes;
mod recovery;
mod sending;
mod server;
mod serving;
mod signals;
mod startup_port;
mod throttle;
mod traffic;
mod unsent;
pub mod version;
pub mod words;
mod words_desk;

pub use ensemble::is_spare;
pub use examination::Examination;
pub use server::{End, Server, ServerError};
pub use signals::{Signals, is_heeded};
pub use storage::{DataDirectory, Origin, Progress};
