//! The shell around the `engine`: sockets, the disk thread, four-letter words,
//! the admin server and metrics.
//!
//! One or more I/O threads, each a single-threaded runtime, serve the sockets, and one disk thread
//! writes the log. They share the `Driver`, in which any thread that submits a message may run the
//! core (flat combining).
//!
//! # Modules
//! - `lifecycle/`: the start and its dry run, the stop, and the settings of the other parts.
//! - `client/`: the client port, with a task for each connection.
//! - `disk/`: the threads that write the log and snapshots, and purge old files.
//! - `quorum/`: the ports and links between members. Calls to a KDC have their own thread.
//! - `admin/`: one status model, rendered as four-letter words, admin JSON, Prometheus metrics and
//!   the series of the JMX exporter.
//! - `health/`: the checks whose findings the server, `status` and `doctor` show.
//! - `driver/`: the combining lock and its queues.
//! - `http/`: the ports for `httpd`, which are served on a thread of their own.
//! - `audit/`: the audit log and its thread.
//! - `trace/`: what operators see with `rookeeper trace`, and the trials of ACLs.
//! - `net/`: every connection's `Transport` and `SendBuffer`, and the `Services` that they share.
//! - `net/tls/`: encryption, and handshakes, which run on blocking threads.
//! - `memory/`: the memory limit, and each queue's share of it.
//! - `clock`: the time for the core, `engine` and `storage`.

// Each module imports only modules that are listed after it.
mod lifecycle;

mod client;
mod disk;
mod quorum;

mod admin;

pub mod health;

mod driver;
mod http;

mod audit;
mod trace;

mod net;

mod clock;
mod memory;
mod runtime;
pub mod version;

pub use admin::commands::fuzz_admission;
pub use admin::four_letter;
pub use admin::status_reader::StatusReader;
pub use audit::AUDIT_TARGET;
pub use config;
pub use driver::BARE_STATE_TARGET;
pub use engine::{make_clone, use_java_passwords};
pub use lifecycle::dry_run::DryRun;
pub use lifecycle::signals::Signals;
pub use lifecycle::survivor::Survivor;
pub use lifecycle::{ExitReason, Server, ServerError};
pub use memory::headroom::{available_memory, set_memory_purge};
pub use memory::{is_limited as has_memory_limit, limit_bytes as memory_limit_bytes};
pub use node::zab::EnsembleId;
pub use quorum::{check_joining, has_quorum_without_me};
pub use runtime::random_secret;
pub use storage::{DataDirectory, Origin, Progress};
