//! The one thread that writes: group commit, rolling, and when snapshots are taken.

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

/// How much room for a group is kept for the next.
const FRAMES_RETAINED_BYTES: usize = 4 << 20;

/// After so long without anything to write, it is made durable how much is durable.
const WATERMARK_IDLE_DELAY: Duration = Duration::from_millis(100);

/// Under load that takes one part in so many of the time, and happens this often at least.
const WATERMARK_TIME_DIVISOR: u32 = 200;
const WATERMARK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// How the log is written and when snapshots are taken.
pub(crate) struct DiskSettings {
    pub(crate) log: LogOptions,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) log_bytes_max: Option<u64>,
    pub(crate) fsync_warning: Duration,
}

/// The log, and all that happens on its thread.
pub(crate) struct DiskThread {
    pub(crate) driver: Arc<Driver>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) log: LogWriter,
    pub(crate) policy: SnapshotPolicy,
    pub(crate) prng: Prng,
    pub(crate) settings: DiskSettings,
    /// Transactions and bytes logged since the last snapshot.
    pub(crate) since_snapshot: (u64, u64),
    /// Bytes logged since the start, for a snapshot under way to see.
    pub(crate) logged: Arc<AtomicU64>,
    pub(crate) idle: IdleDetector,
    /// When it was made durable how much is durable, and how long that may rest.
    pub(crate) watermark_synced: Instant,
    pub(crate) watermark_interval: Duration,
    /// The snapshot under way.
    pub(crate) snapshot: Option<JoinHandle<Option<SnapshotFile>>>,
    pub(crate) member: MemberDisk,
}

impl DiskThread {
    /// Writes until the queue is closed and empty.
    ///
    /// # Errors
    /// The first failed write or fsync: nothing that was not durable has been acknowledged, and
    /// nothing may be from then on.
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
        // It may have been catching up with a leader. A server without others has no such files.
        self.directory.advance_epochs(self.member.last)
    }

    /// Tells the policy of a snapshot that this thread has not had written. If that fails, the next comes early.
    pub(crate) fn record_newest_snapshot(&mut self) {
        self.policy.record_snapshot(self.directory.snapshot_bytes().unwrap_or(0));
    }

    /// Waits for the snapshot under way.
    pub(crate) fn finish_snapshot(&mut self) {
        if let Some(snapshot) = self.snapshot.take() {
            // Its own error is in the log already.
            let _ = snapshot.join();
        }
    }

    /// Begins to write anew, behind whatever the directory holds by now: it ends with `last`, or that is not known (0).
    pub(crate) fn reopen_log(&mut self, last: Zxid) {
        self.log = self.directory.log_writer(self.settings.log).with_last_zxid(last);
    }

    /// Waits for something to do; none once there will be no more.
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
            // Whoever starts on these files has much to replay, even if nothing is written any more.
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

    /// Whether time alone will bring one. A server that has logged nothing yet writes none (C-008).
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
            tracing::warn!(took_ms, "fsync of the transaction log took long: is the disk busy?");
        }
    }

    /// Begins a snapshot if one is due and the last is written, or another log file if this one is long.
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
            // The tree may not belong to these files. A leader's snapshot replaces it only after a
            // chore was queued, and the empty tree that stands in meanwhile has zxid 0.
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
                    tracing::info!("the snapshot under way was given up: the server ends");
                }
                Err(error) => {
                    driver.metrics.add(Counter::SnapshotErrorCount, 1);
                    tracing::error!(%error, "no snapshot: the log keeps everything meanwhile");
                }
            }
            taken.ok()
        };
        match thread::Builder::new().name("snapshot".into()).spawn(work) {
            Ok(running) => self.snapshot = Some(running),
            Err(error) => tracing::error!(%error, "no thread for a snapshot"),
        }
        Ok(())
    }
}

/// Counts `count` transactions in groups that were taken from the queue then and are durable now.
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

/// The pace of a snapshot that is written beside the log.
struct SnapshotThrottle<'h> {
    shared: SharedDiskThrottle,
    logged: &'h AtomicU64,
    log: &'h LogQueue,
    /// When the piece under way was begun.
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
