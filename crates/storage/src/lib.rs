//! Transaction log, snapshots, recovery and purge, in ZooKeeper's own formats: Apache ZooKeeper 3.8
//! or 3.9 and this crate read each other's directories.
//!
//! All I/O is blocking and goes through [`Disk`], so that tests can make any call fail, tear or be
//! lost. [`Case`] is the decision table of recovery: every state that the files can be in after a
//! crash, and its verdict.
//!
//! # Invariants
//! - Nothing is acknowledged before [`LogWriter::sync`] has returned.
//! - A failed write or fsync is never retried: the writer refuses all further work.
//! - `snapshot.0` is durable before the first log exists (Java refuses a log without a snapshot).
//! - A snapshot gets its final name only when it is complete and durable.
//! - No log file is created that would make recovery need more than [`NEEDED_LOGS_MAX`] of them.
//! - Recovery refuses to start when in doubt. It never silently drops a committed transaction.
//! - Damage before the watermark fails recovery. Only a live copy may end before it.
//! - Whatever a server wrote can be read, at any length.
//! - A leader's snapshot is installed atomically with its epoch.
//!
//! Assertions check the order of writes and of calls, also in release builds. A failed one is a bug
//! in this crate or its caller; file contents and peers can only cause errors.
//!
//! # Modules
//! Each imports only those after it, and `cargo xtask tidy` rejects any cycle.
//!
//! - `history`: reads past transactions, also beside a running server.
//! - `backup/`: selects a snapshot and its log for a backup, and rebuilds a tree from them.
//! - `writers/`: the record of the clients that have written.
//! - `directory/`: [`DataDirectory`], where a server's operations start; its lock and its markers.
//! - `recovery/`: loads the newest usable snapshot and replays the log.
//! - `policy`, `purge`, `retention`: when a snapshot is due, and which old files are removed.
//! - `staging`, `old_files`: stage a leader's snapshot, install it, and keep what it replaces.
//! - `epochs`: the `acceptedEpoch` and `currentEpoch` files.
//! - `layout`: the paths of the snapshot directory and the log directory.
//! - `snapshot/`: reads and writes snapshots, without blocking writes to the tree.
//! - `log/`: reads, writes and truncates the transaction log, and keeps its watermark.
//! - `own_files`, `placement`: detect that a running server's files were deleted or moved.
//! - `disk/`: the [`Disk`] trait, with a real disk, a copy-on-write overlay and a fake.
//! - `error`, `finding`, `file_name`: [`Error`], the table of [`Case`]s, and the names of files.

mod backup;
mod directory;
mod disk;
mod epochs;
mod error;
mod exclusive;
mod file_name;
mod finding;
mod history;
mod layout;
mod log;
mod old_files;
mod own_files;
mod placement;
mod policy;
mod purge;
mod read_ahead;
mod recovery;
mod retention;
mod snapshot;
mod staging;
#[cfg(test)]
mod tests;
mod writers;

pub use backup::{
    BackupFile, BackupFiles, BackupQuery, BackupRange, BackupStart, LogLocation, LogStream,
    Rebuild, RestorePoint,
};
pub use directory::{DataDirectory, DirectoryOptions, JavaProcess, ReplacedFiles, changes_znodes};
pub use disk::fake::{FakeDisk, Fault, SilentFault};
pub use disk::{Access, Disk, DiskFile, DiskSpace, Entry, FileIdentity, OverlayDisk, RealDisk};
pub use epochs::EpochFile;
pub use error::Error;
pub use file_name::{
    Compression, ENSEMBLE_FILE, FileName, LOCK_FILE, QUARANTINE_FILE, RESTORING_FILE, SECRET_FILE,
    WRITERS_FILE,
};
pub use finding::{Case, Finding, Verdict};
pub use history::{HistoryFiles, LogStop, VisitEntry, history_start};
pub use layout::{CREATE_DIRECTORY, Layout};
pub use log::{
    FRAME_BYTES, LogCursor, LogEnd, LogEntryBytes, LogOptions, LogReader, LogStep, LogWriter,
    NEEDED_LOGS_MAX, UNSYNCED_BYTES_MAX, frame_entry, truncate_log,
};
pub use old_files::OldFiles;
pub use own_files::FileCheck;
pub use policy::SnapshotPolicy;
pub use purge::{purge, purge_keeping};
pub use recovery::{
    Epochs, LogTail, Origin, Progress, Recovered, RecoveryOptions, Remains, recover,
};
pub use retention::HistoryRetention;
pub use snapshot::{
    ChunkSynced, FrozenTree, HasRoom, Seen, SharedDiskThrottle, SnapshotContent, SnapshotEnd,
    SnapshotFile, SnapshotOptions, SnapshotSource, Throttle, ThrottleStep, Unthrottled,
    load_snapshot, load_snapshot_within, read_snapshot_acls, receive_snapshot, send_snapshot,
    valid_snapshots, verify_snapshot_stream, write_snapshot,
};
pub use staging::{StagedSnapshot, StagingArea};
pub use writers::{
    Attribution, WRITERS_BYTES_MAX, Writer, WriterEnd, Writers, WritersError, WritersFile,
    read_writers,
};
