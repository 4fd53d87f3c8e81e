//! The requests of a connection that have no answer yet.

use alloc::collections::VecDeque;

use bytes::Bytes;
use tree::ConnId;
use wire::{ErrorCode, OpCode};

/// What of a request its answer needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestMeta {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    /// Length of its body in bytes.
    pub(crate) bytes: usize,
    pub(crate) received_ms: i64,
}

/// A request, and whose it is.
pub(crate) struct ClientRequest {
    pub(crate) conn: ConnId,
    pub(crate) meta: RequestMeta,
    pub(crate) body: Bytes,
}

/// A request that waits for its turn among those of its connection.
pub(crate) enum PendingRequest {
    /// A transaction under way; its commit ends the wait.
    Write(RequestMeta),
    /// The same, and a leader elsewhere makes the transaction.
    Forwarded(RequestMeta),
    /// A sync that the leader has not answered.
    Sync(RequestMeta, Bytes),
    /// A read behind them.
    Read(RequestMeta, Bytes),
    /// A request that is not carried out; it leaves no transaction (C-011).
    Rejected(RequestMeta, ErrorCode),
    /// The end of a session that only this server knows of.
    CloseLocalSession(RequestMeta),
}

impl PendingRequest {
    fn held_bytes(&self) -> usize {
        match self {
            PendingRequest::Read(_, body) | PendingRequest::Sync(_, body) => body.len(),
            PendingRequest::Forwarded(meta) => meta.bytes,
            PendingRequest::Write(_)
            | PendingRequest::Rejected(..)
            | PendingRequest::CloseLocalSession(_) => 0,
        }
    }
}

/// The size of all lanes together: what the brain has been asked and has not answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct QueueTotals {
    pub(crate) requests: usize,
    /// What those among them hold that are no transactions yet.
    pub(crate) bytes: usize,
}

/// Unanswered requests of one connection, in the order in which they came. The first is always one that
/// others decide on: what stands behind it is answered as soon as it is.
#[derive(Default)]
pub(crate) struct RequestQueue(VecDeque<PendingRequest>);

impl RequestQueue {
    pub(crate) fn push(&mut self, queued: PendingRequest, totals: &mut QueueTotals) {
        totals.requests += 1;
        totals.bytes += queued.held_bytes();
        self.0.push_back(queued);
    }

    pub(crate) fn pop(&mut self, totals: &mut QueueTotals) -> Option<PendingRequest> {
        let queued = self.0.pop_front()?;
        totals.requests -= 1;
        totals.bytes -= queued.held_bytes();
        Some(queued)
    }

    /// The next that is answered from this server's own state, if it is its turn.
    pub(crate) fn pop_ready(&mut self, totals: &mut QueueTotals) -> Option<PendingRequest> {
        if self.has_ready() { self.pop(totals) } else { None }
    }

    pub(crate) fn has_ready(&self) -> bool {
        self.ready_reads().next().is_some()
    }

    /// The write whose turn it is.
    pub(crate) fn next_write(&self) -> Option<&RequestMeta> {
        match self.0.front()? {
            PendingRequest::Write(meta) | PendingRequest::Forwarded(meta) => Some(meta),
            PendingRequest::Sync(..)
            | PendingRequest::Read(..)
            | PendingRequest::Rejected(..)
            | PendingRequest::CloseLocalSession(_) => None,
        }
    }

    /// The oldest sync is answered: from now on it is a read like any other.
    pub(crate) fn complete_oldest_sync(&mut self) {
        let is_sync = |queued: &&mut PendingRequest| matches!(queued, PendingRequest::Sync(..));
        if let Some(queued) = self.0.iter_mut().find(is_sync)
            && let PendingRequest::Sync(meta, body) = queued
        {
            *queued = PendingRequest::Read(*meta, body.clone());
        }
    }

    /// The bodies of the reads that are answered next.
    pub(crate) fn ready_reads(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map_while(|queued| match queued {
            PendingRequest::Write(_) | PendingRequest::Forwarded(_) | PendingRequest::Sync(..) => {
                None
            }
            PendingRequest::Read(_, body) => Some(&body[..]),
            PendingRequest::Rejected(..) | PendingRequest::CloseLocalSession(_) => Some(&[][..]),
        })
    }

    /// The connection has ended: nobody waits any more.
    pub(crate) fn clear(&mut self, totals: &mut QueueTotals) {
        while self.pop(totals).is_some() {}
    }
}
