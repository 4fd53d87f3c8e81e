//! The shell around the `engine`: sockets, the disk thread, four-letter words,
//! the admin server and metrics.
//!
//! One or more I/O threads, each a single-threaded runtime, serve the sockets, and one disk thread
//! writes the log. They share the `Driver`, in which any thread that submits a message may run the
//! core (flat combining).

// Each module imports only modules that are listed after it.
mod lifecycle;

mod client;
mod disk;
mod quorum;

mod admin;

mod driver;
mod http;

mod audit;
mod net;

pub mod capture;
mod clock;
mod memory;
pub mod metrics;
mod runtime;
pub mod version;

pub use admin::commands::fuzz_admission;
pub use admin::four_letter;
pub use audit::AUDIT_TARGET;
pub use config;
pub use engine::set_ensemble_id;
pub use lifecycle::doctor::{DoctorReport, EarlierServer};
pub use lifecycle::running_members::find_running_members;
pub use lifecycle::signals::Signals;
pub use lifecycle::survivor::Survivor;
pub use lifecycle::{ExitReason, Server, ServerError};
pub use memory::headroom::{available_memory, set_memory_purge};
pub use memory::{is_limited as has_memory_limit, memory_limit_bytes};
pub use node::zab::EnsembleId;
pub use quorum::has_quorum_without_me;
pub use storage::{DataDirectory, Origin, Progress};
