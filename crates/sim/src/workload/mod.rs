//! The simulated clients: random requests on a raw session, or programs that use the recipes.

pub(crate) mod client;
mod executor;
pub(crate) mod programs;
pub(crate) mod sim_client;
