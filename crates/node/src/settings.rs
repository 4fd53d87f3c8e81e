//! The configuration of a server core.

use alloc::string::String;
use alloc::vec::Vec;

use tree::Rules;
use wire::{Id, Limits};

use crate::fairness::WindowLimits;

/// The configuration of a server core.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The server's id: the top byte of the session ids that it assigns.
    pub server_id: u8,
    /// Width of an expiry bucket, in milliseconds.
    pub tick_ms: i64,
    /// The range of session timeouts.
    pub sessions: SessionLimits,
    /// The checks that a write must pass to become a transaction.
    pub rules: Rules,
    /// Size limits for the fields of requests.
    pub limits: Limits,
    /// The size limit of a reply that lists children or ephemerals, or answers a multiRead.
    pub list_bytes_max: usize,
    /// Interval between scans for expired containers and TTL nodes, in milliseconds.
    pub reap_interval_ms: i64,
    /// The maximum number of containers and TTL nodes deleted per minute.
    pub reap_per_minute: i64,
    /// How long a container that never had a child is kept, in milliseconds; 0 means forever.
    pub never_used_ms: i64,
    /// The limit on requests in flight, and what happens to requests that wait too long.
    pub throttle: RequestThrottle,
    /// When a request waits for its share of the server.
    pub window: WindowLimits,
    /// The names that the `ensemble` auth scheme accepts. `None` disables the scheme.
    pub ensemble_names: Option<Vec<String>>,
    /// What happens to clients that do not authenticate.
    pub auth_policy: AuthPolicy,
}

/// What happens to clients that do not authenticate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthPolicy {
    /// A connection is served only once it has an identity of one of these schemes
    /// (`enforce.auth.schemes`). If the list is empty, every connection is served.
    pub required_schemes: Vec<String>,
    /// `allowSaslFailedClients`: a client whose SASL exchange fails stays connected, unless `sasl`
    /// is a required scheme.
    pub allow_sasl_failure: bool,
}

impl AuthPolicy {
    /// True if a connection with these identities is served.
    #[must_use]
    pub fn is_satisfied_by(&self, identities: &[Id<'_>]) -> bool {
        self.required_schemes.is_empty() || identities.iter().any(|id| self.requires(id.scheme()))
    }

    pub(crate) fn requires(&self, scheme: &str) -> bool {
        self.required_schemes.iter().any(|required| required == scheme)
    }
}

/// The range of session timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionLimits {
    /// The minimum timeout, in milliseconds.
    pub timeout_ms_min: i32,
    /// The maximum timeout, in milliseconds.
    pub timeout_ms_max: i32,
}

impl SessionLimits {
    /// Clamps the timeout that a client requests to the allowed range.
    pub(crate) fn negotiate(&self, requested_ms: i32) -> i32 {
        requested_ms.min(self.timeout_ms_max).max(self.timeout_ms_min)
    }
}

/// Request throttling (`request_throttle_*`, `request_stale_*`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestThrottle {
    /// `request_throttle_max_requests`: requests in flight; 0 means unlimited.
    pub max_requests: u32,
    /// `request_throttle_drop_stale`: drop queued requests that are stale.
    pub drop_stale: bool,
    /// `request_stale_latency_check`: a request older than its session timeout is stale.
    pub stale_latency_check: bool,
    /// `request_stale_connection_check`: a closed connection makes its requests stale.
    pub stale_connection_check: bool,
    /// `throttled_op_wait_time`: a request that waits longer fails with THROTTLEDOP; 0 disables
    /// this.
    pub throttled_op_wait_time_ms: u32,
}

impl Default for RequestThrottle {
    fn default() -> Self {
        Self {
            max_requests: 0,
            drop_stale: true,
            stale_latency_check: false,
            stale_connection_check: true,
            throttled_op_wait_time_ms: 0,
        }
    }
}
