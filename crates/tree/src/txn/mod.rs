//! The write path: a request is prepared against the overlay, then applied to the tree.

pub(crate) mod forecast;
mod hints;
pub(crate) mod keeper;
pub(crate) mod overlay;
pub(crate) mod prepare;

pub(crate) mod apply;
mod restore;

#[cfg(test)]
mod model_tests;
