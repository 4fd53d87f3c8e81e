//! A small HTTP/1.1 server on hyper, for the admin server, the Prometheus endpoint and the console.
//! The caller accepts connections, and passes each to a [`Service`].
//!
//! # Invariants
//! - Headers, request bodies and unsent responses are bounded.
//! - Every wait for a client ends after the service's idle timeout.
//!
//! # Modules
//! - `connection`: serves the requests of one connection, which `stream` adapts to hyper.
//! - `request`, `body`: a request as a handler sees it, and the body of a response.
//! - `host`: the check of the `Host` header that stops DNS rebinding.

mod body;
mod connection;
mod host;
mod request;
mod stream;

pub use hyper::{Method, StatusCode, Version, header};

pub use self::body::Body;
pub use self::connection::Service;
pub use self::host::{is_host_name, is_known_host, without_port};
pub use self::request::{BodyError, Request};
pub use self::stream::Connection;

/// A response with a [`Body`].
pub type Response = hyper::Response<Body>;

/// The application behind a port.
pub trait Handler: 'static {
    /// Answers a GET, HEAD or POST request.
    fn handle(&self, request: Request) -> impl Future<Output = Response>;
}

/// Builds a response.
pub fn respond(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let content_type = header::HeaderValue::from_static(content_type);
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}

/// Builds a response with one line of text.
pub fn respond_text(status: StatusCode, line: &str) -> Response {
    respond(status, "text/plain; charset=utf-8", format!("{line}\n").into_bytes().into())
}
