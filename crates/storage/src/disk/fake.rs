//! An in-memory disk with fault injection: failed calls, torn writes, power cuts and silent
//! corruption.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::Prng;

use super::{Access, Disk, DiskFile, Entry, FileIdentity};

/// A fault injected into one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The call fails with EIO and has no effect. After a failed fsync the data never becomes
    /// durable, because the kernel marks the pages clean.
    Io,
    /// The call fails with ENOSPC and has no effect.
    Full,
    /// The call fails with EIO. A write stores its first half; other calls have no effect.
    Torn,
    /// The machine stops: this call and all later ones fail until [`FakeDisk::power_cut`].
    Stop,
}

/// What happens to a write that the disk wrongly reports as successful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SilentFault {
    /// The write is lost.
    Lost,
    /// The write lands this many bytes after its offset.
    Misdirected(usize),
}

/// An in-memory disk. Clones share the same disk.
///
/// It keeps two images: what processes see, and what is durable. A [power cut](Self::power_cut)
/// leaves the durable image plus any subset of the later writes.
#[derive(Clone, Debug, Default)]
pub struct FakeDisk(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    files: Vec<Content>,
    /// Names as processes see them.
    live: BTreeMap<PathBuf, usize>,
    /// Names that survive a power cut.
    durable: BTreeMap<PathBuf, usize>,
    dirs: Vec<PathBuf>,
    /// Paths that cannot be opened for writing.
    read_only: Vec<PathBuf>,
    /// Paths that cannot be opened at all.
    unreadable: Vec<PathBuf>,
    /// The silent fault that hits the next write.
    silent_fault: Option<SilentFault>,
    calls: u64,
    faults: BTreeMap<u64, Fault>,
    stopped: bool,
}

#[derive(Debug, Default)]
struct Content {
    live: Vec<u8>,
    durable: Vec<u8>,
    /// Changes to `live` since the last fsync, in order.
    unsynced: Vec<Change>,
    /// The content that a healthy disk would hold. Set once a silent fault or bit flip has hit the
    /// file.
    intact: Option<Vec<u8>>,
    /// Stands for the creation time. `None` for a file from [`FakeDisk::put`].
    birth: Option<u64>,
}

impl Content {
    fn make_durable(&mut self, change: &Change) {
        match change {
            Change::FaultyWrite { offset, bytes, kind } => {
                self.intact.get_or_insert_with(|| self.durable.clone());
                if let SilentFault::Misdirected(by) = kind {
                    let offset = offset + by;
                    let bytes = bytes.clone();
                    Change::Write { offset, bytes }.apply(&mut self.durable);
                }
            }
            Change::Write { .. } | Change::SetLen(_) => change.apply(&mut self.durable),
        }

        if let Some(intact) = &mut self.intact {
            change.apply(intact);
        }
    }

    /// Persists each sector of a change that was not fsynced with probability 1/2.
    fn persist_random_sectors(&mut self, change: &Change, prng: &mut Prng) {
        let Change::Write { offset, bytes } = change else {
            if prng.one_in(2) {
                self.make_durable(change);
            }
            return;
        };

        let mut from = 0;
        while from < bytes.len() {
            // Up to the next sector boundary.
            let upto = bytes.len().min(from + SECTOR - (offset + from) % SECTOR);
            if prng.one_in(2) {
                let offset = offset + from;
                let bytes = bytes[from..upto].to_vec();
                self.make_durable(&Change::Write { offset, bytes });
            }
            from = upto;
        }
    }
}

#[derive(Clone, Debug)]
enum Change {
    Write { offset: usize, bytes: Vec<u8> },
    SetLen(usize),
    FaultyWrite { offset: usize, bytes: Vec<u8>, kind: SilentFault },
}

impl Change {
    fn apply(&self, content: &mut Vec<u8>) {
        match self {
            Change::Write { offset, bytes } | Change::FaultyWrite { offset, bytes, .. } => {
                let end = offset + bytes.len();
                content.resize(content.len().max(end), 0);
                content[*offset..end].copy_from_slice(bytes);
            }
            Change::SetLen(len) => content.resize(*len, 0),
        }
    }
}

/// The unit of atomic writes, in bytes.
const SECTOR: usize = 512;

impl FakeDisk {
    /// An empty disk.
    #[must_use]
    pub fn new() -> FakeDisk {
        FakeDisk::default()
    }

