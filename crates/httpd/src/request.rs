//! A request as a handler sees it: its head, its sender, and a body that is read on demand.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Incoming};
use hyper::http::request::Parts;
use tokio::time::timeout;

use super::StatusCode;

/// A request whose body has not been read yet.
pub struct Request {
    /// The method, URI and headers.
    pub head: Parts,
    /// The client's address.
    pub peer: SocketAddr,
    /// The subject of the client's verified certificate.
    pub subject: Option<String>,
    pub(crate) body: Incoming,
    pub(crate) received_bytes: u64,
    pub(crate) idle_timeout: Duration,
}

/// Why a request's body was not read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The body is longer than this limit.
    #[error("the request body exceeds the limit of {0} bytes")]
    TooLarge(u64),
    /// The client sent nothing for the idle timeout.
    #[error("timed out reading the request body")]
    TimedOut,
    /// The connection ended early, or the encoding is invalid.
    #[error("the request body is incomplete or malformed")]
    Broken,
}

impl BodyError {
    /// The status of the response that reports this error.
    pub fn status(&self) -> StatusCode {
        match self {
            BodyError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            BodyError::TimedOut => StatusCode::REQUEST_TIMEOUT,
            BodyError::Broken => StatusCode::BAD_REQUEST,
        }
    }
}

impl Request {
    /// The decoded values of a query parameter.
    pub fn query(&self, name: &str) -> impl Iterator<Item = String> {
        query_values(self.head.uri.query().unwrap_or_default(), name)
    }

    /// Returns the next part of a body of at most `bytes_max` bytes. The first call answers
    /// `Expect: 100-continue`, unless the declared length is too large.
    pub async fn next_chunk(&mut self, bytes_max: u64) -> Result<Option<Bytes>, BodyError> {
        if self.received_bytes.saturating_add(self.body.size_hint().lower()) > bytes_max {
            return Err(BodyError::TooLarge(bytes_max));
        }

        let frame = poll_fn(|cx| Pin::new(&mut self.body).poll_frame(cx));
        let frame = timeout(self.idle_timeout, frame).await.map_err(|_| BodyError::TimedOut)?;
        // A frame without data holds the trailers, which end the body.
        let frame = frame.transpose().map_err(|_| BodyError::Broken)?;
        let Some(chunk) = frame.and_then(|frame| frame.into_data().ok()) else { return Ok(None) };

        self.received_bytes += chunk.len() as u64;
        if self.received_bytes > bytes_max {
            return Err(BodyError::TooLarge(bytes_max));
        }
        Ok(Some(chunk))
    }

    /// Reads a small body into memory. The idle timeout applies to the whole of it.
    pub async fn read_body(&mut self, bytes_max: u64) -> Result<Vec<u8>, BodyError> {
        let idle_timeout = self.idle_timeout;
        let read = async {
            let mut body = Vec::new();
            while let Some(chunk) = self.next_chunk(bytes_max).await? {
                body.extend_from_slice(&chunk);
            }
            Ok(body)
        };
        timeout(idle_timeout, read).await.unwrap_or(Err(BodyError::TimedOut))
    }
}

/// Decodes `+` and `%XX`. A malformed escape stays as it is.
fn query_values(query: &str, name: &str) -> impl Iterator<Item = String> {
    let pairs = form_urlencoded::parse(query.as_bytes());
    pairs.filter(move |(key, _)| key == name).map(|(_, value)| value.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_escapes_and_keeps_malformed_ones() {
        let values = query_values("a=name%5b%5D+%C3%A9&b=1&%61=%zz%4%&a", "a");
        assert_eq!(values.collect::<Vec<_>>(), ["name[] é", "%zz%4%", ""]);
    }
}
