//! The benchmarks, and the event loops and znode trees that they share.

// The znodes of a run.
pub(crate) mod tree;
pub(crate) mod tree_shape;
mod value;

// Parameters and event loops.
pub(crate) mod load;
pub(crate) mod pace;
mod phase;
pub(crate) mod session_pool;

// Request loads: `bench load`, `fill` and `clear`.
pub(crate) mod clear;
pub(crate) mod run;
pub(crate) mod subtree;
mod traffic;

// Imitated applications: `bench kafka` and `clickhouse`.
pub(crate) mod application;

// Many mostly idle sessions: `bench fan-out`, `sessions` and `watches`.
pub(crate) mod fan_out;
pub(crate) mod sessions;
pub(crate) mod watches;
