//! The filesystem abstraction: the real filesystem, a read-only overlay of it, or an in-memory fake
//! with fault injection.

use std::fmt;
use std::io;
use std::path::Path;

pub mod fake;
mod identity;
mod observed;
mod overlay;
mod real;
mod stream;
mod with_history;

pub use identity::FileIdentity;
pub(crate) use observed::FsyncProgress;
pub use overlay::OverlayDisk;
pub use real::RealDisk;
pub(crate) use stream::FileSource;
pub(crate) use with_history::WithHistory;

/// A directory entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name. Invalid UTF-8 is replaced with U+FFFD; no data file has such a name.
    pub name: String,
    /// Whether it is a regular file.
    pub is_file: bool,
}

/// The size of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// The bytes that an unprivileged process may still write.
    pub free_bytes: u64,
    /// The capacity in bytes.
    pub total_bytes: u64,
}

/// The mode in which a file is opened. Reading needs no write permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Read only.
    Read,
    /// Read and write.
    Write,
}

/// Directory operations. A change of names is durable only after [`sync_dir`](Disk::sync_dir)
/// returns.
pub trait Disk: fmt::Debug + Send + Sync {
    /// Lists a directory, in any order.
    ///
    /// # Errors
    /// Returns the I/O error; `NotFound` if the directory does not exist.
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>>;

    /// Creates the directory and its ancestors, durably. Succeeds if it exists.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// Returns the I/O error; `NotFound` if the file does not exist.
    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>>;

    /// Creates an empty file, or truncates an existing one.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Renames a file atomically, replacing any file at `to`.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the entries of a directory durable.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// The size of the file system that holds `dir`, if it is known.
    fn space(&self, _dir: &Path) -> Option<DiskSpace> {
        None
    }
}

/// An open file. Writes are durable once [`sync_data`](DiskFile::sync_data) returns; until then a
/// crash may keep any subset of them.
pub trait DiskFile: fmt::Debug + Send {
    /// The file's length in bytes.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn length(&self) -> io::Result<u64>;

    /// The disk space that the file takes, in bytes. The padding of a log takes none.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn used_bytes(&self) -> io::Result<u64> {
        self.length()
    }

    /// When the file was last written or renamed, in milliseconds since 1970, if that is known.
    fn changed_ms(&self) -> Option<i64> {
        None
    }

    /// Reads up to `into.len()` bytes at `offset`. Returns 0 only at the end of the file.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes all of `bytes` at `offset`, extending the file if needed.
    ///
    /// # Errors
    /// Returns the I/O error. Any part of the bytes may have been written.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Truncates the file, or extends it with sparse zeros.
    ///
    /// # Errors
    /// Returns the I/O error.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// What distinguishes this file from a copy of it, if that is known.
    fn identity(&self) -> Option<FileIdentity> {
        None
    }

    /// Starts writeback of dirty pages without waiting. This guarantees nothing; it only shortens
    /// the next fsync.
    fn begin_writeback(&self) {}

    /// Frees the memory that caches this durable part of the file.
    fn drop_cached(&self, _range: std::ops::Range<u64>) {}

    /// False if `path` no longer names this file. A private disk need not check.
    fn is_at(&self, _path: &Path) -> bool {
        true
    }

    /// Makes content and length durable (`fdatasync`).
    ///
    /// # Errors
    /// Returns the I/O error. The content on disk is then unknown, so never retry.
    fn sync_data(&self) -> io::Result<()>;
}
