//! The per-connection FIFO queue of unanswered requests.

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use bytes::Bytes;
use tree::{ConnId, Tree};
use wire::{ErrorCode, Id, OpCode, TxnHeader, path};

use super::backpressure::Load;

/// The parts of a request that its reply and the statistics need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestMeta {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    /// Length of the request body in bytes.
    pub(crate) bytes: usize,
    /// The share of the bulk window that it holds; 0 for a light request.
    pub(crate) bulk_cost: u16,
    pub(crate) received_ms: i64,
    /// How long it has waited until the core started it.
    pub(crate) queued_ms: u32,
    /// What it takes of its connection's share.
    pub(crate) reserved_bytes: u32,
}

impl RequestMeta {
    /// The xid of a `closeSession` that the server issues for its client.
    pub(crate) const UNREQUESTED_XID: i32 = wire::ReplyHeader::PING_XID;

    /// True if this transaction of the same session is the result of this write.
    pub(crate) fn is_request_of(&self, header: &TxnHeader) -> bool {
        // Sessions also expire without a request, and a failed request has the error opcode. So
        // only session opcodes are compared.
        let of_session = |op: i32| {
            [OpCode::CreateSession, OpCode::CloseSession].into_iter().find(|it| it.code() == op)
        };
        self.xid == header.cxid && of_session(self.op.code()) == of_session(header.op)
    }
}

/// What it takes to start a write again under another leader.
pub(crate) struct KeptWrite {
    pub(crate) body: Bytes,
    /// The identities that the connection had when the write arrived.
    pub(crate) identities: Arc<[Id<'static>]>,
    /// True for a multi with a create2, whose reply depends on the body.
    pub(crate) has_create2: bool,
}

/// A request with its connection and body.
pub(crate) struct ClientRequest {
    pub(crate) conn: ConnId,
    pub(crate) meta: RequestMeta,
    pub(crate) body: Bytes,
}

impl ClientRequest {
    /// The request with another write in its place.
    pub(crate) fn replaced_by(&self, write: &wire::WriteRequest<'_>) -> ClientRequest {
        let mut body = alloc::vec::Vec::with_capacity(self.body.len());
        write.write(&mut body);

        let meta = RequestMeta { op: write.op(), ..self.meta };
        ClientRequest { conn: self.conn, meta, body: body.into() }
    }
}

/// A request in a connection's queue.
pub(crate) enum PendingRequest {
    /// A write that this server has prepared. It waits until its transaction is applied.
    Write(RequestMeta, Option<KeptWrite>),
    /// A write that was forwarded to the leader. It waits until its transaction is applied.
    Forwarded(RequestMeta, Option<KeptWrite>),
    /// A write that no leader will execute unless it is started again.
    Held(RequestMeta, KeptWrite),
    /// A `sync` that the leader has not answered yet.
    Sync(RequestMeta, Bytes),
    /// A read that waits for the requests before it.
    Read(RequestMeta, Bytes),
    /// A rejected request. It produces no transaction (C-011).
    Rejected(RequestMeta, ErrorCode),
    /// An operator's request or a refused multi, with the body of its reply.
    Answered(RequestMeta, Bytes),
    /// closeSession for a local session.
    CloseLocalSession(RequestMeta),
}

impl PendingRequest {
    /// The request, if it is a write that a leader may execute.
    fn write_in_flight(&self) -> Option<&RequestMeta> {
        let (PendingRequest::Write(meta, _) | PendingRequest::Forwarded(meta, _)) = self else {
            return None;
        };
        Some(meta)
    }

    fn as_read(&self) -> Option<(&RequestMeta, &[u8])> {
        if let PendingRequest::Read(meta, body) = self { Some((meta, body)) } else { None }
    }

    /// The body of a write in flight, if it was kept.
    pub(crate) fn kept_body(&self) -> Option<&[u8]> {
        let (PendingRequest::Write(_, kept) | PendingRequest::Forwarded(_, kept)) = self else {
            return None;
        };
        Some(&kept.as_ref()?.body)
    }

