//! Host names as Java prints them.

use core::net::Ipv6Addr;

/// Removes the brackets of an IPv6 address, and its scope unless it is link-local. Java prints every
/// address of an interface with a scope, which the C library rejects where it has no meaning.
#[must_use]
pub fn resolvable_host(host: &str) -> &str {
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let needs_no_scope =
        |ip: &str| ip.parse::<Ipv6Addr>().is_ok_and(|ip| !ip.is_unicast_link_local());
    match host.split_once('%') {
        Some((ip, _)) if needs_no_scope(ip) => ip,
        _ => host,
    }
}
