//! Session ids and the connect request.

use base::{Now, SessionId, Zxid};

/// A decoded connect request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handshake {
    /// The highest zxid that the client has seen.
    pub last_zxid_seen: Zxid,
    /// The requested session timeout, in milliseconds.
    pub timeout_ms: i32,
    /// The session to resume; 0 for a new one.
    pub session: SessionId,
    /// True if the session password is correct. It is checked before anything else: session ids are
    /// public, so knowing one must not be enough to close its connection (C-002).
    pub password_matches: bool,
    /// Whether the client accepts a read-only server; `None` for old clients, which omit the field.
    pub read_only: Option<bool>,
}

/// Generates session ids: the server id in the top byte, then the start time, then a counter.
pub(crate) struct SessionIds(i64);

impl SessionIds {
    /// Seeds the ids from the wall clock. Java uses the time since boot, so after a reboot it can
    /// reuse the ids of sessions that are still in the tree (C-003).
    pub(crate) fn new(server_id: u8, now: Now) -> SessionIds {
        let time = ((now.wall_ms << 24).cast_unsigned() >> 8).cast_signed();
        let first = time | (i64::from(server_id) << 56);
        SessionIds(if first == i64::MIN { first + 1 } else { first })
    }

    pub(crate) fn next(&mut self) -> SessionId {
        let id = SessionId(self.0);
        self.0 = self.0.wrapping_add(1);
        id
    }
}
