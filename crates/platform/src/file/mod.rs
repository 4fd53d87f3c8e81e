//! Files: durability, identity, permissions and positioned I/O.

mod identity;
mod new_file;

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Range;
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, FileExt, FileTypeExt, MetadataExt, OpenOptionsExt};
#[cfg(windows)]
use std::os::windows::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Once;

#[cfg(windows)]
use windows_sys::Win32::Storage::FileSystem::FILE_FLAG_BACKUP_SEMANTICS;

pub use self::identity::{FileId, change_stamp, is_at, is_in_lock_table};
pub use self::new_file::{NewFile, is_descriptor, is_regular, replace, save};

/// The permissions of a new file with data, before the umask. Other users get none, because a file
/// knows no ACLs. The umask decides for the group, which backup agents and a pod's `fsGroup` use.
pub const DATA_FILE_MODE: u32 = 0o660;

/// The permissions of a new directory with such files, before the umask.
pub const DATA_DIR_MODE: u32 = 0o770;

/// The directory of a file, which is `.` for a bare name.
#[must_use]
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The absolute path of an existing file, in a form that other programs accept.
///
/// # Errors
/// Returns an error if the path cannot be resolved.
pub fn resolve(path: &Path) -> io::Result<PathBuf> {
    // On Windows, a canonical path begins with `\\?\`.
    if cfg!(windows) { std::path::absolute(path) } else { fs::canonicalize(path) }
}

/// Options to write a file. On Unix, a new one gets the permissions `mode` less the umask.
#[must_use]
#[cfg_attr(windows, expect(unused_variables, reason = "files inherit their permissions"))]
pub fn write_options(mode: u32) -> OpenOptions {
    let mut options = File::options();
    options.write(true);
    #[cfg(unix)]
    options.mode(mode);
    options
}

/// Creates a directory and its ancestors, on Unix with the permissions `mode` less the umask.
///
/// # Errors
/// Returns an error if one cannot be created.
pub fn create_dirs(path: &Path, mode: u32) -> io::Result<()> {
    dir_builder(mode).recursive(true).create(path)
}

/// Like [`create_dirs`], for one directory.
///
/// # Errors
/// Returns an error if its parent is missing, or if the name is taken.
pub fn create_dir(path: &Path, mode: u32) -> io::Result<()> {
    dir_builder(mode).create(path)
}

#[cfg_attr(windows, expect(unused, reason = "files inherit their permissions"))]
fn dir_builder(mode: u32) -> DirBuilder {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(mode);
    builder
}

/// Creates a directory for data among the temporary files. Dropping it removes it.
///
/// # Errors
/// Returns an error if it cannot be created.
pub fn create_temporary_dir(prefix: &str) -> io::Result<tempfile::TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(DATA_DIR_MODE));
    builder.prefix(prefix).tempdir()
}

/// Opens a directory or a file for reading.
///
/// # Errors
/// Those of [`File::open`].
pub fn open_any(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(windows)]
    options.custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    options.read(true).open(path)
}

/// Makes the names in a directory durable. Some shared folders cannot, which is logged once and is
/// no error: Java never tries (C-132).
///
/// # Errors
/// Returns an error if the directory is missing or the disk fails.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    static WARNING: Once = Once::new();

    let opened = cfg_select! {
        unix => File::open(dir),
        _ => File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(dir),
    };
    let unsupported = cfg_select! {
        unix => [libc::EINVAL, libc::ENOTSUP],
        // Invalid function, access denied, not supported, and invalid parameter.
        _ => [1, 5, 50, 87],
    };

    match opened.and_then(|dir| dir.sync_all()) {
        Err(error) if error.raw_os_error().is_some_and(|code| unsupported.contains(&code)) => {
            WARNING.call_once(|| {
                tracing::warn!(
                    path = %dir.display(),
                    "the file system cannot fsync a directory; a power loss may lose new files"
                );
            });
            Ok(())
        }
        synced => synced,
    }
}

