//! The read fast path: consecutive reads that are served without the core, under one hold of the
//! replica's read lock.

use alloc::vec::Vec;
use core::iter;

use tree::Tree;
use wire::{Frames, OpCode, Reader, RequestHeader, path};

use super::cost::{of_read, of_request};
use super::read::{Read, ReadContext, is_read, read};
use super::reply_tail::ReplyTail;
use super::sink::Completion;
use crate::replica::Replica;

/// Maximum [`cost`] of the reads served per hold of the replica's read lock, which blocks writes.
pub(super) const READ_LOCK_COST_MAX: usize = 128;

/// Bytes, received or sent, that cost as much as one request.
const COST_BYTES: usize = 2 << 10;

/// The cost of a request, reply or socket read of this size.
pub(super) fn cost(bytes: usize) -> usize {
    1 + bytes / COST_BYTES
}

/// The reads at the front of a connection's input. The connection has nothing in flight, and that
/// cannot change while its task serves them.
pub struct DirectReads<'c, 'b> {
    frames: &'c mut Frames<'b>,
    context: ReadContext<'c>,
    next: Option<Read<'b>>,
    /// In a short turn, the frames to go back to if the first read costs too much.
    rewind: Option<Frames<'b>>,
    budget: usize,
    /// In a short turn, the estimate for the first read. The others are likely to cost as much.
    cost_min: usize,
    received_ms: i64,
    served: usize,
    spent: &'c mut usize,
    /// The end of the last reply, if that has a large value.
    tail: Option<ReplyTail>,
}

impl<'c, 'b> DirectReads<'c, 'b> {
    /// Returns `None` unless the next frame is a read. The cost of the reads is added to `spent`.
    /// A short turn passes its `strict_budget`, which a costly read uses up without being served.
    pub(super) fn take(
        frames: &'c mut Frames<'b>,
        context: ReadContext<'c>,
        received_ms: i64,
        strict_budget: Option<usize>,
        spent: &'c mut usize,
    ) -> Option<DirectReads<'c, 'b>> {
        let rewind = strict_budget.map(|_| frames.clone());
        let budget = strict_budget.unwrap_or(READ_LOCK_COST_MAX);
        let next = Some(take_read(frames, &context, false)?);

        Some(DirectReads {
            frames,
            context,
            next,
            rewind,
            budget,
            cost_min: 0,
            received_ms,
            served: 0,
            spent,
            tail: None,
        })
    }

    /// Appends the reply to the next read to `out`. Returns its completion, and its body with the
    /// size of the data that it has read from one znode.
    #[inline]
    pub fn serve_next(
        &mut self,
        replica: &Replica,
        out: &mut Vec<u8>,
    ) -> Option<(Completion, &'b [u8], Option<usize>)> {
        let (xid, op, body) = self.next.take()?;
        if self.served.is_multiple_of(Tree::PREFETCH_MAX) {
            if self.served == 0 && !self.admit_first(&replica.tree, op, body) {
                return None;
            }
            self.prefetch(&replica.tree, body);
        }

        self.served += 1;
        let before = out.len();
        let bytes_read = read(replica, &self.context, (xid, op, body), out, &mut self.tail);
        let reply_bytes = out.len() - before + self.tail.as_ref().map_or(0, ReplyTail::wire_bytes);

        let cost_min = self.cost_min_of(&replica.tree, op, body);
        *self.spent += cost(body.len() + reply_bytes).max(cost_min);
        if *self.spent < self.budget && self.tail.is_none() {
            // Only the first read is estimated, so any that may be costly starts another batch.
            self.next = take_read(self.frames, &self.context, self.rewind.is_some());
        }

        let zxid = replica.tree.last_zxid();
        let completion =
            Completion { xid, op, zxid, err: 0, bytes: body.len(), received_ms: self.received_ms };
        Some((completion, body, bytes_read))
    }

    /// What completes the last reply, once [`DirectReads::serve_next`] has returned `None`.
    #[must_use]
    pub fn into_tail(self) -> Option<ReplyTail> {
        self.tail
    }

    /// Returns false if the first read costs too much for a short turn. The read is then put back,
    /// and the turn is used up.
    #[inline]
    fn admit_first(&mut self, tree: &Tree, op: OpCode, body: &[u8]) -> bool {
        let Some(rewind) = &self.rewind else { return true };
        self.cost_min = of_read(tree, op, body).unwrap_or(usize::MAX);
        if self.cost_min <= self.budget {
            return true;
        }

        *self.frames = rewind.clone();
        *self.spent = self.budget;
        false
    }

    /// Prefetches the znodes of the read with this body, and of the reads after it.
    #[inline]
    fn prefetch(&self, tree: &Tree, body: &'b [u8]) {
        let mut ahead = self.frames.clone();
        let context = &self.context;
        let is_short = self.rewind.is_some();
        let later =
            iter::from_fn(|| take_read(&mut ahead, context, is_short).map(|(_, _, body)| body));

        let bodies = iter::once(body).chain(later).take(Tree::PREFETCH_MAX);
        tree.prefetch(bodies.filter_map(path::leading));
    }

    /// The least that a read costs. The size of its reply says nothing about a search of the
    /// ephemerals, or about a filter.
    #[inline]
    fn cost_min_of(&self, tree: &Tree, op: OpCode, body: &[u8]) -> usize {
        if op == OpCode::GetEphemerals {
            READ_LOCK_COST_MAX
        } else if op.is_keeper() {
            of_request(tree, op, body)
        } else {
            self.cost_min
        }
    }
}

/// Takes the next frame if it is a read; with `only_plain`, a read of one znode's data or stat.
#[inline]
fn take_read<'b>(
    frames: &mut Frames<'b>,
    context: &ReadContext<'_>,
    only_plain: bool,
) -> Option<Read<'b>> {
    let mut ahead = frames.clone();
    let mut input = Reader::new(ahead.next_frame().ok()??, context.limits);
    let header: RequestHeader = input.read().ok()?;

    let mut op = OpCode::from_code(header.op)?;
    if !matches!(op, OpCode::GetData | OpCode::Exists) {
        if only_plain || !is_read(op) {
            return None;
        }
        op = context.conn.keeper.resolve(header.op, input.rest(), context.limits)?;
    }

    *frames = ahead;
    Some((header.xid, op, input.rest()))
}
