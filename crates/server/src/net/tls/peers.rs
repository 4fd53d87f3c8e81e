//! TLS on the quorum and election ports.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use tls::{NameCheck, NamePolicy};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::name_warnings::NameWarnings;
use super::stream::TlsStream;
use super::{TlsEndpoint, describe_failure, is_tls_next, protocol_error};
use crate::config::QuorumTls;
use crate::net::transport::Transport;

/// The limit on a handshake. It leaves time for revocation and DNS lookups.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// How this member secures its connections with others. The default is plaintext only.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerTls {
    pub(crate) endpoint: Option<Arc<TlsEndpoint>>,
    dials_tls: bool,
    accepts_plaintext: bool,
    pub(crate) reloads: bool,
    name_warnings: Arc<NameWarnings>,
}

impl PeerTls {
    pub(super) fn load(config: &QuorumTls) -> Result<PeerTls, tls::Error> {
        Ok(PeerTls {
            endpoint: Some(TlsEndpoint::load(&config.settings)?),
            dials_tls: config.dials_tls,
            accepts_plaintext: config.is_unified,
            reloads: config.reloads,
            name_warnings: Arc::default(),
        })
    }

    /// Runs the handshake, if any, on an inbound connection.
    pub(crate) async fn accept(&self, socket: TcpStream) -> io::Result<Transport> {
        let Some(endpoint) = &self.endpoint else { return Ok(Transport::Plain(socket)) };

        let settings = endpoint.context.settings();
        let detected = timeout(settings.detection_timeout, is_tls_next(&socket));
        match detected.await.ok().transpose()? {
            Some(true) => {
                let address = socket.peer_addr()?.ip();
                let stream = finish(endpoint.accept(socket)).await?;
                if settings.client_names == NamePolicy::Warn {
                    self.name_warnings.check(&stream, NameCheck::of_client(settings, address));
                }
                Ok(Transport::Tls(stream))
            }
            _ if self.accepts_plaintext => Ok(Transport::Plain(socket)),
            Some(false) => Err(io::Error::other(
                "it does not speak TLS; set sslQuorum=true there, or portUnification=true here",
            )),
            None => Err(io::Error::other("TLS handshake failed: timed out")),
        }
    }

    /// Refuses a calling member that this one would refuse to dial at any of its `hosts`. It could
    /// win every election, although no member can follow it.
    pub(crate) fn check_caller<'h>(
        &self,
        transport: &Transport,
        hosts: impl Iterator<Item = &'h str>,
    ) -> io::Result<()> {
        // Outside FIPS mode, the check needs lookups. A store for one side has another certificate.
        let settings = self.dialing().map(|endpoint| endpoint.context.settings());
        let settings = settings
            .filter(|it| it.checks_server_name() && it.fips_mode && it.client_key_store.is_none());
        let info = transport.tls().and_then(TlsStream::peer_certificate);
        let Some((settings, info)) = settings.zip(info.filter(|it| it.allows_server)) else {
            return Ok(());
        };

        let results = hosts.map(|host| NameCheck::of_server(settings, host, None).verify(&info));
        results.reduce(Result::or).unwrap_or(Ok(())).map_err(|cause| {
            io::Error::other(format!("certificate {:?} refused: {cause}", info.subject))
        })
    }

    /// True if this member accepts a connection that has TLS, or one that has none.
    pub(crate) fn accepts(&self, has_tls: bool) -> bool {
        self.endpoint.is_some() == has_tls || self.accepts_plaintext
    }

    /// The stores with which this member dials the others, unless it does that in plaintext.
    pub(crate) fn dialing(&self) -> Option<&Arc<TlsEndpoint>> {
        self.endpoint.as_ref().filter(|_| self.dials_tls)
    }

    /// Runs the handshake, if any, on a connection to `host`.
    pub(crate) async fn connect(&self, socket: TcpStream, host: &str) -> io::Result<Transport> {
        let Some(endpoint) = self.dialing() else { return Ok(Transport::Plain(socket)) };
        let address = socket.peer_addr()?.ip();
        let connection = endpoint.context.connect(host, address).map_err(io::Error::other)?;
        finish(endpoint.handshake(socket, connection.into())).await.map(Transport::Tls)
    }
}

/// An error has the kind `InvalidData` if either side has refused the handshake.
async fn finish(
    handshake: impl Future<Output = io::Result<Box<TlsStream>>>,
) -> io::Result<Box<TlsStream>> {
    let result = timeout(HANDSHAKE_TIMEOUT, handshake).await;
    let result = result.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
    result.map_err(|error| {
        let is_refusal = protocol_error(&error).is_some();
        let kind = if is_refusal { ErrorKind::InvalidData } else { ErrorKind::Other };
        io::Error::new(kind, format!("TLS handshake failed: {}", describe_failure(&error)))
    })
}
