//! Which extensions a connection may use, and which it has been told of.

use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

use wire::keeper::{Features, is_extended_multi};
use wire::{Limits, OpCode};

/// What a server with `rookeeper.keeperExtensions` offers to a new connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeeperOffer {
    /// Nothing, because the tree has a znode `/keeper`.
    Shadowed,
    /// Only the reads, because no leader can prepare the writes.
    Reads,
    /// The reads and the writes.
    All,
}

/// The extensions of one connection. After the handshake, the core changes them only under the
/// replica's write lock, which orders that with a read of the flags.
#[derive(Debug, Default)]
pub(crate) struct KeeperState {
    has_reads: AtomicBool,
    has_writes: AtomicBool,
    has_seen_flags: AtomicBool,
    /// True if the first request has asked for the flags, as ClickHouse's does (C-217).
    is_clickhouse: AtomicBool,
    has_wide_xids: AtomicBool,
}

impl KeeperState {
    pub(crate) fn accept(&self, offer: KeeperOffer) {
        self.has_reads.store(offer != KeeperOffer::Shadowed, Relaxed);
        self.has_writes.store(offer == KeeperOffer::All, Relaxed);
    }

    /// Follows a new leader. Returns true if the client has seen flags that are now outdated.
    pub(crate) fn update_writes(&self, can_prepare: bool) -> bool {
        let has_writes = can_prepare && self.has_reads();
        let had_writes = self.has_writes.swap(has_writes, Relaxed);
        had_writes != has_writes && self.has_seen_flags.load(Relaxed)
    }

    pub(super) fn has_reads(&self) -> bool {
        self.has_reads.load(Relaxed)
    }

    pub(super) fn has_writes(&self) -> bool {
        self.has_writes.load(Relaxed)
    }

    pub(super) fn is_clickhouse(&self) -> bool {
        self.is_clickhouse.load(Relaxed)
    }

    pub(super) fn set_clickhouse(&self) {
        self.is_clickhouse.store(self.has_reads(), Relaxed);
    }

    pub(super) fn set_wide_xids(&self) {
        self.has_wide_xids.store(true, Relaxed);
    }

    /// The protocol version of the connect response.
    pub(crate) fn protocol_version(&self) -> i32 {
        if self.has_wide_xids.load(Relaxed) { wire::keeper::WIDE_XIDS_VERSION } else { 0 }
    }

    /// Returns the flags, and records that the client relies on them.
    pub(super) fn advertise(&self) -> Features {
        self.has_seen_flags.store(true, Relaxed);
        Features::LISTS
            .with(Features::MULTI_READ, self.is_clickhouse())
            .with(Features::WRITES, self.has_writes())
    }

    /// The operation that this connection means by `code`; `None` if it may not send that.
    #[inline]
    pub(crate) fn resolve(&self, code: i32, body: &[u8], limits: Limits) -> Option<OpCode> {
        let op = OpCode::from_code(code)?;
        if self.has_reads() {
            self.resolve_extended(op, body, limits)
        } else {
            op.is_client_request().then_some(op)
        }
    }

    #[inline(never)]
    fn resolve_extended(&self, op: OpCode, body: &[u8], limits: Limits) -> Option<OpCode> {
        let has_writes = self.has_writes();
        if op == OpCode::Multi && has_writes && is_extended_multi(body, limits) {
            Some(OpCode::KeeperMulti)
        } else if op == OpCode::MultiRead && self.is_clickhouse() {
            Some(OpCode::KeeperMultiRead)
        } else if matches!(op, OpCode::KeeperMulti | OpCode::KeeperMultiRead) {
            // Only the server assigns these opcodes. A client sends those of ZooKeeper.
            None
        } else {
            let is_offered = op.is_keeper() && (has_writes || !op.is_write());
            (op.is_client_request() || is_offered).then_some(op)
        }
    }
}