    fn bulk_cost(&self) -> usize {
        let (PendingRequest::Write(meta, _)
        | PendingRequest::Forwarded(meta, _)
        | PendingRequest::Held(meta, _)
        | PendingRequest::Sync(meta, _)
        | PendingRequest::Read(meta, _)
        | PendingRequest::Rejected(meta, _)
        | PendingRequest::Answered(meta, _)
        | PendingRequest::CloseLocalSession(meta)) = self;
        meta.bulk_cost.into()
    }

    fn held_bytes(&self) -> usize {
        match self {
            PendingRequest::Read(_, body)
            | PendingRequest::Sync(_, body)
            | PendingRequest::Answered(_, body) => body.len(),
            PendingRequest::Write(meta, Some(_))
            | PendingRequest::Forwarded(meta, _)
            | PendingRequest::Held(meta, _) => meta.bytes,
            PendingRequest::Write(_, None)
            | PendingRequest::Rejected(..)
            | PendingRequest::CloseLocalSession(_) => 0,
        }
    }
}

/// The sums over all request queues.
#[derive(Default)]
pub(crate) struct Totals {
    /// Its bytes are those that are kept apart from the transactions.
    pub(crate) load: Load,
    pub(crate) bulk_cost: usize,
}

impl Totals {
    fn add(&mut self, request: &PendingRequest) {
        self.load.requests += 1;
        self.load.bytes += request.held_bytes();
        self.bulk_cost += request.bulk_cost();
    }

    fn remove(&mut self, request: &PendingRequest) {
        self.load.requests -= 1;
        self.load.bytes -= request.held_bytes();
        self.bulk_cost -= request.bulk_cost();
    }
}

/// The unanswered requests of one connection, in arrival order. The front waits for a commit or for
/// the leader. In a queue without a write, it may also be a read that is *deferred* until the outbox
/// has room. Other requests are answered as soon as they reach the front.
#[derive(Default)]
pub(crate) struct RequestQueue {
    pending: VecDeque<PendingRequest>,
    /// The number of requests at the front whose reads are prefetched.
    prefetched: usize,
    /// The number of requests at the front that the totals leave out.
    deferred: usize,
}

impl RequestQueue {
    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn push(&mut self, queued: PendingRequest, totals: &mut Totals) {
        totals.add(&queued);

        if self.pending.capacity() == 0 {
            // Most connections never have two requests in flight.
            self.pending.reserve_exact(1);
        }
        self.pending.push_back(queued);
    }

    pub(crate) fn pop(&mut self, totals: &mut Totals) -> Option<PendingRequest> {
        let queued = self.pending.pop_front()?;
        self.prefetched = self.prefetched.saturating_sub(1);

        if self.deferred > 0 {
            self.deferred -= 1;
        } else {
            totals.remove(&queued);
        }
        Some(queued)
    }

    /// Takes all requests out of the totals. They wait for their own client, and would otherwise
    /// keep the room in the window from all others.
    pub(crate) fn defer(&mut self, totals: &mut Totals) {
        for request in self.pending.range(self.deferred..) {
            totals.remove(request);
            self.deferred += 1;
        }
    }

    /// True if a write is in flight, or will be under the next leader.
    pub(crate) fn has_write(&self) -> bool {
        let is_held = |request: &PendingRequest| matches!(request, PendingRequest::Held(..));
        self.pending.iter().any(|request| request.write_in_flight().is_some() || is_held(request))
    }

    pub(crate) fn front(&self) -> Option<&PendingRequest> {
        self.pending.front()
    }

