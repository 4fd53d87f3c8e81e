//! The start of a client connection on a port with TLS: detection, limits, and the handshake.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Counter, Metrics, Refusal};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};

use crate::config::{ClientTls, Listen};
use crate::memory::MemoryBudget;
use crate::net::services::Services;
use crate::net::tls::{self, TlsEndpoint};
use crate::net::transport::Transport;

/// The memory of a connection that waits for its handshake. Its first record stays in the socket.
const WAITING_BYTES: usize = 2 << 10;

/// The number of connections that may wait for their handshakes.
fn waiting_max() -> u64 {
    (MemoryBudget::WAITING_HANDSHAKES.bytes() / WAITING_BYTES) as u64
}

/// The TLS settings of one client port.
#[derive(Clone, Debug)]
pub(crate) struct SecurePort {
    pub(crate) endpoint: Arc<TlsEndpoint>,
    /// True if the port also serves plaintext.
    pub(crate) is_unified: bool,
    /// A permit for each handshake that may run, on all client ports together (C-065).
    pub(crate) handshakes: Arc<Semaphore>,
    /// The limit on connections that hold a permit or wait for one.
    pub(crate) pending_max: u64,
    /// The limit on the wait for a permit, and separately on the rest of the handshake.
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
    /// The settings of a port that serves only TLS. Its clones share the limit on handshakes.
    pub(crate) fn new(endpoint: Arc<TlsEndpoint>, tls: &ClientTls, listen: &Listen) -> SecurePort {
        let waiting = if tls.is_handshake_limit_set { 0 } else { waiting_max() };
        SecurePort {
            endpoint,
            is_unified: false,
            handshakes: Arc::new(Semaphore::new(tls.handshakes_max as usize)),
            pending_max: u64::from(tls.handshakes_max) + waiting,
            timeout: Duration::from_millis(listen.sessionless_cnxn_timeout_ms.into()),
        }
    }

    /// Waits behind `pending` other handshakes, unless they are too many.
    async fn acquire_permit(&self, pending: u64) -> Option<SemaphorePermit<'_>> {
        if pending >= self.pending_max {
            return None;
        }
        timeout(self.timeout, self.handshakes.acquire()).await.ok()?.ok()
    }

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
        let is_tls = is_tls.ok()?;
        if !is_tls && self.is_unified {
            return Some(Transport::Plain(socket));
        }

        let result = if is_tls {
            let pending = services.tls.handshakes.fetch_add(1, Ordering::Relaxed);
            let _in_progress = InProgress(&services.tls.handshakes);

            // Measured first, so that the wait for a permit does not use up the client's time.
            let time_left = deadline.saturating_duration_since(Instant::now());
            let Some(_permit) = self.acquire_permit(pending).await else {
                metrics.add(Counter::TlsHandshakeExceeded, 1);
                metrics.refused(Refusal::TlsHandshakeLimit);
                tracing::warn!(%peer, "closing the connection: too many TLS handshakes at once");
                return None;
            };

            let accepted = timeout(time_left, self.endpoint.accept(socket)).await;
            accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        } else {
            Err(io::Error::other("the client does not speak TLS"))
        };

        let stream =
            result.inspect_err(|error| record_failure(error, peer, services, metrics)).ok()?;
        services.tls.failures.record_success(peer.ip());
        stream.end_records_with_frames();
        Some(Transport::Tls(stream))
    }
}

fn record_failure(error: &io::Error, peer: SocketAddr, services: &Services, metrics: &Metrics) {
    metrics.add(Counter::UnsuccessfulHandshake, 1);
    metrics.refused(Refusal::TlsHandshakeFailed);
    services.auth_failed.fetch_add(tls::is_auth_failure(error).into(), Ordering::Relaxed);

    let cause = tls::describe_failure(error);
    if services.tls.failures.should_log(peer.ip(), &cause) {
        tracing::warn!(%peer, %cause, "TLS handshake failed");
    }
}
