//! The tree's side of snapshots: a view to write one from, and a loader to read one into.

pub(crate) mod view;

pub(crate) mod loader;
