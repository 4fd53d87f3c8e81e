//! The read fast path: consecutive reads that are served without the core, under one hold of the
//! replica's read lock.

use alloc::vec::Vec;
use core::iter;

use tree::Tree;
use wire::{Frames, Limits, OpCode, Reader, RequestHeader, path};

use super::read::{ReadContext, is_read, read};
use super::sink::Completion;
use crate::fairness;
use crate::replica::Replica;

/// Maximum [`cost`] of the reads served per hold of the replica's read lock, which blocks writes.
pub(super) const READ_LOCK_COST_MAX: usize = 128;

/// Bytes, received or sent, that cost as much as one request.
const COST_BYTES: usize = 2 << 10;

/// The cost of a request, reply or socket read of this size.
pub(super) fn cost(bytes: usize) -> usize {
    1 + bytes / COST_BYTES
}

/// The xid, operation and body of a read.
type Read<'b> = (i32, OpCode, &'b [u8]);

/// The reads at the front of a connection's input. The connection has nothing in flight, and that
/// cannot change while its task serves them.
pub struct DirectReads<'c, 'b> {
    frames: &'c mut Frames<'b>,
    context: ReadContext<'c>,
    /// The next read, and the frames after it.
    next: Option<(Read<'b>, Frames<'b>)>,
    /// In a short turn, the cost that the reads must stay within.
    strict_budget: Option<usize>,
    received_ms: i64,
    served: usize,
    spent: &'c mut usize,
}

impl<'c, 'b> DirectReads<'c, 'b> {
    /// Returns `None` unless the next frame is a read. The cost of the reads is added to `spent`.
    pub(super) fn take(
        frames: &'c mut Frames<'b>,
        context: ReadContext<'c>,
        received_ms: i64,
        strict_budget: Option<usize>,
        spent: &'c mut usize,
    ) -> Option<DirectReads<'c, 'b>> {
        let next = Some(peek_read(frames, context.limits)?);
        Some(DirectReads { frames, context, next, strict_budget, received_ms, served: 0, spent })
    }

    /// Appends the reply to the next read to `out`. Returns its completion, and its body with the
    /// size of the data that it has read from one znode.
    #[inline]
    pub fn serve_next(
        &mut self,
        replica: &Replica,
        out: &mut Vec<u8>,
    ) -> Option<(Completion, &'b [u8], Option<usize>)> {
        let (((xid, op, body), rest), limits) = (self.next.take()?, self.context.limits);
        if self.served.is_multiple_of(Tree::PREFETCH_MAX) {
            let mut ahead = rest.clone();
            let later = iter::from_fn(|| {
                let read;
                (read, ahead) = peek_read(&ahead, limits)?;
                Some(read.2)
            });
            let bodies = iter::once(body).chain(later).take(Tree::PREFETCH_MAX);
            replica.tree.prefetch(bodies.filter_map(path::leading));
        }
        if let Some(budget) = self.strict_budget
            && fairness::cost::of_read(&replica.tree, op, body)
                .is_none_or(|it| *self.spent + it > budget)
        {
            *self.spent = budget;
            return None;
        }
        *self.frames = rest;
        self.served += 1;
        let before = out.len();
        let bytes_read = read(replica, &self.context, xid, op, body, out);
        // The size of its reply says nothing about a search of the ephemerals.
        let is_search = op == OpCode::GetEphemerals;
        *self.spent +=
            if is_search { READ_LOCK_COST_MAX } else { cost(body.len() + out.len() - before) };
        if *self.spent < READ_LOCK_COST_MAX {
            self.next = peek_read(self.frames, limits);
        }
        let (zxid, bytes, received_ms) = (replica.tree.last_zxid(), body.len(), self.received_ms);
        Some((Completion { xid, op, zxid, err: 0, bytes, received_ms }, body, bytes_read))
    }
}

/// Returns the next frame if it is a read, and the frames after it.
fn peek_read<'b>(frames: &Frames<'b>, limits: Limits) -> Option<(Read<'b>, Frames<'b>)> {
    let mut ahead = frames.clone();
    let mut input = Reader::new(ahead.next_frame().ok()??, limits);
    let header: RequestHeader = input.read().ok()?;
    let op = OpCode::from_code(header.op).filter(|op| is_read(*op))?;
    Some(((header.xid, op, input.rest()), ahead))
}
