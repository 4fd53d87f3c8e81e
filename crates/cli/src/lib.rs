//! The arguments and the output of the commands. The folders are the groups of `rookeeper --help`.
//!
//! A family uses `common`. Only `shell` may use another family.

pub mod common;
pub mod data;
pub mod ensemble;
pub mod files;
pub mod recipes;
pub mod shell;
pub mod subtrees;
pub mod znodes;