    /// True if the front request can be answered from local state.
    pub(crate) fn has_ready(&self) -> bool {
        self.front().is_some_and(|front| match front {
            PendingRequest::Write(..)
            | PendingRequest::Forwarded(..)
            | PendingRequest::Held(..)
            | PendingRequest::Sync(..) => false,
            PendingRequest::Read(..)
            | PendingRequest::Rejected(..)
            | PendingRequest::Answered(..)
            | PendingRequest::CloseLocalSession(_) => true,
        })
    }

    /// The front request, if it is a write.
    pub(crate) fn next_write(&self) -> Option<&RequestMeta> {
        self.pending.front()?.write_in_flight()
    }

    /// True if the front request is a `sync`, and this transaction is the result of the next write.
    pub(crate) fn has_sync_before(&self, header: &TxnHeader) -> bool {
        let write = || self.pending.iter().find_map(PendingRequest::write_in_flight);
        matches!(self.pending.front(), Some(PendingRequest::Sync(..)))
            && write().is_some_and(|meta| meta.is_request_of(header))
    }

    /// True if the client waits for the reply to closeSession, which is always its last request.
    pub(crate) fn closes_session(&self) -> bool {
        let Some(
            PendingRequest::Write(meta, _)
            | PendingRequest::Forwarded(meta, _)
            | PendingRequest::Held(meta, _),
        ) = self.pending.back()
        else {
            return false;
        };
        meta.op == OpCode::CloseSession
    }

    /// Turns the writes in flight into held ones. Returns false if there is one that cannot be
    /// started again: it was not kept, or it may still be executed because its epoch has not ended.
    pub(crate) fn hold_writes(&mut self, has_epoch_ended: bool, totals: &mut Totals) -> bool {
        let mut is_complete = true;
        for pending in self.take_all(totals) {
            let pending = match pending {
                PendingRequest::Write(meta, Some(kept))
                | PendingRequest::Forwarded(meta, Some(kept))
                    if has_epoch_ended =>
                {
                    PendingRequest::Held(meta, kept)
                }
                PendingRequest::Write(..)
                | PendingRequest::Forwarded(..)
                | PendingRequest::Held(..)
                | PendingRequest::Sync(..)
                | PendingRequest::Read(..)
                | PendingRequest::Rejected(..)
                | PendingRequest::Answered(..)
                | PendingRequest::CloseLocalSession(_) => pending,
            };

            is_complete &= pending.write_in_flight().is_none();
            self.push(pending, totals);
        }
        is_complete
    }

    /// Removes all requests, and returns them in order.
    pub(crate) fn take_all(&mut self, totals: &mut Totals) -> VecDeque<PendingRequest> {
        core::iter::from_fn(|| self.pop(totals)).collect()
    }

    /// Completes the oldest `sync`, which from now on is an ordinary read.
    pub(crate) fn complete_oldest_sync(&mut self) {
        for queued in &mut self.pending {
            if let PendingRequest::Sync(meta, body) = queued {
                *queued = PendingRequest::Read(*meta, body.clone());
                return;
            }
        }
    }

    /// The reads before any other request, with their bodies.
    pub(crate) fn leading_reads(&self) -> impl Iterator<Item = (&RequestMeta, &[u8])> {
        self.pending.iter().map_while(PendingRequest::as_read)
    }

    /// Prefetches the znodes of the next reads, unless that is done. It looks past writes, because
    /// those are mostly applied in the same batch.
    pub(crate) fn prefetch_reads(&mut self, tree: &Tree) {
        if self.prefetched >= self.len().min(Tree::PREFETCH_MAX / 2) {
            return;
        }

        let end = self.len().min(self.prefetched + Tree::PREFETCH_MAX);
        let reads = self.pending.range(self.prefetched..end).filter_map(PendingRequest::as_read);
        tree.prefetch(reads.filter_map(|(_, body)| path::leading(body)));
        self.prefetched = end;
    }

    /// Drops all requests, because the connection has closed.
    pub(crate) fn clear(&mut self, totals: &mut Totals) {
        while self.pop(totals).is_some() {}
    }
}
