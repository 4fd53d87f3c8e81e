//! Opening the ports: the one for clients, and a member's two for the others.

use std::io::{Error, ErrorKind};
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::acceptor::bind;
use crate::config::ServerConfig;
use crate::ensemble::{Ports, open_ports};
use crate::server::{ServerError, single_threaded};

pub(crate) async fn bind_client_port(config: &ServerConfig) -> Result<TcpListener, ServerError> {
    let ip = config.listen.ip.map_or_else(|| "*".to_owned(), |ip| ip.to_string());
    let address = format!("{ip}:{}", config.listen.port);
    bind(&config.listen).map_err(|source| {
        let hint = match source.kind() {
            ErrorKind::AddrInUse => {
                "; another process listens there: stop it, or choose another clientPort"
            }
            ErrorKind::AddrNotAvailable => {
                "; no network interface has that address: see clientPortAddress"
            }
            ErrorKind::PermissionDenied => {
                "; ports below 1024 take a privilege: choose another clientPort"
            }
            _ => "",
        };
        ServerError::Listen { address, source, hint: hint.to_owned() }
    })
}

/// How long a member waits before it tries again to open its ports.
const RETRY: Duration = Duration::from_secs(1);

/// Opens the ports for other members. In a container a name may be known only when the others are there, too: that is waited for.
pub(crate) async fn bind_peer_ports(config: &ServerConfig) -> Result<Option<Ports>, ServerError> {
    let attempts = config.ensemble.as_ref().map_or(1, |ensemble| ensemble.bind_attempts);
    let mut attempt = 1;
    loop {
        match try_bind_peer_ports(config).await {
            Err(ServerError::Listen { address, source, .. })
                if source.kind() != ErrorKind::AddrInUse
                    && (attempts == 0 || attempt < attempts) =>
            {
                tracing::warn!(address, %source, "this member's ports cannot be opened yet; it tries again");
            }
            opened => return opened,
        }
        attempt += 1;
        sleep(RETRY).await;
    }
}

/// Nothing is opened for a server alone.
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

/// Opens all ports for a moment. Returns those that are taken: perhaps by the server that runs here now.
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
