//! A disk that records its completed fsyncs, so that a slow disk can be told from one that hangs.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::{Access, Disk, DiskFile, DiskSpace, Entry, FileIdentity};

/// Whether an fsync has completed since the last [`take`](FsyncProgress::take).
#[derive(Clone, Debug, Default)]
pub(crate) struct FsyncProgress(Arc<AtomicBool>);

impl FsyncProgress {
    pub(crate) fn take(&self) -> bool {
        // The load spares most callers a write to the shared cache line.
        self.0.load(Ordering::Relaxed) && self.0.swap(false, Ordering::Relaxed)
    }

    fn record(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Returns `disk`, with its fsyncs recorded here.
    pub(crate) fn observe(&self, disk: Arc<dyn Disk>) -> Arc<dyn Disk> {
        Arc::new(Observed { inner: disk, progress: self.clone() })
    }
}

#[derive(Debug)]
struct Observed<T> {
    inner: T,
    progress: FsyncProgress,
}

impl Observed<Arc<dyn Disk>> {
    fn wrap(&self, file: Box<dyn DiskFile>) -> Box<dyn DiskFile> {
        Box::new(Observed { inner: file, progress: self.progress.clone() })
    }
}

impl Disk for Observed<Arc<dyn Disk>> {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        self.inner.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.inner.create_dir(dir)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        Ok(self.wrap(self.inner.open(path, access)?))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(self.wrap(self.inner.create(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.inner.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.inner.sync_dir(dir).inspect(|()| self.progress.record())
    }

    fn space(&self, dir: &Path) -> Option<DiskSpace> {
        self.inner.space(dir)
    }
}

impl DiskFile for Observed<Box<dyn DiskFile>> {
    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn used_bytes(&self) -> io::Result<u64> {
        self.inner.used_bytes()
    }

    fn changed_ms(&self) -> Option<i64> {
        self.inner.changed_ms()
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.inner.read_at(into, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_at(bytes, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.inner.set_len(len)
    }

    fn identity(&self) -> Option<FileIdentity> {
        self.inner.identity()
    }

    fn begin_writeback(&self) {
        self.inner.begin_writeback();
    }

    fn drop_cached(&self, range: Range<u64>) {
        self.inner.drop_cached(range);
    }

    fn is_at(&self, path: &Path) -> bool {
        self.inner.is_at(path)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data().inspect(|()| self.progress.record())
    }
}
