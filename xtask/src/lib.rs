//! The project's own commands, and the little that the compatibility suites share with them.

pub mod bench;
pub mod campaign;
pub mod ci;
pub mod dist;
pub mod fetch;
pub mod fuzz;
pub mod process;
pub mod scenarios;
pub mod suites;
pub mod tidy;
pub mod workspace;
