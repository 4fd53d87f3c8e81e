//! A server's data directories: their lock and their marker files, and the entry point to all
//! storage operations on them.

mod checked_files;
mod file_check;
mod given_up;
mod initialize;
mod java_process;
mod lock;
mod quarantine;
mod restoring;
mod standalone;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::{Zxid, mutant};

pub use given_up::ReplacedFiles;
pub use java_process::JavaProcess;
use lock::Lock;
pub use standalone::changes_znodes;

use crate::disk::{Disk, DiskSpace, FsyncProgress, RealDisk};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::exclusive::Exclusive;
use crate::file_name::FileName;
use crate::finding::Finding;
use crate::layout::Layout;
use crate::log::{
    LogCursor, LogOptions, LogWriter, NewestSnapshot, list_logs, needed_logs, read_range,
    truncate_log,
};
use crate::old_files::remove_if_exists;
use crate::own_files::OwnFiles;
use crate::placement::Placement;
use crate::purge::{purge, purge_keeping};
use crate::recovery::{Origin, Progress, Recovered, RecoveryOptions, recover, start_empty};
use crate::retention::HistoryRetention;
use crate::snapshot::{
    Candidate, SnapshotFile, SnapshotOptions, SnapshotSource, Throttle, candidates, write_snapshot,
};
use crate::staging::{InstallTarget, StagedSnapshot};

/// The directories to open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryOptions {
    /// The directory for snapshots (`dataDir`).
    pub data_dir: PathBuf,
    /// The directory for logs (`dataLogDir`). Equal to `data_dir` unless configured.
    pub data_log_dir: PathBuf,
    /// Whether missing directories are created (`datadir.autocreate`).
    pub autocreate: bool,
}

/// The directories of one server, locked for the lifetime of this value. All storage operations of
/// a server start here.
#[derive(Debug)]
pub struct DataDirectory {
    pub(crate) disk: Arc<dyn Disk>,
    layout: Layout,
    locks: Mutex<Vec<Lock>>,
    pub(crate) placement: Arc<Placement>,
    own_files: Arc<OwnFiles>,
    logs: Exclusive,
    snapshots: Exclusive,
    newest_snapshot: NewestSnapshot,
    progress: FsyncProgress,
    /// The last `acceptedEpoch` given to `save_epoch`, or `NO_EPOCH`.
    accepted_epoch: AtomicI64,
}

const NO_EPOCH: i64 = i64::MIN;

impl DataDirectory {
    fn new(disk: Arc<dyn Disk>, layout: Layout, locks: Vec<Lock>) -> DataDirectory {
        let dirs = [layout.snap_dir.clone(), layout.log_dir.clone()];
        DataDirectory {
            own_files: Arc::new(OwnFiles::new(disk.clone(), dirs)),
            disk,
            layout,
            locks: Mutex::new(locks),
            placement: Arc::default(),
            logs: Exclusive::default(),
            snapshots: Exclusive::default(),
            newest_snapshot: NewestSnapshot::default(),
            progress: FsyncProgress::default(),
            accepted_epoch: NO_EPOCH.into(),
        }
    }

    /// Opens the directories: checks that no running Java server uses them, creates or validates
    /// them, and locks them.
    ///
    /// # Errors
    /// Returns an error if they are missing, not writable, swapped or in use. No data file is
    /// changed in that case.
    pub fn open(options: &DirectoryOptions) -> Result<DataDirectory, Error> {
        let layout = Layout::new(&options.data_dir, &options.data_log_dir);
        java_process::check_not_in_use(&layout, options)?;
        layout.prepare(&RealDisk, options.autocreate).map_err(Error::into_directory_error)?;

        let locks: Result<_, _> = layout.dirs().map(Lock::acquire).collect();
        let locks = locks.map_err(Error::into_directory_error)?;

        let placement = Arc::new(Placement::of(layout.dirs()));
        Ok(DataDirectory { placement, ..DataDirectory::new(Arc::new(RealDisk), layout, locks) })
    }

    /// True if a running Java server is seen to use the directories.
    #[must_use]
    pub fn is_used_by_java(options: &DirectoryOptions) -> bool {
        java_process::is_java_running_on(&Layout::new(&options.data_dir, &options.data_log_dir))
    }

