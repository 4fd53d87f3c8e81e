//! The simulated clients: random requests on a raw session, programs that use the recipes, or SASL
//! logins.

pub(crate) mod client;
mod executor;
pub(crate) mod programs;
pub(crate) mod sasl_client;
pub(crate) mod sim_client;
