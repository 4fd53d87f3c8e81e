//! Client limits: the rules of `rookeeper.limitsFile`, and their accounting (C-198).
//!
//! A server has one [`LimitTable`]. A connection has a `Binding` to each rule that selects it, and
//! keeps its requests in `HeldRequests` until all bindings let them pass. `client/limited/` joins
//! these to the connection's protocol. Nothing here is replicated.

mod binding;
mod demand;
mod held;
mod rate;
mod rule;
mod table;

pub(crate) use binding::Binding;
pub(crate) use demand::Request;
pub(crate) use held::HeldRequests;
pub(crate) use rule::Client;
pub use rule::{LimitKind, LimitRule, LimitScope};
pub use table::{ActiveRule, LimitTable};
