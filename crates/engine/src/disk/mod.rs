//! The disk worker, the only writer of the transaction log: group commit, log rolling and snapshot
//! scheduling.
//!
//! # Invariants
//! - A batch is reported as persisted only after its fsync.
//! - After an error the durable state is unknown, so the shell must stop the server.
//! - No snapshot is taken of a tree that may not match the files, or may hold uncommitted
//!   transactions. So no truncation removes a snapshot that this worker has started.

mod commit_point;
mod file_repair;
mod given_up;
mod idle_detector;
mod live_snapshot;
mod ops;
mod start_snapshot;

use std::sync::Arc;

use base::{Epoch, Prng, Zxid, mutant};
use node::zab::{Membership, Overlap, StoredIdentity};
use node::{DiskEvent, DiskOp, LogPosition};
use storage::{
    Error, LogOptions, LogWriter, Origin, RecoveryOptions, SnapshotFile, SnapshotPolicy,
    SnapshotSource, StagedSnapshot, frame_entry,
};

use self::file_repair::FileRepair;
use self::given_up::LostTail;
use self::idle_detector::IdleDetector;
pub use self::live_snapshot::LiveSnapshot;
use self::start_snapshot::StartSnapshot;
pub(crate) use self::start_snapshot::snapshot_before_start;
use crate::disk_queue::{QueuedBatch, Work, logged_bytes};
use crate::shared::Shared;

/// Capacity of the frame buffer that is retained between writes.
const FRAMES_RETAINED_BYTES: usize = 4 << 20;

/// Settings for the transaction log and for snapshots.
#[derive(Clone, Copy, Debug)]
pub struct DiskSettings {
    /// How the log is written.
    pub log: LogOptions,
    /// The size at which a log file is rolled (`txnLogSizeLimitInKb`).
    pub log_bytes_max: Option<u64>,
    /// The most transactions between snapshots (`snapCount`).
    pub snap_count: Option<u64>,
    /// The most bytes of log between snapshots (`snapSizeLimitInKb`).
    pub snap_bytes_max: Option<u64>,
}

/// What the disk worker needs from the server or the simulator.
pub trait DiskHost {
    /// The monotonic time in milliseconds.
    fn now_ms(&self) -> i64;

    /// Tells the core that the log is durable up to `position`.
    fn report_persisted(&mut self, position: LogPosition);

    /// Tells the core the result of a disk operation.
    fn report(&mut self, event: DiskEvent);

    /// Stores the membership, durably on return.
    ///
    /// # Errors
    /// Returns an error if a restart would not find it.
    fn save_membership(&mut self, membership: &Membership) -> Result<(), Error>;

    /// Begins to write a snapshot, concurrently with the worker.
    fn spawn_snapshot(&mut self, snapshot: LiveSnapshot);

    /// True while that snapshot is being written.
    fn is_snapshot_running(&self) -> bool;

    /// Waits for that snapshot, and returns its file once.
    fn join_snapshot(&mut self) -> Option<SnapshotFile>;

    /// Waits until an abandoned snapshot transfer has freed its tree.
    fn join_transfer(&mut self) {}
}

/// Batches that are written with one fsync.
pub struct Synced {
    /// The batches, oldest first.
    pub batches: Vec<QueuedBatch>,
    /// The number of their transactions.
    pub txns: u64,
    /// Their size in the log.
    pub bytes: usize,
}

/// What the start has found in the files, apart from the tree.
pub(crate) struct FilesAtStart {
    pub(crate) origin: Origin,
    pub(crate) has_standalone_writes: bool,
    pub(crate) has_initialize_marker: bool,
    pub(crate) committed: Zxid,
    pub(crate) identity: Option<StoredIdentity>,
    pub(crate) secret: Option<wire::SecretRecord>,
}

