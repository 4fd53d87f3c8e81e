//! The interfaces through which the core writes to connections and reports events to the shell.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};
use tree::{AclList, Change, ConnId, Outcome, SessionTracker, Tree};
use wire::admin::AdminRequest;
use wire::{ErrorCode, EventType, Id, LogEntry, OpCode, ReconfigRequest, TxnHeader, WriteRequest};
use zab::MemberAddress;

use super::keeper::KeeperOffer;
use super::reply_tail::ReplyTail;
use super::slow::SlowRequest;
use crate::replica::Replica;
use crate::visibility::Visibility;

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

/// A write of one of this server's clients, for the audit log.
pub struct ClientWrite<'a> {
    /// The client's session.
    pub session: SessionId,
    /// The identities of its connection.
    pub identities: &'a Arc<[Id<'static>]>,
    /// The request's xid.
    pub xid: i32,
    /// The operation.
    pub op: OpCode,
    /// The request; `None` if it cannot be decoded.
    pub request: Option<&'a WriteRequest<'a>>,
}

/// A client's request to close another session.
pub struct ForcedClose<'a> {
    /// The session of the client that asks.
    pub session: SessionId,
    /// The identities of its connection.
    pub identities: &'a Arc<[Id<'static>]>,
    /// The session to close.
    pub target: SessionId,
    /// True if that session is local, so that it ends at once and without a transaction.
    pub is_local: bool,
    /// Whether the request was accepted.
    pub result: Result<(), ErrorCode>,
}

/// A query of a client that may list sessions.
#[derive(Clone, Copy)]
pub struct Query<'a> {
    /// The request.
    pub request: &'a AdminRequest,
    /// The session of the client that asks.
    pub session: SessionId,
    /// The identities of its connection.
    pub identities: &'a Arc<[Id<'static>]>,
    /// What it may see of paths.
    pub visibility: Visibility<'a>,
}

/// A watch event that is dropped, because its client may not read the znode.
#[derive(Clone, Copy)]
pub struct WithheldEvent<'a> {
    /// The type of the event.
    pub event: EventType,
    /// Its path.
    pub path: &'a str,
    /// The ACL of that znode.
    pub acl: &'a AclList,
}

/// A `reconfig` request that the primary rejects.
#[derive(Clone, Copy)]
pub struct RejectedReconfig<'a> {
    /// The client's session.
    pub session: SessionId,
    /// The identities of its connection.
    pub identities: &'a [Id<'static>],
    /// The request.
    pub request: &'a ReconfigRequest<'a>,
    /// The cause, of which the client learns only an error code.
    pub reason: &'static str,
}

/// The outboxes of the client connections.
pub trait Sink: Monitor {
    /// Appends to the connection's outbox. Does nothing if the connection is closed.
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>));

    /// Appends replies to reads, and returns true. If the outbox is at its share, it does that only
    /// if `is_forced`, and the replies then count toward the limits of slow clients.
    fn append_reads(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<ReplyTail>,
    ) -> bool;

    /// Has the connection's outbox sent, whose output was withheld.
    fn flush(&mut self, conn: ConnId);

    /// Closes the connection after its outbox has been sent.
    fn close(&mut self, conn: ConnId);

    /// Called when the handshake is complete. The connection's task must be woken.
    fn on_established(&mut self, conn: ConnId);

    /// Called when the core has handled a connection's last input. Its outbox can be freed.
    fn on_disconnected(&mut self, conn: ConnId);
}