/// Makes a file's content durable, even if it is open only for reading. On macOS, the standard
/// library uses `F_FULLFSYNC`, which flushes the drive's cache too.
///
/// # Errors
/// Returns an error if the disk fails.
#[inline]
pub fn sync_data(file: &File) -> io::Result<()> {
    let synced = file.sync_data();
    #[cfg(windows)]
    if synced.as_ref().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied) {
        return crate::windows::reopen_for_writing(file)?.sync_data();
    }
    synced
}

/// On Linux, starts writeback of all dirty pages of the file. The next fsync reports any error,
/// because only a call that waits consumes it.
#[allow(unsafe_code, reason = "neither the standard library nor rustix has the call")]
#[cfg_attr(not(linux), expect(unused_variables, reason = "only Linux has the call"))]
pub fn begin_writeback(file: &File) {
    #[cfg(linux)]
    // SAFETY: the call takes no pointer, and the descriptor is open as long as `file` is borrowed.
    unsafe {
        use std::os::fd::AsRawFd;
        libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE);
    }
}

/// Frees the clean pages of this range in the page cache. Elsewhere than on Linux, it does nothing.
#[cfg_attr(not(linux), expect(unused_variables, reason = "only Linux has the call"))]
pub fn drop_cached(file: &File, range: Range<u64>) {
    #[cfg(linux)]
    if let Some(len) = std::num::NonZeroU64::new(range.end - range.start) {
        // This is only advice, so a failure changes nothing.
        let _ = rustix::fs::fadvise(file, range.start, Some(len), rustix::fs::Advice::DontNeed);
    }
}

/// Reads at an offset. The file's position is undefined afterward.
///
/// # Errors
/// Returns an error if the disk fails.
#[inline]
pub fn read_at(file: &File, into: &mut [u8], offset: u64) -> io::Result<usize> {
    loop {
        let read = cfg_select! {
            unix => file.read_at(into, offset),
            _ => file.seek_read(into, offset),
        };
        if !read.as_ref().is_err_and(|error| error.kind() == ErrorKind::Interrupted) {
            return read;
        }
    }
}

/// Like [`read_at`], but fills the buffer.
///
/// # Errors
/// Returns an error if the disk fails or the file ends.
pub fn read_exact_at(file: &File, into: &mut [u8], offset: u64) -> io::Result<()> {
    let mut filled = 0;
    while filled < into.len() {
        match read_at(file, &mut into[filled..], offset + filled as u64)? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            read => filled += read,
        }
    }
    Ok(())
}

/// Writes at an offset. The file's position is undefined afterward.
///
/// # Errors
/// Returns an error if the disk fails.
#[inline]
pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    cfg_select! {
        unix => file.write_all_at(bytes, offset),
        _ => {
            let mut done = 0;
            while done < bytes.len() {
                match file.seek_write(&bytes[done..], offset + done as u64)? {
                    0 => return Err(ErrorKind::WriteZero.into()),
                    written => done += written,
                }
            }
            Ok(())
        }
    }
}

/// The disk space that a file takes.
#[must_use]
pub fn used_bytes(metadata: &Metadata) -> u64 {
    // Some virtual file systems report no blocks at all.
    #[cfg(unix)]
    if metadata.blocks() > 0 {
        return metadata.blocks() * 512;
    }
    metadata.len()
}

/// The bytes that this user may still write to a directory's file system, and its size. `None` if
/// it reports no size.
#[must_use]
pub fn free_and_total_bytes(dir: &Path) -> Option<[u64; 2]> {
    let space = cfg_select! {
        unix => rustix::fs::statvfs(dir).map(|it| {
            // Free blocks are of no use without inodes for the next snapshot, log and side files.
            let lacks_inodes = it.f_files > 0 && it.f_favail < 8;
            let free = if lacks_inodes { 0 } else { it.f_bavail };
            [free, it.f_blocks].map(|blocks| blocks.saturating_mul(it.f_frsize))
        }),
        _ => fs4::statvfs(dir).map(|it| [it.available_space(), it.total_space()]),
    };
    space.ok().filter(|[_, total]| *total > 0)
}

