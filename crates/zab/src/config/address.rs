//! The addresses in a `server.N` line, and their text form.
//!
//! Addresses are compared as written and never resolved, so a name that resolves differently is no
//! change of the configuration (ZOOKEEPER-4708).

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::net::{IpAddr, Ipv6Addr};

use super::parse::ConfigError;

/// The address at which other members connect to a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeerAddress {
    /// A host name or IP address. IPv6 addresses are in brackets.
    pub host: String,
    /// The port on which the server accepts learners while it leads.
    pub quorum_port: u16,
    /// The port for leader election.
    pub election_port: u16,
}

/// The address at which a server accepts clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientAddress {
    /// A host name or IP address; `0.0.0.0` if the line names none. IPv6 addresses are in brackets.
    pub host: String,
    /// The client port.
    pub port: u16,
}

/// The addresses of one member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberAddress {
    /// The addresses for other members. There is at least one.
    pub peers: Vec<PeerAddress>,
    /// The address for clients, if the line has one.
    pub client: Option<ClientAddress>,
}

impl MemberAddress {
    /// Parses `host:port:port[:role][|...][;[host:]port]`. The flag is true for an observer.
    ///
    /// # Errors
    /// Returns an error if the value is malformed.
    pub fn parse(value: &str) -> Result<(MemberAddress, bool), ConfigError> {
        // Java's `split` drops trailing empty parts.
        let mut halves = value.trim().trim_end_matches(';').split(';');
        let (peers, client) = (halves.next().unwrap_or_default(), halves.next());
        if halves.next().is_some() {
            return Err(ConfigError::Address);
        }
        let peers = peers.split('|').map(parse_peer).collect::<Result<Vec<_>, _>>()?;
        let has_role = |role| peers.iter().any(|(_, is_observer)| *is_observer == Some(role));
        if has_role(true) && has_role(false) {
            return Err(ConfigError::Role);
        }
        let is_observer = has_role(true);
        let peers = peers.into_iter().map(|(address, _)| address).collect();
        Ok((MemberAddress { peers, client: client.map(parse_client).transpose()? }, is_observer))
    }

    /// True if learners reach both members at the same addresses.
    pub(crate) fn has_same_quorum_ports(&self, other: &MemberAddress) -> bool {
        let includes = |all: &MemberAddress, one: &PeerAddress| {
            all.peers.iter().any(|it| it.host == one.host && it.quorum_port == one.quorum_port)
        };
        self.peers.iter().all(|it| includes(other, it))
            && other.peers.iter().all(|it| includes(self, it))
    }

    /// The hosts and ports that no other member may use. Wildcard and loopback addresses are
    /// exempt, because they name a different machine on each member.
    pub(super) fn exclusive_ports(&self) -> impl Iterator<Item = (&str, u16)> {
        let peers = self.peers.iter().flat_map(|peer| {
            [peer.quorum_port, peer.election_port].map(|port| (peer.host.as_str(), port))
        });
        let client = self.client.iter().map(|client| (client.host.as_str(), client.port));
        peers.chain(client).filter(|(host, _)| {
            let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
            *host != "localhost" && !ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
        })
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.host, self.quorum_port, self.election_port)
    }
}

impl fmt::Display for ClientAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// Parses one peer address and its role, if it has one: true for an observer.
fn parse_peer(address: &str) -> Result<(PeerAddress, Option<bool>), ConfigError> {
    let (host, fields) = split_host(address.trim_end_matches(':'))?;
    let (quorum, election, is_observer) = match fields[..] {
        [quorum, election] => (quorum, election, None),
        [quorum, election, role] if role.eq_ignore_ascii_case("participant") => {
            (quorum, election, Some(false))
        }
        [quorum, election, role] if role.eq_ignore_ascii_case("observer") => {
            (quorum, election, Some(true))
        }
        [_, _, _] => return Err(ConfigError::Role),
        _ => return Err(ConfigError::Address),
    };
    let (quorum_port, election_port) = (parse_port(quorum)?, parse_port(election)?);
    if quorum_port == election_port {
        return Err(ConfigError::EqualPorts);
    }
    Ok((PeerAddress { host, quorum_port, election_port }, is_observer))
}

fn parse_client(address: &str) -> Result<ClientAddress, ConfigError> {
    if !address.contains(':') {
        return Ok(ClientAddress { host: "0.0.0.0".into(), port: parse_port(address)? });
    }
    let (host, fields) = split_host(address)?;
    let [port] = fields[..] else { return Err(ConfigError::Address) };
    Ok(ClientAddress { host, port: parse_port(port)? })
}

/// Splits an address into its host and the remaining colon-separated fields.
fn split_host(address: &str) -> Result<(String, Vec<&str>), ConfigError> {
    let (host, rest) = match address.strip_prefix('[') {
        Some(rest) => rest.split_once("]:"),
        None => address.split_once(':'),
    }
    .ok_or(ConfigError::Address)?;
    // The host is written to configuration files, where these would change the line's meaning.
    if host.contains(|c: char| c.is_whitespace() || c.is_control() || "\\,=[]".contains(c)) {
        return Err(ConfigError::Address);
    }
    Ok((canonical_host(host), rest.split(':').collect()))
}

/// Spells a host as Java does: an IPv6 address in brackets, with all eight groups.
fn canonical_host(host: &str) -> String {
    let (address, scope) = host.split_at(host.find('%').unwrap_or(host.len()));
    let Ok(ip) = address.parse::<Ipv6Addr>() else {
        return if host.contains(':') { format!("[{host}]") } else { host.into() };
    };
    let groups = ip.segments().map(|group| format!("{group:x}")).join(":");
    ip.to_ipv4_mapped().map_or_else(|| format!("[{groups}{scope}]"), |ip| ip.to_string())
}

fn parse_port(text: &str) -> Result<u16, ConfigError> {
    let port: i32 = text.parse().map_err(|_| ConfigError::Port)?;
    u16::try_from(port).map_err(|_| ConfigError::PortRange)
}
