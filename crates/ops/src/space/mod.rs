//! Finds out what fills a live tree, and deletes leftovers.
//!
//! # Invariants
//! - A walk reads only stats and child lists, so it works on any server and moves no data.
//! - A znode whose age is in doubt counts as young.
//! - A cleanup deletes only persistent znodes that are unchanged since its plan, and a parent
//!   only together with its whole subtree.
//! - On a member, the memory of a walk or a cleanup is bounded by a share of the server's limit.
//! - Unless it is forced, a cleanup whose plan has a known application's znode deletes nothing.

mod age;
mod cleanup;
mod deletion;
mod filter;
mod groups;
mod matches;
mod owners;
mod search;
mod subtrees;
mod walk;

pub use cleanup::{CLEANUP_RATE, CLEANUP_WARNINGS, Cleanup, CleanupSummary, Owned};
pub use deletion::CleanupOutcome;
pub use filter::{Filter, Range, ZnodeType};
pub use groups::Group;
pub use search::{Found, find};
pub use walk::{Measured, WalkProgress, measure};
