//! The configuration of a server core.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use base::Capabilities;
use tree::Rules;
use wire::{Id, Limits};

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
    /// The most memory that cached child lists take.
    pub list_cache_bytes: usize,
    /// The memory that locks and elections may take while memory is low.
    pub reserve_bytes: usize,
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
    /// Whether ClickHouse Keeper's extensions are served (`rookeeper.keeperExtensions`).
    pub keeper_extensions: bool,
}

impl Settings {
    /// What this server prepares when it leads.
    pub(crate) fn capabilities(&self) -> Capabilities {
        if self.keeper_extensions {
            Capabilities::SUPPORTED
        } else {
            Capabilities::SUPPORTED.without(Capabilities::KEEPER_WRITES)
        }
    }
}

/// The scheme of a local operator's identity. No client can claim it, and no ACL can name it.
pub const LOCAL_SCHEME: &str = "local";

/// What happens to clients that do not authenticate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthPolicy {
    /// A connection is served only once it has an identity of one of these schemes
    /// (`enforce.auth.schemes`). If the list is empty, every connection is served.
    pub required_schemes: Vec<String>,
    /// `allowSaslFailedClients`: a client whose SASL exchange fails stays connected, unless `sasl`
    /// is a required scheme.
    pub allow_sasl_failure: bool,
    /// What a client on a loopback address may do with the sessions of others.
    pub loopback_access: SessionAccess,
    /// The SASL user to whom the primary restricts the built-in znodes of a new tree.
    pub initial_owner: Option<String>,
}

/// What a client may do with the sessions of others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionAccess {
    /// Nothing.
    #[default]
    None,
    /// List them.
    List,
    /// List and close them.
    Close,
}

impl AuthPolicy {
    /// The access of a connection with these identities. One that acts for others (C-181) cannot
    /// close sessions by the right of its address.
    pub(crate) fn session_access(&self, identities: &[Id<'_>]) -> SessionAccess {
        let is_loopback =
            |ip: &str| ip.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback());
        let access = |id: &Id<'_>| match id.scheme() {
            "super" => SessionAccess::Close,
            "ip" if is_loopback(id.name()) => self.loopback_access,
            "ip" if id.name().strip_prefix("via-").is_some_and(is_loopback) => {
                self.loopback_access.min(SessionAccess::List)
            }
            _ => SessionAccess::None,
        };

        identities.iter().map(access).max().unwrap_or_default()
    }

    /// True if a connection with these identities is served.
    #[must_use]
    pub fn is_satisfied_by(&self, identities: &[Id<'_>]) -> bool {
        self.required_schemes.is_empty()
            || identities.iter().any(|id| self.requires(id.scheme()) || id.scheme() == LOCAL_SCHEME)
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
    /// `rookeeper.slowRequestMs`: a request that takes this long is logged; 0 disables this.
    pub slow_request_ms: u32,
}

impl Default for RequestThrottle {
    fn default() -> Self {
        Self {
            max_requests: 0,
            drop_stale: true,
            stale_latency_check: false,
            stale_connection_check: true,
            throttled_op_wait_time_ms: 0,
            slow_request_ms: 250,
        }
    }
}

/// The costs that decide when a request waits for its share, in small writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WindowLimits {
    /// A connection may have this much in flight without waiting. Further requests are bulk.
    pub light: usize,
    /// The smallest window for the bulk requests of all connections.
    pub bulk_min: usize,
}

impl WindowLimits {
    /// The server's limits.
    pub const DEFAULT: WindowLimits = WindowLimits { light: 64, bulk_min: 512 };
    /// Limits under which no request waits.
    pub const UNLIMITED: WindowLimits = WindowLimits { light: usize::MAX, bulk_min: usize::MAX };
}

#[cfg(test)]
mod tests {
    use super::*;

    /// C-195
    #[test]
    fn only_the_superuser_and_loopback_have_access_to_sessions() {
        let policy = AuthPolicy { loopback_access: SessionAccess::Close, ..AuthPolicy::default() };
        for (scheme, name, access) in [
            ("super", "", SessionAccess::Close),
            ("ip", "::1", SessionAccess::Close),
            ("ip", "::ffff:127.0.0.1", SessionAccess::Close),
            ("ip", "via-127.0.0.1", SessionAccess::List),
            ("ip", "192.0.2.1", SessionAccess::None),
            ("ip", "via-192.0.2.1", SessionAccess::None),
            ("sasl", "127.0.0.1", SessionAccess::None),
            ("digest", "super:hash", SessionAccess::None),
        ] {
            assert_eq!(policy.session_access(&[Id::new(scheme, name)]), access, "{scheme}:{name}");
        }
    }
}