/// The writer of a server's files. For each unit of work, the shell calls [`start`](Self::start),
/// [`sync`](Self::sync) and, if that returns batches, [`finish`](Self::finish).
pub struct DiskWorker {
    shared: Arc<Shared>,
    settings: DiskSettings,
    /// Options for reloading the tree.
    recovery: RecoveryOptions,
    prng: Prng,
    log: LogWriter,
    frames: Vec<u8>,
    /// The batches that are written and wait for their fsync.
    unsynced: Option<Synced>,
    /// The last transaction in the files that a restart would recover.
    durable: Zxid,
    /// The last of them that is known to be committed.
    committed: Zxid,
    /// Commits that were truncated since this member last served.
    lost_tail: Option<LostTail>,
    /// The staged snapshot in use, and the last transaction in it or in the log that follows it.
    staged: Option<(StagedSnapshot, Zxid)>,
    /// How much of the current files the staged snapshot's history has.
    overlap: Overlap,
    /// True while the current files are damaged, and wait for a leader's snapshot.
    is_damaged: bool,
    /// True while the marker of a standalone run on a member's files exists.
    has_standalone_writes: bool,
    /// True once this process has recorded in that marker that a client has changed a znode.
    has_standalone_changes: bool,
    /// True if the tree matches the files and holds only committed transactions. A member's
    /// recovered tree has its whole log applied, so that is unknown until it has joined an epoch.
    is_tree_committed: bool,
    start_snapshot: StartSnapshot,
    policy: SnapshotPolicy,
    /// Transactions and bytes logged since the last snapshot.
    since_snapshot: (u64, u64),
    /// `None` until something is logged.
    idle: Option<IdleDetector>,
    repair: FileRepair,
}

impl DiskWorker {
    pub(crate) fn new(
        shared: Arc<Shared>,
        (settings, recovery): (DiskSettings, RecoveryOptions),
        files: FilesAtStart,
        since_snapshot: (u64, u64),
        seed: u64,
    ) -> DiskWorker {
        let durable = shared.replica.read().tree.last_zxid();
        let mut prng = Prng::new(seed);
        let mut worker = DiskWorker {
            log: shared.directory.log_writer(settings.log).with_last_zxid(durable),
            policy: SnapshotPolicy::new(settings.snap_count, settings.snap_bytes_max, &mut prng),
            recovery: RecoveryOptions { is_running: true, ..recovery },
            overlap: Overlap::Contained,
            is_damaged: files.origin == Origin::Unformatted,
            frames: Vec::new(),
            unsynced: None,
            staged: None,
            is_tree_committed: false,
            start_snapshot: StartSnapshot::default(),
            idle: None,
            repair: FileRepair::new(files.identity, files.secret),
            committed: files.committed.min(durable),
            lost_tail: None,
            shared,
            settings,
            prng,
            durable,
            since_snapshot,
            has_standalone_writes: files.has_standalone_writes,
            has_standalone_changes: false,
        };

        worker.record_newest_snapshot();
        worker.shared.directory.adopt_files();
        worker.update_kept_history();

        // A leader may yet truncate a member's log, so its tree must not get into a snapshot before
        // it has joined an epoch (ZOOKEEPER-1549).
        let is_committed = !recovery.is_member;
        mutant!(UncommittedSnapshotTaken, let is_committed = true);
        if is_committed {
            worker.shared.disk_queue.lock().push_op(DiskOp::TreeCommitted(durable));
        }
        worker
    }

    /// The last transaction that a restart would recover.
    #[must_use]
    pub fn durable(&self) -> Zxid {
        self.durable
    }

    /// True if batches wait for [`DiskWorker::sync`].
    #[must_use]
    pub fn has_unsynced(&self) -> bool {
        self.unsynced.is_some()
    }

    /// True until a leader's snapshot has replaced files that are damaged.
    #[must_use]
    pub fn awaits_replacement(&self) -> bool {
        self.is_damaged
    }

    /// Writes batches, or runs an operation to its end.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    ///
    /// # Panics
    /// Panics if the last batches are not durable yet.
    pub fn start(&mut self, work: Work, host: &mut impl DiskHost) -> Result<(), Error> {
        assert!(self.unsynced.is_none(), "disk work starts before the last write is durable");

        match work {
            Work::Batches(batches) => self.write_batches(batches)?,
            Work::Op(op) => {
                self.run_op(op, host)?;
                self.begin_start_snapshot(host);
            }
        }
        Ok(())
    }

