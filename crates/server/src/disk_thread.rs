//! The one thread that writes: group commit, rolling, and when snapshots are taken.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use base::{Prng, Zxid};
use storage::{
    DataDirectory, Error, LogOptions, LogWriter, Pace, PieceDone, Shared, SnapshotFile,
    SnapshotOptions, SnapshotPolicy, State, Step, frame_entry,
};

use crate::ensemble::{Live, MemberDisk};
use crate::gathering::Gathering;
use crate::hub::Hub;
use crate::log_queue::{Group, LogQueue, Work};
use crate::lull::Lull;
use crate::metrics::{Counter, Metrics, Summary};

/// How much room for a group is kept for the next.
const FRAMES_KEPT_BYTES: usize = 4 << 20;

/// After so long without anything to write, it is made durable how much is durable.
const SETTLE_AFTER: Duration = Duration::from_millis(100);

/// Under load that takes one part in so many of the time, and happens this often at least.
const SETTLE_SHARE: u32 = 200;
const SETTLE_EVERY: Duration = Duration::from_secs(1);

/// How the log is written and when snapshots are taken.
pub(crate) struct DiskSettings {
    pub(crate) log: LogOptions,
    pub(crate) snapshot: SnapshotOptions,
    pub(crate) log_bytes_max: Option<u64>,
    pub(crate) fsync_warning: Duration,
}

