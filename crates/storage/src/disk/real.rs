//! The `Disk` implementation for the real filesystem.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Once;

use super::{Access, Disk, DiskFile, DiskSpace, Entry, FileIdentity};
use crate::file_name::FileName;

/// The real filesystem.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        fs::read_dir(dir)?.map(|found| entry(&found?)).collect()
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        if dir.is_dir() {
            return Ok(());
        }
        let parent = dir.parent().filter(|p| !p.as_os_str().is_empty());
        if let Some(parent) = parent {
            self.create_dir(parent)?;
        }
        match fs::create_dir(dir) {
            Err(e) if e.kind() != io::ErrorKind::AlreadyExists || !dir.is_dir() => return Err(e),
            _ => {}
        }
        self.sync_dir(parent.unwrap_or(Path::new(".")))
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(access == Access::Write).open(path)?;
        Ok(Box::new(RealFile(file)))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        Ok(Box::new(RealFile(options.open(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        static WARNING: Once = Once::new();
        match File::open(dir)?.sync_all() {
            // Some shared folders cannot fsync a directory. Java never tries (C-132).
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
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

    fn space(&self, dir: &Path) -> Option<DiskSpace> {
        // Some virtual file systems report no blocks at all.
        let stat = rustix::fs::statvfs(dir).ok().filter(|stat| stat.f_blocks > 0)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
        Some(DiskSpace { free_bytes: bytes(stat.f_bavail), total_bytes: bytes(stat.f_blocks) })
    }
}

fn entry(found: &fs::DirEntry) -> io::Result<Entry> {
    // Follow symlinks: operators use them to move logs to other disks.
    let name = found.file_name().to_string_lossy().into_owned();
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
        let metadata = self.0.metadata()?;
        // Some virtual file systems report no blocks at all.
        Ok(if metadata.blocks() == 0 { metadata.len() } else { metadata.blocks() * 512 })
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        loop {
            match self.0.read_at(into, offset) {
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn identity(&self) -> Option<FileIdentity> {
        self.0.metadata().ok().as_ref().map(FileIdentity::of)
    }

    #[cfg(target_os = "linux")]
    fn begin_writeback(&self) {
        super::writeback::begin(&self.0);
    }

    fn is_at(&self, path: &Path) -> bool {
        super::is_at(&self.0, path)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }
}
