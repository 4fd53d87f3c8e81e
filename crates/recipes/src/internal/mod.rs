//! Building blocks that several recipes share. None of them is public.

pub(crate) mod owned_node;

pub(crate) mod failures;
pub(crate) mod named_ephemeral;
pub(crate) mod sequence;
pub(crate) mod task;
