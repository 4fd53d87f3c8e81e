//! What fills a tree: the sums of each subtree, from a walk or from files.

mod children;
mod files;
mod largest;
mod log_changes;
mod totals;

pub use children::visit_children;
pub use files::{Files, FilesSummary, identify_snapshot};
pub use largest::{Largest, Order};
pub use log_changes::LogChanges;
pub use totals::{Totals, Usage, Widest, ZnodeSize};
