//! Values that clients update by compare-and-set.

pub(crate) mod shared;

pub(crate) mod counter;
