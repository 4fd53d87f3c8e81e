//! The state that connections share, and that the core's turn does not use.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use metrics::Busiest;
use node::Settings;
use parking_lot::Mutex;

use super::client_limits::ClientLimits;
use super::log_limits::IntervalLimiter;
use super::throttle::ConnectionThrottle;
use super::tls::ServerTls;

pub(crate) struct Services {
    pub(crate) settings: Arc<Settings>,
    pub(crate) tls: ServerTls,
    pub(crate) limits: Arc<ClientLimits>,
    pub(crate) throttle: Mutex<ConnectionThrottle>,
    /// Locked only for sampled requests. No other lock is taken while it is held.
    pub(crate) busiest: Arc<Mutex<Busiest>>,
    pub(crate) auth_failed: AtomicU64,
    /// Limits the warnings about large child lists.
    pub(crate) large_lists: IntervalLimiter,
    pub(crate) refused_lists: IntervalLimiter,
}
