//! The disk thread, the only writer of the transaction log: group commit, log rolling and snapshot
//! scheduling.
//!
//! A batch is reported as persisted only after its fsync. The first I/O error stops the thread, and
//! with it the server.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use base::{Prng, Zxid};
use storage::{
    ChunkSynced, DataDirectory, Error, LogOptions, LogWriter, SharedDiskThrottle, SnapshotFile,
    SnapshotOptions, SnapshotPolicy, SnapshotSource, Throttle, ThrottleStep, frame_entry,
};

use crate::commit_delay::CommitDelay;
use crate::driver::Driver;
use crate::ensemble::{LiveSnapshot, MemberDisk};
use crate::idle_detector::IdleDetector;
use crate::log_queue::{LogQueue, QueuedBatch, Work};
use crate::metrics::{Counter, Metrics, Summary};

/// Capacity of the frame buffer that is retained between writes.
const FRAMES_RETAINED_BYTES: usize = 4 << 20;

/// Idle time after which the durability watermark is fsynced.
const WATERMARK_IDLE_DELAY: Duration = Duration::from_millis(100);

/// Under load, fsyncing the watermark takes 1 part in this many of the time, but happens at least
/// once per `WATERMARK_INTERVAL_MAX`.
const WATERMARK_TIME_DIVISOR: u32 = 200;
const WATERMARK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Settings for the transaction log and for snapshots.
pub(crate) struct DiskSettings {
    pub(crate) log: LogOptions,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) log_bytes_max: Option<u64>,
    pub(crate) fsync_warning: Duration,
}

/// The state of the disk thread.
pub(crate) struct DiskThread {
    pub(crate) driver: Arc<Driver>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) log: LogWriter,
    pub(crate) policy: SnapshotPolicy,
    pub(crate) prng: Prng,
    pub(crate) settings: DiskSettings,
    /// Transactions and bytes logged since the last snapshot.
    pub(crate) since_snapshot: (u64, u64),
    /// Bytes logged since startup. The snapshot throttle reads this.
    pub(crate) logged: Arc<AtomicU64>,
    pub(crate) idle: IdleDetector,
    /// When the watermark was last known to be durable, and the interval until its next fsync under
    /// load.
    pub(crate) watermark_synced: Instant,
    pub(crate) watermark_interval: Duration,
    /// The thread that is writing a snapshot, if any.
    pub(crate) snapshot: Option<JoinHandle<Option<SnapshotFile>>>,
    pub(crate) member: MemberDisk,
}

impl DiskThread {
    /// Processes the queue until it is closed and empty.
    ///
    /// # Errors
    /// Returns the first failed write or fsync. Only durable transactions have been acknowledged,
    /// and none may be acknowledged afterward.
    pub(crate) fn run(mut self) -> Result<(), Error> {
        let (mut frames, mut commit_delay) = (Vec::new(), CommitDelay::default());
        self.record_newest_snapshot();
        while let Some(work) = self.next_work()? {
            let batches = match work {
                Work::Batches(batches) => batches,
                Work::Op(op) => {
                    self.run_disk_op(op)?;
                    continue;
                }
            };
            let started = Instant::now();
            self.write(&batches, &mut frames)?;
            let delay = commit_delay.next_delay(frames.len(), started.elapsed());
            self.driver.log.mark_written();
            if let Some(last) = batches.back() {
                self.driver.on_persisted(last.append.position);
            }
            self.snapshot_or_roll()?;
            if let Some(delay) = delay {
                let answered = batches.iter().map(|batch| batch.append.entries.len() as u64).sum();
                commit_delay
                    .record_outcome(self.driver.log.wait_for_txns(answered, delay), answered);
            }
        }
        self.log.roll()?;
        self.finish_snapshot();
        // After a stop during synchronization, the log may be ahead of the epoch files. A
        // standalone server has no epoch files.
        self.directory.advance_epochs(self.member.last)
    }

    /// Gives the policy the size of a snapshot that this thread did not start. If the size cannot
    /// be read, the next snapshot is taken early.
    pub(crate) fn record_newest_snapshot(&mut self) {
        self.policy.record_snapshot(self.directory.snapshot_bytes().unwrap_or(0));
    }

    /// Waits for the snapshot in progress, if any.
    pub(crate) fn finish_snapshot(&mut self) {
        if let Some(snapshot) = self.snapshot.take() {
            // The snapshot thread has logged its own error.
            let _ = snapshot.join();
        }
    }