    /// Appends the batches with one write, and leaves them for [`DiskWorker::sync`].
    fn write_batches(&mut self, batches: Vec<QueuedBatch>) -> Result<(), Error> {
        // A buffer that grew step by step would take twice the memory for a moment.
        self.frames.clear();
        self.frames.shrink_to(FRAMES_RETAINED_BYTES);
        self.frames.reserve_exact(batches.iter().map(|batch| logged_bytes(&batch.append)).sum());
        for batch in &batches {
            for payload in batch.append.payloads() {
                frame_entry(payload, &mut self.frames);
            }
        }

        // An epoch above 0 points to a member's files. The marker precedes the write, which would
        // otherwise look like an uncommitted tail after a crash, and could be truncated.
        let first = batches[0].append.entries[0].0;
        if !self.recovery.is_member && first.epoch() > Epoch::ZERO {
            self.mark_standalone_run(&batches)?;
        }

        // Transactions that follow a staged snapshot do not continue the current log.
        let last = last_position(&batches).zxid;
        match &mut self.staged {
            Some((staged, _)) => staged.append(first..=last, &self.frames)?,
            None => self.log.append(first..=last, &self.frames)?,
        }

        let txns = batches.iter().map(|batch| batch.append.entries.len() as u64).sum();
        self.unsynced = Some(Synced { batches, txns, bytes: self.frames.len() });
        Ok(())
    }

    /// Records that a standalone server is about to write `batches` on a member's files, and
    /// whether it changes a znode. After a purge, the log no longer shows that.
    fn mark_standalone_run(&mut self, batches: &[QueuedBatch]) -> Result<(), Error> {
        let directory = &self.shared.directory;
        if !self.has_standalone_writes {
            directory.mark_standalone_writes(self.durable)?;
            self.has_standalone_writes = true;
        }

        let mut payloads = batches.iter().flat_map(|batch| batch.append.payloads());
        if !self.has_standalone_changes && payloads.any(storage::changes_znodes) {
            directory.keep_standalone_writes()?;
            self.has_standalone_changes = true;
        }
        Ok(())
    }

    /// Makes the written batches durable, and returns them.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn sync(&mut self) -> Result<Option<Synced>, Error> {
        let Some(synced) = self.unsynced.take() else { return Ok(None) };

