//! The implementation of `cargo xtask`, and helpers that the checks on demand share.

pub mod bench;
pub mod campaign;
pub mod cargo;
pub mod ci;
pub mod dist;
pub mod docs;
pub mod fetch;
pub mod fuzz;
pub mod package;
pub mod platforms;
pub mod release;
pub mod tidy;

pub use devtools::{conditions, process, workspace};
