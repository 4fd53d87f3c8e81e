//! Tells files apart, whatever their paths.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
#[cfg(unix)]
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// What distinguishes a file or a directory from all others that exist at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileId {
    device: u64,
    /// The file's number on its device.
    pub inode: u64,
}

impl FileId {
    /// Identifies an open file.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn of(file: &File) -> io::Result<FileId> {
        cfg_select! {
            unix => file.metadata().map(|it| FileId { device: it.dev(), inode: it.ino() }),
            // The volume is left out, because Wine forgets it when the file is renamed.
            _ => winapi_util::file::information(file)
                .map(|it| FileId { device: 0, inode: it.file_index() }),
        }
    }

    /// False if the two files are known to be on different devices.
    #[must_use]
    pub fn may_share_device(self, other: FileId) -> bool {
        self.device == other.device
    }

    /// Identifies the file at a path, after symbolic links.
    ///
    /// # Errors
    /// Returns an error if the file cannot be reached.
    pub fn at(path: &Path) -> io::Result<FileId> {
        cfg_select! {
            unix => path.metadata().map(|it| FileId { device: it.dev(), inode: it.ino() }),
            _ => FileId::of(&super::open_any(path)?),
        }
    }
}

impl std::fmt::Display for FileId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.device, self.inode)
    }
}

/// False if `path` is missing or names another file. True if that cannot be told.
#[must_use]
pub fn is_at(file: &File, path: &Path) -> bool {
    #[cfg(linux)]
    if is_at_by_statx(file, path) == Ok(true) {
        return true;
    }
    match (FileId::of(file), FileId::at(path)) {
        (Ok(open), Ok(found)) => open == found,
        (_, Err(error)) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
        (Err(_), _) => true,
    }
}

/// Asks only for the inode numbers. Once its times were read, Linux updates them at a file's next
/// write, which makes an fdatasync on ext4 half as slow again.
#[cfg(linux)]
fn is_at_by_statx(file: &File, path: &Path) -> rustix::io::Result<bool> {
    use rustix::fs::{AtFlags, CWD, Statx, StatxFlags, statx};
    let inode = |it: Statx| (it.stx_dev_major, it.stx_dev_minor, it.stx_ino);
    let open = statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::INO)?;
    Ok(inode(open) == inode(statx(CWD, path, AtFlags::empty(), StatxFlags::INO)?))
}

/// A value that changes when a file is replaced, even by one with the same modification time.
#[must_use]
pub fn change_stamp(metadata: &Metadata) -> (u64, i64, i64) {
    cfg_select! {
        unix => (metadata.ino(), metadata.ctime(), metadata.ctime_nsec()),
        _ => (std::os::windows::fs::MetadataExt::creation_time(metadata), 0, 0),
    }
}

/// True if Linux lists a lock on the file. That needs no permission to open it.
#[must_use]
#[cfg_attr(not(linux), expect(unused_variables, reason = "only Linux has the table"))]
pub fn is_in_lock_table(path: &Path) -> bool {
    #[cfg(linux)]
    if let (Ok(file), Ok(table)) = (FileId::at(path), std::fs::read_to_string("/proc/locks")) {
        let major = libc::major(file.device);
        let minor = libc::minor(file.device);
        return table.contains(&format!(" {major:02x}:{minor:02x}:{} ", file.inode));
    }
    false
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn an_open_file_is_at_its_new_name_only() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
        let file = File::create(&old).unwrap();
        fs::rename(&old, &new).unwrap();
        assert!(is_at(&file, &new) && !is_at(&file, &old));
        fs::write(&old, "").unwrap();
        assert!(!is_at(&file, &old));
        let dir = crate::file::open_any(folder.path()).unwrap();
        assert!(is_at(&dir, folder.path()) && !is_at(&dir, &new));
    }
}
