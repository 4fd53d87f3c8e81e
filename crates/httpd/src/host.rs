//! The check of the `Host` header that stops DNS rebinding.

use std::net::IpAddr;

/// Removes the port from `host:port`, if it has one.
pub fn without_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => authority,
    }
}

/// True if `authority` names an IP address, `localhost` or one of `names`. Any port is accepted,
/// because a tunnel changes it.
pub fn is_known_host(authority: &str, names: &[String]) -> bool {
    let host = without_port(authority);
    let mut names = names.iter().map(String::as_str).chain(["localhost"]);
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || names.any(|name| name.eq_ignore_ascii_case(host))
}

/// True if `name` is a host name, without a scheme or port.
pub fn is_host_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    !name.is_empty() && name.bytes().all(is_plain)
}
