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
mod missing;
mod origin;
mod past;
mod path_map;
mod plan;
mod present;
mod write;

pub use origin::PlanError;
pub use past::{Chroot, DeletedBy, Past, Scope};
pub use plan::{Action, Plan, Row, UndoOptions};
pub use present::topmost_missing;
pub use wire::counter::INTERIM_CHILD;

/// The parent of a path other than `/`.
fn parent_of(path: &str) -> Option<&str> {
    let (parent, _) = path.rsplit_once('/').filter(|_| path != "/")?;
    Some(if parent.is_empty() { "/" } else { parent })
}

/// The ancestors of a path, nearest first.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(parent_of(path), |path| parent_of(path))
}

/// True if `path` is `root` or below it.
fn is_within(path: &str, root: &str) -> bool {
    path == root || ancestors(path).any(|it| it == root)
}
