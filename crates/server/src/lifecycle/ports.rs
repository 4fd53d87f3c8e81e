//! Binds the client ports, and a member's election and quorum ports.

use std::io::{Error, ErrorKind};
use std::mem;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::client::acceptor::ClientPort;
use crate::client::secure::SecurePort;
use crate::client::startup_port::{StartupPort, Waiting};
use crate::config::{SecureAddress, ServerConfig};
use crate::lifecycle::ServerError;
use crate::net::listener::{bind_to, listen_everywhere};
use crate::net::tls::ServerTls;
use crate::quorum::{Ports, open_ports};
use crate::runtime::single_threaded;

/// Default listen backlog. Java's default of 50 drops clients that all reconnect after an outage,
/// which costs each of them a second or more (C-009).
pub(super) const CLIENT_BACKLOG: u32 = 4096;

/// Binds all ports, and answers probes on the plain client port until `load` has completed and the
/// member's ports are bound. The plain port comes first among the client ports. A port has one
/// entry for each of its addresses; the probes are answered on the first.
pub(super) async fn bind_ports_during<T>(
    config: &ServerConfig,
    tls: &ServerTls,
    load: impl Future<Output = Result<T, ServerError>>,
) -> Result<(T, Vec<ClientPort>, Option<Ports>), ServerError> {
    let is_member = config.ensemble.is_some();
    let plain = bind_plain_port(config)?;
    // A member's secure port stays closed while it loads, because its clients have other servers.
    let mut secure = bind_secure_port(config)?;
    secure.retain(|_| !is_member);

    let mut waiting = Vec::new();
    let startup = StartupPort { whitelist: config.whitelist, is_member, is_loaded: false };
    let load = async {
        check_peer_ports(config).await?;
        load.await
    };
    let loaded = serve_during(startup, plain.first(), &mut waiting, load).await?;

    let startup = StartupPort { is_loaded: true, ..startup };
    let bind = bind_peer_ports(config);
    let peer_ports = serve_during(startup, plain.first(), &mut waiting, bind).await?;
    let secure = if is_member { bind_secure_port(config)? } else { secure };

    let client_tls = config.tls.client.as_ref().zip(tls.client.get());
    let port = client_tls.map(|(it, tls)| SecurePort::new(tls.clone(), it, &config.listen));
    let settings = |is_unified: bool| {
        let (client, port) = config.tls.client.as_ref().zip(port.clone())?;
        (client.is_unified || !is_unified).then(|| Arc::new(SecurePort { is_unified, ..port }))
    };

    let plain = plain.into_iter().map(|listener| ClientPort {
        listener,
        waiting: mem::take(&mut waiting),
        secure: settings(true),
    });
    // The secure port is never opened without TLS.
    let secure = secure.into_iter().filter_map(|listener| {
        Some(ClientPort { listener, waiting: Vec::new(), secure: Some(settings(false)?) })
    });

    Ok((loaded, plain.chain(secure).collect(), peer_ports))
}

/// Runs one step of the start, and adds the connections that were kept meanwhile to `waiting`.
async fn serve_during<T>(
    startup: StartupPort,
    listener: Option<&TcpListener>,
    waiting: &mut Vec<Waiting>,
    step: impl Future<Output = T>,
) -> T {
    let Some(listener) = listener else { return step.await };
    let (result, kept) = startup.serve_during(listener, step).await;
    waiting.extend(kept);
    result
}

fn bind_plain_port(config: &ServerConfig) -> Result<Vec<TcpListener>, ServerError> {
    let listen = &config.listen;
    if !listen.has_plain_port {
        return Ok(Vec::new());
    }
    bind_client_port(config, "clientPort", (listen.ip, listen.scope_id), listen.port)
}

fn bind_secure_port(config: &ServerConfig) -> Result<Vec<TcpListener>, ServerError> {
    let Some(SecureAddress { ip, scope_id, port }) = config.listen.secure else {
        return Ok(Vec::new());
    };
    bind_client_port(config, "secureClientPort", (ip, scope_id), port)
}

/// Binds the port of `key` on each of its addresses.
fn bind_client_port(
    config: &ServerConfig,
    key: &str,
    (ip, scope_id): (Option<IpAddr>, u32),
    mut port: u16,
) -> Result<Vec<TcpListener>, ServerError> {
    let mut listeners = Vec::new();
    for ip in config.listen.ips_for(ip) {
        let listener = bind_client_address(config, key, (ip, scope_id), port)?;
        // If the system chooses the port, its first choice holds for all addresses.
        port = listener.local_addr()?.port();
        listeners.push(listener);
    }
    Ok(listeners)
}

/// Without an `ip`, binds all IPv4 and IPv6 addresses.
fn bind_client_address(
    config: &ServerConfig,
    key: &str,
    (ip, scope_id): (Option<IpAddr>, u32),
    port: u16,
) -> Result<TcpListener, ServerError> {
    let backlog = config.listen.backlog.unwrap_or(CLIENT_BACKLOG);
    let bound = match ip {
        Some(IpAddr::V6(ip)) => bind_to(SocketAddrV6::new(ip, port, 0, scope_id).into(), backlog),
        Some(ip) => bind_to(SocketAddr::new(ip, port), backlog),
        None => listen_everywhere(port, backlog),
    };

    bound.map_err(|source| {
        let ip = ip.map_or_else(|| "*".to_owned(), |ip| ip.to_string());
        let hint = match source.kind() {
            ErrorKind::AddrInUse => {
                format!("; another process listens there: stop it, or choose another {key}")
            }
            ErrorKind::AddrNotAvailable => {
                format!("; no network interface has that address: see {key}Address")
            }
            ErrorKind::PermissionDenied => {
                format!("; ports below 1024 need privileges: choose another {key}")
            }
            _ => String::new(),
        };
        ServerError::Listen { address: format!("{ip}:{port}"), source, hint }
    })
}

/// Backoff between attempts to bind a member's ports.
const RETRY: Duration = Duration::from_secs(1);

/// Reports a wrong address before any data file is touched. The ports are released again, because
/// elections would wait for a port that is open and silent during recovery.
///
/// A member that retries without a limit loads first: its name may resolve only once it answers
/// `ruok`.
async fn check_peer_ports(config: &ServerConfig) -> Result<(), ServerError> {
    if config.ensemble.as_ref().is_none_or(|ensemble| ensemble.bind_attempts > 0) {
        return bind_peer_ports(config).await.map(drop);
    }
    match try_bind_peer_ports(config).await {
        Err(ServerError::Listen { source, .. }) if source.kind() != ErrorKind::AddrInUse => Ok(()),
        bound => bound.map(drop),
    }
}

/// Binds the election and quorum ports, with retries: in a container, this server's name may
/// resolve only once the other members have started.
async fn bind_peer_ports(config: &ServerConfig) -> Result<Option<Ports>, ServerError> {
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
        let me = ensemble.my_id;
        let is_taken = source.kind() == ErrorKind::AddrInUse;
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
        [
            bind_plain_port(config).map(drop),
            bind_secure_port(config).map(drop),
            try_bind_peer_ports(config).await.map(drop),
        ]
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