    /// The number of calls so far, including reads.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.state().calls
    }

    /// Injects `fault` into the `nth` call from now, counted from 0.
    pub fn fail(&self, nth: u64, fault: Fault) {
        let mut state = self.state();
        let call = state.calls + nth;
        state.faults.insert(call, fault);
    }

    /// Simulates a process crash. The machine keeps running, so all writes survive.
    pub fn kill(&self) {
        let mut state = self.state();
        state.stopped = false;
        state.faults.clear();
    }

    /// Simulates a power cut. Fsynced data survives. Of the other writes, `prng` decides for each
    /// sector whether it survives; without `prng`, none does.
    pub fn power_cut(&self, mut prng: Option<&mut Prng>) {
        let mut state = self.state();
        for file in &mut state.files {
            let unsynced = std::mem::take(&mut file.unsynced);
            if let Some(prng) = prng.as_deref_mut() {
                for change in &unsynced {
                    file.persist_random_sectors(change, prng);
                }
            }
            file.live.clone_from(&file.durable);
        }

        // A filesystem journal keeps a prefix of the directory changes. Model the two extremes: all
        // or none.
        if prng.is_some_and(|prng| prng.one_in(2)) {
            state.durable = state.live.clone();
        } else {
            state.live = state.durable.clone();
        }

        state.stopped = false;
        state.faults.clear();
    }

    /// The file's content as processes see it.
    #[must_use]
    pub fn content(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.state();
        let file = state.live.get(path)?;
        Some(state.files[*file].live.clone())
    }

    /// Creates a durable file as `cp` or `rsync` does, so that recovery can tell that it is a copy.
    pub fn put_copy(&self, path: &Path, content: &[u8]) {
        self.put(path, content);
        // Above all call numbers, and unlike that of an earlier copy with other content.
        let birth = 1 << 63 | u64::from(crc32fast::hash(content));
        self.state().files.last_mut().expect("the file was just added").birth = Some(birth);
    }

    /// Creates a durable file, as if it had existed before the test. It never counts as a copy.
    pub fn put(&self, path: &Path, content: &[u8]) {
        let mut state = self.state();
        let file = state.add(path);
        state.files[file].live = content.to_vec();
        state.files[file].durable = content.to_vec();

        state.durable.insert(path.to_owned(), file);
        if let Some(dir) = path.parent() {
            state.add_dir(dir);
        }
    }

    /// Makes the next write report success and suffer the given fault.
    pub fn inject_silent_fault(&self, fault: SilentFault) {
        self.state().silent_fault = Some(fault);
    }

    /// Flips a random bit of the durable image (bit rot). Processes see it after a power cut. Tiny
    /// files are spared: an epoch file has no checksum, so a changed digit is undetectable.
    pub fn flip_random_bit(&self, prng: &mut Prng) {
        let mut state = self.state();
        let is_small = |file: &usize| state.files[*file].durable.len() < 32;
        let files: Vec<usize> =
            state.durable.values().copied().filter(|file| !is_small(file)).collect();

        let bytes: usize = files.iter().map(|file| state.files[*file].durable.len()).sum();
        let mut position_left = usize::try_from(prng.below(bytes.max(1) as u64)).unwrap_or(0);
        for file in files {
            let content = &mut state.files[file];
            if let Some(byte) = content.durable.get(position_left) {
                let flipped = byte ^ 1 << prng.below(8);
                content.intact.get_or_insert_with(|| content.durable.clone());
                content.durable[position_left] = flipped;
                return;
            }
            position_left -= content.durable.len();
        }
    }

    /// True if a silent fault or a bit flip has corrupted a file.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        self.state().files.iter().any(|content| content.intact.is_some())
    }

    /// True if no file is corrupt, and no silent fault waits for a write or for its fsync.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        let state = self.state();
        let is_faulty = |change: &Change| matches!(change, Change::FaultyWrite { .. });
        let is_intact =
            |file: &Content| file.intact.is_none() && !file.unsynced.iter().any(is_faulty);
        state.silent_fault.is_none() && state.files.iter().all(is_intact)
    }

    /// Restores the content of corrupt files, as if from a backup.
    pub fn repair(&self) {
        for content in &mut self.state().files {
            if let Some(intact) = content.intact.take() {
                content.live.clone_from(&intact);
                content.durable = intact;
                content.unsynced.clear();
            }
        }
    }

    /// Makes the file read-only.
    pub fn set_read_only(&self, path: &Path) {
        self.state().read_only.push(path.to_owned());
    }

    /// Denies all access to the file's content.
    pub fn set_unreadable(&self, path: &Path) {
        self.state().unreadable.push(path.to_owned());
    }

    /// All files, sorted by path.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        self.state().live.keys().cloned().collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Counts a call and returns the fault that is due at it, if any.
    fn call(&mut self) -> io::Result<Option<Fault>> {
        let fault = self.faults.remove(&self.calls);
        self.calls += 1;
        if self.stopped {
            return Err(eio());
        }

        match fault {
            Some(Fault::Full) => Err(io::ErrorKind::StorageFull.into()),
            Some(Fault::Stop) => {
                self.stopped = true;
                Err(eio())
            }
            other => Ok(other),
        }
    }

    /// Counts a call that cannot be torn.
    fn atomic_call(&mut self) -> io::Result<()> {
        match self.call()? {
            None => Ok(()),
            Some(_) => Err(eio()),
        }
    }

    fn find(&self, path: &Path) -> io::Result<usize> {
        let found = self.live.get(path).copied();
        found.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn add(&mut self, path: &Path) -> usize {
        self.files.push(Content::default());
        let file = self.files.len() - 1;
        self.live.insert(path.to_owned(), file);
        file
    }

    fn add_dir(&mut self, dir: &Path) {
        for dir in dir.ancestors() {
            if !self.dirs.iter().any(|known| known == dir) {
                self.dirs.push(dir.to_owned());
            }
        }
    }
}

