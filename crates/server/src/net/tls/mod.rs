//! TLS on the server's ports: loaded stores, their reload, and handshakes.
//!
//! # Invariants
//! - A handshake's socket I/O runs on an I/O thread, and everything else on a blocking thread. So
//!   public-key work and lookups delay no ping and no vote.
//! - Clients and members have separate budgets, so a storm of clients delays no election.

mod name_warnings;
pub(crate) mod peers;
mod records;
pub(crate) mod stream;

use std::io::{self, ErrorKind};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use tls::rustls::{self, Connection};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;

use self::peers::PeerTls;
use self::stream::TlsStream;
use super::log_limits::HandshakeFailures;
use crate::config::Tls;

/// How often the stores are compared with their files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Concurrent handshake steps if they may wait for the network. Otherwise they only compute, and
/// get half of the cores.
const BLOCKING_STEPS_MAX: usize = 32;

/// What a peer may send in a handshake without waiting. A usual one sends less than half of it.
const SMALL_HANDSHAKE_BYTES_MAX: usize = 16 << 10;

/// Concurrent handshakes beyond that size. rustls buffers messages of up to 64 KiB for each.
const LARGE_HANDSHAKES_MAX: usize = 64;

/// The server's TLS state.
#[derive(Debug, Default)]
pub(crate) struct ServerTls {
    /// Set at the start, or by the reconfiguration that adds the first secure port.
    pub(crate) client: OnceLock<Arc<TlsEndpoint>>,
    pub(crate) peers: PeerTls,
    /// HTTPS of the admin server.
    pub(crate) admin: Option<Arc<TlsEndpoint>>,
    /// Judges the certificates of `x509` logins at the admin server.
    pub(crate) admin_login: Option<Arc<TlsEndpoint>>,
    /// HTTPS of the Prometheus endpoint.
    pub(crate) metrics: Option<Arc<TlsEndpoint>>,
    /// Handshakes with clients that are in progress.
    pub(crate) handshakes: AtomicU64,
    /// The failed handshakes with clients that were logged.
    pub(crate) failures: HandshakeFailures,
    /// Plaintext clients so far, from this machine and from others. Counted only if `client` is set.
    pub(crate) plain_local: AtomicU64,
    pub(crate) plain_remote: AtomicU64,
}

impl ServerTls {
    /// Reads the stores.
    pub(crate) fn load(config: &Tls) -> Result<ServerTls, tls::Error> {
        let client =
            config.client.as_ref().map(|it| TlsEndpoint::load(&it.settings)).transpose()?;
        let client = client.map_or_else(OnceLock::new, OnceLock::from);
        let peers = config.quorum.as_ref().map(PeerTls::load).transpose()?.unwrap_or_default();
        let admin = config.admin.as_ref().map(TlsEndpoint::load).transpose()?;
        let admin_login = config.admin_login.as_ref().map(TlsEndpoint::load).transpose()?;
        let mut metrics = config.metrics.as_ref().map(TlsEndpoint::load).transpose();
        if let Err(tls::Error::Setting { key, .. } | tls::Error::File { key, .. }) = &mut metrics {
            key.insert_str(0, "metricsProvider.");
        }
        Ok(ServerTls {
            client,
            peers,
            admin,
            admin_login,
            metrics: metrics?,
            ..ServerTls::default()
        })
    }

    /// The endpoints of all ports.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = &Arc<TlsEndpoint>> {
        self.outward().chain(&self.peers.endpoint)
    }

    /// The endpoints whose stores are reloaded.
    pub(crate) fn reloaded(&self) -> impl Iterator<Item = &Arc<TlsEndpoint>> {
        self.outward().chain(self.peers.endpoint.iter().filter(|_| self.peers.reloads))
    }

    /// The endpoints for clients and for HTTP.
    fn outward(&self) -> impl Iterator<Item = &Arc<TlsEndpoint>> {
        let of_http = [&self.admin, &self.admin_login, &self.metrics].into_iter().flatten();
        self.client.get().into_iter().chain(of_http)
    }
}

/// The TLS state of the client ports, or of the quorum and election ports.
#[derive(Debug)]
pub(crate) struct TlsEndpoint {
    pub(crate) context: tls::Context,
    /// A permit for each handshake step that may run at once.
    steps: Arc<Semaphore>,
    large_handshakes: Semaphore,
    /// Changes whenever new connections begin to use another store.
    reloads: watch::Sender<()>,
}

impl TlsEndpoint {
    /// Reads the stores.
    fn load(settings: &tls::Settings) -> Result<Arc<TlsEndpoint>, tls::Error> {
        let context = tls::Context::load(settings.clone())?;
        let half_the_cores = thread::available_parallelism().map_or(1, |it| it.get().div_ceil(2));
        let steps = if context.may_block() { BLOCKING_STEPS_MAX } else { half_the_cores };
        Ok(Arc::new(TlsEndpoint {
            context,
            steps: Arc::new(Semaphore::new(steps)),
            large_handshakes: Semaphore::new(LARGE_HANDSHAKES_MAX),
            reloads: watch::Sender::default(),
        }))
    }

