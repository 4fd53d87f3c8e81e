//! The connect request.

use base::{SessionId, Zxid};

/// A decoded connect request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handshake {
    /// The highest zxid that the client has seen.
    pub last_zxid_seen: Zxid,
    /// The requested session timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The session to resume; 0 for a new one.
    pub session: SessionId,
    /// The session's password; `None` if it has another length.
    pub password: Option<[u8; wire::PASSWORD_LEN]>,
    /// Whether the client accepts a read-only server; `None` for old clients, which omit the field.
    pub read_only: Option<bool>,
}
