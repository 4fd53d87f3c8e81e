//! The error type of all benchmark commands.

use std::io;
use std::time::Duration;

/// The reason why a run failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BenchError {
    /// A load parameter is zero or out of range.
    #[error("{0}")]
    InvalidLoad(&'static str),
    /// A subtree's root has no description, so a fill did not create it.
    #[error("{0} was not created by `rookeeper bench fill`")]
    NotFilled(String),
    /// A socket or a file failed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The server closed a connection.
    #[error("server closed the connection with {outstanding} requests outstanding")]
    Closed {
        /// Requests of that connection without a reply.
        outstanding: usize,
    },
    /// The server refused the session by returning a session timeout of zero.
    #[error("server refused the session")]
    Refused,
    /// The server rejected the credentials.
    #[error("server rejected the credentials")]
    AuthFailed,
    /// TLS or SASL failed, for this cause.
    #[error("{0}")]
    Security(String),
    /// No reply arrived on any connection within the target's timeout.
    #[error("no reply for {0:?} with requests outstanding")]
    Timeout(Duration),
    /// A connection's replies did not arrive in request order.
    #[error("reply has xid {found}, expected {expected}")]
    OutOfOrder {
        /// Xid of the oldest outstanding request.
        expected: i32,
        /// Xid of the reply.
        found: i32,
    },
    /// A reply arrived while no request was outstanding.
    #[error("reply with xid {found} matches no request")]
    UnexpectedReply {
        /// Xid of the reply.
        found: i32,
    },
    /// The server does not know an operation of the workload.
    #[error("an operation of this workload needs ZooKeeper 3.6 or later")]
    UnknownOperation,
    /// A zxid was lower than one seen before on the same connection.
    #[error("zxid went backwards from {before:#x} to {after:#x}")]
    ZxidDecreased {
        /// Highest zxid seen on the connection.
        before: i64,
        /// Zxid of the reply.
        after: i64,
    },
    /// The server replied with an error code.
    #[error("{operation} failed with error {code}")]
    Code {
        /// The request's name.
        operation: &'static str,
        /// ZooKeeper's error code.
        code: i32,
    },
    /// A value did not have the length that was written.
    #[error("value has {found} bytes, expected {expected}")]
    ValueLength {
        /// Bytes written by this run.
        expected: usize,
        /// Bytes of the reply.
        found: usize,
    },
    /// A read returned a value that was never written to that znode.
    #[error("value of key {key} {fault}")]
    Value {
        /// The key that was read.
        key: u64,
        /// Which check the value failed.
        fault: &'static str,
    },
    /// A reply is well formed, but does not match its request.
    #[error("{operation} returned an invalid reply: {what}")]
    WrongReply {
        /// The request's name.
        operation: &'static str,
        /// What is wrong with the reply.
        what: &'static str,
    },
    /// A reply ends early, is too long or has an impossible length.
    #[error("malformed {0}")]
    Malformed(&'static str),
    /// The caller has set [`Target::interrupted`](crate::Target::interrupted).
    #[error("interrupted")]
    Interrupted,
    /// A run failed after creating znodes, which remain on the server.
    #[error("{cause} ({path} is left behind)")]
    Abandoned {
        /// The subtree of the run.
        path: String,
        /// The underlying error.
        cause: Box<BenchError>,
    },
}
