//! `--listen`: where a server without operands, and `rookeeper ensemble`, accept clients (C-249).
//!
//! Loopback is always among the addresses, because the console and the commands connect there.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// The default, which adds nothing to loopback.
pub(crate) const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Parses the value of `--listen`, which must be a wildcard or an address of this machine.
pub(crate) fn parse(text: &str) -> Result<IpAddr, String> {
    let invalid = |_| "write an IP address without a port, such as 0.0.0.0 for all".to_owned();
    let ip = text.parse::<IpAddr>().map_err(invalid)?.to_canonical();
    if !ip.is_unspecified() && !is_here(ip) {
        return Err("no network interface has that address".to_owned());
    }
    Ok(ip)
}

/// The addresses to listen on: loopback, and then `ip`. For a wildcard, the list is empty.
pub(crate) fn addresses(ip: IpAddr) -> Vec<IpAddr> {
    if ip.is_unspecified() {
        return Vec::new();
    }

    // Some clients resolve `localhost` to ::1 only. A container may have no IPv6.
    let ipv6 = Some(Ipv6Addr::LOCALHOST.into()).filter(|it| is_here(*it));
    let mut ips = Vec::from_iter([LOOPBACK].into_iter().chain(ipv6));
    if !ips.contains(&ip) {
        ips.push(ip);
    }
    ips
}

/// Says who can connect, and how to change that.
pub(crate) fn describe(ips: &[IpAddr]) -> Option<String> {
    let ip = ips.last()?;
    Some(match ip.is_loopback() {
        true => "only this machine can connect; --listen 0.0.0.0 admits others".to_owned(),
        false => format!("clients can connect to {ip} too"),
    })
}

/// Only an address of this machine can be bound.
fn is_here(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_ok()
}
