//! Why a connection failed.

use std::io;

/// The step at which a connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConnectCause {
    /// The server is unreachable, or closed the connection, as it does without a quorum.
    Network,
    /// A connection with TLS or SASL timed out before it was ready, or ended in the TLS handshake.
    Handshake,
    /// One side rejected the other's certificate, protocols or TLS messages.
    Tls,
    /// The server or the KDC refused the SASL credentials, or the KDC did not answer.
    Sasl,
}

/// A failed connection, from [`Client::last_connect_failure`](crate::Client::last_connect_failure).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct ConnectFailure {
    /// The step that failed.
    pub cause: ConnectCause,
    /// The server and the reason.
    pub message: String,
}

impl ConnectFailure {
    pub(crate) fn new(cause: ConnectCause, message: impl Into<String>) -> ConnectFailure {
        ConnectFailure { cause, message: message.into() }
    }

    /// A TLS stream passes its failures inside an `io::Error`.
    pub(crate) fn from_io(error: io::Error) -> ConnectFailure {
        error.downcast().unwrap_or_else(|error| Self::new(ConnectCause::Network, error.to_string()))
    }
}
