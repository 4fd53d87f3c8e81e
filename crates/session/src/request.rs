use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use base::Zxid;
use wire::{OpCode, WatchedKind};

use crate::watches::Watch;

/// Names a request to whoever made it. The session only hands it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A request, ready to be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// What is asked for.
    pub op: OpCode,
    /// What follows the header, as it goes over the wire.
    pub body: Vec<u8>,
    /// What it does to the watches at the server if it succeeds.
    pub watching: Watching,
}

/// What a request does to the watches at the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Watching {
    /// Nothing.
    #[default]
    Unchanged,
    /// It leaves one.
    Adds(Watch),
    /// It removes those of a node.
    Removes(String, WatchedKind),
}

/// A server's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The state that it speaks of.
    pub zxid: Zxid,
    /// 0, or an error code: the request has then changed nothing.
    pub err: i32,
    /// What follows the header.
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

/// What has become of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The server has answered.
    Answered(Reply),
    /// It was sent, but no answer came: it was carried out, or will be, or never.
    ConnectionLost,
    /// The server has answered, with more than may come at once; what was asked for is done or refused, and nobody knows which.
    TooLong,
    /// No server served the session for as long as requests wait ([`Settings::patience_ms`](crate::Settings)); it was not sent.
    Unreachable,
    /// The session was over before it was sent.
    SessionOver,
}