/// The hooks for logs, metrics and the audit log. Clients are served the same without them.
pub trait Monitor {
    /// Called before fast failover closes a connection that it cannot keep.
    fn on_abandoned(&mut self, _conn: ConnId, _reason: &'static str) {}

    /// Called when a lagging member begins to serve beyond its lease.
    fn on_lease_fallback(&mut self) {}

    /// Called when the Keeper extensions that new connections get have changed.
    fn on_keeper_offer(&mut self, _offer: KeeperOffer) {}

    /// Called when the server has closed all connections. It may never see the outcome of their
    /// writes.
    fn on_all_closed(&mut self) {}

    /// Called with the fate of a request that has waited this long for the core.
    fn on_admission(&mut self, _admission: Admission, _waited_ms: i64) {}

    /// Called when this server expires a session, before it is closed.
    fn on_session_expired(&mut self, _session: SessionId, _timeout_ms: i32) {}

    /// Called before a client is refused because it has seen a zxid after this server's own.
    fn on_newer_zxid(&mut self, _conn: ConnId, _session: SessionId, _seen: Zxid, _own: Zxid) {}

    /// Called when a `reconfig` request of `session` invites a server that is not a member.
    fn on_invited(&mut self, _session: SessionId, _server: ServerId, _address: &MemberAddress) {}

    /// Called when this server rejects a `reconfig` request.
    fn on_reconfig_rejected(&mut self, _rejected: &RejectedReconfig<'_>) {}

    /// Called for each request to close another session, also if it is refused.
    fn on_forced_close(&mut self, _conn: ConnId, _close: &ForcedClose<'_>) {}

    /// Called before the connection `target` is closed at the request of the connection `by`.
    fn on_forced_disconnect(&mut self, _by: ConnId, _target: ConnId) {}

    /// Returns the body of the reply to an authorized query, in bounded time. `local` has the
    /// sessions that the tree lacks.
    ///
    /// # Errors
    /// Returns the error code of the reply.
    fn answer_query(
        &mut self,
        _query: Query<'_>,
        _replica: &Replica,
        _local: &SessionTracker,
    ) -> Result<Vec<u8>, ErrorCode> {
        Err(ErrorCode::Unimplemented)
    }

    /// Called after a reply has been appended.
    fn on_completed(&mut self, _conn: ConnId, _answered: Completion) {}

    /// Called for a multi that has failed with this code. The header of its reply has no error.
    fn on_multi_failed(&mut self, _conn: ConnId, _code: i32) {}

    /// Called for an answered request that may have been slow.
    fn on_slow_request(&mut self, _conn: ConnId, _request: &SlowRequest<'_>) {}

    /// Called after a read, with the bytes of data or child names that it returned. The request
    /// body starts with the node's path.
    fn on_read(&mut self, _body: &[u8], _bytes: usize) {}

    /// Called before a committed transaction is applied.
    fn on_commit(&mut self, _header: &TxnHeader) {}

    /// Called after a commit batch that has created or deleted TTL nodes.
    fn on_ttl_changes(&mut self, _changes: tree::TtlChanges) {}

    /// Called before a write is prepared or forwarded to the leader.
    fn on_write_started(&mut self, _write: &ClientWrite<'_>) {}

    /// Called when a write is rejected without a transaction.
    fn on_write_rejected(&mut self, _write: &ClientWrite<'_>) {}

    /// Called with the tree before a transaction.
    fn on_applying(&mut self, _entry: &LogEntry<'_>, _tree: &Tree) {}

    /// Called with the result of a transaction.
    fn on_applied(&mut self, _header: &TxnHeader, _outcome: &Outcome<'_>) {}

    /// Called for each change to a node.
    fn on_change(&mut self, _change: &Change<'_>) {}

    /// After this transaction, the tree's digest differs from the leader's. `is_first` is false if
    /// it differed after the previous transaction too.
    fn on_digest_mismatch(&mut self, _zxid: Zxid, _is_first: bool) {}

    /// Called with the number of watches that one event has triggered.
    fn on_watches_fired(&mut self, _event: EventType, _watches: usize) {}

    /// Called in place of appending an event. A one-shot watch is used up all the same.
    fn on_event_withheld(&mut self, _conn: ConnId, _withheld: WithheldEvent<'_>) {}

    /// Called when a write to this path is rejected by a hard quota.
    fn on_quota_exceeded(&mut self, _path: &str) {}
}

/// What has happened to a request on its way into the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The request throttle lets it pass.
    Admitted,
    /// It passes, although its client may no longer be waiting.
    AdmittedStale,
    /// It waits for the request throttle until others complete.
    Waiting,
    /// It is dropped with its connection, so that later requests cannot run without it.
    Dropped,
    /// It has waited too long, and gets ZooKeeper's throttling error.
    TooLate,
    /// It has been admitted, and fails after all because memory is low.
    LacksMemory,
}
