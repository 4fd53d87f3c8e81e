//! The error type of this crate.

use std::io;
use std::path::{Path, PathBuf};

use crate::finding::Finding;

/// A storage failure. A failed write or fsync is fatal and never retried, because the content of
/// the disk is unknown afterwards.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A system call failed.
    #[error("cannot {action} {}: {source}; {}", path.display(), remedy(source))]
    Io {
        /// The attempted operation, as a verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// An earlier write or fsync of this log failed, so it accepts no more writes.
    #[error("{} accepts no writes after an earlier failure; restart the server", path.display())]
    LogFailed {
        /// The log file.
        path: PathBuf,
    },
    /// Recovery refuses to start, because committed transactions may be lost.
    #[error("{0}")]
    Refused(Box<Finding>),
    /// A snapshot is corrupt or truncated.
    #[error("{} is damaged at offset {offset}: {what}", path.display())]
    DamagedSnapshot {
        /// The file.
        path: PathBuf,
        /// The offset in the uncompressed content, in bytes.
        offset: u64,
        /// What was found there.
        what: String,
    },
    /// The data directory is unusable.
    #[error("{}: {what}; {remedy}", path.display())]
    Directory {
        /// The directory or the file in it.
        path: PathBuf,
        /// What is wrong.
        what: String,
        /// How to fix it.
        remedy: &'static str,
    },
    /// Another running server uses the directory.
    #[error("{} is in use by {holder}; stop it or name another dataDir", path.display())]
    InUse {
        /// The directory.
        path: PathBuf,
        /// A description of that server, as far as it is known.
        holder: String,
    },
}

impl Error {
    /// Returns a function for `map_err` that wraps an I/O error.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
        let path = path.to_owned();
        move |source| Error::Io { action, path, source }
    }

    /// Turns an I/O error during startup into an unusable-directory error.
    pub(crate) fn into_directory_error(self) -> Error {
        match self {
            Error::Io { action, path, source } => {
                let what = format!("cannot {action} it: {source}");
                Error::Directory { path, what, remedy: remedy(&source) }
            }
            other => other,
        }
    }
}

impl From<Finding> for Error {
    fn from(finding: Finding) -> Error {
        Error::Refused(Box::new(finding))
    }
}

fn remedy(source: &io::Error) -> &'static str {
    match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free space on its file system and start again"
        }
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "let the server's user read and write it"
        }
        io::ErrorKind::NotFound => "check dataDir and dataLogDir",
        _ => "check the device and its file system, then start again",
    }
}
