//! The interface through which the core writes to connections and reports events to the shell.

use alloc::vec::Vec;

use base::{SessionId, Zxid};
use tree::{Change, ConnId};
use wire::{EventType, OpCode, TxnHeader};

/// A completed request, for statistics and the connection's accounting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Completion {
    /// The request's xid.
    pub xid: i32,
    /// The operation.
    pub op: OpCode,
    /// The zxid in the reply header.
    pub zxid: Zxid,
    /// The error code of a write or a rejected request; otherwise 0.
    pub err: i32,
    /// Length of the request's body in bytes.
    pub bytes: usize,
    /// When the request was received, on the monotonic clock, in milliseconds.
    pub received_ms: i64,
}

/// The core's view of the client connections. The shell lends it for the duration of one call.
pub trait Sink {
    /// Appends to the connection's outbox. Does nothing if the connection is closed.
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>));

    /// Called when the handshake is complete and the connection serves `session`.
    fn on_established(&mut self, conn: ConnId, session: SessionId, timeout_ms: i32);

    /// Called when this server expires a session, before it is closed.
    fn on_session_expired(&mut self, _session: SessionId, _timeout_ms: i32) {}

    /// Called after a reply has been appended.
    fn on_completed(&mut self, conn: ConnId, answered: Completion);

    /// Called after a read, with the bytes of data or child names that it returned. The request
    /// body starts with the node's path.
    fn on_read(&mut self, _body: &[u8], _bytes: usize) {}

    /// Called before a committed transaction is applied.
    fn on_commit(&mut self, _header: &TxnHeader) {}

    /// Called for each change to a node.
    fn on_change(&mut self, _change: &Change<'_>) {}

    /// After this transaction, the tree's digest differs from the leader's. `is_first` is false if
    /// it differed after the previous transaction too.
    fn on_digest_mismatch(&mut self, _zxid: Zxid, _is_first: bool) {}

    /// Called with the number of watches that one event has triggered.
    fn on_watches_fired(&mut self, _event: EventType, _watches: usize) {}

    /// Called when a write to this path is rejected by a hard quota.
    fn on_quota_exceeded(&mut self, _path: &str) {}

    /// True during and shortly after backpressure. Pings may be unread, so sessions must not
    /// expire.
    fn expiry_suspended(&self) -> bool {
        false
    }

    /// Closes the connection after its outbox has been sent.
    fn close(&mut self, conn: ConnId);

    /// When the connection last received data from its client, on the monotonic clock, in
    /// milliseconds.
    fn last_seen_ms(&self, conn: ConnId) -> Option<i64>;
}