    /// True if a server of either implementation is seen to run on the directories.
    #[must_use]
    pub fn is_in_use(options: &DirectoryOptions) -> bool {
        lock::is_held(&Layout::new(&options.data_dir, &options.data_log_dir).snap_dir)
            || DataDirectory::is_used_by_java(options)
    }

    /// The process id of the Rookeeper server that has locked this `dataDir`, as it sees itself.
    #[must_use]
    pub fn lock_holder(data_dir: &Path) -> Option<u32> {
        lock::holder(&Layout::new(data_dir, data_dir).snap_dir)
    }

    /// Opens the directories on the caller's private disk, without locking.
    ///
    /// # Errors
    /// Returns an error if they are missing or swapped.
    pub fn open_on(
        disk: Arc<dyn Disk>,
        options: &DirectoryOptions,
    ) -> Result<DataDirectory, Error> {
        let layout = Layout::new(&options.data_dir, &options.data_log_dir);
        layout.prepare(&*disk, options.autocreate)?;
        Ok(DataDirectory::new(disk, layout, Vec::new()))
    }

    /// False if a lock file could not be locked, so that another server might open the directories.
    #[must_use]
    pub fn is_locked(&self) -> bool {
        self.locks().iter().all(Lock::is_effective)
    }

    /// Checks that the directories are still at their paths.
    ///
    /// # Errors
    /// Returns an error if one was moved, removed or replaced.
    pub fn check_in_place(&self) -> Result<(), Error> {
        self.placement.check()
    }

    fn locks(&self) -> MutexGuard<'_, Vec<Lock>> {
        self.locks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Precedes each step of a restore. An operator may have moved the old files away first.
    fn recreate_if_moved(&self) -> Result<(), Error> {
        self.placement.recreate(|dir| {
            let lock = Lock::acquire(dir)?;
            lock.keep_file();
            self.locks().push(lock);
            Ok(())
        })
    }

    /// The location of the files.
    #[must_use]
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Runs [`recover`] on these directories.
    ///
    /// # Errors
    /// See [`recover`].
    pub fn recover(
        &self,
        options: &RecoveryOptions,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<Recovered, Error> {
        let recovered = recover(&*self.disk, &self.layout, options, progress)?;
        self.locks().iter().for_each(Lock::keep_file);

        self.newest_snapshot.set(match recovered.origin {
            Origin::Snapshot(zxid) => Some(zxid),
            Origin::FirstStart | Origin::LogOnly => Some(recovered.tree.last_zxid()),
            Origin::Unformatted => None,
        });
        Ok(recovered)
    }

    /// Starts an ensemble member whose files cannot be trusted with its epochs and an empty tree
    /// ([`Origin::Unformatted`](crate::Origin)). The files stay until a leader's snapshot replaces
    /// them.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn start_empty(&self, tree: tree::Options, refusal: &Finding) -> Result<Recovered, Error> {
        let recovered = start_empty(&*self.disk, &self.layout, tree, refusal)?;
        self.locks().iter().for_each(Lock::keep_file);
        Ok(recovered)
    }

    /// Creates a log writer. At most one may have a file open at a time.
    #[must_use]
    pub fn log_writer(&self, options: LogOptions) -> LogWriter {
        let Layout { snap_dir, log_dir } = &self.layout;
        let writer = LogWriter::new(self.progress.observe(self.disk.clone()), log_dir, options);
        let writer = writer.claiming(&self.logs, &self.newest_snapshot);
        let writer = writer.placed(&self.placement, &self.own_files);
        if snap_dir == log_dir { writer } else { writer.record_name_in(snap_dir) }
    }

    /// True if an fsync of the log, or of a file for which the log waits, has completed since the
    /// last call. A new log file takes several before its first entry is durable.
    #[must_use]
    pub fn take_progress(&self) -> bool {
        self.progress.take()
    }