/// Checks that this user may create files in a directory, and leaves none there.
///
/// # Errors
/// Returns the reason why not.
pub fn check_writable(dir: &Path) -> io::Result<()> {
    cfg_select! {
        unix => {
            use rustix::fs::{Access, access};
            Ok(access(dir, Access::WRITE_OK | Access::EXEC_OK)?)
        }
        _ => tempfile::tempfile_in(dir).map(drop),
    }
}

/// Checks that this user can store `bytes` in a directory, with a file that has no name there.
///
/// # Errors
/// Returns the reason why not.
pub fn check_room(dir: &Path, bytes: usize) -> io::Result<()> {
    write_all_at(&tempfile::tempfile_in(dir)?, &vec![0; bytes], 0)
}

/// Checks that a new file in a directory can be made durable, with one that has no name there.
///
/// # Errors
/// Returns the reason why not.
pub fn check_durable(dir: &Path) -> io::Result<()> {
    let file = tempfile::tempfile_in(dir)?;
    write_all_at(&file, b"0", 0)?;
    sync_data(&file)?;
    sync_dir(dir)
}

/// The user who owns a file; 0 on Windows.
#[must_use]
#[cfg_attr(windows, expect(unused_variables, reason = "files have no numeric owner"))]
pub fn owner(metadata: &Metadata) -> u32 {
    cfg_select! {
        unix => metadata.uid(),
        _ => 0,
    }
}

/// Opens a file for reading. On Unix, it must belong to the user `uid` or to root, and not be
/// world-writable. Its group may write it, because a pod's `fsGroup` allows that at each start.
///
/// # Errors
/// Returns an error for any other file, and for a symbolic link, which anyone may have made.
#[cfg_attr(windows, expect(unused_variables, reason = "files have no numeric owner"))]
pub fn open_trusted(path: &Path, uid: u32) -> io::Result<File> {
    cfg_select! {
        unix => {
            let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
            let file = File::options().read(true).custom_flags(flags).open(path)?;
            let metadata = file.metadata()?;
            if ![0, uid].contains(&metadata.uid()) || metadata.mode() & 0o002 != 0 {
                let text = "users other than the server's and root can write it; check its content, \
                            then correct its owner, and run chmod go-w";
                return Err(io::Error::other(text));
            }
            Ok(file)
        }
        _ => File::open(path),
    }
}

/// Sets the permissions of a file on Unix, whatever the umask.
///
/// # Errors
/// Returns an error if the file is another user's.
#[cfg_attr(windows, expect(unused_variables, reason = "files inherit their permissions"))]
pub fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    #[cfg(unix)]
    file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(mode))?;
    Ok(())
}

/// Opens a named pipe, after creating it for this user if it is missing. It never reaches its end.
///
/// # Errors
/// Returns an error on Windows, or if another file has the name.
#[allow(unsafe_code, reason = "rustix lacks the call on macOS")]
#[cfg_attr(windows, expect(unused_variables, reason = "pipes have no place among files"))]
pub fn open_fifo(path: &Path) -> io::Result<File> {
    cfg_select! {
        unix => {
            let name = std::ffi::CString::new(path.as_os_str().as_encoded_bytes())?;
            let exists = fs::metadata(path).is_ok_and(|file| file.file_type().is_fifo());
            // SAFETY: the name is zero-terminated.
            if !exists && unsafe { libc::mkfifo(name.as_ptr(), 0o600) } != 0 {
                return Err(io::Error::last_os_error());
            }
            File::options().read(true).write(true).open(path)
        }
        _ => Err(io::Error::new(ErrorKind::Unsupported, "Windows has no such pipes")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positioned_writes_can_be_read_and_fsynced_through_a_read_only_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("数据");
        write_all_at(&File::create(&path).unwrap(), b"ab", 2).unwrap();
        let (file, mut bytes) = (File::open(&path).unwrap(), [9; 3]);
        read_exact_at(&file, &mut bytes, 1).unwrap();
        assert_eq!(&bytes, b"\0ab");
        assert!(read_exact_at(&file, &mut bytes, 2).is_err());
        sync_data(&file).unwrap();
        sync_dir(folder.path()).unwrap();
        assert!(sync_dir(&folder.path().join("missing")).is_err());
        assert!(free_and_total_bytes(folder.path()).is_some_and(|[free, total]| free <= total));
    }
}