/// The log, and all that happens on its thread.
pub(crate) struct DiskThread {
    pub(crate) hub: Arc<Hub>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) log: LogWriter,
    pub(crate) policy: SnapshotPolicy,
    pub(crate) prng: Prng,
    pub(crate) settings: DiskSettings,
    /// Transactions and bytes logged since the last snapshot.
    pub(crate) since_snapshot: (u64, u64),
    /// Bytes logged since the start, for a snapshot under way to see.
    pub(crate) logged: Arc<AtomicU64>,
    pub(crate) lull: Lull,
    /// When it was made durable how much is durable, and how long that may rest.
    pub(crate) settled: Instant,
    pub(crate) rest: Duration,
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
        let (mut frames, mut gathering) = (Vec::new(), Gathering::default());
        self.note_newest_snapshot();
        while let Some(work) = self.next_work()? {
            let groups = match work {
                Work::Groups(groups) => groups,
                Work::Chore(chore) => {
                    self.do_chore(chore)?;
                    continue;
                }
            };
            let begun = Instant::now();
            self.write(&groups, &mut frames)?;
            let patience = gathering.patience(frames.len(), begun.elapsed());
            self.hub.log.written();
            if let Some(last) = groups.back() {
                self.hub.persisted(last.append.ticket);
            }
            self.see_to_files()?;
            if let Some(patience) = patience {
                let answered = groups.iter().map(|group| group.append.entries.len() as u64).sum();
                gathering.note(self.hub.log.gather(answered, patience), answered);
            }
        }
        self.log.roll()?;
        self.finish_snapshot();
        // It may have been catching up with a leader. A server without others has no such files.
        self.directory.renew_epochs(self.member.last)
    }

    /// Tells the policy of a snapshot that this thread has not had written. If that fails, the next comes early.
    pub(crate) fn note_newest_snapshot(&mut self) {
        self.policy.written(self.directory.snapshot_bytes().unwrap_or(0));
    }

    /// Waits for the snapshot under way.
    pub(crate) fn finish_snapshot(&mut self) {
        if let Some(snapshot) = self.snapshot.take() {
            // Its own error is in the log already.
            let _ = snapshot.join();
        }
    }

    /// Begins to write anew, behind whatever the directory holds by now: it ends with `last`, or that is not known (0).
    pub(crate) fn begin_log(&mut self, last: Zxid) {
        self.log = self.directory.log_writer(self.settings.log).behind(last);
    }

    /// Waits for something to do; none once there will be no more.
    fn next_work(&mut self) -> Result<Option<Work>, Error> {
        if !self.log.is_settled() {
            let work = match self.settled.elapsed() < self.rest {
                true => self.hub.log.take_within(SETTLE_AFTER),
                false => None,
            };
            if work.is_some() {
                return Ok(work);
            }
            let begun = Instant::now();
            self.log.settle()?;
            self.settled = Instant::now();
            self.rest = SETTLE_EVERY.min((self.settled - begun) * SETTLE_SHARE);
        }
        let mut work = None;
        while work.is_none() && self.awaits_snapshot() && !self.hub.log.is_closed() {
            // Whoever starts on these files has much to replay, even if nothing is written any more.
            work = self.hub.log.take_within(SETTLE_EVERY);
            if work.is_none() {
                self.see_to_files()?;
            }
        }
        let work = work.or_else(|| self.hub.log.take());
        self.settled = Instant::now();
        Ok(work)
    }

    fn needs_snapshot(&self) -> bool {
        let (txns, bytes) = self.since_snapshot;
        match self.lull.is_on(self.hub.clock.mono_ms()) {
            true => self.policy.is_due_in_lull(txns, bytes),
            false => self.policy.is_due(txns, bytes),
        }
    }

    /// Whether time alone will bring one. A server that has logged nothing yet writes none (C-008).
    fn awaits_snapshot(&self) -> bool {
        let (txns, bytes) = self.since_snapshot;
        self.logged.load(Ordering::Relaxed) > 0 && self.policy.is_due_in_lull(txns, bytes)
    }

    fn write(&mut self, groups: &VecDeque<Group>, frames: &mut Vec<u8>) -> Result<(), Error> {
        let taken = Instant::now();
        frames.clear();
        frames.shrink_to(FRAMES_KEPT_BYTES);
        for Group { append, .. } in groups {
            append.payloads().for_each(|payload| frame_entry(payload, frames));
        }
        let entries = || groups.iter().flat_map(|group| &group.append.entries);
        let ends = entries().next().zip(entries().next_back());
        let Some(((first, _), (last, _))) = ends else { return Ok(()) };
        let count = entries().count() as u64;
        if let Some(aside) = &mut self.member.aside {
            aside.append(*first, frames)?;
            return aside.sync();
        }
        self.log.append(*first..=*last, frames)?;
        self.member.last = *last;
        let begun = Instant::now();
        self.log.sync()?;
        self.note_sync(begun.elapsed());
        note_batch(&self.hub.metrics, groups, count, taken);
        self.since_snapshot.0 += count;
        self.since_snapshot.1 += frames.len() as u64;
        self.lull.note(frames.len() as u64, self.hub.clock.mono_ms());
        self.logged.fetch_add(frames.len() as u64, Ordering::Relaxed);
        Ok(())
    }

    fn note_sync(&self, took: Duration) {
        let took_ms = whole_ms(took);
        self.hub.metrics.sample(Summary::FsyncTime, took_ms);
        self.hub.metrics.sample(Summary::SyncProcessorQueueFlushTimeMs, took_ms);
        if took > self.settings.fsync_warning {
            tracing::warn!(took_ms, "fsync of the transaction log took long: is the disk busy?");
        }
    }

    /// Begins a snapshot if one is due and the last is written, or another log file if this one is long.
    fn see_to_files(&mut self) -> Result<(), Error> {
        if let Some(finished) = self.snapshot.take_if(|snapshot| snapshot.is_finished())
            && let Ok(Some(file)) = finished.join()
        {
            self.policy.written(file.bytes);
        }
        if self.member.aside.is_some() || self.member.has_other_tree {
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
        let state = Live::now(&self.hub);
        if self.hub.log.has_chores() || state.view().last_zxid() == Zxid::ZERO {
            // The tree may not belong to these files. A leader's snapshot replaces it only after a
            // chore was queued, and the empty tree that stands in meanwhile has zxid 0.
            return Ok(());
        }
        self.since_snapshot = (0, 0);
        self.policy.draw(&mut self.prng);
        let (hub, directory) = (self.hub.clone(), self.directory.clone());
        let logged = self.logged.clone();
        let options = self.settings.snapshot;
        let work = move || {
            let begun = Instant::now();
            let taken = take_snapshot(state, &hub.log, &directory, options, &logged);
            match &taken {
                Ok(file) => {
                    let took_ms = whole_ms(begun.elapsed());
                    hub.metrics.sample(Summary::SnapshotTime, took_ms);
                    let (path, bytes) = (file.path.display().to_string(), file.bytes);
                    tracing::info!(path, bytes, took_ms, "snapshot written");
                }
                Err(_) if hub.log.is_closed() => {
                    tracing::info!("the snapshot under way was given up: the server ends");
                }
                Err(error) => {
                    hub.metrics.add(Counter::SnapshotErrorCount, 1);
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
fn note_batch(metrics: &Metrics, groups: &VecDeque<Group>, count: u64, taken: Instant) {
    metrics.local(|recorder| {
        recorder.sample(Summary::SyncProcessorQueueSize, count);
        recorder.sample(Summary::SyncProcessorBatchSize, count);
        recorder.sample(Summary::SyncProcessTime, whole_ms(taken.elapsed()));
        for Group { since, .. } in groups {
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
    mut state: Live,
    log: &LogQueue,
    directory: &DataDirectory,
    options: SnapshotOptions,
    logged: &AtomicU64,
) -> Result<SnapshotFile, Error> {
    let begun = logged.load(Ordering::Relaxed);
    let mut pace = BesideLog { shared: Shared::new(begun), logged, log, at: Instant::now() };
    directory.write_snapshot(&mut state, options, &mut pace)
}

/// The pace of a snapshot that is written beside the log.
struct BesideLog<'h> {
    shared: Shared,
    logged: &'h AtomicU64,
    log: &'h LogQueue,
    /// When the piece under way was begun.
    at: Instant,
}

impl Pace for BesideLog<'_> {
    fn next_piece(&mut self, synced: u64) -> u64 {
        let (took, logged) = (self.at.elapsed(), self.logged.load(Ordering::Relaxed));
        let Step { rest, piece } = self.shared.next(PieceDone { synced, took, logged });
        if !rest.is_zero() && !self.log.is_closed() {
            thread::sleep(rest);
        }
        self.at = Instant::now();
        piece
    }
}
