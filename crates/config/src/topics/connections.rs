//! The client ports and their sockets.

use std::net::IpAddr;

use super::prelude::*;

topic! { "Client connections";
    /// Port for clients. It can be omitted if this server's `server.N` line has one, or if
    /// `secureClientPort` is set.
    CLIENT_PORT: Int = file("clientPort").int("port", "required");
    /// Address to bind. The default includes IPv6.
    CLIENT_PORT_ADDRESS: Raw = file("clientPortAddress").raw("host", "all addresses (`0.0.0.0`)");
    /// Listen backlog of the client port. The kernel caps it at `net.core.somaxconn`.
    BACKLOG: Int = file("clientPortListenBacklog").int("connections", "4096 (`-1`)");
    /// Limit per client IP address; 0 is unlimited. With `rookeeper server PORT DATADIR`, the
    /// default is 0.
    MAX_CLIENT_CNXNS: Number = file("maxClientCnxns").number("connections", 60);
    /// Limit for the whole server; 0 is unlimited.
    MAX_CNXNS: Number = property("maxCnxns").number("connections", 0);
    /// Enable TCP keepalive on client sockets.
    TCP_KEEP_ALIVE: Flag = property("clientTcpKeepAlive").flag(false);
    /// Close a connection that has not completed its handshake after this time.
    SESSIONLESS_TIMEOUT: Number = property("nio.sessionlessCnxnTimeout").number("ms", 10_000)
        .min(1);
    /// Number of I/O threads.
    SELECTOR_THREADS: Int = property("nio.numSelectorThreads")
        .int("threads", "half the cores, from 1 to 8").min(1);
    /// Enabled [four-letter words](four-letter-words.md), separated by commas; `*` enables all.
    /// `srvr` is always enabled. Without this key, `rookeeper server` without operands also answers
    /// `ruok`, `isro`, `mntr` and `conf` from loopback addresses.
    WHITELIST: Raw = property("4lw.commands.whitelist").raw("list", "`srvr`");
}

/// The client port of a server without any configuration.
pub const USUAL_PORT: u16 = 2181;

/// Where clients connect, and how their sockets are set up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listen {
    /// `clientPortAddress`. `None` binds all IPv6 and IPv4 addresses, or `confined_to`.
    pub ip: Option<IpAddr>,
    /// The addresses of each client port for which none is configured. Empty stands for all.
    pub confined_to: Vec<IpAddr>,
    /// The interface of a link-local IPv6 address; 0 if none is named.
    pub scope_id: u32,
    /// `clientPort`; 0 (only by `0 <dataDir>` on the command line) lets the system choose.
    pub port: u16,
    /// False if only `secureClientPort` is set. The three fields above then have no meaning.
    pub has_plain_port: bool,
    pub secure: Option<SecureAddress>,
    /// `clientPortListenBacklog`. With `None` (`-1`), the server uses 4,096; Java's default is 50.
    pub backlog: Option<u32>,
    pub tcp_keep_alive: bool,
    pub sessionless_cnxn_timeout_ms: u32,
    /// `None` means one per two cores, at most 8.
    pub io_threads: Option<u32>,
}

/// The address of the port that serves only TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecureAddress {
    /// `None` binds all IPv6 and IPv4 addresses.
    pub ip: Option<IpAddr>,
    /// The interface of a link-local IPv6 address; 0 if none is named.
    pub scope_id: u32,
    pub port: u16,
}

impl Listen {
    /// True if no other machine can reach a client port.
    #[must_use]
    pub fn is_on_loopback(&self) -> bool {
        let is_confined =
            !self.confined_to.is_empty() && self.confined_to.iter().all(IpAddr::is_loopback);
        let plain = self.has_plain_port.then_some(self.ip);
        let mut ips = plain.into_iter().chain(self.secure.map(|it| it.ip));
        ips.all(|ip| ip.map_or(is_confined, |ip| ip.is_loopback()))
    }

    pub(crate) fn read(settings: &Settings, ip: Option<IpAddr>, port: u16) -> Self {
        Self {
            ip,
            confined_to: Vec::new(),
            scope_id: 0,
            port,
            has_plain_port: true,
            secure: None,
            backlog: settings.get(&BACKLOG).and_then(|(backlog, _)| backlog.try_into().ok()),
            tcp_keep_alive: settings.get(&TCP_KEEP_ALIVE),
            sessionless_cnxn_timeout_ms: settings.get(&SESSIONLESS_TIMEOUT),
            io_threads: settings.bounded(&SELECTOR_THREADS),
        }
    }

    /// The addresses to bind for a client port that is configured with `ip`. `None` stands for all.
    #[must_use]
    pub fn ips_for(&self, ip: Option<IpAddr>) -> Vec<Option<IpAddr>> {
        match ip {
            None if !self.confined_to.is_empty() => {
                self.confined_to.iter().copied().map(Some).collect()
            }
            _ => vec![ip],
        }
    }
}
