//! The servers under test, and the parser for their connect string.

use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use crate::protocol::security::ServerSecurity;

const DEFAULT_PORT: u16 = 2181;

/// The servers under test and how to connect to them.
#[derive(Debug, Clone)]
pub struct Target {
    /// Client addresses, which connections use round-robin. Never empty.
    pub servers: Vec<SocketAddr>,
    /// The run fails if requests are outstanding and no reply arrives for this long.
    pub timeout: Duration,
    /// The scheme and id that every session authenticates with.
    pub credentials: Option<(String, String)>,
    /// TLS and SASL for each of `servers`, or empty for neither.
    pub security: Vec<ServerSecurity>,
    /// Once this is set, the run stops, removes the znodes that it has created, and fails.
    pub interrupted: Arc<AtomicBool>,
}

impl Target {
    /// Returns a target with one server, a 10-second timeout and no credentials.
    #[must_use]
    pub fn one(server: SocketAddr) -> Self {
        Self {
            servers: vec![server],
            timeout: Duration::from_secs(10),
            credentials: None,
            security: Vec::new(),
            interrupted: Arc::default(),
        }
    }

    /// The TLS and SASL settings of connection number `index`.
    pub(crate) fn security(&self, index: usize) -> Option<&ServerSecurity> {
        self.security.get(index % self.servers.len())
    }

    /// The server of connection number `index`.
    pub(crate) fn server(&self, index: usize) -> SocketAddr {
        self.servers[index % self.servers.len()]
    }
}

impl Default for Target {
    fn default() -> Self {
        Self::one(SocketAddr::from(([127, 0, 0, 1], DEFAULT_PORT)))
    }
}

/// Parses `HOST:PORT,HOST:PORT…`. The default port is 2181. A host resolves to its first IPv4
/// address, or else to its first address.
///
/// # Errors
/// Returns a message that names the invalid part.
pub fn parse_servers(text: &str) -> Result<Vec<SocketAddr>, String> {
    if text.trim_end_matches('/').contains('/') {
        return Err(format!("`{text}`: bench does not support a chroot"));
    }
    let parts =
        text.trim_end_matches('/').split(',').map(str::trim).filter(|part| !part.is_empty());
    let servers = parts.map(parse_server).collect::<Result<Vec<_>, _>>()?;
    if servers.is_empty() { Err(format!("`{text}` names no server")) } else { Ok(servers) }
}

fn parse_server(text: &str) -> Result<SocketAddr, String> {
    let has_port = text.contains("]:") || text.matches(':').count() == 1;
    let (host, port) = match text.rsplit_once(':').filter(|_| has_port) {
        Some((host, port)) => {
            (host, port.parse().map_err(|_| format!("`{text}`: invalid port value"))?)
        }
        None => (text, DEFAULT_PORT),
    };
    let found = (base::resolvable_host(host), port).to_socket_addrs();
    let found: Vec<_> = found.map_err(|error| format!("`{text}`: {error}"))?.collect();
    let v4 = found.iter().find(|address| address.is_ipv4());
    v4.or(found.first()).copied().ok_or_else(|| format!("`{text}` has no address"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_spread_over_the_list() {
        let servers = parse_servers("127.0.0.1, 127.0.0.1:2182,").unwrap();
        let target = Target { servers, ..Target::default() };
        let ports: Vec<_> = (0..3).map(|index| target.server(index).port()).collect();
        assert_eq!(ports, [2181, 2182, 2181]);
    }

    #[test]
    fn rejects_invalid_addresses() {
        for text in ["", ",", "127.0.0.1:2181/app", "127.0.0.1:x"] {
            assert!(parse_servers(text).is_err(), "{text}");
        }
    }
}