    /// Creates a new log writer that appends after the directory's current contents. `last` is
    /// their last zxid, or 0 if that is unknown.
    pub(crate) fn reopen_log(&mut self, last: Zxid) {
        self.log = self.directory.log_writer(self.settings.log).with_last_zxid(last);
    }

    /// Waits for work, meanwhile fsyncing the watermark and starting idle snapshots. Returns `None`
    /// once the queue is closed and empty.
    fn next_work(&mut self) -> Result<Option<Work>, Error> {
        if !self.log.is_watermark_synced() {
            let work = match self.watermark_synced.elapsed() < self.watermark_interval {
                true => self.driver.log.take_timeout(WATERMARK_IDLE_DELAY),
                false => None,
            };
            if work.is_some() {
                return Ok(work);
            }
            let started = Instant::now();
            self.log.sync_watermark()?;
            self.watermark_synced = Instant::now();
            self.watermark_interval = WATERMARK_INTERVAL_MAX
                .min((self.watermark_synced - started) * WATERMARK_TIME_DIVISOR);
        }
        let mut work = None;
        while work.is_none() && self.is_snapshot_due_when_idle() && !self.driver.log.is_closed() {
            // Take the snapshot even if no more writes arrive; otherwise a restart has much to
            // replay.
            work = self.driver.log.take_timeout(WATERMARK_INTERVAL_MAX);
            if work.is_none() {
                self.snapshot_or_roll()?;
            }
        }
        let work = work.or_else(|| self.driver.log.take());
        self.watermark_synced = Instant::now();
        Ok(work)
    }

    fn needs_snapshot(&self) -> bool {
        let (txns, bytes) = self.since_snapshot;
        match self.idle.is_idle(self.driver.clock.mono_ms()) {
            true => self.policy.is_due_when_idle(txns, bytes),
            false => self.policy.is_due(txns, bytes),
        }
    }

    /// True if a snapshot becomes due as soon as the log is idle. A server that has logged nothing
    /// since startup writes none (C-008).
    fn is_snapshot_due_when_idle(&self) -> bool {
        let (txns, bytes) = self.since_snapshot;
        self.logged.load(Ordering::Relaxed) > 0 && self.policy.is_due_when_idle(txns, bytes)
    }

    fn write(
        &mut self,
        batches: &VecDeque<QueuedBatch>,
        frames: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let taken = Instant::now();
        frames.clear();
        frames.shrink_to(FRAMES_RETAINED_BYTES);
        for QueuedBatch { append, .. } in batches {
            append.payloads().for_each(|payload| frame_entry(payload, frames));
        }
        let entries = || batches.iter().flat_map(|batch| &batch.append.entries);
        let ends = entries().next().zip(entries().next_back());
        let Some(((first, _), (last, _))) = ends else { return Ok(()) };
        let count = entries().count() as u64;
        if let Some(staged) = &mut self.member.staged {
            staged.append(*first, frames)?;
            return staged.sync();
        }
        self.log.append(*first..=*last, frames)?;
        self.member.last = *last;
        let started = Instant::now();
        self.log.sync()?;
        self.record_fsync(started.elapsed());
        record_batch(&self.driver.metrics, batches, count, taken);
        self.since_snapshot.0 += count;
        self.since_snapshot.1 += frames.len() as u64;
        self.idle.record_write(frames.len() as u64, self.driver.clock.mono_ms());
        self.logged.fetch_add(frames.len() as u64, Ordering::Relaxed);
        Ok(())
    }

    fn record_fsync(&self, took: Duration) {
        let took_ms = whole_ms(took);
        self.driver.metrics.sample(Summary::FsyncTime, took_ms);
        self.driver.metrics.sample(Summary::SyncProcessorQueueFlushTimeMs, took_ms);
        if took > self.settings.fsync_warning {
            tracing::warn!(took_ms, "slow fsync of the transaction log; check the disk's load");
        }
    }

