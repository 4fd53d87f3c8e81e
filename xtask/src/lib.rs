//! The project's own commands, and the little that the compatibility suites share with them.

pub mod bench;
pub mod campaign;
pub mod cargo;
pub mod ci;
pub mod dist;
pub mod fetch;
pub mod fuzz;
pub mod package;
pub mod process;
pub mod release;
pub mod tidy;
pub mod workspace;
