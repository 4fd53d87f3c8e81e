//! The per-connection FIFO queue of unanswered requests.

use alloc::collections::VecDeque;

use bytes::Bytes;
use tree::ConnId;
use wire::{ErrorCode, OpCode};

use super::backpressure::Load;

/// The parts of a request that its reply and the statistics need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestMeta {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    /// Length of the request body in bytes.
    pub(crate) bytes: usize,
    pub(crate) received_ms: i64,
}

/// A request with its connection and body.
pub(crate) struct ClientRequest {
    pub(crate) conn: ConnId,
    pub(crate) meta: RequestMeta,
    pub(crate) body: Bytes,
}

/// A request in a connection's queue.
pub(crate) enum PendingRequest {
    /// A write that this server has prepared. It waits until its transaction is applied.
    Write(RequestMeta),
    /// A write that was forwarded to the leader. It waits until its transaction is applied.
    Forwarded(RequestMeta),
    /// A `sync` that the leader has not answered yet.
    Sync(RequestMeta, Bytes),
    /// A read that waits for the requests before it.
    Read(RequestMeta, Bytes),
    /// A rejected request. It produces no transaction (C-011).
    Rejected(RequestMeta, ErrorCode),
    /// closeSession for a local session.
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

/// The unanswered requests of one connection, in arrival order. The front always waits for a commit
/// or for the leader: other requests are answered as soon as they reach it.
///
/// `totals` sums up all queues. Its bytes are those of requests that are not transactions here.
#[derive(Default)]
pub(crate) struct RequestQueue(VecDeque<PendingRequest>);

impl RequestQueue {
    pub(crate) fn push(&mut self, queued: PendingRequest, totals: &mut Load) {
        totals.requests += 1;
        totals.bytes += queued.held_bytes();
        self.0.push_back(queued);
    }

    pub(crate) fn pop(&mut self, totals: &mut Load) -> Option<PendingRequest> {
        let queued = self.0.pop_front()?;
        totals.requests -= 1;
        totals.bytes -= queued.held_bytes();
        Some(queued)
    }

    /// Removes the front request if it can be answered from local state.
    pub(crate) fn pop_ready(&mut self, totals: &mut Load) -> Option<PendingRequest> {
        if self.has_ready() { self.pop(totals) } else { None }
    }

    pub(crate) fn has_ready(&self) -> bool {
        self.ready_reads().next().is_some()
    }

    /// The front request, if it is a write.
    pub(crate) fn next_write(&self) -> Option<&RequestMeta> {
        match self.0.front()? {
            PendingRequest::Write(meta) | PendingRequest::Forwarded(meta) => Some(meta),
            PendingRequest::Sync(..)
            | PendingRequest::Read(..)
            | PendingRequest::Rejected(..)
            | PendingRequest::CloseLocalSession(_) => None,
        }
    }

    /// Completes the oldest `sync`, which from now on is an ordinary read.
    pub(crate) fn complete_oldest_sync(&mut self) {
        let is_sync = |queued: &&mut PendingRequest| matches!(queued, PendingRequest::Sync(..));
        if let Some(queued) = self.0.iter_mut().find(is_sync)
            && let PendingRequest::Sync(meta, body) = queued
        {
            *queued = PendingRequest::Read(*meta, body.clone());
        }
    }

    /// The bodies of the leading requests that can be answered now; empty for those that are not
    /// reads.
    pub(crate) fn ready_reads(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map_while(|queued| match queued {
            PendingRequest::Write(_) | PendingRequest::Forwarded(_) | PendingRequest::Sync(..) => {
                None
            }
            PendingRequest::Read(_, body) => Some(&body[..]),
            PendingRequest::Rejected(..) | PendingRequest::CloseLocalSession(_) => Some(&[][..]),
        })
    }

    /// Drops all requests, because the connection has closed.
    pub(crate) fn clear(&mut self, totals: &mut Load) {
        while self.pop(totals).is_some() {}
    }
}
