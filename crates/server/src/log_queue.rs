use std::collections::VecDeque;
use std::pin::pin;
use std::time::{Duration, Instant};

use node::{AppendBatch, DiskOp};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use crate::commit_delay;
use crate::memory::MemoryBudget;

/// So many bytes are written at once, and one group more: whoever waits for the first of a long backlog is not to wait for the last.
const WRITE_BYTES_MAX: usize = 8 << 20;

/// Groups on their way to the log. Bounded by back-pressure: nothing is read, neither from clients nor from other servers, while too
/// many bytes are under way.
#[derive(Debug, Default)]
pub(crate) struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
    /// Rung when the disk keeps up again.
    has_room: Notify,
    /// Something is durable.
    has_written: Condvar,
}

/// A group that waits for its turn at the log.
#[derive(Debug)]
pub(crate) struct QueuedBatch {
    pub(crate) append: AppendBatch,
    pub(crate) since: Instant,
}

/// What the log's thread does next.
pub(crate) enum Work {
    /// Writes all of these at once.
    Batches(VecDeque<QueuedBatch>),
    /// Something else, for a member of an ensemble.
    Op(DiskOp),
}

#[derive(Debug, Default)]
struct State {
    batches: VecDeque<QueuedBatch>,
    /// What is to be done behind them: chores, and the groups behind those.
    deferred: VecDeque<(DiskOp, Instant)>,
    is_closed: bool,
    /// Whether the log thread waits for groups.
    is_idle: bool,
    /// Bytes that wait, and those that are being written.
    waiting: usize,
    writing: usize,
    /// Groups that were ever pushed, taken and written.
    pushed: u64,
    taken: u64,
    written: u64,
    /// Transactions that were pushed since the last were written.
    arrived: u64,
}

impl LogQueue {
    pub(crate) fn push(&self, op: DiskOp) {
        let since = Instant::now();
        let mut state = self.state.lock();
        // Nobody is told that it was done, so nobody relies on it.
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

    /// Whether nothing waits to be written.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().has_no_work()
    }

    /// Whether anything but groups waits.
    pub(crate) fn has_disk_ops(&self) -> bool {
        self.state.lock().deferred.iter().any(|(op, _)| !matches!(op, DiskOp::Append(_)))
    }

    /// Whether the log thread has nothing to do.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.is_idle && state.has_no_work()
    }

    /// Bytes that are not durable yet.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().bytes()
    }

    /// True if the disk keeps up.
    pub(crate) fn has_room(&self) -> bool {
        self.bytes() <= MemoryBudget::IN_FLIGHT_SOFT.bytes()
    }

    /// Waits until the disk keeps up.
    pub(crate) async fn wait_for_room(&self) {
        loop {
            let mut notified = pin!(self.has_room.notified());
            // From now on no ringing is missed.
            notified.as_mut().enable();
            if self.has_room() {
                return;
            }
            notified.await;
        }
    }

    /// Whether no more groups are taken in: the server ends.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// No more groups are taken in; those there are will still be written.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Waits for groups and takes all there are; none once the queue is closed and empty.
    pub(crate) fn take(&self) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while(&mut state, State::should_wait);
        state.taken()
    }

    /// The same, but it waits no longer than so.
    pub(crate) fn take_timeout(&self, timeout: Duration) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while_for(&mut state, State::should_wait, timeout);
        state.taken()
    }

    /// Waits until so many transactions have come since the last were written, though no longer than so, and not if there is something
    /// else to do. Returns how many have.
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

    /// Waits until all that was pushed so far is durable, though no longer than so.
    pub(crate) fn wait_until_written(&self, timeout: Duration) {
        let mut state = self.state.lock();
        let upto = state.pushed;
        self.has_written.wait_while_for(&mut state, |state| state.written < upto, timeout);
    }

    /// What was taken is durable. To be said before anybody hears of it: who waits for room looks then.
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
        // Groups behind a chore that is done come next as if there had been none.
        while let Some((DiskOp::Append(_), _)) = self.deferred.front() {
            if let Some((DiskOp::Append(append), since)) = self.deferred.pop_front() {
                self.batches.push_back(QueuedBatch { append, since });
            }
        }
        Some(Work::Batches(batches))
    }

    /// All groups that wait, or as many as are written at once.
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
        queue.push(DiskOp::SaveCurrentEpoch(1));
        queue.push(append(6, 1));
        assert_eq!(take(&queue), Some(vec![1, 2]));
        assert_eq!(take(&queue), Some(vec![3, 4]));
        assert_eq!(take(&queue), Some(vec![5]));
        assert!(queue.has_disk_ops());
        assert!(matches!(queue.take(), Some(Work::Op(DiskOp::SaveCurrentEpoch(1)))));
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