        // A restart ignores a staged snapshot and its log, so `durable` rises only when they are
        // installed.
        let last = last_position(&synced.batches).zxid;
        if let Some((staged, staged_last)) = &mut self.staged {
            staged.sync()?;
            *staged_last = last;
        } else {
            self.update_commit_point();
            self.log.sync()?;
            self.durable = last;
        }
        Ok(Some(synced))
    }

    /// Reports durable batches to the core, and starts a snapshot if one is due.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn finish(&mut self, synced: &Synced, host: &mut impl DiskHost) -> Result<(), Error> {
        if self.staged.is_none() {
            self.since_snapshot.0 += synced.txns;
            self.since_snapshot.1 += synced.bytes as u64;
            self.idle.get_or_insert_default().record_write(synced.bytes as u64, host.now_ms());
        }

        // When the core gets the report, its backpressure check must no longer count these bytes.
        self.shared.disk_queue.lock().mark_written();

        // The report covers the fsyncs so far, so they need no input of their own.
        let _ = self.shared.directory.take_progress();
        host.report_persisted(last_position(&synced.batches));

        self.snapshot_or_roll(host)
    }

    /// True if the durability watermark is durable itself.
    #[must_use]
    pub fn is_watermark_synced(&self) -> bool {
        self.log.is_watermark_synced()
    }

    /// Stores the commit point, and fsyncs the durability watermark if that has changed.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn sync_watermark(&mut self) -> Result<(), Error> {
        self.update_commit_point();
        self.log.sync_watermark()
    }

    /// True if a snapshot becomes due as soon as the log is idle. That never happens on a server
    /// that has logged nothing since startup.
    #[must_use]
    pub fn is_snapshot_due_when_idle(&self) -> bool {
        let (txns, bytes) = self.since_snapshot;
        self.idle.is_some() && self.may_snapshot() && self.policy.is_due_when_idle(txns, bytes)
    }

    /// Starts a snapshot if one is due and none is in progress. Otherwise rolls the log if its file
    /// exceeds the size limit.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn snapshot_or_roll(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        if !host.is_snapshot_running() {
            self.record_finished_snapshot(host);
        }

        self.begin_start_snapshot(host);
        let now_ms = host.now_ms();
        self.check_files(now_ms, host)?;

        let is_needed = self.is_snapshot_due(now_ms) || self.needs_snapshot_to_roll();
        if is_needed && !host.is_snapshot_running() {
            self.roll_and_snapshot(host)?;
        }

        if self.settings.log_bytes_max.is_some_and(|max| self.log.file_bytes() > max) {
            self.roll_to_new_file()?;
        }
        Ok(())
    }

    fn record_finished_snapshot(&mut self, host: &mut impl DiskHost) {
        if let Some(file) = host.join_snapshot() {
            self.policy.record_snapshot(file.bytes);
        }
    }

    fn is_snapshot_due(&self, now_ms: i64) -> bool {
        let (txns, bytes) = self.since_snapshot;
        if self.idle.is_some_and(|idle| idle.is_idle(self.policy.idle_delay_ms(bytes), now_ms)) {
            return self.is_snapshot_due_when_idle();
        }

        self.policy.is_due(txns, bytes)
    }

    /// True if the log file is halfway to its size limit, and only a snapshot would allow the next
    /// file (C-130). A snapshot that fails is repeated after as many bytes again.
    fn needs_snapshot_to_roll(&self) -> bool {
        let logged = self.log.file_bytes().min(self.since_snapshot.1);
        self.settings.log_bytes_max.is_some_and(|max| logged > max / 2)
            && !self.log.can_start_file()
    }

    /// Closes the log file, unless the next append would only have to continue it.
    fn roll_to_new_file(&mut self) -> Result<(), Error> {
        if self.log.can_start_file() { self.log.roll() } else { Ok(()) }
    }

    /// Starts a snapshot that is not due, unless the tree is uncommitted or being replaced.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    ///
    /// # Panics
    /// Panics if a snapshot is in progress.
    pub fn snapshot_now(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        assert!(!host.is_snapshot_running(), "a snapshot starts during another");
        self.record_finished_snapshot(host);
        self.roll_and_snapshot(host)
    }

    /// Closes the log, once the queue is closed and empty. Waits for the snapshot of this start.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn stop(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        self.sync_watermark()?;
        host.join_snapshot();
        self.finish_repair(host)?;
        self.log.roll()?;

        // After a stop during synchronization, the log may be ahead of the epoch files. A
        // standalone server has no epoch files.
        self.shared.directory.advance_epochs(self.durable)
    }

    fn may_snapshot(&self) -> bool {
        self.staged.is_none() && self.is_tree_committed
    }

    fn roll_and_snapshot(&mut self, host: &mut impl DiskHost) -> Result<(), Error> {
        if !self.may_snapshot() {
            return Ok(());
        }

        self.roll_to_new_file()?;
        if let Some(snapshot) = self.take_view() {
            self.begin_snapshot(snapshot, host);
        }
        Ok(())
    }

    fn take_view(&self) -> Option<LiveSnapshot> {
        let view = self.shared.replica.write().tree.view();
        let snapshot = LiveSnapshot::new(&self.shared, view);

        // The tree may not match these files. A leader's snapshot replaces the tree only after a
        // disk operation was queued, and the empty placeholder tree has zxid 0.
        let has_ops = self.shared.disk_queue.lock().has_ops();
        (!has_ops && snapshot.view().last_zxid() != Zxid::ZERO).then_some(snapshot)
    }

    fn begin_snapshot(&mut self, snapshot: LiveSnapshot, host: &mut impl DiskHost) {
        debug_assert!(self.may_snapshot(), "a snapshot is taken of a staged or uncommitted tree");

        self.since_snapshot = (0, 0);
        self.policy.randomize_thresholds(&mut self.prng);
        host.spawn_snapshot(snapshot);
    }

    /// Gives the policy the size of a snapshot that this worker did not start. If the size cannot
    /// be read, the next snapshot is taken early.
    fn record_newest_snapshot(&mut self) {
        self.policy.record_snapshot(self.shared.directory.snapshot_bytes().unwrap_or(0));
    }
}

fn last_position(batches: &[QueuedBatch]) -> LogPosition {
    batches.last().expect("a write has at least one batch").append.position
}
