//! The FIFO queue from the core to the disk worker.
//!
//! Consecutive appends are dequeued together for group commit. Any other disk operation is a
//! barrier: appends are never reordered across it.
//!
//! A write has no more than the log takes with one fsync, unless it is a single transaction. So the
//! start of a backlog does not wait for its end, and a slow disk shows its progress to the core.

use std::collections::VecDeque;

use node::{AppendBatch, DiskOp};
use storage::{FRAME_BYTES, UNSYNCED_BYTES_MAX};

/// A batch of transactions in the queue.
#[derive(Debug)]
pub struct QueuedBatch {
    /// The transactions.
    pub append: AppendBatch,
    /// When they were queued, on the monotonic clock.
    pub queued_ms: i64,
}

/// The disk worker's next unit of work.
#[derive(Debug)]
pub enum Work {
    /// Batches to write with one fsync.
    Batches(Vec<QueuedBatch>),
    /// Another disk operation, of an ensemble member or of a standalone server's restore.
    Op(DiskOp),
}

/// Work for the disk worker. Bounded by backpressure: neither clients nor the leader are read while
/// too many bytes are pending.
#[derive(Debug, Default)]
pub struct DiskQueue {
    queue: VecDeque<Work>,
    is_closed: bool,
    /// Set by the shell while the worker waits for work.
    pub is_worker_waiting: bool,
    /// Bytes queued, and bytes being written.
    waiting_bytes: usize,
    writing_bytes: usize,
    /// The size in the log of the last `Work::Batches` in the queue.
    last_bytes: usize,
    /// Total numbers of batches pushed, taken and written.
    pushed: u64,
    taken: u64,
    written: u64,
    /// Transactions pushed since the last fsync completed.
    arrived: u64,
}

/// The size of a batch in the log.
pub(crate) fn logged_bytes(append: &AppendBatch) -> usize {
    append.bytes.len() + append.entries.len() * FRAME_BYTES
}

impl DiskQueue {
    /// Queues transactions, unless the queue is closed. Dropping them is safe: they are never
    /// reported as durable, so nothing depends on them.
    pub fn push_append(&mut self, mut append: AppendBatch, now_ms: i64) {
        if self.is_closed {
            return;
        }

        while logged_bytes(&append) > UNSYNCED_BYTES_MAX && append.entries.len() > 1 {
            let ends =
                (1..).zip(&append.entries).map(|(count, (_, end))| end + count * FRAME_BYTES);
            let count = ends.take_while(|end| *end <= UNSYNCED_BYTES_MAX).count();
            self.push_batch(append.split_to(count.max(1)), now_ms);
        }
        self.push_batch(append, now_ms);
    }

    fn push_batch(&mut self, append: AppendBatch, now_ms: i64) {
        let bytes = logged_bytes(&append);
        self.waiting_bytes += append.bytes.len();
        self.pushed += 1;
        self.arrived += append.entries.len() as u64;

        // A batch joins only the last write in the queue. Otherwise it would overtake an operation,
        // such as the truncation that it must follow.
        let batch = QueuedBatch { append, queued_ms: now_ms };
        if let Some(Work::Batches(batches)) = self.queue.back_mut()
            && self.last_bytes + bytes <= UNSYNCED_BYTES_MAX
        {
            self.last_bytes += bytes;
            batches.push(batch);
        } else {
            self.last_bytes = bytes;
            self.queue.push_back(Work::Batches(vec![batch]));
        }
    }

    /// Queues an operation, unless the queue is closed.
    pub fn push_op(&mut self, op: DiskOp) {
        if !self.is_closed {
            self.queue.push_back(Work::Op(op));
        }
    }

    /// The work that [`DiskQueue::take`] would return.
    #[must_use]
    pub fn peek(&self) -> Option<&Work> {
        self.queue.front()
    }

