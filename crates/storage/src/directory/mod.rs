//! The directories of a server: where they are, that they are fit for use, and that nobody else
//! uses them.

mod java_process;
mod layout;
mod lock;
mod quarantine;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::Zxid;

pub use layout::Layout;
pub(crate) use lock::LOCK_FILE;
use lock::Lock;
pub(crate) use quarantine::QUARANTINE_FILE;

use crate::disk::{Disk, RealDisk};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::log::{LogOptions, LogRange, LogWriter, read_range, truncate_log};
use crate::purge::purge;
use crate::recovery::{Progress, Recovered, RecoveryOptions, recover, start_empty};
use crate::snapshot::{
    Candidate, SnapshotFile, SnapshotOptions, SnapshotSource, Throttle, candidates,
    valid_snapshots, write_snapshot,
};
use crate::staging::{StagedSnapshot, remove_if_exists};

/// Which directories, and whether they may be made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryOptions {
    /// For snapshots (`dataDir`).
    pub data_dir: PathBuf,
    /// For logs (`dataLogDir`); the same unless configured.
    pub data_log_dir: PathBuf,
    /// Whether missing ones are made (`datadir.autocreate`).
    pub autocreate: bool,
}

/// The directories of one server, held against all others as long as this lives. All that storage
/// does for a server starts here.
#[derive(Debug)]
pub struct DataDirectory {
    disk: Arc<dyn Disk>,
    layout: Layout,
    locks: Vec<Lock>,
}

impl DataDirectory {
    /// Opens the directories: makes or checks them, sees that no live server of Java's uses them,
    /// and takes our own lock.
    ///
    /// # Errors
    /// When they are missing, not writable, mixed up, or in use. Nothing in them was changed then.
    pub fn open(options: &DirectoryOptions) -> Result<DataDirectory, Error> {
        let layout = Layout::new(&options.data_dir, &options.data_log_dir);
        java_process::check_not_in_use(&layout, options)?;
        layout.prepare(&RealDisk, options.autocreate).map_err(Error::into_directory_error)?;
        let locks: Result<_, _> = layout.dirs().map(Lock::acquire).collect();
        let locks = locks.map_err(Error::into_directory_error)?;
        Ok(DataDirectory { disk: Arc::new(RealDisk), layout, locks })
    }

    /// Opens directories on a disk of the caller's, which nobody else can reach: no lock is taken.
    ///
    /// # Errors
    /// When they are missing or mixed up.
    pub fn open_on(
        disk: Arc<dyn Disk>,
        options: &DirectoryOptions,
    ) -> Result<DataDirectory, Error> {
        let layout = Layout::new(&options.data_dir, &options.data_log_dir);
        layout.prepare(&*disk, options.autocreate)?;
        Ok(DataDirectory { disk, layout, locks: Vec::new() })
    }

    /// False if a lock file could not be locked, so that another server might open the directories.
    #[must_use]
    pub fn is_locked(&self) -> bool {
        self.locks.iter().all(Lock::is_effective)
    }

    /// Where the files are.
    #[must_use]
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// [`recover`] from these directories.
    ///
    /// # Errors
    /// As [`recover`].
    pub fn recover(
        &self,
        options: &RecoveryOptions,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<Recovered, Error> {
        let recovered = recover(&*self.disk, &self.layout, options, progress)?;
        self.locks.iter().for_each(Lock::keep_file);
        Ok(recovered)
    }

    /// The same for a member of an ensemble whose files cannot be trusted: it begins with its epochs and nothing else
    /// ([`Origin::Unformatted`](crate::Origin)), and what is there stays until a leader's state takes its place.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn start_empty(&self, tree: tree::Options) -> Result<Recovered, Error> {
        let begun = start_empty(&*self.disk, &self.layout, tree)?;
        self.locks.iter().for_each(Lock::keep_file);
        Ok(begun)
    }

    /// A writer of the log. There must never be two at once.
    #[must_use]
    pub fn log_writer(&self, options: LogOptions) -> LogWriter {
        let Layout { snap_dir, log_dir } = &self.layout;
        let writer = LogWriter::new(self.disk.clone(), log_dir, options);
        if snap_dir == log_dir { writer } else { writer.record_name_in(snap_dir) }
    }

    /// [`write_snapshot`] into these directories; any thread may do it, one at a time.
    ///
    /// # Errors
    /// As [`write_snapshot`].
    pub fn write_snapshot(
        &self,
        source: &mut dyn SnapshotSource,
        options: SnapshotOptions,
        throttle: &mut dyn Throttle,
    ) -> Result<SnapshotFile, Error> {
        write_snapshot(&*self.disk, &self.layout.snap_dir, source, options, throttle)
    }

