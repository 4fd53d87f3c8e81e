//! The disk thread: runs the engine's `DiskWorker`, and adds what needs a clock or a thread: the
//! commit delay, the watermark's schedule, snapshot threads and metrics.
//!
//! The first I/O error stops the thread, and with it the server.

mod commit_delay;
mod membership_files;
pub(crate) mod purge;
mod watermark_schedule;
pub(crate) mod writers;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use engine::{DiskHost, DiskWorker, LiveSnapshot, Message, Synced, Work};
use metrics::{Counter, Summary};
use node::zab::Membership;
use node::{DiskEvent, DiskOp, Input, LogPosition, Reload};
use storage::{ChunkSynced, Error, SharedDiskThrottle, SnapshotFile, Throttle, ThrottleStep};
use tokio::sync::oneshot;

use self::commit_delay::CommitDelay;
use self::membership_files::MembershipFiles;
use self::watermark_schedule::WatermarkSchedule;
use crate::config::ServerConfig;
use crate::driver::Driver;
use crate::memory::MemoryBudget;
use crate::net::tls::stream::DeferEncryption;

/// How often an idle disk thread checks whether a snapshot is due, once enough has been logged.
const IDLE_SNAPSHOT_INTERVAL: Duration = Duration::from_millis(250);

/// How often an idle disk thread checks whether a requested snapshot can start.
const SNAPSHOT_REQUEST_INTERVAL: Duration = Duration::from_millis(20);

/// What the snapshot throttle knows of the log.
#[derive(Default)]
struct LogActivity {
    /// The bytes since startup.
    bytes: AtomicU64,
    last_fsync_us: AtomicU64,
}

/// The state of the disk thread, apart from the worker.
pub(crate) struct DiskThread {
    driver: Arc<Driver>,
    fsync_warning: Duration,
    /// `None` unless the membership can change.
    membership_files: Option<MembershipFiles>,
    logged: Arc<LogActivity>,
    /// When the watermark was last known to be durable.
    watermark_synced: Instant,
    watermark: WatermarkSchedule,
    /// The thread that is writing a snapshot, if any.
    snapshot: Option<JoinHandle<Option<SnapshotFile>>>,
    /// The recipient of the snapshot that is being started.
    requester: Option<oneshot::Sender<SnapshotFile>>,
}

impl DiskThread {
    pub(crate) fn new(driver: Arc<Driver>, config: &ServerConfig) -> DiskThread {
        let open = |ensemble| MembershipFiles::open(ensemble, &config.dirs.data_dir);
        DiskThread {
            driver,
            fsync_warning: Duration::from_millis(config.txn_log.fsync_warning_threshold_ms),
            membership_files: config.ensemble.as_ref().and_then(open),
            logged: Arc::default(),
            watermark_synced: Instant::now(),
            watermark: WatermarkSchedule::default(),
            snapshot: None,
            requester: None,
        }
    }

    /// Processes the queue until it is closed and empty.
    ///
    /// # Errors
    /// Returns the first failed write or fsync. Only durable transactions have been acknowledged,
    /// and none may be acknowledged afterward.
    pub(crate) fn run(mut self, mut worker: DiskWorker) -> Result<(), Error> {
        let _deferred = DeferEncryption::on_this_thread();
        let mut commit_delay = CommitDelay::default();

        while let Some(work) = self.next_work(&mut worker)? {
            let started = Instant::now();
            let reloads =
                matches!(work, Work::Op(DiskOp::Reload | DiskOp::Truncate(_, Reload::Required)));
            worker.start(work, &mut self)?;
            let written = Instant::now();
            if reloads {
                self.driver.metrics.sample_time(Summary::DbInitTime, written - started);
            }

            let Some(synced) = worker.sync()? else { continue };
            let now = Instant::now();
            self.record_synced(&synced, now - started, now - written);
            self.watermark.log_fsync = now - written;

            let delay = commit_delay.next_delay(synced.txns, synced.bytes, now - started);
            worker.finish(&synced, &mut self)?;
            if let Some(delay) = delay {
                let arrived = self.driver.log.wait_for_txns(synced.txns, delay.bytes, delay.time);
                commit_delay.record_outcome(arrived, synced.txns);
            }
        }

        worker.stop(&mut self)
    }

