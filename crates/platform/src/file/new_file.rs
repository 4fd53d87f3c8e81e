//! A file that gets its name only once it is complete and durable, whatever ends the process.
//!
//! Until then it has no name (`O_TMPFILE`). On file systems without that, such as NFS, it has a
//! temporary name and is locked, and the next file in its directory removes unlocked leftovers.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use tempfile::{Builder, TempPath};

use super::{is_at, parent, sync_dir, write_options};

/// The prefix of temporary names. No server takes such a file for its data.
const UNFINISHED: &str = ".rookeeper-unfinished.";

/// A file that is being written. Dropping it leaves nothing behind.
pub struct NewFile {
    file: File,
    temporary: Option<TempPath>,
    path: PathBuf,
}

impl NewFile {
    /// Creates an empty file that is to become `path`, with the permissions `mode` less the umask.
    ///
    /// # Errors
    /// Returns an error if the directory is missing or cannot be written.
    pub fn create(path: &Path, mode: u32) -> io::Result<NewFile> {
        remove_leftovers(parent(path));
        match unnamed::create(parent(path), mode) {
            Some(file) => Ok(NewFile { file, temporary: None, path: path.to_owned() }),
            None => NewFile::create_named(path, mode),
        }
    }

    fn create_named(path: &Path, mode: u32) -> io::Result<NewFile> {
        let create = |path: &Path| write_options(mode).read(true).create_new(true).open(path);
        loop {
            let created = Builder::new().prefix(UNFINISHED).make_in(parent(path), create)?;
            let (file, temporary) = created.into_parts();
            // Another process may have removed it as a leftover before it was locked.
            if file.lock().is_err() || is_at(&file, &temporary) {
                return Ok(NewFile { file, temporary: Some(temporary), path: path.to_owned() });
            }
        }
    }

    /// The open file, for reading and writing.
    #[must_use]
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Makes the content durable, and then the name.
    ///
    /// # Errors
    /// Returns an error if the disk fails, or if the name is taken and `overwrite` is false.
    pub fn publish(self, overwrite: bool) -> io::Result<()> {
        let NewFile { file, temporary, path } = self;
        file.sync_all()?;
        if cfg!(windows) {
            // A lock would keep readers out. A failure means that there is none.
            let _ = file.unlock();
        }

        match temporary {
            // Unlike `persist`, this replaces an open file on Windows.
            Some(temporary) if overwrite => fs::rename(&temporary, &path)?,
            Some(temporary) => temporary.persist_noclobber(&path)?,
            None => match unnamed::link(&file, &path) {
                // A link cannot replace a file.
                Err(error) if overwrite && error.kind() == ErrorKind::AlreadyExists => {
                    let link = |temporary: &Path| unnamed::link(&file, temporary);
                    let linked = Builder::new().prefix(UNFINISHED).make_in(parent(&path), link)?;
                    linked.into_temp_path().persist(&path)?;
                }
                linked => linked?,
            },
        }

        sync_dir(parent(&path))
    }
}

/// Creates or replaces a file, atomically and durably. See [`NewFile::create`] for `mode`.
///
/// # Errors
/// Returns an error if the directory cannot be written or the disk fails.
pub fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let new = NewFile::create(path, mode)?;
    new.file().write_all(content)?;
    new.publish(true)
}

/// True for `/dev/stdout` and the like, which stand for an open descriptor of any kind.
#[must_use]
pub fn is_descriptor(path: &Path) -> bool {
    let streams = ["/dev/stdin", "/dev/stdout", "/dev/stderr", "/dev/fd"];
    streams.iter().any(|it| path.starts_with(it))
        || path.starts_with("/proc") && parent(path).ends_with("fd")
}

/// True if `path` is a regular file or a free name.
#[must_use]
pub fn is_regular(path: &Path) -> bool {
    !is_descriptor(path) && fs::metadata(path).map_or(!path.is_symlink(), |it| it.is_file())
}

