//! Drivers of many runs: seeds in parallel, the search for a mutant, and fault minimization.

pub(crate) mod batch;
pub(crate) mod mutation;
pub(crate) mod shrink;