    /// [`purge`] of these directories.
    ///
    /// # Errors
    /// As [`purge`].
    pub fn purge(&self, retain: usize) -> Result<Vec<PathBuf>, Error> {
        purge(&*self.disk, &self.layout, retain, &mut |_| {})
    }

    /// What was logged behind `since` up to `upto`, for somebody whose log ends with `since`; none if the log here does
    /// not go back as far, or if that is more than `bytes_max`. Any thread may ask. What Java has left out at the end of an epoch does not show.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn read_log_range(
        &self,
        since: Zxid,
        upto: Zxid,
        bytes_max: u64,
    ) -> Result<Option<LogRange>, Error> {
        read_range(&*self.disk, &self.layout.log_dir, since, upto, bytes_max)
    }

    /// The length of the newest snapshot, in bytes; 0 if there is none.
    ///
    /// # Errors
    /// When the directory cannot be read.
    pub fn snapshot_bytes(&self) -> Result<u64, Error> {
        let newest = valid_snapshots(&*self.disk, &self.layout.snap_dir, 1)?;
        Ok(newest.first().map_or(0, |snapshot| snapshot.bytes))
    }

    /// Takes back every transaction above `upto`, with no writer open: first the snapshots that hold such, then as
    /// [`truncate_log`].
    ///
    /// # Errors
    /// As [`truncate_log`], and when no snapshot would be left.
    pub fn truncate(&self, upto: Zxid) -> Result<Vec<PathBuf>, Error> {
        let dir = &self.layout.snap_dir;
        let (later, earlier): (Vec<Candidate>, Vec<Candidate>) = candidates(&*self.disk, dir)?
            .into_iter()
            .partition(|candidate| candidate.file.zxid > upto);
        if !earlier.iter().any(|candidate| candidate.looks_valid) {
            return Err(Error::Directory {
                path: dir.clone(),
                what: format!(
                    "the ensemble takes back what follows {upto}, and no snapshot is as old"
                ),
                remedy: "remove dataDir's content, so that the server gets its data from the ensemble",
            });
        }
        let mut removed: Vec<PathBuf> =
            later.into_iter().map(|candidate| candidate.file.path).collect();
        for path in &removed {
            remove_if_exists(&*self.disk, path)?;
            self.disk.sync_dir(dir).map_err(Error::io("sync", dir))?;
        }
        self.layout.remove_watermarks(&*self.disk)?;
        removed.extend(truncate_log(&*self.disk, &self.layout.log_dir, upto)?);
        self.layout.record_newest_log(&*self.disk);
        Ok(removed)
    }

    /// Has an epoch file say `epoch`, durably.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn save_epoch(&self, file: EpochFile, epoch: i64) -> Result<(), Error> {
        file.write(&*self.disk, &self.layout, epoch)
    }

    /// Has the epoch files that are there name no earlier epoch than the log's last transaction: a stop while this server catches up with a
    /// leader leaves that, and Java's servers refuse to start on it.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn advance_epochs(&self, last: Zxid) -> Result<(), Error> {
        let epoch = i64::from(last.epoch().0);
        for file in [EpochFile::Accepted, EpochFile::Current] {
            // One that cannot be read is for the next start to judge.
            let known = file.read(&*self.disk, &self.layout).ok().flatten();
            if known.is_some_and(|known| known < epoch) {
                self.save_epoch(file, epoch)?;
            }
        }
        Ok(())
    }

    /// Writes a state that has come from a leader beside the files that are there, durably. `number` tells it from others.
    ///
    /// # Errors
    /// When the disk refuses. The other files are untouched.
    pub fn stage_snapshot(
        &self,
        number: u64,
        source: &mut dyn SnapshotSource,
        options: SnapshotOptions,
    ) -> Result<StagedSnapshot, Error> {
        StagedSnapshot::write(self.disk.clone(), &self.layout, number, source, options)
    }

    /// Total length of the files with a snapshot's or a log's name, in bytes, as `mntr` and `dirs`
    /// report it: snapshots, then logs.
    ///
    /// # Errors
    /// When the directories cannot be read.
    pub fn sizes(&self) -> Result<(u64, u64), Error> {
        let size = |dir: &Path| self.layout.size(&*self.disk, dir);
        Ok((size(&self.layout.snap_dir)?, size(&self.layout.log_dir)?))
    }
}