/// Writes an output that a user has named. An earlier file passes on its owner and permissions, and
/// stays whole until the new one is durable. What cannot be replaced, such as a pipe or a mounted
/// file, is written in place, so `write` may be called twice.
///
/// # Errors
/// Returns an error if the output cannot be written.
pub fn save(
    path: &Path,
    mode: u32,
    mut write: impl FnMut(&File) -> io::Result<()>,
) -> io::Result<()> {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};

    if is_regular(path) {
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let replaced = NewFile::create(&path, mode).and_then(|new| {
            copy_access(&path, new.file())?;
            write(new.file())?;
            new.publish(true)
        });

        let kind = replaced.as_ref().map_err(io::Error::kind);
        if !matches!(kind, Err(PermissionDenied | ReadOnlyFilesystem | ResourceBusy)) {
            return replaced;
        }
    }

    write(&write_options(mode).create(true).truncate(true).open(path)?)
}

/// Fails if the earlier file is write-protected.
fn copy_access(earlier: &Path, new: &File) -> io::Result<()> {
    let earlier = match File::options().write(true).open(earlier) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?.metadata()?,
    };
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, fchown};
        fchown(new, Some(earlier.uid()), Some(earlier.gid()))?;
    }
    new.set_permissions(earlier.permissions())
}

/// Removes the temporary files of processes that have ended. A failure only costs space.
fn remove_leftovers(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED)
            && entry.file_type().is_ok_and(|kind| kind.is_file())
            && let Ok(file) = File::options().write(true).open(entry.path())
            && file.try_lock().is_ok()
        {
            let _ = fs::remove_file(entry.path());
        }
    }
}

#[cfg(linux)]
mod unnamed {
    use std::fs::File;
    use std::io;
    use std::os::fd::AsRawFd;
    use std::path::Path;

    use rustix::fs::{AtFlags, CWD, Mode, OFlags, linkat, open};

    fn proc_path(file: &File) -> String {
        format!("/proc/self/fd/{}", file.as_raw_fd())
    }

    /// `None` if such a file cannot be created, or could not be linked.
    pub(super) fn create(dir: &Path, mode: u32) -> Option<File> {
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let file = File::from(open(dir, flags, Mode::from_raw_mode(mode)).ok()?);
        // The lock matters only while the file has a temporary name, to replace another.
        let _ = file.try_lock();
        Path::new(&proc_path(&file)).exists().then_some(file)
    }

    pub(super) fn link(file: &File, path: &Path) -> io::Result<()> {
        Ok(linkat(CWD, proc_path(file), CWD, path, AtFlags::SYMLINK_FOLLOW)?)
    }
}

#[cfg(not(linux))]
mod unnamed {
    use std::fs::File;
    use std::io;
    use std::path::Path;

    pub(super) fn create(_dir: &Path, _mode: u32) -> Option<File> {
        None
    }

    pub(super) fn link(_file: &File, _path: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(test)]
mod tests {
    #[cfg(unix)]
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn only_a_published_file_appears_and_it_replaces_another_only_on_request() {
        for create in [NewFile::create, NewFile::create_named] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("file");
            let with = |text: &str| {
                let new = create(&path, 0o600).unwrap();
                new.file().write_all(text.as_bytes()).unwrap();
                new
            };
            drop(with("dropped"));
            with("first").publish(false).unwrap();
            let error = with("second").publish(false).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
            assert_eq!(fs::read_to_string(&path).unwrap(), "first");
            with("third").publish(true).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), "third");
            #[cfg(unix)]
            assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
            assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn a_leftover_is_removed_and_a_file_in_use_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let in_use = NewFile::create_named(&folder.path().join("a"), 0o600).unwrap();
        let leftover = folder.path().join(format!("{UNFINISHED}left"));
        fs::write(&leftover, "part").unwrap();
        drop(NewFile::create(&folder.path().join("b"), 0o600).unwrap());
        assert!(!leftover.exists());
        in_use.publish(false).unwrap();
    }
}
