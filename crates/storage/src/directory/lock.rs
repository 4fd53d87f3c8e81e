//! Advisory locks (`flock`) that keep two Rookeeper servers out of the same directory.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use platform::file::{DATA_FILE_MODE, is_at, is_in_lock_table, write_options};

use crate::error::Error;
use crate::file_name::LOCK_FILE;

/// A directory locked by this process. The kernel releases the lock when the process ends.
///
/// The lock file stays once recovery has succeeded. A failed start removes the file if it created
/// it, because the directory may not be a server's at all.
///
/// Locking needs no more permissions than Java does. Another user's lock file is locked without
/// being written, and a filesystem without locks is used unlocked. On Unix the directory itself is
/// locked too, which works even if the file is unreadable.
#[derive(Debug)]
pub(super) struct Lock {
    file: Option<File>,
    directory: Option<File>,
    path: PathBuf,
    /// True if this start created the file and recovery has not succeeded yet.
    is_tentative: AtomicBool,
}

impl Lock {
    pub(super) fn acquire(dir: &Path) -> Result<Lock, Error> {
        let path = dir.join(LOCK_FILE);
        let (file, is_new) = lock_file(dir, &path)?;
        let is_tentative = AtomicBool::new(is_new);
        let mut lock = Lock { file, directory: None, path, is_tentative };

        if let Ok(directory) = File::open(dir) {
            match directory.try_lock() {
                Ok(()) => lock.directory = Some(directory),
                Err(TryLockError::WouldBlock) => return Err(in_use_error(dir, None)),
                // NFS locks only files that are open for writing.
                Err(TryLockError::Error(_)) => {}
            }
        }

        if let Some(mut file) = lock.file.as_ref() {
            // The process id only improves an error message, and the file may be read-only.
            let _ = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
        }
        Ok(lock)
    }

    /// False if the file could not be locked. The lock on the directory may not reach other hosts.
    pub(super) fn is_effective(&self) -> bool {
        self.file.is_some()
    }

    /// Keeps the lock file after the lock is dropped.
    pub(super) fn keep_file(&self) {
        self.is_tentative.store(false, Ordering::Relaxed);
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if *self.is_tentative.get_mut() {
            // A leftover file is harmless.
            let _ = fs::remove_file(&self.path);
        } else if let Some(file) = &self.file {
            // Clear the process id, which may be reused. Only the lock decides who holds the
            // directory.
            let _ = file.set_len(0);
        }
    }
}

/// Returns the locked file (`None` if locking is impossible), and whether this call created it.
fn lock_file(dir: &Path, path: &Path) -> Result<(Option<File>, bool), Error> {
    loop {
        let (file, is_new) = match open(path) {
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied && path.exists() => {
                // Older versions lock only the file, not the directory.
                return if is_in_lock_table(path) {
                    Err(in_use_error(dir, None))
                } else {
                    Ok((None, false))
                };
            }
            opened => opened.map_err(Error::io("write", path))?,
        };

        // NFS locks a read-only file only in shared mode, which still conflicts with its owner.
        let locked = file.try_lock().or_else(|error| match error {
            TryLockError::WouldBlock => Err(error),
            TryLockError::Error(_) => file.try_lock_shared(),
        });
        match locked {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(in_use_error(dir, Some(&file))),
            Err(TryLockError::Error(_)) if is_in_lock_table(path) => {
                return Err(in_use_error(dir, Some(&file)));
            }
            Err(TryLockError::Error(_)) => return Ok((None, is_new)),
        }

        // A failed start may have removed the file since it was opened. The lock would then protect
        // nothing.
        if is_at(&file, path) {
            return Ok((Some(file), is_new));
        }
    }
}

/// True if a server holds the lock on `dir`. Taking the lock as a test could fail a server's start,
/// so that is done only if the file names a process that the kernel's table does not show, as in
/// another container.
pub(super) fn is_held(dir: &Path) -> bool {
    let path = dir.join(LOCK_FILE);
    let is_locked = |file: File| {
        read_pid(dir).is_some() && matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock))
    };
    is_in_lock_table(&path) || File::open(&path).is_ok_and(is_locked)
}

/// The process id that the server which holds the lock on `dir` has recorded.
pub(super) fn holder(dir: &Path) -> Option<u32> {
    is_held(dir).then(|| read_pid(dir))?
}

fn read_pid(dir: &Path) -> Option<u32> {
    fs::read_to_string(dir.join(LOCK_FILE)).ok()?.trim().parse().ok()
}

/// Returns the file, and whether this call created it.
fn open(path: &Path) -> io::Result<(File, bool)> {
    let mut options = write_options(DATA_FILE_MODE);
    options.read(true);

    match options.clone().create_new(true).open(path) {
        Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {}
        made => return made.map(|file| (file, true)),
    }

    let file = match options.create(true).truncate(false).open(path) {
        // Another user's file can be locked without being written.
        Err(e) if e.kind() == io::ErrorKind::PermissionDenied => File::open(path)?,
        opened => opened?,
    };
    Ok((file, false))
}

fn in_use_error(dir: &Path, file: Option<&File>) -> Error {
    let mut text = String::new();
    if let Some(mut file) = file {
        // The process id only improves the message.
        let _ = file.read_to_string(&mut text);
    }
    let process = text.trim().parse::<u32>().map(|pid| format!(", process {pid}"));

    Error::InUse {
        path: dir.to_owned(),
        holder: format!("another server{}", process.unwrap_or_default()),
    }
}
