//! Binds the client port, and a member's election and quorum ports.

use std::io::{Error, ErrorKind};
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::config::ServerConfig;
use crate::lifecycle::ServerError;
use crate::net::listener::{bind_to, listen_everywhere};
use crate::quorum::{Ports, open_ports};
use crate::runtime::single_threaded;

/// Default listen backlog. Java's default of 50 drops clients that all reconnect after an outage,
/// which costs each of them a second or more (C-009).
const BACKLOG: u32 = 4096;

/// Binds the client port, on all IPv4 and IPv6 addresses unless one is configured.
pub(crate) async fn bind_client_port(config: &ServerConfig) -> Result<TcpListener, ServerError> {
    let (listen, backlog) = (&config.listen, config.listen.backlog.unwrap_or(BACKLOG));
    let bound = match listen.ip {
        Some(IpAddr::V6(ip)) => {
            bind_to(SocketAddrV6::new(ip, listen.port, 0, listen.scope_id).into(), backlog)
        }
        Some(ip) => bind_to(SocketAddr::new(ip, listen.port), backlog),
        None => listen_everywhere(listen.port, backlog),
    };
    bound.map_err(|source| {
        let ip = listen.ip.map_or_else(|| "*".to_owned(), |ip| ip.to_string());
        let address = format!("{ip}:{}", listen.port);
        let hint = match source.kind() {
            ErrorKind::AddrInUse => {
                "; another process listens there: stop it, or choose another clientPort"
            }
            ErrorKind::AddrNotAvailable => {
                "; no network interface has that address: see clientPortAddress"
            }
            ErrorKind::PermissionDenied => {
                "; ports below 1024 need privileges: choose another clientPort"
            }
            _ => "",
        };
        ServerError::Listen { address, source, hint: hint.to_owned() }
    })
}

/// Backoff between attempts to bind a member's ports.
const RETRY: Duration = Duration::from_secs(1);

/// Binds the election and quorum ports, with retries: in a container, this server's name may
/// resolve only once the other members have started.
pub(crate) async fn bind_peer_ports(config: &ServerConfig) -> Result<Option<Ports>, ServerError> {
    let attempts = config.ensemble.as_ref().map_or(1, |ensemble| ensemble.bind_attempts);
    let mut attempt = 1;
    loop {
        match try_bind_peer_ports(config).await {
            Err(ServerError::Listen { address, source, .. })
                if source.kind() != ErrorKind::AddrInUse
                    && (attempts == 0 || attempt < attempts) =>
            {
                tracing::warn!(address, %source, "cannot bind quorum and election ports; retrying");
            }
            opened => return opened,
        }
        attempt += 1;
        sleep(RETRY).await;
    }
}

/// Returns `None` for a standalone server.
async fn try_bind_peer_ports(config: &ServerConfig) -> Result<Option<Ports>, ServerError> {
    let Some(ensemble) = &config.ensemble else { return Ok(None) };
    let opened = open_ports(ensemble).await;
    opened.map(Some).map_err(|(address, source)| {
        let (me, is_taken) = (ensemble.my_id, source.kind() == ErrorKind::AddrInUse);
        let hint = match is_taken {
            true => format!("; another process listens there: stop it, or change line server.{me}"),
            false => format!(
                "; myid says that this is server {me}, and line server.{me} has to name this machine"
            ),
        };
        ServerError::Listen { address, source, hint }
    })
}

/// Binds and releases all ports. Returns the addresses that are in use, possibly by a running
/// instance of this server.
pub(crate) fn probe_ports(config: &ServerConfig) -> Result<Vec<String>, ServerError> {
    let attempts = single_threaded()?.block_on(async {
        [bind_client_port(config).await.map(drop), try_bind_peer_ports(config).await.map(drop)]
    });
    let is_taken = |source: &Error| source.kind() == ErrorKind::AddrInUse;
    let mut taken = Vec::new();
    for attempt in attempts {
        match attempt {
            Err(ServerError::Listen { address, source, .. }) if is_taken(&source) => {
                taken.push(address);
            }
            attempt => attempt?,
        }
    }
    Ok(taken)
}