    /// Waits for work, meanwhile fsyncing the watermark and starting idle snapshots. Returns `None`
    /// once the queue is closed and empty.
    fn next_work(&mut self, worker: &mut DiskWorker) -> Result<Option<Work>, Error> {
        self.start_requested_snapshot(worker)?;

        if !worker.is_watermark_synced() {
            if let Some(delay) = self.watermark.idle_delay(self.watermark_synced.elapsed())
                && let Some(work) = self.driver.log.take(Some(delay))
            {
                return Ok(Some(work));
            }

            let started = Instant::now();
            worker.sync_watermark()?;
            self.watermark.watermark_fsync = started.elapsed();
        }

        let mut work = None;
        while work.is_none() && worker.is_snapshot_due_when_idle() && !self.driver.log.is_closed() {
            // Take the snapshot even if no more writes arrive; otherwise a restart has much to
            // replay.
            work = self.driver.log.take(Some(IDLE_SNAPSHOT_INTERVAL));
            if work.is_none() {
                worker.snapshot_or_roll(self)?;
            }
        }

        while work.is_none() && !self.driver.log.is_closed() {
            self.start_requested_snapshot(worker)?;
            worker.check_files(self.now_ms(), self)?;
            // A commit may have arrived after the watermark's fsync.
            worker.sync_watermark()?;
            let log = &self.driver.log;
            work = log.take(log.has_snapshot_request().then_some(SNAPSHOT_REQUEST_INTERVAL));
        }

        let work = work.or_else(|| self.driver.log.take(None));
        self.watermark_synced = Instant::now();
        Ok(work)
    }

    /// Starts the snapshot that the admin server has requested, once no other is being written and
    /// no disk operation waits.
    fn start_requested_snapshot(&mut self, worker: &mut DiskWorker) -> Result<(), Error> {
        let log = &self.driver.log;
        if log.has_snapshot_request() && !self.is_snapshot_running() && !log.has_ops() {
            self.requester = self.driver.log.take_snapshot_request();
            worker.snapshot_now(self)?;
            if self.requester.take().is_some() {
                tracing::warn!("requested snapshot not written; this server is changing its state");
            }
        }
        Ok(())
    }

    /// Records a write that took `total` from dequeuing to the end of its `fsync`.
    fn record_synced(&self, synced: &Synced, total: Duration, fsync: Duration) {
        let fsync_us = u64::try_from(fsync.as_micros()).unwrap_or(u64::MAX);
        self.logged.last_fsync_us.store(fsync_us, Ordering::Relaxed);
        self.logged.bytes.fetch_add(synced.bytes as u64, Ordering::Release);

        let now_ms = self.now_ms();
        let total_ms = whole_ms(total);
        let took_ms = whole_ms(fsync);
        self.driver.log.last_fsync_ms.store(took_ms.cast_signed(), Ordering::Relaxed);
        if fsync > self.fsync_warning {
            self.driver.log.slow_fsyncs.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(
                took_ms,
                myid = self.driver.myid(),
                phrase = format!(
                    "fsync-ing the write ahead log in SyncThread:{} took {took_ms}ms which will \
                     adversely effect operation latency",
                    self.driver.myid().unwrap_or(0)
                ),
                "slow fsync of the transaction log; check the disk's load"
            );
        }

        self.driver.metrics.local(|recorder| {
            recorder.log_synced(fsync);
            recorder.sample(Summary::SyncProcessorQueueSize, synced.txns);
            recorder.sample(Summary::SyncProcessorBatchSize, synced.txns);
            recorder.sample_time(Summary::SyncProcessTime, total);
            for batch in &synced.batches {
                let waited_ms = u64::try_from(now_ms - batch.queued_ms).unwrap_or(0);
                recorder
                    .sample(Summary::SyncProcessorQueueTimeMs, waited_ms.saturating_sub(total_ms));
                recorder.sample(Summary::SyncProcessorQueueAndFlushTimeMs, waited_ms);
            }
        });
    }
}

