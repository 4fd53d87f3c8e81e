//! Child processes and repository paths, for `xtask` and `compat`.

pub mod process;
pub mod workspace;
