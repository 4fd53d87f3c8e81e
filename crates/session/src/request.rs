//! Requests and their outcomes.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use base::Zxid;
use wire::{OpCode, WatchedKind};

use crate::watches::Watch;

/// A caller-chosen request id. The session returns it with the outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// An encoded request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The operation.
    pub op: OpCode,
    /// The wire encoding that follows the header.
    pub body: Vec<u8>,
    /// The effect on server-side watches if the request succeeds.
    pub watching: Watching,
}

/// The effect of a request on server-side watches.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Watching {
    /// No effect.
    #[default]
    Unchanged,
    /// Sets a watch.
    Adds(Watch),
    /// Removes the watches of this kind from a path.
    Removes(String, WatchedKind),
}

/// A server's reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The zxid of the state that the reply reflects.
    pub zxid: Zxid,
    /// 0 on success. Otherwise an error code, and the request changed nothing.
    pub err: i32,
    /// The bytes after the header.
    pub body: Vec<u8>,
}

/// A reply that was dropped because it exceeded the size limit.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OversizedReply {
    /// The znode that was read, if the request named exactly one.
    pub path: Option<String>,
    /// The size of the reply.
    pub bytes: u32,
    /// The limit that it exceeded.
    pub bytes_max: u32,
}

impl fmt::Display for OversizedReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the reply")?;
        if let Some(path) = &self.path {
            write!(f, " for {path}")?;
        }
        write!(f, " has {} bytes, and the limit is {} bytes", self.bytes, self.bytes_max)
    }
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The server replied.
    Answered(Reply),
    /// The request was sent, but no reply arrived. It may have been applied, or may still be.
    ConnectionLost,
    /// The reply exceeded the size limit, so it is unknown whether the request succeeded.
    TooLong,
    /// No server was available within [`Settings::connect_timeout_ms`](crate::Settings). The
    /// request was not sent.
    Unreachable,
    /// The session ended before the request was sent.
    SessionOver,
}