    /// Takes the next unit of work.
    ///
    /// # Panics
    /// Panics if the last batches are not durable yet.
    pub fn take(&mut self) -> Option<Work> {
        assert!(self.taken == self.written, "disk work starts before the last write is durable");
        self.is_worker_waiting = false;

        let work = self.queue.pop_front()?;
        if let Work::Batches(batches) = &work {
            self.writing_bytes = batches.iter().map(|batch| batch.append.bytes.len()).sum();
            self.waiting_bytes -= self.writing_bytes;
            self.taken += batches.len() as u64;
        }
        Some(work)
    }

    pub(crate) fn mark_written(&mut self) {
        self.writing_bytes = 0;
        self.arrived = 0;
        self.written = self.taken;
    }

    /// Stops accepting work. Work that is already queued is still done.
    pub fn close(&mut self) {
        self.is_closed = true;
    }

    /// True once the server is shutting down.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// True if an operation other than an append is queued.
    #[must_use]
    pub fn has_ops(&self) -> bool {
        self.queue.iter().any(|work| matches!(work, Work::Op(_)))
    }

    /// Bytes that are not durable yet.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.waiting_bytes + self.writing_bytes
    }

    /// The number of transactions queued since the last fsync completed.
    #[must_use]
    pub fn arrived(&self) -> u64 {
        self.arrived
    }

    /// The number of batches queued so far, and how many of them are durable.
    #[must_use]
    pub fn progress(&self) -> (u64, u64) {
        (self.pushed, self.written)
    }
}

#[cfg(test)]
mod tests {
    use base::Zxid;
    use node::LogPosition;

    use super::*;

    fn push(queue: &mut DiskQueue, number: i64, bytes: usize) {
        let position = LogPosition { generation: 0, zxid: Zxid(number) };
        let (entries, bytes) = (vec![(position.zxid, bytes)], vec![0; bytes].into());
        queue.push_append(AppendBatch { position, bytes, entries }, 0);
    }

    /// Takes and completes one unit of work. Returns its zxids, which are none for an operation.
    fn write(queue: &mut DiskQueue) -> Vec<i64> {
        let work = queue.take().unwrap();
        queue.mark_written();
        let Work::Batches(batches) = work else { return Vec::new() };
        batches.iter().map(|batch| batch.append.position.zxid.0).collect()
    }

    #[test]
    fn long_backlog_is_written_in_parts_and_in_order() {
        let queue = &mut DiskQueue::default();
        (1..=5).for_each(|number| push(queue, number, UNSYNCED_BYTES_MAX / 2 - FRAME_BYTES));
        queue.push_op(DiskOp::Reload);
        push(queue, 6, 1);
        assert_eq!([(); 3].map(|()| write(queue)), [vec![1, 2], vec![3, 4], vec![5]]);
        assert!(queue.has_ops() && write(queue).is_empty() && !queue.has_ops());
        assert_eq!((write(queue), queue.bytes()), (vec![6], 0));
    }

    /// The core sees progress only between two writes, so each may take only one fsync.
    #[test]
    fn a_long_batch_is_split_into_writes_of_one_fsync() {
        let entries = Vec::from_iter((1..=9u8).map(|it| (Zxid(it.into()), usize::from(it) << 20)));
        let bytes = Vec::from_iter((1..=9).flat_map(|number| vec![number; 1 << 20])).into();
        let position = LogPosition { generation: 0, zxid: Zxid(9) };
        let queue = &mut DiskQueue::default();
        queue.push_append(AppendBatch { position, bytes, entries }, 0);

        for last in [3, 6, 9] {
            let Some(Work::Batches(batches)) = queue.take() else { panic!("{last} is missing") };
            queue.mark_written();

            let append = &batches[0].append;
            assert_eq!(append.position.zxid, Zxid(last.into()));
            assert!(append.payloads().map(|it| it[0]).eq(last - 2..=last));
        }
        assert_eq!(queue.bytes(), 0);
    }

    #[test]
    fn only_txns_pushed_after_an_fsync_count_as_arrived() {
        let queue = &mut DiskQueue::default();
        push(queue, 1, 1);
        queue.take();
        push(queue, 2, 1);
        queue.mark_written();
        push(queue, 3, 1);
        queue.close();
        push(queue, 4, 1);
        assert_eq!((queue.arrived(), write(queue)), (1, vec![2, 3]));
    }
}
