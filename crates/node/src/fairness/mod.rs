//! Shares a server among its connections by cost (`docs/internals/requests.md`).

pub(crate) mod cost;
mod deferred;
mod fair_queue;
mod window;

pub(crate) use deferred::{Deferred, DeferredInputs};
pub use fair_queue::{FairQueue, Ticket};
pub(crate) use window::Window;
pub use window::WindowLimits;
