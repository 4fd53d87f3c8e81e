//! The logs and snapshots that a running server has recovered from or written (C-141).
//!
//! A clean-up job only deletes some of them. A reset deletes all, and a restore brings other files,
//! possibly with the same names. The server may repair the first case alone.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::Zxid;

use crate::disk::{Access, Disk, FileIdentity};
use crate::file_name::FileName;

/// Whether a start would find the files that it needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileCheck {
    /// No such file is known to be missing.
    Complete,
    /// This file is missing, and the server should write a snapshot.
    Missing(PathBuf),
    /// This file is missing, and an operator may be resetting or restoring the server.
    Replaced(PathBuf),
}

/// Each file with its identity, where that is known.
type Files = HashMap<FileName, Option<FileIdentity>>;

/// The numbers of the logs and snapshots in the directories.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FileCount {
    pub(crate) own: usize,
    /// Those that the server has neither adopted nor written.
    pub(crate) foreign: usize,
}

#[derive(Debug)]
pub(crate) struct OwnFiles {
    disk: Arc<dyn Disk>,
    /// The directories of the snapshots and of the logs.
    dirs: [PathBuf; 2],
    /// `None` until [`OwnFiles::adopt_all`] has succeeded.
    files: Mutex<Option<Files>>,
}

fn differ(found: Option<FileIdentity>, own: Option<FileIdentity>) -> bool {
    found.zip(own).is_some_and(|(found, own)| found.differs_from(own))
}

impl OwnFiles {
    pub(crate) fn new(disk: Arc<dyn Disk>, dirs: [PathBuf; 2]) -> OwnFiles {
        OwnFiles { disk, dirs, files: Mutex::default() }
    }

    fn files(&self) -> MutexGuard<'_, Option<Files>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn path(&self, name: FileName) -> PathBuf {
        let [snap_dir, log_dir] = &self.dirs;
        let dir = match name {
            FileName::Snapshot(..) => snap_dir,
            FileName::Log(_) => log_dir,
        };
        dir.join(name.to_string())
    }

    fn identify(&self, name: FileName) -> io::Result<Option<FileIdentity>> {
        Ok(self.disk.open(&self.path(name), Access::Read)?.identity())
    }

    fn names(&self) -> Option<Vec<FileName>> {
        let [snap_dir, log_dir] = &self.dirs;
        let mut entries = self.disk.list(snap_dir).ok()?;
        if snap_dir != log_dir {
            entries.extend(self.disk.list(log_dir).ok()?);
        }
        Some(entries.iter().filter_map(|entry| FileName::parse(&entry.name)).collect())
    }

    fn list(&self) -> Option<Files> {
        let identify = |name| (name, self.identify(name).ok().flatten());
        Some(self.names()?.into_iter().map(identify).collect())
    }

    /// Takes the files that are there now as the server's own.
    pub(crate) fn adopt_all(&self) {
        *self.files() = self.list();
    }

    pub(crate) fn record(&self, name: FileName, identity: Option<FileIdentity>) {
        if let Some(files) = &mut *self.files() {
            files.insert(name, identity);
        }
    }

    pub(crate) fn forget(&self, name: FileName) {
        if let Some(files) = &mut *self.files() {
            files.remove(&name);
        }
    }

    /// Records a finished snapshot, and forgets the purged files that it makes unnecessary.
    pub(crate) fn record_snapshot(&self, snapshot: FileName) {
        if self.files().is_none() {
            return;
        }
        self.record(snapshot, self.identify(snapshot).ok().flatten());

        let Some(present) = self.names() else { return };
        if let Some(files) = &mut *self.files() {
            // A needed file stays on record even if it is gone, so that `missing` reports it. A
            // deleted snapshot with another compression has the same zxid, but is not needed.
            let is_wanted = |name: &FileName| matches!(name, FileName::Log(_)) || *name == snapshot;
            let wanted = needed(files, snapshot.zxid()).into_iter().filter(is_wanted);
            let kept = present.into_iter().chain(wanted);
            *files = kept.filter_map(|name| Some((name, *files.get(&name)?))).collect();
        }
    }

    /// The files that recovery from this snapshot needs, and that are gone, emptied or replaced.
    pub(crate) fn missing(&self, snapshot: Zxid) -> Vec<FileName> {
        let Some(files) = &*self.files() else { return Vec::new() };
        let mut names = needed(files, snapshot);
        names.retain(|name| match self.identify(*name) {
            Ok(found) => differ(found, files[name]) || self.is_emptied(*name),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        });
        names
    }

    /// True if a job has truncated the file to nothing. Later appends leave zeros in its place.
    pub(crate) fn is_emptied(&self, name: FileName) -> bool {
        let mut magic = [0; 4];
        let file = self.disk.open(&self.path(name), Access::Read);
        file.and_then(|file| file.read_at(&mut magic, 0)).is_ok() && magic == [0; 4]
    }

    /// Counts the logs and snapshots. `None` if none were adopted, or if they cannot be listed.
    pub(crate) fn count(&self) -> Option<FileCount> {
        let files = self.files();
        let files = files.as_ref()?;
        let found = self.list()?;

        let is_own =
            |name: &FileName, identity| files.get(name).is_some_and(|own| !differ(identity, *own));
        let own = found.iter().filter(|&(name, identity)| is_own(name, *identity)).count();
        Some(FileCount { own, foreign: found.len() - own })
    }
}

/// The snapshot at this zxid, and the logs from the one that would hold the next transaction.
fn needed(files: &Files, snapshot: Zxid) -> Vec<FileName> {
    let logs = files.keys().filter(|name| matches!(name, FileName::Log(_)));
    let first = logs.map(|log| log.zxid()).filter(|first| *first <= snapshot.next()).max();
    let is_needed = |name: &FileName| match *name {
        FileName::Log(zxid) => Some(zxid) >= first,
        FileName::Snapshot(zxid, _) => zxid == snapshot,
    };

    let mut names: Vec<_> = files.keys().copied().filter(is_needed).collect();
    names.sort_by_cached_key(ToString::to_string);
    names
}