    /// Runs [`write_snapshot`] in the snapshot directory. Any thread may call this, one at a time.
    ///
    /// # Errors
    /// See [`write_snapshot`].
    pub fn write_snapshot(
        &self,
        source: &mut dyn SnapshotSource,
        options: SnapshotOptions,
        throttle: &mut dyn Throttle,
    ) -> Result<SnapshotFile, Error> {
        let _claim = self.snapshots.claim("snapshot started during another or an installation");
        self.placement.check()?;

        // The file must not look like another server's between its rename and its record.
        let name = FileName::Snapshot(source.view().last_zxid(), options.compression);
        self.own_files.record(name, None);
        let file = write_snapshot(&*self.disk, &self.layout.snap_dir, source, options, throttle)?;

        self.own_files.record_snapshot(name);
        self.newest_snapshot.set(self.snapshot_zxid().max(Some(file.zxid)));
        Ok(file)
    }

    /// The zxid of the newest snapshot that was loaded, written or installed through this value.
    #[must_use]
    pub fn snapshot_zxid(&self) -> Option<Zxid> {
        self.newest_snapshot.get()
    }

    /// The number of log files that recovery from that snapshot needs.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read.
    pub fn count_needed_logs(&self) -> Result<usize, Error> {
        let logs = list_logs(&*self.disk, &self.layout.log_dir)?;
        Ok(self.snapshot_zxid().map_or(0, |snapshot| needed_logs(&logs, snapshot).len()))
    }

    /// The sizes of the file systems of the snapshots and of the logs, where they are known.
    #[must_use]
    pub fn space(&self) -> [Option<DiskSpace>; 2] {
        [&self.layout.snap_dir, &self.layout.log_dir].map(|dir| self.disk.space(dir))
    }

    /// Runs [`purge`] on these directories.
    ///
    /// # Errors
    /// See [`purge`].
    pub fn purge(&self, retain: usize) -> Result<Vec<PathBuf>, Error> {
        purge(&*self.disk, &self.layout, retain, &mut |_| {})
    }

    /// Like [`DataDirectory::purge`], but also keeps the files that `history` needs.
    ///
    /// # Errors
    /// See [`purge`].
    pub fn purge_keeping(
        &self,
        retain: usize,
        history: Option<HistoryRetention>,
    ) -> Result<Vec<PathBuf>, Error> {
        purge_keeping(&*self.disk, &self.layout, retain, history, &mut |_| {})
    }

    /// Visits the entries from `cursor` up to `upto`, for a learner, and returns the cursor after
    /// them. Returns `None` if the log lacks any, or if `visit` returns false. Any thread may call
    /// this.
    ///
    /// # Errors
    /// Returns an error if the log cannot be read.
    pub fn read_log_range(
        &self,
        cursor: LogCursor,
        upto: Zxid,
        visit: &mut dyn FnMut(Zxid, &[u8]) -> bool,
    ) -> Result<Option<LogCursor>, Error> {
        read_range(&*self.disk, &self.layout.log_dir, cursor, upto, visit)
    }

    /// The size of the newest snapshot in bytes, or 0 if there is none.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read.
    pub fn snapshot_bytes(&self) -> Result<u64, Error> {
        let all = candidates(&*self.disk, &self.layout.snap_dir)?;
        let newest = all.into_iter().find_map(|candidate| candidate.into_valid()?.ok());
        Ok(newest.map_or(0, |snapshot| snapshot.bytes))
    }

    /// Removes every transaction after `upto`: first the later snapshots, then the log suffix, with
    /// [`truncate_log`]. No log writer may be open.
    ///
    /// # Errors
    /// See [`truncate_log`]. Also returns an error if no snapshot would remain.
    pub fn truncate(&self, upto: Zxid) -> Result<Vec<PathBuf>, Error> {
        let _claim = self.logs.claim("log truncated while a log file is open");
        self.placement.check()?;

        let mut removed = self.remove_snapshots_after(upto)?;

        // If the record named a removed log, a start would take the log disk for unmounted.
        self.layout.forget_newest_log(&*self.disk)?;
        removed.extend(truncate_log(&*self.disk, &self.layout.log_dir, upto)?);
        self.layout.record_newest_log(&*self.disk);

        Ok(removed)
    }

