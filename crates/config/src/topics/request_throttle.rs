//! The throttle for requests.

use super::prelude::*;

topic! { "Request throttling";
    /// Requests that are processed at once, while the others wait; 0 is unlimited.
    MAX_REQUESTS: Number = property("request_throttle_max_requests").number("requests", 0);
    /// Drop stale requests, if `request_throttle_max_requests` is set.
    DROP_STALE: Flag = property("request_throttle_drop_stale").flag(true);
    /// A request is stale once its connection has closed.
    CONNECTION_CHECK: Flag = property("request_stale_connection_check").flag(true);
    /// A request is stale once it has waited longer than its session timeout.
    LATENCY_CHECK: Flag = property("request_stale_latency_check").flag(false);
    /// Fail a request with THROTTLEDOP if it has waited longer than this; 0 disables the check.
    WAIT_TIME: Number = property("throttled_op_wait_time").number("ms", 0);
    /// [Log a request](../operations/troubleshooting.md#slow-requests) that takes this long; 0 logs
    /// none.
    SLOW_REQUEST: Number = property("rookeeper.slowRequestMs").number("ms", 250);
}

pub(crate) fn read(settings: &Settings) -> node::RequestThrottle {
    node::RequestThrottle {
        max_requests: settings.get(&MAX_REQUESTS),
        drop_stale: settings.get(&DROP_STALE),
        stale_latency_check: settings.get(&LATENCY_CHECK),
        stale_connection_check: settings.get(&CONNECTION_CHECK),
        throttled_op_wait_time_ms: settings.get(&WAIT_TIME),
        slow_request_ms: settings.get(&SLOW_REQUEST),
    }
}
