//! Child processes, repository paths and the conditions of a test run, for `xtask` and `harness`.

pub mod conditions;
pub mod installation;
pub mod pins;
pub mod process;
pub mod workspace;
