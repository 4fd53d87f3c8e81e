//! The simulated clients: random requests on a raw session, programs that use the recipes, SASL
//! logins, and probes of single servers.

pub(crate) mod client;
mod executor;
pub(crate) mod probe;
pub(crate) mod programs;
pub(crate) mod sasl_client;
pub(crate) mod sim_client;
