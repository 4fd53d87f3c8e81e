//! The paths of a server's snapshot and log directories, and the checks that they are usable.

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use crate::disk::{Access, Disk};
use crate::error::Error;
use crate::file_name::FileName;
use crate::log::{list_logs, record_log_name, remove_watermark};

/// The subdirectory that holds all data files, as in ZooKeeper.
const VERSION_DIR: &str = "version-2";

/// The location of a server's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Snapshots and epoch files: `dataDir/version-2`.
    pub snap_dir: PathBuf,
    /// Logs: `dataLogDir/version-2`. Usually equal to `snap_dir`.
    pub log_dir: PathBuf,
}

impl Layout {
    /// The layout below `dataDir` and `dataLogDir`.
    #[must_use]
    pub fn new(data_dir: &Path, data_log_dir: &Path) -> Layout {
        Layout { snap_dir: data_dir.join(VERSION_DIR), log_dir: data_log_dir.join(VERSION_DIR) }
    }

    /// The path of the log file whose first zxid is `first`.
    #[must_use]
    pub fn log(&self, first: Zxid) -> PathBuf {
        self.log_dir.join(FileName::Log(first).to_string())
    }

    /// The distinct directories.
    pub fn dirs(&self) -> impl Iterator<Item = &Path> {
        let logs = (self.log_dir != self.snap_dir).then_some(self.log_dir.as_path());
        std::iter::once(self.snap_dir.as_path()).chain(logs)
    }

    /// Creates missing directories if `autocreate` is set, and checks that the two are not swapped.
    pub(crate) fn prepare(&self, disk: &dyn Disk, autocreate: bool) -> Result<(), Error> {
        for dir in self.dirs() {
            match disk.list(dir) {
                Ok(_) => {}
                Err(e) if e.kind() == io::ErrorKind::NotFound && autocreate => {
                    disk.create_dir(dir).map_err(|e| unusable_error("create", dir, e))?;
                }
                Err(e) => return Err(unusable_error("read", dir, e)),
            }
        }

        self.check_not_swapped(disk)
    }

    /// Recovery would miss a log in the snapshot directory, or a snapshot in the log directory.
    fn check_not_swapped(&self, disk: &dyn Disk) -> Result<(), Error> {
        if self.snap_dir == self.log_dir {
            return Ok(());
        }

        for entry in disk.list(&self.log_dir).map_err(Error::io("list", &self.log_dir))? {
            if let Some(FileName::Snapshot(..)) = FileName::parse(&entry.name) {
                return Err(swapped_error(
                    &self.log_dir,
                    &entry.name,
                    "log directory has snapshot",
                ));
            }
        }

        for entry in disk.list(&self.snap_dir).map_err(Error::io("list", &self.snap_dir))? {
            if let Some(FileName::Log(_)) = FileName::parse(&entry.name) {
                return Err(swapped_error(
                    &self.snap_dir,
                    &entry.name,
                    "snapshot directory has log",
                ));
            }
        }
        Ok(())
    }

    /// Removes the watermark files. Call this before any change that would make them false.
    pub(crate) fn remove_watermarks(&self, disk: &dyn Disk) -> Result<(), Error> {
        self.dirs().try_for_each(|dir| remove_watermark(disk, dir))
    }

    /// With a separate `dataLogDir`, removes the name of the newest log from the snapshot
    /// directory. Call this before that log is removed.
    pub(crate) fn forget_newest_log(&self, disk: &dyn Disk) -> Result<(), Error> {
        if self.log_dir == self.snap_dir { Ok(()) } else { remove_watermark(disk, &self.snap_dir) }
    }

    /// With a separate `dataLogDir`, records the name of the newest log in the snapshot directory:
    /// see [`record_log_name`]. This only serves to detect an unmounted log disk, so errors are
    /// ignored.
    pub(crate) fn record_newest_log(&self, disk: &dyn Disk) {
        if self.log_dir != self.snap_dir {
            let newest = list_logs(disk, &self.log_dir).map(|names| names.last().copied());
            let _ = newest.and_then(|newest| record_log_name(disk, &self.snap_dir, newest));
        }
    }

    /// Total length of the snapshots and logs in `dir`, in bytes.
    pub(crate) fn size(&self, disk: &dyn Disk, dir: &Path) -> Result<u64, Error> {
        let mut total = 0;
        for entry in disk.list(dir).map_err(Error::io("list", dir))? {
            if !entry.is_file || FileName::parse(&entry.name).is_none() {
                continue;
            }

            let path = dir.join(&entry.name);
            match disk.open(&path, Access::Read) {
                Ok(file) => total += file.length().map_err(Error::io("read", &path))?,
                // Purged since the listing.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(Error::io("open", &path)(e)),
            }
        }
        Ok(total)
    }
}

fn swapped_error(dir: &Path, name: &str, what: &str) -> Error {
    Error::Directory {
        path: dir.join(name),
        what: format!("{what} files"),
        remedy: "check that dataDir and dataLogDir are not swapped",
    }
}

/// The remedy for a `dataDir` or `dataLogDir` that is missing, and that the server may not create.
pub const CREATE_DIRECTORY: &str =
    "mount its disk or correct the path; if it is new, create it and give it to the server's user";

fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

fn unusable_error(action: &'static str, dir: &Path, source: io::Error) -> Error {
    let (what, remedy) = match source.kind() {
        io::ErrorKind::NotFound => (
            "the data directory is missing",
            "create it, or allow that with datadir.autocreate=true",
        ),
        io::ErrorKind::NotADirectory | io::ErrorKind::AlreadyExists => (
            "this path or a parent is not a directory",
            "move the file away, or name another dataDir",
        ),
        io::ErrorKind::PermissionDenied if dir.parent().is_some_and(is_missing) => {
            ("it is missing, and cannot be created: permission denied", CREATE_DIRECTORY)
        }
        _ => return Error::io(action, dir)(source),
    };
    Error::Directory { path: dir.to_owned(), what: what.to_owned(), remedy }
}
