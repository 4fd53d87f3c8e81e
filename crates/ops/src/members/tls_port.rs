//! Recognizes a TLS port after a plaintext connection to it has failed.
//!
//! Such a port closes the connection without a byte, and so does a server without a quorum. Two
//! probes tell them apart: only the TLS port ignores `srvr` and answers a TLS record.

use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::Server;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::ClientSettings;

pub(crate) const NEEDS_TLS: &str = "the port expects TLS, but this client sent plaintext; use --tls \
    or --trust-store, with --key-store if it needs a certificate";

/// The time limit of both probes together.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Every server answers this word. Java's TLS port waits for a fifth byte before it rejects it.
const SRVR: &[u8] = b"srvr\n";

/// A TLS record with an empty `ClientHello`, which costs the server no cryptography.
const EMPTY_HELLO: &[u8] = &[22, 3, 3, 0, 4, 1, 0, 0, 0];

/// The content type and major version of a TLS alert.
const ALERT: [u8; 2] = [21, 3];

/// True if the port serves only TLS. False for a unified port, and if the probes time out.
pub(crate) async fn is_tls_port(server: &Server) -> bool {
    let probes = async {
        exchange(server, SRVR).await.is_err()
            && exchange(server, EMPTY_HELLO).await.is_ok_and(|response| response == ALERT)
    };
    tokio::time::timeout(PROBE_TIMEOUT, probes).await.unwrap_or(false)
}

/// Returns the first two bytes of the response.
async fn exchange(server: &Server, request: &[u8]) -> io::Result<[u8; 2]> {
    let mut stream = TcpStream::connect((base::resolvable_host(&server.host), server.port)).await?;
    stream.write_all(request).await?;
    let mut response = [0; 2];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

/// Counts the TLS ports to which `settings` send plaintext, and names them in a message.
pub async fn find_tls_ports(
    servers: &[Server],
    settings: &ClientSettings,
) -> Option<(usize, String)> {
    let servers = servers.iter().filter(|_| settings.security.tls().is_none());
    let probes = servers.map(|it| async move { is_tls_port(it).await.then(|| it.to_string()) });
    let names: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
    (!names.is_empty()).then(|| (names.len(), format!("{}: {NEEDS_TLS}", names.join(","))))
}
