//! A view of a disk in which `history.NAME` appears as `NAME` (C-213).
//!
//! With retention, a leader's snapshot leaves the earlier snapshots and logs under those names.
//! Recovery, Java and learners must not see them: a gap follows them, and their last transactions
//! may be uncommitted. History and purge treat them like any other old file.

use std::io;
use std::path::Path;

use super::{Access, Disk, DiskFile, DiskSpace, Entry};
use crate::file_name::{FileName, HISTORY_PREFIX};

#[derive(Clone, Copy, Debug)]
pub(crate) struct WithHistory<'a>(pub(crate) &'a dyn Disk);

fn try_both_names<T>(path: &Path, call: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
    match (call(path), path.file_name().and_then(|name| FileName::parse(name.to_str()?))) {
        (Err(error), Some(name)) if error.kind() == io::ErrorKind::NotFound => {
            call(&path.with_file_name(format!("{HISTORY_PREFIX}{name}")))
        }
        (result, _) => result,
    }
}

impl Disk for WithHistory<'_> {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = self.0.list(dir)?;
        let oldest =
            entries.iter().filter_map(|entry| Some(FileName::parse(&entry.name)?.zxid())).min();

        // A later `history.*` file is from before an operator has put older files back.
        let is_earlier = |name: &FileName| oldest.is_none_or(|oldest| name.zxid() < oldest);
        for entry in &mut entries {
            if let Some(name) = FileName::parse_history(&entry.name).filter(is_earlier) {
                entry.name = name.to_string();
            }
        }
        Ok(entries)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir(dir)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        try_both_names(path, |path| self.0.open(path, access))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.0.create(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        try_both_names(from, |from| self.0.rename(from, to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        try_both_names(path, |path| self.0.remove(path))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }

    fn space(&self, dir: &Path) -> Option<DiskSpace> {
        self.0.space(dir)
    }
}
