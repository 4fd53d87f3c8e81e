//! What operators can ask a running server. `status` collects the facts, and `four_letter` formats
//! them.

pub mod four_letter;
pub(crate) mod status;
