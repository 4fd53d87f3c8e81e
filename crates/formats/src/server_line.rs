//! The addresses in a line `server.N=host:port:port[:role][|...][;[client][;secure]]`.
//!
//! Hosts are returned without brackets. `is_host` is the caller's own rule for them.

use alloc::vec::Vec;

/// Why an address is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// The host or the number of fields is wrong.
    Form,
    /// The role is unknown.
    Role,
    /// A port is not a number.
    Port,
    /// A port is not in the range from 0 to 65535.
    PortRange,
}

/// A host, its quorum and election ports, and the role if one is named: true for an observer.
pub type Peer<'a> = (&'a str, [u16; 2], Option<bool>);

/// Parses `host:port:port[:role]`.
pub fn parse_peer(text: &str, is_host: fn(&str) -> bool) -> Result<Peer<'_>, Error> {
    let (host, rest) = split_host(text, is_host)?;
    let fields: Vec<&str> = rest.split(':').collect();
    let is_observer = match fields[..] {
        [_, _] => None,
        [_, _, role] if role.eq_ignore_ascii_case("participant") => Some(false),
        [_, _, role] if role.eq_ignore_ascii_case("observer") => Some(true),
        [_, _, _] => return Err(Error::Role),
        _ => return Err(Error::Form),
    };
    Ok((host, [parse_port(fields[0])?, parse_port(fields[1])?], is_observer))
}

/// Splits a line's value into the addresses for members, and those of the plaintext and the secure
/// client port (ZOOKEEPER-4276). As in Java, an empty part is absent.
pub fn split_parts(value: &str) -> Result<(&str, [Option<&str>; 2]), Error> {
    let mut parts = value.trim().trim_end_matches(';').split(';');
    let peers = parts.next().unwrap_or_default();
    let clients = [parts.next(), parts.next()].map(|part| part.filter(|it| !it.is_empty()));
    if parts.next().is_some() { Err(Error::Form) } else { Ok((peers, clients)) }
}

/// Splits `[host:]port`. The default host is `0.0.0.0`.
pub fn split_client(text: &str, is_host: fn(&str) -> bool) -> Result<(&str, &str), Error> {
    if text.contains(':') { split_host(text, is_host) } else { Ok(("0.0.0.0", text)) }
}

/// Splits at the colon after the host. An IPv6 address is in brackets.
fn split_host(text: &str, is_host: fn(&str) -> bool) -> Result<(&str, &str), Error> {
    let parts = match text.strip_prefix('[') {
        Some(rest) => rest.split_once("]:"),
        None => text.split_once(':'),
    };
    parts.filter(|(host, _)| !host.contains(['[', ']']) && is_host(host)).ok_or(Error::Form)
}

/// Parses a port as Java does: first as an `int`.
pub fn parse_port(text: &str) -> Result<u16, Error> {
    let port: i32 = text.parse().map_err(|_| Error::Port)?;
    u16::try_from(port).map_err(|_| Error::PortRange)
}
