//! An address to listen on, as a `server.N` line writes it.

use std::fmt;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpListener, lookup_host};
use tokio::time::timeout;

use super::dialer::unbracketed;
use super::listener::{bind_to, listen_everywhere};

/// The limit on the lookup of this server's own name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

/// A host and a port. Two are equal only if they are written alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenAddress {
    /// `None` stands for all addresses.
    host: Option<String>,
    pub(crate) port: u16,
}

impl ListenAddress {
    pub(crate) fn new(host: &str, port: u16) -> ListenAddress {
        let is_wildcard = unbracketed(host).parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
        // As in Java, an empty host is the loopback address.
        let host = if host.is_empty() { "127.0.0.1" } else { host };
        ListenAddress { host: (!is_wildcard).then(|| host.to_owned()), port }
    }

    pub(crate) fn everywhere(port: u16) -> ListenAddress {
        ListenAddress { host: None, port }
    }

    /// Looks the host up. IPv4 comes first, because Java connects to the first such address.
    pub(crate) async fn resolve(&self) -> io::Result<Resolved> {
        let Some(host) = &self.host else { return Ok(Resolved::Everywhere(self.port)) };
        let found = timeout(LOOKUP_TIMEOUT, lookup_host((unbracketed(host), self.port))).await;
        let mut addresses: Vec<SocketAddr> = found??.collect();
        addresses.sort_by_key(SocketAddr::is_ipv6);
        Ok(Resolved::FirstOf(addresses))
    }
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host.as_deref().unwrap_or("0.0.0.0"), self.port)
    }
}

/// What a [`ListenAddress`] stands for at the moment.
pub(crate) enum Resolved {
    Everywhere(u16),
    /// The first of these addresses that this machine has.
    FirstOf(Vec<SocketAddr>),
}

impl Resolved {
    /// True if a listener at `local` is what [`Resolved::bind`] would make.
    pub(crate) fn is_served_by(&self, local: SocketAddr) -> bool {
        match self {
            Resolved::Everywhere(port) => local.ip().is_unspecified() && local.port() == *port,
            Resolved::FirstOf(addresses) => addresses.contains(&local),
        }
    }

    pub(crate) fn bind(&self, backlog: u32) -> io::Result<TcpListener> {
        let addresses = match self {
            Resolved::Everywhere(port) => return listen_everywhere(*port, backlog),
            Resolved::FirstOf(addresses) => addresses,
        };

        let mut last_error = io::Error::new(ErrorKind::NotFound, "the name has no address");
        for address in addresses {
            match bind_to(*address, backlog) {
                Err(error) if error.kind() != ErrorKind::AddrInUse => last_error = error,
                bound => return bound,
            }
        }
        Err(last_error)
    }
}
