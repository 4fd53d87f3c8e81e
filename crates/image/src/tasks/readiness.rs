//! When a pod's address counts as known.
//!
//! A rolling restart stops the next member once this one is ready, and the others must then find
//! this one by its name. So a new address counts only once DNS has shown it, and the caches that
//! other pods use have expired. After that, the probe does not depend on DNS.

use std::net::IpAddr;

/// Returns the seconds for which a cache may still have an older address, once that is known.
/// `look_up` returns lines that begin with the addresses in DNS.
pub(crate) fn find_delay(
    count: u8,
    cache_seconds: u32,
    pod_ips: &str,
    look_up: impl FnOnce() -> String,
) -> Option<u32> {
    // No other member looks for a single one.
    if count == 1 {
        return Some(0);
    }
    let parse = |text: &str| text.split_whitespace().next()?.parse::<IpAddr>().ok();
    let own = Vec::from_iter(pod_ips.split(',').filter_map(parse));
    look_up().lines().filter_map(parse).any(|it| own.contains(&it)).then_some(cache_seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_begins_once_dns_shows_an_address_of_the_pod() {
        for (count, records, expected) in [
            (1, "", Some(0)),
            (3, "", None),
            (3, "10.0.0.11 STREAM zk-0", None),
            (3, "10.0.0.2 STREAM zk-0\n10.0.0.1 STREAM", Some(30)),
            (3, "fd00:0::1 STREAM zk-0", Some(30)),
        ] {
            let delay = find_delay(count, 30, "10.0.0.1,fd00::1", || records.into());
            assert_eq!(delay, expected, "{records}");
        }
    }
}
