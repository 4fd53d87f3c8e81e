//! Brings a subtree back to an earlier state, with ordinary versioned writes.
//!
//! # Invariants
//! - A plan has only the differences between the past and the present. So a new plan completes an
//!   undo that stopped at any point.
//! - A plan is refused if the client lacks a permission for one of its writes.
//! - No ephemeral znode is written, and no counter is lowered.
//! - Neither the old nor the present data is ever open to a client that its own ACL refuses.

mod access;
mod apply;
mod deleted;
mod missing;
mod origin;
mod past;
mod path_map;
mod plan;
mod present;

pub use deleted::DeletedBy;
pub use origin::PlanError;
pub use past::{Chroot, Past, Scope};
pub use plan::{Action, Plan, Row, UndoOptions};
pub use present::topmost_missing;
pub use wire::counter::INTERIM_CHILD;