    /// Removes the snapshots after `upto`, durably, and returns their paths. A start would
    /// otherwise load the truncated transactions from them.
    fn remove_snapshots_after(&self, upto: Zxid) -> Result<Vec<PathBuf>, Error> {
        let dir = &self.layout.snap_dir;
        let (later, earlier): (Vec<Candidate>, Vec<Candidate>) = candidates(&*self.disk, dir)?
            .into_iter()
            .partition(|candidate| candidate.file.zxid > upto);
        let Some(remaining) = earlier.into_iter().find_map(Candidate::into_valid) else {
            return Err(Error::Directory {
                path: dir.clone(),
                what: format!("cannot truncate to {upto}: no snapshot is old enough"),
                remedy: "remove dataDir's content, so that the server gets its data from the ensemble",
            });
        };
        self.newest_snapshot.set(self.snapshot_zxid().min(Some(remaining?.zxid)));

        let removed: Vec<PathBuf> =
            later.into_iter().map(|candidate| candidate.file.path).collect();
        for path in &removed {
            remove_if_exists(&*self.disk, path)?;
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }

        Ok(removed)
    }

    /// Writes `epoch` to an epoch file, durably.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    ///
    /// # Panics
    /// Panics if `acceptedEpoch` falls below, or `currentEpoch` exceeds, an `acceptedEpoch` saved
    /// earlier through this value. `currentEpoch` may fall: an observer can join an older epoch.
    pub fn save_epoch(&self, file: EpochFile, epoch: i64) -> Result<(), Error> {
        let accepted = self.accepted_epoch.load(Ordering::Relaxed);
        mutant!(OldEpochJoined, let accepted = NO_EPOCH);
        match file {
            EpochFile::Accepted => {
                assert!(epoch >= accepted, "acceptedEpoch lowered from {accepted} to {epoch}");
                self.accepted_epoch.store(epoch, Ordering::Relaxed);
            }
            EpochFile::Current => assert!(
                accepted == NO_EPOCH || epoch <= accepted,
                "currentEpoch {epoch} saved above acceptedEpoch {accepted}"
            ),
        }

        match file {
            EpochFile::Accepted => self.recreate_if_moved()?,
            EpochFile::Current => self.placement.check()?,
        }
        file.write(&*self.disk, &self.layout, epoch)
    }

    /// Raises the existing epoch files to the epoch of `last`, the last logged transaction. A
    /// server that stops while it syncs with a leader leaves them lower, and Java refuses to start
    /// on that.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn advance_epochs(&self, last: Zxid) -> Result<(), Error> {
        let epoch = i64::from(last.epoch().0);
        for file in [EpochFile::Accepted, EpochFile::Current] {
            // An unreadable file is left for the next recovery to report.
            let known = file.read(&*self.disk, &self.layout).ok().flatten();
            if known.is_some_and(|known| known < epoch) {
                file.write(&*self.disk, &self.layout, epoch)?;
            }
        }
        Ok(())
    }

    /// Stages a snapshot received from a leader next to the existing files, durably. `number` must
    /// be unique.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The existing files are untouched.
    pub fn stage_snapshot(
        &self,
        number: u64,
        source: &mut dyn SnapshotSource,
        options: SnapshotOptions,
    ) -> Result<StagedSnapshot, Error> {
        self.recreate_if_moved()?;

        let target = InstallTarget {
            logs: self.logs.clone(),
            snapshots: self.snapshots.clone(),
            newest_snapshot: self.newest_snapshot.clone(),
            placement: self.placement.clone(),
        };
        StagedSnapshot::write(
            self.disk.clone(),
            self.layout.clone(),
            target,
            number,
            source,
            options,
        )
    }

    /// The total size in bytes of the data files in the snapshot directory and in the log
    /// directory, as `mntr` and `dirs` report them.
    ///
    /// # Errors
    /// Returns an error if the directories cannot be read.
    pub fn sizes(&self) -> Result<(u64, u64), Error> {
        let size = |dir: &Path| self.layout.size(&*self.disk, dir);
        Ok((size(&self.layout.snap_dir)?, size(&self.layout.log_dir)?))
    }
}
