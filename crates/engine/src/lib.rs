//! Joins the server core and its storage: the start, the core's turn, the disk worker, and the rules
//! for which connection to a peer counts.
//!
//! This crate has no socket, thread or clock. The server runs its steps on threads, and the
//! simulator interleaves the same steps by a seed. Files are reached through `storage::Disk`.
//!
//! # Modules
//! A shell implements [`Shell`] and [`DiskHost`].
//!
//! | modules | job |
//! |---|---|
//! | `boot`, `identity` | the start: from the files to an [`Engine`] and a [`DiskWorker`] |
//! | `turn`, `inbox` | one turn of the core over its [`Inbox`] |
//! | `disk/`, `disk_queue` | the worker and its [`DiskQueue`]: group commit, snapshots, repair |
//! | `shared` | [`Shared`], the state that all steps use |
//! | `transfer`, `restore` | the log for a learner; an administrator's snapshot |
//! | `links`, `callers` | the [`LinkTable`]; two servers that claim one id |
//! | `admission` | whether a server that calls is a member |
//! | `busy` | keepalives for a core that is busy |
//! | `remedy` | what an operator reads when a member does not serve |
#![deny(clippy::wildcard_enum_match_arm)]

mod disk_queue;
mod restore;
mod shared;

mod admission;
mod boot;
mod busy;
mod callers;
mod disk;
mod identity;
mod inbox;
mod links;
mod remedy;
mod transfer;
mod turn;

pub use admission::{Applicant, Ground, Line, explain_refusal};
pub use boot::{EngineSettings, boot, recover, recover_tree};
pub use busy::{BusyDetector, CoreSample};
pub use callers::{Caller, Contest};
pub use disk::{DiskHost, DiskSettings, DiskWorker, LiveSnapshot, Synced};
pub use disk_queue::{DiskQueue, QueuedBatch, Work};
pub use identity::{make_clone, read_identity, set_ensemble_id, use_java_passwords};
pub use inbox::{Inbox, Message};
pub use links::{Attempt, LinkTable};
pub use remedy::{explain_obstacle, quarantine_notice};
pub use shared::Shared;
pub use turn::{Engine, Shell};
