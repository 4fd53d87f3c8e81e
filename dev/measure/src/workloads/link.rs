//! A minimal client connection, for workloads that run thousands of sessions on one thread.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::{encoded, reader};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use wire::{
    ConnectRequest, ConnectResponse, Limits, OpCode, ReplyHeader, RequestHeader, begin_frame,
    end_frame,
};

/// The session timeout, which Java's client also allows for connecting to its only server.
pub(super) const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(10);
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Sessions that are opened at a time before the measurement.
pub(super) const OPENING_MAX: usize = 32;
const LIMITS: Limits = Limits { frame_bytes_max: 1024, field_bytes_max: 1024 };

pub(super) fn request(xid: i32, op: OpCode, body: &[u8]) -> Vec<u8> {
    frame(|out| out.extend(encoded(&RequestHeader { xid, op: op.code() }).iter().chain(body)))
}

fn frame(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut out = Vec::new();
    let start = begin_frame(&mut out);
    write(&mut out);
    end_frame(&mut out, start);
    out
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection, with or without TLS.
pub(super) struct Link(Box<dyn Stream>);

impl Link {
    pub(super) async fn new(
        socket: TcpStream,
        tls: Option<&(TlsConnector, ServerName<'static>)>,
    ) -> Result<Self> {
        socket.set_nodelay(true)?;
        // Ports in TIME_WAIT would slow down the kernel's search for free ones.
        socket.set_zero_linger()?;

        Ok(Self(match tls {
            Some((connector, name)) => Box::new(connector.connect(name.clone(), socket).await?),
            None => Box::new(BufReader::with_capacity(256, socket)),
        }))
    }

    /// Opens or resumes a session. Returns `None` if the session has expired.
    pub(super) async fn handshake(
        &mut self,
        request: &ConnectRequest<'_>,
    ) -> Result<Option<ConnectResponse>> {
        self.send(&frame(|out| request.write(out))).await?;
        let response = ConnectResponse::decode(&self.receive().await?, LIMITS)?;
        Ok((response.timeout_ms > 0).then_some(response))
    }

    pub(super) async fn send(&mut self, frames: &[u8]) -> Result<()> {
        self.0.write_all(frames).await?;
        Ok(self.0.flush().await?)
    }

    async fn receive(&mut self) -> Result<Vec<u8>> {
        let length = self.0.read_u32().await?;
        ensure!(length <= LIMITS.frame_bytes_max, "a reply has {length} bytes");
        let mut payload = vec![0; usize::try_from(length)?];
        self.0.read_exact(&mut payload).await?;
        Ok(payload)
    }

    /// Waits for the reply to `xid`. Returns false if it says that the session has expired.
    pub(super) async fn reply(&mut self, xid: i32) -> Result<bool> {
        loop {
            let header: ReplyHeader = reader(&self.receive().await?).read()?;
            if header == ReplyHeader::KEEP_ALIVE {
                continue;
            }
            let is_expired = header.err == wire::ErrorCode::SessionExpired.code();
            let is_expected = header.xid == xid && (header.err == 0 || is_expired);
            ensure!(is_expected, "unexpected reply to request {xid}: {header:?}");
            return Ok(!is_expired);
        }
    }

    /// Keeps the session alive until `event` happens.
    pub(super) async fn ping_until<T>(&mut self, event: impl Future<Output = T>) -> Result<T> {
        let mut event = pin!(event);
        loop {
            if let Ok(output) = timeout(PING_INTERVAL, &mut event).await {
                return Ok(output);
            }
            self.send(&request(ReplyHeader::PING_XID, OpCode::Ping, &[])).await?;
            let reply = self.reply(ReplyHeader::PING_XID).await;
            ensure!(reply.context("an idle client was disconnected")?, "an idle session expired");
        }
    }
}