impl DiskHost for DiskThread {
    fn now_ms(&self) -> i64 {
        self.driver.clock.mono_ms()
    }

    fn report_persisted(&mut self, position: LogPosition) {
        self.driver.log.notify_written();
        self.driver.on_persisted(position);
    }

    fn save_membership(&mut self, membership: &Membership) -> Result<(), Error> {
        let files = self.membership_files.as_mut().expect("a static membership never changes");
        files.save(membership)
    }

    fn report(&mut self, event: DiskEvent) {
        self.driver.submit([Message::Core(Input::Disk(event))]);
    }

    fn spawn_snapshot(&mut self, snapshot: LiveSnapshot) {
        let driver = self.driver.clone();
        let logged = self.logged.clone();
        let requester = self.requester.take();
        let write = move || {
            let file = write_snapshot(snapshot, &driver, &logged)?;
            // The requester may have given up.
            let _ = requester.map(|it| it.send(file.clone()));
            Some(file)
        };

        match thread::Builder::new().name("snapshot".into()).spawn(write) {
            Ok(running) => self.snapshot = Some(running),
            Err(error) => tracing::error!(%error, "failed to spawn snapshot thread"),
        }
    }

    fn is_snapshot_running(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| !snapshot.is_finished())
    }

    fn join_snapshot(&mut self) -> Option<SnapshotFile> {
        // The snapshot thread has logged its own error.
        self.snapshot.take()?.join().ok()?
    }

    fn join_transfer(&mut self) {
        if let Some(links) = &self.driver.links {
            drop(links.transfer.blocking_lock());
        }
    }
}

fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn write_snapshot(
    snapshot: LiveSnapshot,
    driver: &Driver,
    logged: &LogActivity,
) -> Option<SnapshotFile> {
    let started = Instant::now();
    let shared = SharedDiskThrottle::new(logged.bytes.load(Ordering::Relaxed));
    let mut throttle = SnapshotThrottle { shared, logged, driver, chunk_started: started };
    let written = snapshot.write(&mut throttle);

    match &written {
        Ok(file) => {
            let took = started.elapsed();
            driver.metrics.sample_time(Summary::SnapshotTime, took);
            let took_ms = whole_ms(took);
            let path = file.path.display().to_string();
            let bytes = file.bytes;
            tracing::info!(path, bytes, took_ms, myid = driver.myid(), "snapshot written");
        }
        Err(_) if driver.log.is_closed() => tracing::info!("snapshot canceled by shutdown"),
        Err(error) => {
            driver.metrics.add(Counter::SnapshotErrorCount, 1);
            tracing::error!(%error, "snapshot failed; the transaction log still has all data");
        }
    }
    written.ok()
}

/// Throttles a snapshot that shares the disk with the transaction log.
struct SnapshotThrottle<'h> {
    shared: SharedDiskThrottle,
    logged: &'h LogActivity,
    driver: &'h Driver,
    chunk_started: Instant,
}

impl Throttle for SnapshotThrottle<'_> {
    fn next_chunk(&mut self, synced: u64) -> u64 {
        let pre_image_bytes = self.driver.shared.replica.read().tree.pre_image_bytes();
        let ThrottleStep { delay, chunk } = self.shared.next(ChunkSynced {
            synced,
            took: self.chunk_started.elapsed(),
            logged: self.logged.bytes.load(Ordering::Acquire),
            log_fsync_us: self.logged.last_fsync_us.load(Ordering::Relaxed),
            is_urgent: pre_image_bytes > MemoryBudget::PRE_IMAGES.bytes(),
        });

        if !delay.is_zero() && !self.driver.log.is_closed() {
            thread::sleep(delay);
        }
        self.chunk_started = Instant::now();
        chunk
    }
}