    /// Reads the stores on a blocking thread. After a failure, tries again until they are usable.
    pub(crate) async fn load_once_usable(
        settings: &tls::Settings,
        report: impl Fn(&str),
    ) -> Arc<TlsEndpoint> {
        let mut reported = None;
        loop {
            let settings = settings.clone();
            let error = match spawn_blocking(move || TlsEndpoint::load(&settings)).await {
                Ok(Ok(endpoint)) => return endpoint,
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };

            if reported.as_ref() != Some(&error) {
                report(&error);
            }
            reported = Some(error);
            tokio::time::sleep(RELOAD_INTERVAL).await;
        }
    }

    /// Seconds until the first chain in use expires; negative once all of a key store have expired.
    pub(crate) fn expiry_seconds(&self) -> i64 {
        let sides = self.context.settings().purpose.sides();
        sides.iter().map(|side| self.expiry_seconds_of(*side)).min().unwrap_or(0)
    }

    fn expiry_seconds_of(&self, side: tls::Side) -> i64 {
        let chains = self.context.key_chains(side);
        let now = jiff::Timestamp::now().as_second();
        let left =
            chains.iter().filter_map(|chain| chain.iter().map(|it| it.not_after - now).min());
        left.clone().filter(|left| *left >= 0).min().or_else(|| left.max()).unwrap_or(0)
    }

    pub(crate) fn subscribe_reloads(&self) -> watch::Receiver<()> {
        self.reloads.subscribe()
    }

    /// Reloads changed stores until the runtime ends. Open connections are not affected.
    pub(crate) async fn reload_forever(self: Arc<Self>) {
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            let endpoint = self.clone();
            // The task fails only at shutdown.
            let _ = spawn_blocking(move || endpoint.reload()).await;
        }
    }

    /// Reloads the stores that have changed. This blocks.
    pub(crate) fn reload(&self) {
        for outcome in self.context.reload() {
            match outcome {
                Ok(path) => {
                    tracing::info!(path = %path.display(), "reloaded TLS store");
                    self.reloads.send_replace(());
                }
                Err(error) => {
                    tracing::warn!(%error, "TLS store not reloaded; the previous one stays in use");
                }
            }
        }
    }

    /// Returns the subject of a client of another endpoint, if this one trusts its certificate too.
    pub(crate) async fn trusted_subject(self: Arc<Self>, stream: &TlsStream) -> Option<String> {
        let chain = stream.peer_chain();
        let permit = self.steps.clone().acquire_owned().await.ok()?;
        let is_trusted = spawn_blocking(move || {
            let _permit = permit;
            self.context.trusts_client(&chain)
        });
        is_trusted.await.ok()?.then(|| stream.peer_subject())?
    }

    /// Runs the server's side of a handshake. The caller limits the time.
    pub(crate) async fn accept(&self, socket: TcpStream) -> io::Result<Box<TlsStream>> {
        let peer = socket.peer_addr()?.ip();
        let connection = self.context.accept(peer).map_err(io::Error::other)?;
        self.handshake(socket, connection.into()).await
    }

    async fn handshake(
        &self,
        socket: TcpStream,
        connection: Connection,
    ) -> io::Result<Box<TlsStream>> {
        let mut connection = Box::new(connection);
        let mut received_bytes = 0;
        let mut large_permit = None;

        loop {
            while !stream::write_records(&mut connection, &socket)? {
                socket.writable().await?;
            }
            if !connection.is_handshaking() {
                return Ok(Box::new(TlsStream::new(socket, *connection)?));
            }

            socket.readable().await?;
            if received_bytes >= SMALL_HANDSHAKE_BYTES_MAX && large_permit.is_none() {
                large_permit =
                    Some(self.large_handshakes.acquire().await.map_err(io::Error::other)?);
            }
            received_bytes += match connection.read_tls(&mut stream::NonBlocking(&socket)) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                read => read?,
            };

            // The permit goes with the step, which continues if this task is dropped.
            let permit = self.steps.clone().acquire_owned().await.map_err(io::Error::other)?;
            let step = spawn_blocking(move || {
                let _permit = permit;
                (connection.process_new_packets().map(drop), connection)
            });

            let processed;
            (processed, connection) = step.await?;
            if let Err(error) = processed {
                // The alert tells the peer the cause, if the socket takes it.
                let _ = stream::write_records(&mut connection, &socket);
                return Err(io::Error::other(error));
            }
        }
    }
}

/// Waits for the first byte without consuming it. Returns true if it starts a TLS handshake.
pub(crate) async fn is_tls_next(socket: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match socket.peek(&mut first).await? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [tls::HANDSHAKE_RECORD]),
    }
}

fn protocol_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// The cause of a failed handshake, for the log.
pub(crate) fn describe_failure(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::UnexpectedEof => "the peer closed the connection".to_owned(),
        _ => protocol_error(error).map_or_else(|| error.to_string(), tls::describe),
    }
}

/// True if a handshake failed because the peer's certificate was missing or refused.
pub(crate) fn is_auth_failure(error: &io::Error) -> bool {
    use rustls::Error::{InvalidCertificate, NoCertificatesPresented};
    matches!(protocol_error(error), Some(InvalidCertificate(_) | NoCertificatesPresented))
}
