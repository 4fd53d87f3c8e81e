//! A copy-on-write overlay of the real filesystem: reads pass through, and changes stay in memory.
//!
//! This allows a dry run of recovery, even in the directory of a running server.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Access, Disk, DiskFile, Entry, FileIdentity, RealDisk};

/// A view of the real filesystem that keeps all changes in memory.
#[derive(Debug, Default)]
pub struct OverlayDisk {
    /// Changed paths, with their new content or `None` if no file is there.
    changed: Mutex<BTreeMap<PathBuf, Option<Arc<Mutex<Content>>>>>,
}

/// A file's content in the overlay.
#[derive(Debug)]
struct Content {
    /// The real file underneath, if any.
    base: Option<Box<dyn DiskFile>>,
    /// The number of bytes of `base` that were not truncated.
    base_len: u64,
    len: u64,
    /// Writes on top of `base` with their offsets, oldest first.
    written: Vec<(u64, Vec<u8>)>,
}

impl Content {
    /// Reads the bytes of the real file that were not truncated. The rest of `into` stays as it is.
    fn read_base(&self, into: &mut [u8], offset: u64) -> io::Result<()> {
        let Some(base) = &self.base else { return Ok(()) };
        let base_bytes = self.base_len.saturating_sub(offset);
        let base_bytes = usize::try_from(base_bytes).unwrap_or(usize::MAX).min(into.len());

        let mut read = 0;
        while read < base_bytes {
            match base.read_at(&mut into[read..base_bytes], offset + read as u64)? {
                0 => break,
                more => read += more,
            }
        }
        Ok(())
    }

    /// Applies the writes to `into`, which holds the bytes from `offset` on.
    fn apply_writes(&self, into: &mut [u8], offset: u64) {
        for (at, bytes) in &self.written {
            let from = offset.max(*at);
            let upto = (offset + into.len() as u64).min(at + bytes.len() as u64);
            for place in from..upto {
                let place_in = |start: u64| usize::try_from(place - start).unwrap_or(0);
                into[place_in(offset)] = bytes[place_in(*at)];
            }
        }
    }
}

#[derive(Debug)]
struct OverlayFile(Arc<Mutex<Content>>);

fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl OverlayDisk {
    fn change(&self, path: &Path, to: Option<Arc<Mutex<Content>>>) {
        lock(&self.changed).insert(path.to_owned(), to);
    }

    /// The content at `path`: from the overlay, or else wrapping the real file.
    fn content(&self, path: &Path) -> io::Result<Arc<Mutex<Content>>> {
        if let Some(changed) = lock(&self.changed).get(path) {
            return changed.clone().ok_or_else(|| io::ErrorKind::NotFound.into());
        }

        let base = RealDisk.open(path, Access::Read)?;
        let len = base.length()?;
        let content = Content { base: Some(base), base_len: len, len, written: Vec::new() };
        Ok(Arc::new(Mutex::new(content)))
    }
}

impl Disk for OverlayDisk {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        let changed = lock(&self.changed);
        let mut entries = match RealDisk.list(dir) {
            // The directory was created only in the overlay.
            Err(error) if error.kind() == io::ErrorKind::NotFound && changed.contains_key(dir) => {
                Vec::new()
            }
            found => found?,
        };
        entries.retain(|entry| !changed.contains_key(&dir.join(&entry.name)));

        let is_here = |path: &Path| path.parent() == Some(dir);
        let made = changed.iter().filter(|(path, file)| file.is_some() && is_here(path));
        let names = made.filter_map(|(path, _)| path.file_name()?.to_str());
        entries.extend(names.map(|name| Entry { name: name.to_owned(), is_file: true }));
        Ok(entries)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        for missing in dir.ancestors().take_while(|dir| !dir.is_dir()) {
            self.change(missing, None);
        }
        Ok(())
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        let content = self.content(path)?;
        if access == Access::Write {
            self.change(path, Some(content.clone()));
        }
        Ok(Box::new(OverlayFile(content)))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let empty = Content { base: None, base_len: 0, len: 0, written: Vec::new() };
        let content = Arc::new(Mutex::new(empty));
        self.change(path, Some(content.clone()));
        Ok(Box::new(OverlayFile(content)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let content = self.content(from)?;
        self.change(to, Some(content));
        self.change(from, None);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        // Removing a file takes no permission to read it.
        if let Err(error) = self.content(path)
            && error.kind() != io::ErrorKind::PermissionDenied
        {
            return Err(error);
        }

        self.change(path, None);
        Ok(())
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

impl DiskFile for OverlayFile {
    fn length(&self) -> io::Result<u64> {
        Ok(lock(&self.0).len)
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let content = lock(&self.0);
        let rest = usize::try_from(content.len.saturating_sub(offset)).unwrap_or(usize::MAX);
        let len = rest.min(into.len());
        let into = &mut into[..len];

        let is_unchanged = content.written.is_empty() && content.len == content.base_len;
        if is_unchanged && let Some(base) = &content.base {
            return base.read_at(into, offset);
        }

        into.fill(0);
        content.read_base(into, offset)?;
        content.apply_writes(into, offset);
        Ok(len)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut content = lock(&self.0);
        content.len = content.len.max(offset + bytes.len() as u64);
        content.written.push((offset, bytes.to_vec()));
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut content = lock(&self.0);
        content.len = len;
        content.base_len = content.base_len.min(len);
        for (at, bytes) in &mut content.written {
            bytes.truncate(usize::try_from(len.saturating_sub(*at)).unwrap_or(usize::MAX));
        }
        Ok(())
    }

    fn identity(&self) -> Option<FileIdentity> {
        lock(&self.0).base.as_ref()?.identity()
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn read(disk: &OverlayDisk, path: &Path) -> Vec<u8> {
        let file = disk.open(path, Access::Read).unwrap();
        let mut bytes = vec![0; usize::try_from(file.length().unwrap()).unwrap()];
        let read = file.read_at(&mut bytes, 0).unwrap();
        bytes.truncate(read);
        bytes
    }

    #[test]
    fn changes_stay_in_the_overlay() {
        let dir = tempfile::tempdir().unwrap();
        let [a, b, c] = ["a", "b", "c"].map(|name| dir.path().join(name));
        fs::write(&a, b"0123456789").unwrap();
        let disk = OverlayDisk::default();
        let file = disk.open(&a, Access::Write).unwrap();
        file.write_at(b"xy", 4).unwrap();
        file.set_len(5).unwrap();
        file.set_len(7).unwrap();
        assert_eq!(read(&disk, &a), b"0123x\0\0");
        disk.rename(&a, &b).unwrap();
        disk.create(&c).unwrap().write_at(b"new", 0).unwrap();
        assert_eq!(disk.open(&a, Access::Read).unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!((read(&disk, &b), read(&disk, &c)), (b"0123x\0\0".to_vec(), b"new".to_vec()));
        disk.remove(&c).unwrap();
        let names: Vec<String> =
            disk.list(dir.path()).unwrap().into_iter().map(|entry| entry.name).collect();
        assert_eq!(names, ["b"]);
        disk.create_dir(&dir.path().join("d/e")).unwrap();
        assert!(disk.list(&dir.path().join("d")).unwrap().is_empty());
        assert_eq!(fs::read(&a).unwrap(), b"0123456789");
        assert!(!b.exists() && !c.exists());
    }
}