    /// Starts a snapshot if one is due and none is in progress. Otherwise rolls the log if its file
    /// exceeds the size limit.
    fn snapshot_or_roll(&mut self) -> Result<(), Error> {
        if let Some(finished) = self.snapshot.take_if(|snapshot| snapshot.is_finished())
            && let Ok(Some(file)) = finished.join()
        {
            self.policy.record_snapshot(file.bytes);
        }
        if self.member.staged.is_some() || self.member.tree_may_differ {
            return Ok(());
        }
        if self.snapshot.is_none() && self.needs_snapshot() {
            return self.begin_snapshot();
        }
        if self.settings.log_bytes_max.is_some_and(|max| self.log.file_bytes() > max) {
            self.log.roll()?;
        }
        Ok(())
    }

    fn begin_snapshot(&mut self) -> Result<(), Error> {
        self.log.roll()?;
        let state = LiveSnapshot::capture(&self.driver);
        if self.driver.log.has_disk_ops() || state.view().last_zxid() == Zxid::ZERO {
            // The tree may not match these files. A leader's snapshot replaces the tree only after
            // a disk operation was queued, and the empty placeholder tree has zxid 0.
            return Ok(());
        }
        self.since_snapshot = (0, 0);
        self.policy.randomize_thresholds(&mut self.prng);
        let (driver, directory) = (self.driver.clone(), self.directory.clone());
        let logged = self.logged.clone();
        let options = self.settings.snapshot;
        let work = move || {
            let started = Instant::now();
            let taken = take_snapshot(state, &driver.log, &directory, options, &logged);
            match &taken {
                Ok(file) => {
                    let took_ms = whole_ms(started.elapsed());
                    driver.metrics.sample(Summary::SnapshotTime, took_ms);
                    let (path, bytes) = (file.path.display().to_string(), file.bytes);
                    tracing::info!(path, bytes, took_ms, "snapshot written");
                }
                Err(_) if driver.log.is_closed() => {
                    tracing::info!("snapshot canceled by shutdown");
                }
                Err(error) => {
                    driver.metrics.add(Counter::SnapshotErrorCount, 1);
                    tracing::error!(%error, "snapshot failed; the transaction log still has all data");
                }
            }
            taken.ok()
        };
        match thread::Builder::new().name("snapshot".into()).spawn(work) {
            Ok(running) => self.snapshot = Some(running),
            Err(error) => tracing::error!(%error, "failed to spawn snapshot thread"),
        }
        Ok(())
    }
}

/// Records metrics for `count` transactions that were dequeued at `taken` and are now durable.
fn record_batch(metrics: &Metrics, batches: &VecDeque<QueuedBatch>, count: u64, taken: Instant) {
    metrics.local(|recorder| {
        recorder.sample(Summary::SyncProcessorQueueSize, count);
        recorder.sample(Summary::SyncProcessorBatchSize, count);
        recorder.sample(Summary::SyncProcessTime, whole_ms(taken.elapsed()));
        for QueuedBatch { since, .. } in batches {
            let queued = taken.saturating_duration_since(*since);
            recorder.sample(Summary::SyncProcessorQueueTimeMs, whole_ms(queued));
            let durable = since.elapsed();
            recorder.sample(Summary::SyncProcessorQueueAndFlushTimeMs, whole_ms(durable));
        }
    });
}

fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn take_snapshot(
    mut state: LiveSnapshot,
    log: &LogQueue,
    directory: &DataDirectory,
    options: SnapshotOptions,
    logged: &AtomicU64,
) -> Result<SnapshotFile, Error> {
    let started = logged.load(Ordering::Relaxed);
    let mut throttle = SnapshotThrottle {
        shared: SharedDiskThrottle::new(started),
        logged,
        log,
        chunk_started: Instant::now(),
    };
    directory.write_snapshot(&mut state, options, &mut throttle)
}

/// Throttles a snapshot that shares the disk with the transaction log.
struct SnapshotThrottle<'h> {
    shared: SharedDiskThrottle,
    logged: &'h AtomicU64,
    log: &'h LogQueue,
    chunk_started: Instant,
}

impl Throttle for SnapshotThrottle<'_> {
    fn next_chunk(&mut self, synced: u64) -> u64 {
        let (took, logged) = (self.chunk_started.elapsed(), self.logged.load(Ordering::Relaxed));
        let ThrottleStep { delay: rest, chunk: piece } =
            self.shared.next(ChunkSynced { synced, took, logged });
        if !rest.is_zero() && !self.log.is_closed() {
            thread::sleep(rest);
        }
        self.chunk_started = Instant::now();
        piece
    }
}
