//! The addresses in a `server.N` line, and their text form.
//!
//! Addresses are compared as written and never resolved, so a name that resolves differently is no
//! change of the configuration (ZOOKEEPER-4708).

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::net::{IpAddr, Ipv6Addr};

use formats::server_line::{self, Error, parse_port, split_client};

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
    /// The address for TLS clients, if the line has one. ZooKeeper 3.9 cannot parse such a line, so
    /// `secureClientPort` is never copied here.
    pub secure_client: Option<ClientAddress>,
}

impl MemberAddress {
    /// Parses `host:port:port[:role][|...][;[client][;secure]]`. The flag is true for an observer.
    ///
    /// # Errors
    /// Returns an error if the value is malformed.
    pub fn parse(value: &str) -> Result<(MemberAddress, bool), ConfigError> {
        let (peers, [client, secure_client]) = server_line::split_parts(value)?;
        let peers = peers.split('|').map(parse_peer).collect::<Result<Vec<_>, _>>()?;

        let has_role = |role| peers.iter().any(|(_, is_observer)| *is_observer == Some(role));
        if has_role(true) && has_role(false) {
            return Err(ConfigError::Role);
        }
        let is_observer = has_role(true);
        let peers = peers.into_iter().map(|(address, _)| address).collect();

        let client = client.map(parse_client).transpose()?;
        let secure_client = secure_client.map(parse_client).transpose()?;
        Ok((MemberAddress { peers, client, secure_client }, is_observer))
    }

    /// The addresses of the plaintext and the secure client port.
    #[must_use]
    pub fn clients(&self) -> [Option<&ClientAddress>; 2] {
        [self.client.as_ref(), self.secure_client.as_ref()]
    }

    /// True if the line names a client port of either kind.
    #[must_use]
    pub fn has_client_port(&self) -> bool {
        self.client.is_some() || self.secure_client.is_some()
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
        let client = self.clients().into_iter().flatten().map(|it| (it.host.as_str(), it.port));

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
    let (host, [quorum_port, election_port], is_observer) =
        server_line::parse_peer(address.trim_end_matches(':'), is_host)?;
    if quorum_port == election_port {
        return Err(ConfigError::EqualPorts);
    }

    Ok((PeerAddress { host: canonical_host(host), quorum_port, election_port }, is_observer))
}

fn parse_client(address: &str) -> Result<ClientAddress, ConfigError> {
    match split_client(address, is_host)? {
        (_, port) if port.contains(':') => Err(ConfigError::Address),
        (host, port) => Ok(ClientAddress { host: canonical_host(host), port: parse_port(port)? }),
    }
}

/// The host is written to configuration files, where these would change the line's meaning.
fn is_host(host: &str) -> bool {
    !host.contains(|c: char| c.is_whitespace() || c.is_control() || "\\,=".contains(c))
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

impl From<Error> for ConfigError {
    fn from(error: Error) -> Self {
        match error {
            Error::Form => Self::Address,
            Error::Role => Self::Role,
            Error::Port => Self::Port,
            Error::PortRange => Self::PortRange,
        }
    }
}
