//! Serves the requests of one established connection.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hyper::body::Incoming;
use hyper::header::{ALLOW, HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use rustix::net::Shutdown;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::stream::{Stream, Timer};
use super::{Handler, Method, Request, Response, StatusCode, respond_text};
use crate::net::send_buffer::Socket;
use crate::net::transport::Transport;

/// The limit on the request line and headers together (C-106).
const HEAD_BYTES_MAX: usize = 16 << 10;

/// The limit on each of a connection's two buffers.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// How long input is discarded after the last response. Closing a socket with unread input resets
/// the connection, and the client could lose that response.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// What the connections of one port share.
pub(super) struct Service<H> {
    pub(super) handler: H,
    pub(super) idle_timeout: Duration,
    /// A permit for each byte of large responses that may wait for their clients.
    pub(super) budget: Arc<Semaphore>,
}

impl<H: Handler> Service<H> {
    pub(super) async fn serve(&self, transport: Transport, peer: SocketAddr) {
        let service = service_fn(|request| {
            let response = self.answer(request, &transport, peer);
            async { Ok::<_, Infallible>(response.await) }
        });
        let served = Builder::new()
            .timer(Timer)
            .header_read_timeout(self.idle_timeout)
            .max_header_size(HEAD_BYTES_MAX)
            .max_buf_size(BUFFER_BYTES_MAX)
            .half_close(true)
            .serve_connection(Stream::new(&transport, self.idle_timeout), service)
            .await;
        if let Err(error) = served {
            tracing::debug!(%peer, %error, "HTTP connection closed");
        }
        transport.shutdown(Shutdown::Write);
        let discard = async {
            while transport.read_more(&mut BytesMut::new()).await.is_ok() {
                tokio::task::yield_now().await;
            }
        };
        // The socket closes either way.
        let _ = timeout(LINGER_TIMEOUT, discard).await;
    }

    async fn answer(
        &self,
        request: hyper::Request<Incoming>,
        transport: &Transport,
        peer: SocketAddr,
    ) -> Response {
        let (head, body) = request.into_parts();
        let subject = transport.tls().and_then(|stream| stream.peer_subject());
        let idle_timeout = self.idle_timeout;
        let mut response = match head.method {
            Method::GET | Method::HEAD | Method::POST => {
                let request =
                    Request { head, peer, subject, body, received_bytes: 0, idle_timeout };
                self.handler.handle(request).await
            }
            Method::TRACE => respond_text(StatusCode::FORBIDDEN, "TRACE is not allowed"),
            _ => {
                let mut response = respond_text(StatusCode::METHOD_NOT_ALLOWED, "use GET or POST");
                response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD, POST"));
                response
            }
        };
        if !response.body_mut().reserve(&self.budget) {
            let text = "too many large responses are waiting for their clients; try again";
            response = respond_text(StatusCode::SERVICE_UNAVAILABLE, text);
        }
        if transport.tls().is_some() {
            let policy = HeaderValue::from_static("max-age=86400; includeSubDomains");
            response.headers_mut().insert(STRICT_TRANSPORT_SECURITY, policy);
        }
        response
    }
}
