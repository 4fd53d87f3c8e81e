//! When a pod's address counts as known.
//!
//! A rolling restart stops the next member once this one is ready, and the others must then find
//! this one by its name. So a new address counts only once DNS has shown it, and the caches that
//! other pods use have expired. After that, the probe does not depend on DNS.
//!
//! The wait ends early once every other voter has reached the pod by its name. When all pods were
//! replaced, it would otherwise keep the clients out while their sessions expire.

use std::net::IpAddr;

use crate::founding::server_ids;

/// True if the pod of each other server in `lines` has reached that of server `id`.
pub(crate) fn is_reached_by_all(id: u8, lines: &str, has_reached: impl Fn(u8) -> bool) -> bool {
    let is_done = |other| u8::try_from(other).is_ok_and(|other| other == id || has_reached(other));
    !lines.is_empty() && server_ids(lines).into_iter().all(is_done)
}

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
    fn only_all_other_voters_together_end_the_wait() {
        let lines = "server.1=a\nserver.2=b\nserver.3=c\n";
        assert!(is_reached_by_all(2, lines, |id| id != 2));
        assert!(!is_reached_by_all(2, lines, |id| id != 3));
        assert!(!is_reached_by_all(2, "", |_| true));
    }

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
