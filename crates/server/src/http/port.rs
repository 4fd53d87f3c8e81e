//! An HTTP port: binds it, with retries, and accepts its connections.

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use httpd::Service;
use metrics::{Counter, Metrics};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::Handler;
use super::connection::HttpConnection;
use crate::memory::MemoryBudget;
use crate::net::listen_address::ListenAddress;
use crate::net::listener::{ACCEPT_RETRY, ConnectionTasks};
use crate::net::log_limits::{HandshakeFailures, LogLimiter};
use crate::net::tls::{TlsEndpoint, describe_failure, is_tls_next};
use crate::net::transport::Transport;

const BACKLOG: u32 = 128;

/// Backoff after a failed bind.
const BIND_RETRY: Duration = Duration::from_secs(1);

pub(crate) struct Port {
    /// What the port serves, for the log.
    pub(crate) name: &'static str,
    /// The path to show in the log.
    pub(crate) path: String,
    pub(crate) address: ListenAddress,
    pub(crate) idle_timeout: Duration,
    pub(crate) tls: Option<PortTls>,
}

pub(crate) struct PortTls {
    pub(crate) endpoint: Arc<TlsEndpoint>,
    /// Judges the certificates that may log in. The handshake alone gives a client no identity.
    pub(crate) login: Option<Arc<TlsEndpoint>>,
    /// True if the port also serves plaintext.
    pub(crate) is_unified: bool,
    /// Counts the plaintext connections.
    pub(crate) metrics: Metrics,
}

impl Port {
    /// The first attempt to bind. A failure is logged, and does not stop the server (C-107).
    pub(crate) async fn open(&self) -> Option<TcpListener> {
        let warn = |error: &io::Error| {
            let name = self.name;
            let address = &self.address;
            tracing::warn!(%address, %error, "cannot open the port of the {name}; retrying");
        };
        self.bind().await.inspect_err(warn).ok()
    }

    pub(crate) async fn bind(&self) -> io::Result<TcpListener> {
        let listener = self.address.resolve().await?.bind(BACKLOG)?;
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let name = self.name;
        let address = listener.local_addr()?;
        let path = &self.path;
        tracing::info!("{name} is at {scheme}://{address}{path}");
        Ok(listener)
    }

    /// Serves until the task is dropped. `listener` is the result of [`Port::open`].
    pub(crate) async fn serve(self, mut listener: Option<TcpListener>, handler: impl Handler) {
        let listener = loop {
            if let Some(listener) = listener {
                break listener;
            }
            sleep(BIND_RETRY).await;
            listener = self.bind().await.ok();
        };

        let service = Service::new(handler, self.idle_timeout, MemoryBudget::ANSWER.bytes());
        let name = self.name;
        let shared = Rc::new((self, service, HandshakeFailures::default()));
        let mut tasks = ConnectionTasks::default();
        let mut flood = LogLimiter::default();

        loop {
            let Ok((socket, peer)) = listener.accept().await else {
                sleep(ACCEPT_RETRY).await;
                continue;
            };

            let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
            let shared = shared.clone();
            let task = spawn_local(async move {
                let (port, service, failures) = &*shared;
                let established = port.establish(socket, peer, failures);
                if let Ok(Some(connection)) = timeout(port.idle_timeout, established).await {
                    service.serve(&connection, peer).await;
                }
            });

            if let Some(from) = tasks.add(peer.ip(), task.abort_handle())
                && flood.should_log()
            {
                tracing::warn!(
                    %from,
                    "too many connections to the {name}; closing those of the address with the most"
                );
            }
        }
    }

    /// Runs the TLS handshake, if any. A failure is logged here.
    async fn establish(
        &self,
        socket: TcpStream,
        peer: SocketAddr,
        failures: &HandshakeFailures,
    ) -> Option<HttpConnection> {
        socket.set_nodelay(true).ok()?;
        let plain = |socket| HttpConnection { transport: Transport::Plain(socket), subject: None };
        let Some(tls) = &self.tls else { return Some(plain(socket)) };

        let cause = match is_tls_next(&socket).await.ok()? {
            false if tls.is_unified => {
                tls.metrics.add(Counter::InsecureAdminCount, 1);
                return Some(plain(socket));
            }
            false => "the client does not speak TLS".to_owned(),
            true => match tls.endpoint.accept(socket).await {
                Ok(stream) => {
                    failures.record_success(peer.ip());
                    let subject = match &tls.login {
                        Some(login) => login.clone().trusted_subject(&stream).await,
                        None => None,
                    };
                    return Some(HttpConnection { transport: Transport::Tls(stream), subject });
                }
                Err(error) => describe_failure(&error),
            },
        };

        if failures.should_log(peer.ip(), &cause) {
            tracing::warn!(%peer, %cause, port = self.name, "TLS handshake failed");
        }
        None
    }
}