fn eio() -> io::Error {
    const EIO: i32 = if platform::IS_WINDOWS { 1117 } else { 5 };
    io::Error::from_raw_os_error(EIO)
}

impl Disk for FakeDisk {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        let mut state = self.state();
        state.atomic_call()?;
        if !state.dirs.iter().any(|known| known == dir) {
            return Err(io::ErrorKind::NotFound.into());
        }

        let inside = |path: &&PathBuf| path.parent() == Some(dir);
        let entry = |path: &PathBuf, is_file| {
            let name = path.file_name()?.to_string_lossy().into_owned();
            Some(Entry { name, is_file })
        };
        let files = state.live.keys().filter(inside).filter_map(|p| entry(p, true));
        let dirs = state.dirs.iter().filter(inside).filter_map(|p| entry(p, false));
        Ok(files.chain(dirs).collect())
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.atomic_call()?;
        state.add_dir(dir);
        Ok(())
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.state();
        state.atomic_call()?;

        let file = state.find(path)?;
        let is_among = |paths: &[PathBuf]| paths.iter().any(|protected| protected == path);
        if is_among(&state.unreadable) || access == Access::Write && is_among(&state.read_only) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }

        drop(state);
        Ok(Box::new(FakeFile { disk: self.clone(), file }))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.state();
        state.atomic_call()?;

        let file = match state.live.get(path) {
            Some(file) => *file,
            None => {
                let file = state.add(path);
                state.files[file].birth = Some(state.calls);
                file
            }
        };

        let content = &mut state.files[file];
        content.live.clear();
        content.unsynced.push(Change::SetLen(0));
        drop(state);
        Ok(Box::new(FakeFile { disk: self.clone(), file }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.atomic_call()?;

        let file = state.find(from)?;
        state.live.remove(from);
        state.live.insert(to.to_owned(), file);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.atomic_call()?;
        state.find(path)?;
        state.live.remove(path);
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.atomic_call()?;

        let inside = |path: &Path| path.parent() == Some(dir);
        let live: Vec<_> = state.live.iter().map(|(p, f)| (p.clone(), *f)).collect();
        state.durable.retain(|path, _| !inside(path));
        state.durable.extend(live.into_iter().filter(|(path, _)| inside(path)));
        Ok(())
    }
}

#[derive(Debug)]
struct FakeFile {
    disk: FakeDisk,
    file: usize,
}

impl FakeFile {
    fn change(&self, change: Change) -> io::Result<()> {
        let mut state = self.disk.state();
        let torn = match (state.call()?, &change) {
            (None, _) => None,
            (Some(Fault::Torn), Change::Write { offset, bytes }) => {
                Some(Change::Write { offset: *offset, bytes: bytes[..bytes.len() / 2].to_vec() })
            }
            (Some(_), _) => return Err(eio()),
        };

        let done = torn.as_ref().unwrap_or(&change);
        let content = &mut state.files[self.file];
        done.apply(&mut content.live);
        content.unsynced.push(done.clone());
        if torn.is_some() { Err(eio()) } else { Ok(()) }
    }
}

impl DiskFile for FakeFile {
    fn length(&self) -> io::Result<u64> {
        let mut state = self.disk.state();
        state.atomic_call()?;
        Ok(state.files[self.file].live.len() as u64)
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.disk.state();
        state.atomic_call()?;

        let content = &state.files[self.file].live;
        let start = position(offset)?.min(content.len());
        let taken = into.len().min(content.len() - start);
        into[..taken].copy_from_slice(&content[start..start + taken]);
        Ok(taken)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let offset = position(offset)?;
        let bytes = bytes.to_vec();
        let fault = self.disk.state().silent_fault.take();
        self.change(match fault {
            Some(kind) => Change::FaultyWrite { offset, bytes, kind },
            None => Change::Write { offset, bytes },
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(Change::SetLen(position(len)?))
    }

    fn identity(&self) -> Option<FileIdentity> {
        let birth_ns = self.disk.state().files[self.file].birth?;
        Some(FileIdentity { inode: self.file as u64, birth_ns })
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.state();
        let called = state.atomic_call();

        let content = &mut state.files[self.file];
        // A failure drops the changes too: the kernel marks the pages clean, while processes still
        // see them. No later fsync persists them unless they are rewritten.
        let unsynced = std::mem::take(&mut content.unsynced);
        called?;

        for change in &unsynced {
            content.make_durable(change);
        }
        Ok(())
    }
}

fn position(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The simulator injects one silent fault at a time. A second one could hit the watermark that
    /// would reveal the first.
    #[test]
    fn a_lost_write_is_unhealthy_before_its_fsync() {
        let disk = FakeDisk::new();
        disk.put(Path::new("/file"), b"");
        disk.inject_silent_fault(SilentFault::Lost);
        disk.open(Path::new("/file"), Access::Write).unwrap().write_at(b"entry", 0).unwrap();
        assert!(!disk.is_healthy());
    }
}
