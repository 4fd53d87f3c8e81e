//! The steps of a run, which contain everything needed to replay or minimize it.

use std::fmt;

use base::Zxid;
use wire::{Limits, OpCode, ReadRequest, ReplyHeader, WriteRequest};

/// One client action. It completes on both servers before the next step starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Pipelined requests on one connection.
    Requests {
        /// The connection's index.
        slot: usize,
        /// The requests, in order.
        requests: Vec<Request>,
    },
    /// A handshake.
    Connect {
        /// The connection's index.
        slot: usize,
        /// The kind of handshake.
        how: Handshake,
    },
    /// The client disconnects without closing its session.
    Disconnect {
        /// The connection's index.
        slot: usize,
    },
    /// Bytes that are not a valid request. The server must disconnect.
    Garbage {
        /// The connection's index.
        slot: usize,
        /// The bytes to send.
        bytes: Vec<u8>,
    },
}

/// A kind of connect request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Handshake {
    /// Opens a new session.
    New {
        /// The requested timeout, in milliseconds.
        timeout_ms: i32,
        /// The trailing read-only flag, which old clients omit.
        read_only: Option<bool>,
        /// Whether the password is null instead of zeros.
        null_password: bool,
    },
    /// Resumes the slot's session after its connection was closed.
    Reconnect {
        /// The requested timeout, in milliseconds.
        timeout_ms: i32,
    },
    /// Resumes the slot's session while its old connection is still open.
    TakeOver,
    /// Resumes the slot's session with a wrong password. The old connection is closed first,
    /// because Apache ZooKeeper would close it before checking the password.
    WrongPassword,
    /// Resumes a session that never existed. With this variant and the following ones, the slot
    /// keeps its connection.
    UnknownSession,
    /// Claims a last seen zxid that is ahead of the server.
    SeenZxid(Zxid),
    /// Sends a first frame that is not a connect request.
    Malformed(Vec<u8>),
}

/// A raw request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The request's xid, which may be a reserved value.
    pub xid: i32,
    /// An [`OpCode`] or an invalid value.
    pub op: i32,
    /// The bytes after the header.
    pub body: Vec<u8>,
}

impl Request {
    /// Returns the xid that the reply carries.
    #[must_use]
    pub fn reply_xid(&self) -> i32 {
        if self.op == OpCode::Ping.code() { ReplyHeader::PING_XID } else { self.xid }
    }

    /// Returns the operation, if clients may send it.
    #[must_use]
    pub fn known_op(&self) -> Option<OpCode> {
        OpCode::from_code(self.op).filter(|op| op.is_client_request())
    }

    /// Returns true if the server disconnects after replying with `err`.
    #[must_use]
    pub fn ends_connection(&self, err: i32) -> bool {
        match self.known_op() {
            None => true,
            Some(OpCode::CloseSession) => err == 0,
            Some(OpCode::Auth) => err != 0,
            Some(_) => false,
        }
    }
}

impl Step {
    /// Returns the index of the step's connection.
    #[must_use]
    pub fn slot(&self) -> usize {
        match self {
            Step::Requests { slot, .. }
            | Step::Connect { slot, .. }
            | Step::Disconnect { slot }
            | Step::Garbage { slot, .. } => *slot,
        }
    }

    /// Returns the requests that the step sends.
    #[must_use]
    pub fn requests(&self) -> &[Request] {
        match self {
            Step::Requests { requests, .. } => requests,
            _ => &[],
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slot = self.slot();
        match self {
            Step::Requests { requests, .. } => {
                for (n, request) in requests.iter().enumerate() {
                    let newline = if n == 0 { "" } else { "\n" };
                    write!(f, "{newline}#{slot} {request}")?;
                }
                Ok(())
            }
            Step::Connect { how, .. } => write!(f, "#{slot} connects: {how:?}"),
            Step::Disconnect { .. } => write!(f, "#{slot} disconnects"),
            Step::Garbage { bytes, .. } => write!(f, "#{slot} sends {bytes:02x?}"),
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN: usize = 600;
        let mut text = self.decoded();
        if let Some((end, _)) = text.char_indices().nth(SHOWN) {
            text.truncate(end);
            text.push('…');
        }
        write!(f, "{}: {text}", self.xid)
    }
}

impl Request {
    /// Formats the decoded body, or its raw bytes if it cannot be decoded.
    fn decoded(&self) -> String {
        let limits = Limits::default();
        let Some(op) = OpCode::from_code(self.op) else {
            return format!("operation {} {:02x?}", self.op, self.body);
        };
        let words = if op.is_write() {
            WriteRequest::decode(op, &self.body, limits).map(|request| format!("{request:?}"))
        } else {
            ReadRequest::decode(op, &self.body, limits).map(|request| format!("{request:?}"))
        };
        let undecodable = |_| format!("{op:?} {}", self.body.escape_ascii());
        words.map_or_else(undecodable, |words| as_text(&words))
    }
}

/// Rewrites the byte lists in `Debug` output as escaped strings.
fn as_text(words: &str) -> String {
    let mut text = String::new();
    let mut rest = words;
    while let Some((before, list)) = rest.split_once('[') {
        text.push_str(before);
        let end = list.find(']').unwrap_or(list.len());
        let bytes: Option<Vec<u8>> = list[..end].split(", ").map(|n| n.parse().ok()).collect();
        rest = match bytes {
            Some(bytes) => {
                text.push_str(&format!("\"{}\"", bytes.escape_ascii()));
                list.get(end + 1..).unwrap_or_default()
            }
            None => {
                text.push('[');
                list
            }
        };
    }
    text + rest
}
