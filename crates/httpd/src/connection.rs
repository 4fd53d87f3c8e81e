//! Serves the requests of one established connection.

use std::convert::Infallible;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{ALLOW, HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioTimer;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::stream::{Connection, Stream};
use super::{Handler, Method, Request, Response, StatusCode, respond_text};

/// The limit on the request line and headers together (C-106).
const HEAD_BYTES_MAX: usize = 16 << 10;

/// The limit on each of a connection's two buffers.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// How long input is discarded after the last response. Closing a socket with unread input resets
/// the connection, and the client could lose that response.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// A [`Handler`] as a trait object, so that the binary has one copy of hyper's server.
trait BoxedHandler {
    fn handle(&self, request: Request) -> Pin<Box<dyn Future<Output = Response> + '_>>;
}

impl<H: Handler> BoxedHandler for H {
    fn handle(&self, request: Request) -> Pin<Box<dyn Future<Output = Response> + '_>> {
        Box::pin(Handler::handle(self, request))
    }
}

/// What the connections of one port share.
pub struct Service {
    handler: Box<dyn BoxedHandler>,
    idle_timeout: Duration,
    /// A permit for each byte of large responses that may wait for their clients.
    budget: Arc<Semaphore>,
}

impl Service {
    /// A service that closes a connection after `idle_timeout` without progress. The large
    /// responses that wait for their clients may take `unsent_bytes_max` together.
    pub fn new(handler: impl Handler, idle_timeout: Duration, unsent_bytes_max: usize) -> Service {
        let budget = Arc::new(Semaphore::new(unsent_bytes_max));
        Service { handler: Box::new(handler), idle_timeout, budget }
    }

    /// Answers the requests of a connection until it ends.
    pub async fn serve(&self, connection: &dyn Connection, peer: SocketAddr) {
        let service = service_fn(|request| {
            let response = self.answer(request, connection, peer);
            async { Ok::<_, Infallible>(response.await) }
        });
        let served = Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.idle_timeout)
            .max_header_size(HEAD_BYTES_MAX)
            .max_buf_size(BUFFER_BYTES_MAX)
            .half_close(true)
            .serve_connection(Stream::new(connection, self.idle_timeout), service)
            .await;
        if let Err(error) = served {
            tracing::debug!(%peer, %error, "HTTP connection closed");
        }

        connection.close_output();
        let discard = async {
            let mut buffer = vec![0; BUFFER_BYTES_MAX];
            while let Ok(1..) = poll_fn(|cx| connection.poll_read(cx, &mut buffer)).await {
                tokio::task::yield_now().await;
            }
        };
        // The socket closes either way.
        let _ = timeout(LINGER_TIMEOUT, discard).await;
    }

    async fn answer(
        &self,
        request: hyper::Request<Incoming>,
        connection: &dyn Connection,
        peer: SocketAddr,
    ) -> Response {
        let (head, body) = request.into_parts();
        let subject = connection.peer_subject();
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

        if connection.sends_hsts() {
            let policy = HeaderValue::from_static("max-age=86400; includeSubDomains");
            response.headers_mut().insert(STRICT_TRANSPORT_SECURITY, policy);
        }
        response
    }
}
