//! The FIFO queue from the driver to the disk thread.
//!
//! Consecutive appends are dequeued together for group commit. Any other disk operation is a
//! barrier: appends are never reordered across it.

use std::collections::VecDeque;
use std::pin::pin;
use std::time::{Duration, Instant};

use node::{AppendBatch, DiskOp};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use crate::commit_delay;
use crate::memory::MemoryBudget;

/// Size limit of one write, exceeded by at most one batch, so that the start of a long backlog does
/// not wait for its end.
const WRITE_BYTES_MAX: usize = 8 << 20;

/// Work for the disk thread. Bounded by backpressure: neither clients nor the leader are read while
/// too many bytes are pending.
#[derive(Debug, Default)]
pub(crate) struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
    /// Notified when the pending bytes fall back within the limit.
    has_room: Notify,
    /// Notified after each fsync.
    has_written: Condvar,
}

/// A batch of transactions with the time at which it was queued.
#[derive(Debug)]
pub(crate) struct QueuedBatch {
    pub(crate) append: AppendBatch,
    pub(crate) since: Instant,
}

/// The disk thread's next unit of work.
pub(crate) enum Work {
    /// Batches to write with one fsync.
    Batches(VecDeque<QueuedBatch>),
    /// Another disk operation; only in an ensemble member.
    Op(DiskOp),
}

#[derive(Debug, Default)]
struct State {
    batches: VecDeque<QueuedBatch>,
    /// Work after `batches`: other disk operations, and the appends queued after them.
    deferred: VecDeque<(DiskOp, Instant)>,
    is_closed: bool,
    /// True while the disk thread waits for work.
    is_idle: bool,
    /// Bytes queued, and bytes being written.
    waiting: usize,
    writing: usize,
    /// Total numbers of batches pushed, taken and written.
    pushed: u64,
    taken: u64,
    written: u64,
    /// Transactions pushed since the last fsync completed.
    arrived: u64,
}

impl LogQueue {
    pub(crate) fn push(&self, op: DiskOp) {
        let since = Instant::now();
        let mut state = self.state.lock();
        // Dropping it is safe: its completion is never reported, so nothing depends on it.
        if state.is_closed {
            return;
        }
        if let DiskOp::Append(append) = &op {
            state.waiting += append.bytes.len();
            state.pushed += 1;
            state.arrived += append.entries.len() as u64;
        }
        match op {
            DiskOp::Append(append) if state.deferred.is_empty() => {
                state.batches.push_back(QueuedBatch { append, since });
            }
            op => state.deferred.push_back((op, since)),
        }
        self.changed.notify_one();
    }

    /// True if no work is queued.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().has_no_work()
    }

    /// True if an operation other than an append is queued.
    pub(crate) fn has_disk_ops(&self) -> bool {
        self.state.lock().deferred.iter().any(|(op, _)| !matches!(op, DiskOp::Append(_)))
    }

    /// True if the disk thread is waiting and no work is queued.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.is_idle && state.has_no_work()
    }

    /// Bytes that are not durable yet.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().bytes()
    }

    /// True if the pending bytes are within the backpressure limit.
    pub(crate) fn has_room(&self) -> bool {
        self.bytes() <= MemoryBudget::IN_FLIGHT_SOFT.bytes()
    }

    /// Waits until the pending bytes are within the backpressure limit.
    pub(crate) async fn wait_for_room(&self) {
        loop {
            let mut notified = pin!(self.has_room.notified());
            // Register before checking, so that no notification is missed.
            notified.as_mut().enable();
            if self.has_room() {
                return;
            }
            notified.await;
        }
    }

    /// True once the server is shutting down and no more work is accepted.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Stops accepting work. Work that is already queued is still done.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Waits for the next unit of work. Returns `None` once the queue is closed and empty.
    pub(crate) fn take(&self) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while(&mut state, State::should_wait);
        state.taken()
    }

    /// Like `take`, but also returns `None` after the timeout.
    pub(crate) fn take_timeout(&self, timeout: Duration) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while_for(&mut state, State::should_wait, timeout);
        state.taken()
    }

    /// Waits until `wanted` transactions have arrived since the last fsync, and returns how many
    /// have. Returns early on timeout, on close, if another operation is queued, or if the queued
    /// bytes are already large.
    pub(crate) fn wait_for_txns(&self, wanted: u64, timeout: Duration) -> u64 {
        let mut state = self.state.lock();
        let waits = |it: &mut State| {
            it.arrived < wanted
                && it.waiting <= commit_delay::BYTES_MAX
                && it.deferred.is_empty()
                && !it.is_closed
        };
        self.changed.wait_while_for(&mut state, waits, timeout);
        state.arrived
    }

    /// Waits until all batches pushed so far are durable, or the timeout passes.
    pub(crate) fn wait_until_written(&self, timeout: Duration) {
        let mut state = self.state.lock();
        let upto = state.pushed;
        self.has_written.wait_while_for(&mut state, |state| state.written < upto, timeout);
    }

    /// Marks the dequeued batches as durable. Call this before reporting them to the core, whose
    /// backpressure check reads the pending bytes.
    pub(crate) fn mark_written(&self) {
        let mut state = self.state.lock();
        let was_full = state.bytes() > MemoryBudget::IN_FLIGHT_SOFT.bytes();
        (state.writing, state.arrived) = (0, 0);
        state.written = state.taken;
        self.has_written.notify_all();
        if was_full && state.bytes() <= MemoryBudget::IN_FLIGHT_SOFT.bytes() {
            self.has_room.notify_waiters();
        }
    }
}

