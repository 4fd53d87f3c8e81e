//! Lets threads wait on the engine's `DiskQueue`.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::time::Duration;

use engine::{DiskQueue, Shared, Work};
use parking_lot::{Condvar, Mutex, MutexGuard};
use storage::SnapshotFile;
use tokio::sync::{Notify, oneshot};

/// The queue from the driver to the disk thread.
pub(crate) struct LogQueue {
    shared: Arc<Shared>,
    changed: Condvar,
    /// Notified after each fsync, for threads and for tasks.
    has_written: Condvar,
    has_room: Notify,
    /// The recipient of the next snapshot. It is locked after the queue.
    snapshot_request: Mutex<Option<oneshot::Sender<SnapshotFile>>>,
    /// Fsyncs that exceeded `fsync.warningthresholdms`.
    pub(crate) slow_fsyncs: AtomicU64,
    /// The duration of the last fsync; -1 before the first.
    pub(crate) last_fsync_ms: AtomicI64,
}

impl LogQueue {
    pub(crate) fn new(shared: Arc<Shared>) -> LogQueue {
        LogQueue {
            shared,
            changed: Condvar::new(),
            has_written: Condvar::new(),
            has_room: Notify::new(),
            snapshot_request: Mutex::new(None),
            slow_fsyncs: AtomicU64::new(0),
            last_fsync_ms: AtomicI64::new(-1),
        }
    }

    fn lock(&self) -> MutexGuard<'_, DiskQueue> {
        self.shared.disk_queue.lock()
    }

    /// Changes the queue, and wakes the disk thread.
    pub(crate) fn update(&self, change: impl FnOnce(&mut DiskQueue)) {
        change(&mut self.lock());
        self.changed.notify_one();
    }

    /// Asks the disk thread for a new snapshot, in place of any earlier request. The channel closes
    /// if none is written.
    pub(crate) fn request_snapshot(&self) -> oneshot::Receiver<SnapshotFile> {
        let (sender, receiver) = oneshot::channel();

        // The request is set under the queue's lock. Otherwise it could arrive between the disk
        // thread's check and its wait, and the wake-up would be lost.
        self.update(|_| *self.snapshot_request.lock() = Some(sender));
        receiver
    }

    pub(crate) fn has_snapshot_request(&self) -> bool {
        self.snapshot_request.lock().is_some()
    }

    pub(crate) fn take_snapshot_request(&self) -> Option<oneshot::Sender<SnapshotFile>> {
        self.snapshot_request.lock().take()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().peek().is_none()
    }

    pub(crate) fn has_ops(&self) -> bool {
        self.lock().has_ops()
    }

    /// True once the server is shutting down and no more work is accepted.
    pub(crate) fn is_closed(&self) -> bool {
        self.lock().is_closed()
    }

    /// True if the bytes that are not durable yet are within the backpressure limit.
    pub(crate) fn has_room(&self) -> bool {
        !self.shared.is_log_queue_full()
    }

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

    /// Waits for the next unit of work. Returns `None` after the timeout, or once the queue is
    /// closed and empty. Without a timeout, it waits for a snapshot request or the next file check.
    pub(crate) fn take(&self, timeout: Option<Duration>) -> Option<Work> {
        let mut queue = self.lock();
        queue.is_worker_waiting = true;

        let waits = |queue: &mut DiskQueue| queue.peek().is_none() && !queue.is_closed();
        match timeout {
            Some(timeout) => _ = self.changed.wait_while_for(&mut queue, waits, timeout),
            None => {
                // The disk thread checks its files even if no work arrives.
                let timeout = Duration::from_millis(engine::DiskWorker::FILE_CHECK_MS.into());
                let waits = |queue: &mut DiskQueue| waits(queue) && !self.has_snapshot_request();
                self.changed.wait_while_for(&mut queue, waits, timeout);
            }
        }

        queue.take()
    }

    /// Waits until `wanted` transactions have arrived since the last fsync, and returns how many
    /// have. Returns early on timeout, on close, if another operation is queued, or if more than
    /// `bytes_max` are queued.
    pub(crate) fn wait_for_txns(&self, wanted: u64, bytes_max: usize, timeout: Duration) -> u64 {
        let mut queue = self.lock();
        let waits = |queue: &mut DiskQueue| {
            queue.arrived() < wanted
                && queue.bytes() <= bytes_max
                && !queue.has_ops()
                && !queue.is_closed()
        };

        self.changed.wait_while_for(&mut queue, waits, timeout);
        queue.arrived()
    }

    /// Waits until all batches pushed so far are durable, or the timeout passes.
    pub(crate) fn wait_until_written(&self, timeout: Duration) {
        let mut queue = self.lock();
        let (pushed, _) = queue.progress();
        self.has_written.wait_while_for(&mut queue, |queue| queue.progress().1 < pushed, timeout);
    }

    /// Wakes the threads and tasks that wait for an fsync.
    pub(crate) fn notify_written(&self) {
        self.has_written.notify_all();
        self.has_room.notify_waiters();
    }
}
