//! A small HTTP/1.1 server on hyper, for the admin server and the Prometheus endpoint.
//!
//! # Invariants
//! - Connections, headers, request bodies and unsent responses are bounded.
//! - Every wait for a client ends after the port's idle timeout.
//! - Nothing here runs on a thread that serves ZooKeeper clients.

mod body;
mod connection;
mod port;
mod request;
mod stream;

pub(crate) use hyper::{Method, StatusCode};

pub(crate) use self::body::Body;
pub(crate) use self::port::{Port, PortTls};
pub(crate) use self::request::{BodyError, Request};

pub(crate) type Response = hyper::Response<Body>;

/// The application behind a port.
pub(crate) trait Handler: 'static {
    async fn handle(&self, request: Request) -> Response;
}

/// Builds a response.
pub(crate) fn respond(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let content_type = hyper::header::HeaderValue::from_static(content_type);
    response.headers_mut().insert(hyper::header::CONTENT_TYPE, content_type);
    response
}

/// Builds a response with one line of text.
pub(crate) fn respond_text(status: StatusCode, line: &str) -> Response {
    respond(status, "text/plain; charset=utf-8", format!("{line}\n").into_bytes().into())
}
