//! Detects that a server's directories were moved, removed or replaced while it runs (C-141).
//!
//! The next start reads whatever is at the configured paths. A write anywhere else must not be
//! acknowledged, and a directory that has taken the place of the server's must not be changed.
//! A directory that the server creates again is *vacant* until a snapshot is installed in it.
//!
//! The check asks only for inode numbers, because reading a file's times makes Linux write its
//! inode at the next fdatasync.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use platform::file::{DATA_DIR_MODE, create_dir, is_at, open_any, sync_dir};

use crate::error::Error;

/// The directories as they were opened. The default has none, and accepts everything.
#[derive(Debug, Default)]
pub(crate) struct Placement(Mutex<Vec<Place>>);

#[derive(Debug)]
struct Place {
    path: PathBuf,
    dir: File,
    is_vacant: bool,
}

impl Placement {
    pub(crate) fn of<'a>(dirs: impl Iterator<Item = &'a Path>) -> Placement {
        let open = |path: &Path| {
            Some(Place { path: path.to_owned(), dir: open_any(path).ok()?, is_vacant: false })
        };
        Placement(Mutex::new(dirs.filter_map(open).collect()))
    }

    fn places(&self) -> MutexGuard<'_, Vec<Place>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fails if a directory is no longer at its path, or is vacant.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.check_except(Path::new(""))
    }

    /// Like [`check`](Self::check), but skips `checked`, in which the caller has found its file.
    pub(crate) fn check_except(&self, checked: &Path) -> Result<(), Error> {
        for place in self.places().iter().filter(|place| place.path != checked) {
            if place.is_vacant || !is_at(&place.dir, &place.path) {
                return Err(moved_error(&place.path));
            }
        }
        Ok(())
    }

    /// Creates each directory that is gone, and passes it to `lock`. Fails if another has taken its
    /// place.
    pub(crate) fn recreate(
        &self,
        mut lock: impl FnMut(&Path) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for place in self.places().iter_mut().filter(|place| !is_at(&place.dir, &place.path)) {
            let path = &place.path;
            let sync_parent = |()| sync_dir(&path.join(".."));
            let created = create_dir(path, DATA_DIR_MODE).and_then(sync_parent);
            let dir = created.and_then(|()| open_any(path)).map_err(|_| moved_error(path))?;
            lock(path)?;

            place.dir = dir;
            place.is_vacant = true;
        }
        Ok(())
    }

    /// Records that the directories hold the whole state again.
    pub(crate) fn record_installed(&self) {
        for place in self.places().iter_mut() {
            place.is_vacant = false;
        }
    }
}

pub(crate) fn moved_error(path: &Path) -> Error {
    Error::Directory {
        path: path.to_owned(),
        what: "it was moved, removed or replaced while the server ran".to_owned(),
        remedy: "put the files back, or finish the restore, before you start the server",
    }
}