impl State {
    fn should_wait(&mut self) -> bool {
        self.has_no_work() && !self.is_closed
    }

    fn bytes(&self) -> usize {
        self.waiting + self.writing
    }

    fn has_no_work(&self) -> bool {
        self.batches.is_empty() && self.deferred.is_empty()
    }

    fn taken(&mut self) -> Option<Work> {
        self.is_idle = false;
        if self.batches.is_empty() {
            let (op, since) = self.deferred.pop_front()?;
            let DiskOp::Append(append) = op else { return Some(Work::Op(op)) };
            self.batches.push_back(QueuedBatch { append, since });
        }
        let batches = self.next_batches();
        // Appends that no other operation precedes any longer join the ordinary queue.
        while let Some((DiskOp::Append(_), _)) = self.deferred.front() {
            if let Some((DiskOp::Append(append), since)) = self.deferred.pop_front() {
                self.batches.push_back(QueuedBatch { append, since });
            }
        }
        Some(Work::Batches(batches))
    }

    /// Dequeues the batches for one write.
    fn next_batches(&mut self) -> VecDeque<QueuedBatch> {
        let together = self.batches.iter().scan(0, |before, batch| {
            let fits = *before < WRITE_BYTES_MAX;
            *before += batch.append.bytes.len();
            fits.then_some(*before)
        });
        let (count, bytes) = together.enumerate().last().map_or((0, 0), |(at, sum)| (at + 1, sum));
        self.waiting -= bytes;
        self.writing = bytes;
        self.taken += count as u64;
        let rest = self.batches.split_off(count);
        std::mem::replace(&mut self.batches, rest)
    }
}

#[cfg(test)]
mod tests {
    use base::Zxid;
    use node::LogPosition;

    use super::*;

    fn append(number: i64, bytes: usize) -> DiskOp {
        let (zxid, bytes) = (Zxid(number), vec![0; bytes]);
        let entries = vec![(zxid, bytes.len())];
        DiskOp::Append(AppendBatch {
            position: LogPosition { generation: 0, zxid },
            bytes: bytes.into(),
            entries,
        })
    }

    fn take(queue: &LogQueue) -> Option<Vec<i64>> {
        match queue.take() {
            Some(Work::Batches(batches)) => {
                Some(batches.iter().map(|batch| batch.append.position.zxid.0).collect())
            }
            Some(Work::Op(_)) | None => None,
        }
    }

    #[test]
    fn long_backlog_is_written_in_parts_and_in_order() {
        let queue = LogQueue::default();
        (1..=5).for_each(|number| queue.push(append(number, WRITE_BYTES_MAX / 2)));
        queue.push(DiskOp::SaveCurrentEpoch(base::Epoch(1)));
        queue.push(append(6, 1));
        assert_eq!(take(&queue), Some(vec![1, 2]));
        assert_eq!(take(&queue), Some(vec![3, 4]));
        assert_eq!(take(&queue), Some(vec![5]));
        assert!(queue.has_disk_ops());
        assert!(matches!(queue.take(), Some(Work::Op(DiskOp::SaveCurrentEpoch(base::Epoch(1))))));
        assert!(!queue.has_disk_ops());
        assert_eq!(take(&queue), Some(vec![6]));
        queue.mark_written();
        assert_eq!(queue.bytes(), 0);
    }

    #[test]
    fn only_txns_pushed_after_an_fsync_count_as_arrived() {
        let queue = LogQueue::default();
        queue.push(append(1, 1));
        assert_eq!(take(&queue), Some(vec![1]));
        queue.push(append(2, 1));
        queue.mark_written();
        assert_eq!(queue.wait_for_txns(1, Duration::ZERO), 0);
        queue.push(append(3, 1));
        assert_eq!(queue.wait_for_txns(1, Duration::MAX), 1);
        queue.close();
        assert_eq!(queue.wait_for_txns(2, Duration::MAX), 1);
        assert_eq!(take(&queue), Some(vec![2, 3]));
    }

    #[tokio::test]
    async fn wait_for_room_returns_once_backlog_is_written() {
        let queue = LogQueue::default();
        queue.push(append(1, MemoryBudget::IN_FLIGHT_SOFT.bytes() + 1));
        let take_and_write = async {
            assert_eq!(take(&queue), Some(vec![1]));
            queue.mark_written();
        };
        tokio::join!(queue.wait_for_room(), take_and_write);
    }
}
