//! Finds out what fills a live tree, and deletes leftovers.
//!
//! # Invariants
//! - A walk reads only stats and child lists, so it works on any server and moves no data.
//! - A znode whose age is in doubt counts as young.
//! - A cleanup deletes only childless persistent znodes that are unchanged since its plan.
//! - Unless it is forced, a cleanup whose plan has a known application's znode deletes nothing.

mod age;
mod cleanup;
mod filter;
mod groups;
mod matches;
mod owners;
mod search;
mod walk;

pub use cleanup::{CLEANUP_RATE, CLEANUP_WARNINGS, Cleanup, CleanupOutcome, CleanupSummary, Owned};
pub use filter::{Filter, Range, ZnodeType};
pub use groups::Group;
pub use search::{Found, find};
pub use walk::{Measured, Unreadable, WalkProgress, measure};
