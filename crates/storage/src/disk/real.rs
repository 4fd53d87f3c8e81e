//! The `Disk` implementation for the real filesystem.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;

use platform::file;

use super::{Access, Disk, DiskFile, DiskSpace, Entry, FileIdentity};
use crate::file_name::FileName;

/// How many new directories of a path are closed to other users: `version-2`, and `dataDir` or
/// `dataLogDir`. Those above must stay open, because after a restore by root, the server's user
/// gets only these two (C-250).
const CLOSED_LEVELS: usize = 2;

/// The real filesystem.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        fs::read_dir(dir)?.map(|found| entry(&found?)).collect()
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        create_durably(dir, CLOSED_LEVELS)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(access == Access::Write).open(path)?;
        Ok(Box::new(RealFile(file)))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut options = file::write_options(file::DATA_FILE_MODE);
        options.read(true).create(true).truncate(true);
        Ok(Box::new(RealFile(options.open(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        file::sync_dir(dir)
    }

    fn space(&self, dir: &Path) -> Option<DiskSpace> {
        let [free_bytes, total_bytes] = file::free_and_total_bytes(dir)?;
        Some(DiskSpace { free_bytes, total_bytes })
    }
}

/// Creates `dir` and its ancestors. The last `closed_levels` of them are for data.
fn create_durably(dir: &Path, closed_levels: usize) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }

    let parent = dir.parent().filter(|p| !p.as_os_str().is_empty());
    if let Some(parent) = parent {
        create_durably(parent, closed_levels.saturating_sub(1))?;
    }

    let mode = if closed_levels > 0 { file::DATA_DIR_MODE } else { 0o777 };
    match file::create_dir(dir, mode) {
        // Another process has created the directory since the check above.
        Err(e) if e.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => {}
        created => created?,
    }
    file::sync_dir(parent.unwrap_or(Path::new(".")))
}

fn entry(found: &fs::DirEntry) -> io::Result<Entry> {
    let name = found.file_name().to_string_lossy().into_owned();
    // Follow symlinks: operators use them to move logs to other disks.
    let target = fs::metadata(found.path());

    // Skipping a dangling link to a data file would start the server from an older state.
    if target.is_err() && found.file_type()?.is_symlink() && FileName::parse(&name).is_some() {
        return Err(io::Error::other(format!("{name} is a dangling symlink; mount its disk")));
    }
    Ok(Entry { name, is_file: target.is_ok_and(|meta| meta.is_file()) })
}

#[derive(Debug)]
struct RealFile(File);

impl From<File> for Box<dyn DiskFile> {
    fn from(file: File) -> Self {
        Box::new(RealFile(file))
    }
}

impl DiskFile for RealFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn used_bytes(&self) -> io::Result<u64> {
        Ok(file::used_bytes(&self.0.metadata()?))
    }

    fn changed_ms(&self) -> Option<i64> {
        let (_, seconds, _) = file::change_stamp(&self.0.metadata().ok()?);
        (seconds > 0).then(|| seconds.saturating_mul(1000))
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        file::read_at(&self.0, into, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        file::write_all_at(&self.0, bytes, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn identity(&self) -> Option<FileIdentity> {
        FileIdentity::of(&self.0)
    }

    fn begin_writeback(&self) {
        file::begin_writeback(&self.0);
    }

    fn drop_cached(&self, range: std::ops::Range<u64>) {
        file::drop_cached(&self.0, range);
    }

    fn is_at(&self, path: &Path) -> bool {
        file::is_at(&self.0, path)
    }

    fn sync_data(&self) -> io::Result<()> {
        file::sync_data(&self.0)
    }
}
