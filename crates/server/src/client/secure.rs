//! The start of a client connection on a port with TLS: detection, limits, and the handshake.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::metrics::{Counter, Metrics, Refusal};
use crate::net::services::Services;
use crate::net::tls::{self, TlsEndpoint};
use crate::net::transport::Transport;

/// The TLS settings of one client port.
#[derive(Debug)]
pub(crate) struct SecurePort {
    pub(crate) endpoint: Arc<TlsEndpoint>,
    /// True if the port also serves plaintext.
    pub(crate) is_unified: bool,
    /// The limit on handshakes in progress, on all client ports together (C-065).
    pub(crate) handshakes_max: u64,
    /// The limit on the time from the accept to the end of the handshake.
    pub(crate) timeout: Duration,
}

/// Counts a handshake as in progress until it is dropped.
struct InProgress<'c>(&'c AtomicU64);

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl SecurePort {
    /// Returns the established connection. A failure is counted and logged here.
    pub(crate) async fn establish(
        &self,
        socket: TcpStream,
        peer: SocketAddr,
        services: &Services,
        metrics: &Metrics,
    ) -> Option<Transport> {
        let deadline = Instant::now() + self.timeout;
        let Ok(is_tls) = timeout_at(deadline, tls::is_tls_next(&socket)).await else {
            metrics.add(Counter::SessionlessConnectionsExpired, 1);
            metrics.refused(Refusal::HandshakeTimeout);
            return None;
        };
        // Health probes connect and disconnect without a byte, so that is no failed handshake.
        let result = match is_tls.ok()? {
            false if self.is_unified => return Some(Transport::Plain(socket)),
            false => Err(io::Error::other("the client does not speak TLS")),
            true => {
                let pending = services.tls.handshakes.fetch_add(1, Ordering::Relaxed);
                let _in_progress = InProgress(&services.tls.handshakes);
                if pending >= self.handshakes_max {
                    metrics.add(Counter::TlsHandshakeExceeded, 1);
                    metrics.refused(Refusal::TlsHandshakeLimit);
                    tracing::warn!(%peer, "closing the connection: too many TLS handshakes at once");
                    return None;
                }
                let accepted = timeout_at(deadline, self.endpoint.accept(socket)).await;
                accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            }
        };
        let failed = |error: &io::Error| {
            metrics.add(Counter::UnsuccessfulHandshake, 1);
            metrics.refused(Refusal::TlsHandshakeFailed);
            services.auth_failed.fetch_add(tls::is_auth_failure(error).into(), Ordering::Relaxed);
            let cause = tls::describe_failure(error);
            if services.tls.failures.should_log(peer.ip(), &cause) {
                tracing::warn!(%peer, %cause, "TLS handshake failed");
            }
        };
        let stream = result.inspect_err(failed).ok()?;
        services.tls.failures.record_success(peer.ip());
        Some(Transport::Tls(stream))
    }
}
